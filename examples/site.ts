// Publishes a site under a name, and keeps a mirror of it in a directory. An edit reads only the directories on its
// paths, and the mirror fetches only what differs. In a project of your own, import from 'potluck'.
import { mkdtempDisposable, readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createPeer, type Peer } from '../src/index.ts'

/** Brings `output` to each version of a name, and yields the version once it is there. */
async function* mirror(peer: Peer, name: string, output: string): AsyncGenerator<string> {
  let since: string | undefined

  for await (const { name: changed, value } of peer.names.watch(name, { initial: true })) {
    // A watch reports every name with this prefix.
    if (changed !== name || value === null) continue

    if (since) for await (const { change, path } of peer.diff(since, value)) console.log(`${change} ${path}`)
    // The first time, all files are compared, since the directory may have any version.
    await peer.get(value, since ? { output, since } : { output, overwrite: true, delete: true })

    since = value
    yield value
  }
}

await using author = await createPeer({ temporary: true })
await using server = await createPeer({ temporary: true })
await server.join((await author.invite()).line)
await using directory = await mkdtempDisposable(join(tmpdir(), 'site-'))

// The name keeps its content pinned, and releases each earlier version. No other pin is needed.
const pages = [
  { path: 'index.html', content: 'Welcome' },
  { path: 'about', content: 'About us' },
]
const { cid } = await author.addAll(pages, { pin: false })
await author.names.set('site', cid, { pin: true, wait: 2 })

const versions = mirror(server, 'site', directory.path)
await versions.next()

const changes = [
  { move: 'about', to: 'company/about.html' },
  { put: 'index.html', content: 'Welcome back' },
]
// With `ifVersion`, the edit fails instead of undoing that of another author.
const { value, version } = await author.names.get('site', { strict: true })
const edited = await author.dir.edit(value!, changes, { name: 'site', ifVersion: version, wait: 2 })

for await (const mirrored of versions) if (mirrored === edited.cid) break
console.log(await readFile(join(directory.path, 'index.html'), 'utf8'))
