// The decisions of custody and its journal, on seeded random input.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { Custody } from '../../../src/content/pins/custody/custody.ts'
import { lowestRank } from '../../../src/content/pins/custody/formats.ts'
import { SnapshotJournal } from '../../../src/content/pins/custody/journal.ts'
import { custodyLimits } from '../../../src/content/pins/custody/limits.ts'
import { isSafeMove, observe, releaseCovers } from '../../../src/content/pins/custody/rules.ts'
import { buildManifest, entryOf, noContents } from '../../../src/content/pins/groups/manifest.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { equalRights } from '../../../src/core/rights.ts'

const hourMs = 3_600_000
const key = 'group/set/one'

function tableOf() {
  const rows = new Map<string, Uint8Array>()
  return {
    rows,
    get: (row) => rows.get(row),
    range: ({ from, to, limit }) =>
      [...rows]
        .filter(([row]) => row >= from && row < to)
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .slice(0, limit),
    prepare: (writes) => () => {
      for (const one of writes) 'put' in one ? rows.set(one.put, one.value) : rows.delete(one.delete)
    },
    async write(writes) {
      this.prepare(writes)()
    },
  }
}

const pinOf = (ids: string[], copies = 1) =>
  ({ cid: '', pinRequests: ids.map((id) => ({ id, copies })), ended: [], holders: [] }) as never

test('a flood of later states never changes the snapshot of a full hour, and stays bounded', async () => {
  for (let seed = 1; seed <= 5; seed++) {
    const [random, table] = [seededRandom(seed), tableOf()]
    const journal = new SnapshotJournal(table as never)
    const current = new Map<number, string>()
    let nowMs = hourMs
    for (let count = 0; count < 3_000; count++) {
      const subject = `state ${count}`
      await table.write(journal.changes(key, { subject, rank: lowestRank }, nowMs))
      const nextMs = nowMs + Math.floor(random.unit() ** 6 * 200_000)
      for (let atMs = Math.ceil(nowMs / hourMs) * hourMs; atMs < nextMs; atMs += hourMs) current.set(atMs, subject)
      nowMs = nextMs
    }
    await journal.prune(key, nowMs + 72 * hourMs, () => false)
    assert.ok(current.size > 10 && table.rows.size <= current.size + 1)
    for (const [atMs, subject] of current) assert.equal(journal.at('set', atMs)[0]!.subject, subject)
  }
})

test('removing the same blocks again and again adds few entries, and keeps every block', async () => {
  const [random, blocks, roots] = [seededRandom(1), new Map(), new Map()]
  const leaves = Array.from({ length: 8 }, (_, at) => entryOf(Block.of(codecs.raw, Uint8Array.of(at)).cid, 1))
  const custody = await Custody.open({
    rights: { ...equalRights, hasRoles: true, isRestricted: true },
    table: tableOf(),
    named: {
      keep: async (name, cid, { rows }) => void [rows(), roots.set(name, cid)],
      kept: (name) => roots.get(name),
      names: () => [],
      release() {},
    },
    store: { get: async (cid) => blocks.get(String(cid)) },
    clock: { nowMs: () => 0 },
  } as never)
  const listed = new Map<string, typeof leaves>()
  const manifestOf = (live) => {
    const built = buildManifest({ ...noContents, live })
    for (const block of built.blocks) blocks.set(String(block.cid), block)
    listed.set(String(built.root), live)
    return built.root
  }
  let root = manifestOf([])
  for (let count = 0; count <= 300; count++) {
    const next = manifestOf(leaves.filter(() => count < 300 && random.unit() < 0.5))
    await custody.beforeReplace({ key, pin: pinOf(['folder']), root, isHeld: true }, next)
    root = next
  }
  assert.ok(roots.size <= leaves.length)
  assert.equal(new Set([...roots.values()].flatMap((kept) => listed.get(String(kept)))).size, leaves.length)
})

test('no later value makes a holder forget a pin request or a number of copies', () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = seededRandom(seed)
    const junk = Array.from({ length: 3 * custodyLimits.requestsMax }, (_, at) => `junk${at}`)
    const ids = junk.toSpliced(Math.floor(random.unit() * junk.length), 0, 'honest')
    let observed = observe(undefined, 'pin/x', pinOf([]), 0)
    for (const id of ids) observed = observe(observed, 'pin/x', pinOf([id], id === 'honest' ? 3 : 1), 0)
    const release = { atMs: 0, notBeforeMs: 0, rank: lowestRank, root: undefined, pinRequests: junk, pin: 'pin/x' }
    assert.equal(observed.copies, 3)
    assert.ok(observed.pinRequests.length <= custodyLimits.requestsMax + 1)
    assert.equal(releaseCovers(release, { rank: lowestRank }, observed, 0), false)
  }
})

test('the release of one pin does not cover the groups of another', () => {
  const observed = observe(undefined, 'pin/x', pinOf(['request']), 0)
  const release = { atMs: 0, notBeforeMs: 0, rank: lowestRank, root: undefined, pinRequests: ['request'] }
  const covers = (pin) => releaseCovers({ ...release, pin }, { rank: lowestRank }, observed, 0)
  assert.deepEqual([covers('pin/x'), covers('pin/y'), covers(undefined)], [true, false, false])
})

test('a move needs as many proofs as copies, and never rests on one member', () => {
  const rights = { roleOf: (peer) => (peer === 'admin' ? 'admin' : 'member') } as const
  const isSafe = (copies, ...provers) => isSafeMove(rights, copies, provers)
  assert.deepEqual([isSafe(1, 'admin'), isSafe(2, 'a', 'b')], [true, true])
  assert.deepEqual([isSafe(0), isSafe(1, 'a'), isSafe(2, 'a', 'a'), isSafe(3, 'a', 'b')], [false, false, false, false])
})
