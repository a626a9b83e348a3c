// What a reader does when the holders of a private folder's records offer an old or forged head.
import assert from 'node:assert/strict'
import test from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { plainCid } from '../../../src/core/sealed.ts'
import { PrivateRecords } from '../../../src/folders/private/private-records.ts'
import { founded, meet } from '../../network/rights/ledgers.ts'
import { MemoryTable } from '../../twins/table.ts'

async function setUp() {
  const [anna, ben] = await founded('member')
  const id = await anna.keys.create('diary')
  await anna.ledger.record(() => ({ kind: 'access', folder: id, peer: ben.id, level: 'read' }))
  await anna.keys.handOut(id)
  await meet(anna, ben)
  const held = new Map()
  const open = ({ id: self, ledger, keys }, table = new MemoryTable()) => {
    const records = {
      async put(key, value) {
        held.set(key, { key, siblings: [{ author: self, value, atMs: 0 }] })
        return held.get(key)
      },
      get: async (key) => held.get(key) ?? { key, siblings: [] },
      list: async () => ({ entries: [...held.values()], unreached: [] }),
    }
    const deps = { records, ledger, keys, self, table, clock: { nowMs: () => 0 }, log: silentLog }
    return new PrivateRecords(deps, { id, name: 'diary' })
  }
  const tell = (records, peer, files) => {
    const root = plainCid(new Uint8Array(32).fill(files))
    return records.publishHead(id, { peer, root, grouped: root, machine: 'm', atMs: 0, files, bytes: 0, isWhole: true })
  }
  return { anna, ben, id, held, open, tell }
}

test('an older, altered or withheld head is noticed and ignored, also after a restart', async () => {
  const { anna, ben, id, held, open, tell } = await setUp()
  const [writer, table] = [open(anna), new MemoryTable()]
  await tell(writer, anna.id, 1)
  const [[key, older]] = held
  await tell(writer, anna.id, 2)
  const altered = structuredClone(held.get(key))
  altered.siblings[0].value[60] ^= 1
  assert.equal((await open(ben, table).heads(id))[0].trouble, undefined)
  for (const offered of [older, altered, { key, siblings: [] }]) {
    held.set(key, offered)
    const [head] = await open(ben, table).heads(id)
    assert.equal(head.files, 2)
    assert.match(head.trouble, /outdated state/)
  }
  await writer.heads(id)
  assert.equal((await open(ben, table).heads(id))[0].trouble, undefined, 'its author has written it again')
})

test('a read-only machine offers no state to merge', async () => {
  const { anna, ben, id, open, tell } = await setUp()
  await tell(open(ben), ben.id, 1)
  assert.equal((await open(anna).heads(id))[0].grouped, null)
})
