// An author publishes a data set under an IPNS name. A keeper follows the name as a pin, and a reader in a directory.
// The author then goes off, and a newcomer still reads the newest version.
// In a project of your own, import from 'potluck'.
import { mkdtempDisposable, readdir } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { createPeer, type Peer } from '../src/index.ts'

await using work = await mkdtempDisposable(join(tmpdir(), 'data-set-'))
const open = { temporary: true, network: 'open' } as const
await using hub = await createPeer({ ...open, hub: true })
const bootstrap = hub.identity().addresses
await using author = await createPeer({ ...open, bootstrap })
await using keeper = await createPeer({ ...open, bootstrap })
await using reader = await createPeer({ ...open, bootstrap })

// Followers look the name up once per TTL.
const publication = { key: 'rainfall', ttlMs: 10_000 }
const { name } = await author.ipns.create('rainfall')
const first = await author.addAll([{ path: '2025.csv', content: 'june,41\n' }])
await author.names.publish(first.cid, publication)

// Both calls return with the first version, and the peers go on following, also after a restart.
const output = join(work.path, 'rainfall')
await keeper.pinAdd(name, { follow: true, maxSize: 1e9 })
await reader.get(name, { follow: true, maxSize: 1e9, output })
console.log(`the reader has: ${await tables()}`)

const second = await author.dir.edit(first.cid, [{ put: '2026.csv', content: 'june,58\n' }])
await author.names.publish(second.cid, publication)
await Promise.all([keeper, reader].map((follower) => untilAt(follower, second.cid)))
console.log(`the reader has: ${await tables()}`)

await author.close()
await reader.close()
await using newcomer = await createPeer({ ...open, bootstrap })
console.log(`without the author, a newcomer reads: ${(await text(newcomer.cat(`${name}/2026.csv`))).trim()}`)

async function tables(): Promise<string> {
  const names = await readdir(output)
  return names.filter((file) => file.endsWith('.csv')).join(' ')
}

async function untilAt(follower: Peer, cid: string): Promise<void> {
  for (;;) {
    const [follow] = await Array.fromAsync(follower.follows.list())
    if (follow?.cid === cid && follow.state === 'current') return
    await sleep(200)
  }
}
