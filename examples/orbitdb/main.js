// Stock OrbitDB on three potluck peers, of which one joins after the others have written. Run `npm install` here first.
// In a project of your own, import from 'potluck'.
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
// @ts-expect-error: OrbitDB has no type declarations
import { createOrbitDB, IPFSAccessController } from '@orbitdb/core'
import { createPeer } from '../../src/index.ts'
import { asHelia } from './adapter.js'

await using running = new AsyncDisposableStack()

/** @param {string} [invite] */
async function start(invite) {
  const directory = await mkdtemp(join(tmpdir(), 'orbitdb-'))
  running.defer(() => rm(directory, { recursive: true }))

  const peer = running.use(await createPeer({ temporary: true }))
  if (invite) await peer.join(invite)

  const orbitdb = await createOrbitDB({ ipfs: asHelia(peer), directory })
  running.defer(() => orbitdb.stop())
  return { peer, orbitdb }
}

/**
 * Waits until a database has this many entries, and returns their values.
 *
 * @param {{ all(): Promise<{ value: string }[]>, events: import('node:events').EventEmitter }} database
 * @param {number} count
 */
async function valuesOf(database, count) {
  for (;;) {
    const updated = once(database.events, 'update')
    const entries = await database.all()
    if (entries.length >= count) return entries.map(({ value }) => value).join(', ')
    await updated
  }
}

const first = await start()
const { line } = await first.peer.invite()
const second = await start(line)

const notes = await first.orbitdb.open('notes', { AccessController: IPFSAccessController({ write: ['*'] }) })
const shared = await second.orbitdb.open(notes.address)
await notes.add('one')
await notes.add('two')
console.log(`the second peer reads: ${await valuesOf(shared, 2)}`)

await shared.add('three')
console.log(`the first peer reads: ${await valuesOf(notes, 3)}`)

const late = await start(line)
console.log(`a late peer reads: ${await valuesOf(await late.orbitdb.open(notes.address), 3)}`)
