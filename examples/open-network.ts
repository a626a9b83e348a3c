// An open network on this machine: no invites and no secret. Two peers that know only the hub find each other's content, and an
// HTTP client asks the hub's gateway for it. In a project of your own, import from 'potluck'.
import { text } from 'node:stream/consumers'
import { createPeer } from '../src/index.ts'

const open = { temporary: true, network: 'open' } as const
await using hub = await createPeer({ ...open, hub: true, gateway: '127.0.0.1:0' })
const bootstrap = hub.identity().addresses
await using publisher = await createPeer({ ...open, bootstrap })
await using reader = await createPeer({ ...open, bootstrap })

const { cid } = await publisher.addAll([{ path: 'hello.txt', content: 'hello, everybody' }])
console.log(`the reader got: ${await text(reader.cat(`${cid}/hello.txt`))}`)

const providers = await Array.fromAsync(reader.find(cid), ({ peerId }) => peerId)
console.log(`the publisher provides it: ${providers.includes(publisher.identity().peerId)}`)

const answer = await fetch(`${(await hub.status()).gateway}/ipfs/${cid}/hello.txt`)
console.log(`the gateway serves: ${await answer.text()}`)
