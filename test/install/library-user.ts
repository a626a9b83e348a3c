// A program that uses the installed package. The install test copies it into a new project, type-checks it and runs it.
import { type Added, createPeer } from 'potluck'

const loopback = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
await using first = await createPeer({ home: 'first', ...loopback })
await using second = await createPeer({ home: 'second', ...loopback })
await second.join((await first.invite()).line)
const added: Added = await first.add('photos')
await second.get(added.cid, { output: 'fetched' })

// @ts-expect-error: a size is a number, which the compiler knows only if the declarations were installed
added.size satisfies string
