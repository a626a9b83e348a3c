// The gate for roots, and the durable state of a holder, over a real store on a disk in memory.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encode } from '@ipld/dag-cbor'
import * as fc from 'fast-check'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { Holdings } from '../../../src/content/pins/holder/holdings.ts'
import { encodePin, pinKey } from '../../../src/content/pins/pin.ts'
import { protectCopies } from '../../../src/content/pins/protection.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { protectionOf } from '../../../src/core/root-protection.ts'
import { RootsView } from '../../../src/core/roots.ts'
import { rootsOf } from '../../../src/peer/node/roots.ts'

const [root, other] = [1, 2].map((byte) => Block.of(codecs.raw, Uint8Array.of(byte)).cid)
const key = pinKey(root)
const pin = { cid: `${root}`, sizeBytes: 5, pinRequests: [], ended: [], holders: [] }
const pending = { key, id: 'one', before: undefined, hadRoot: false }
const kinds = 'proven grouped ended expired released withdrawn superseded unfinished cache damaged leftover'.split(' ')

async function machine(disk = new MemoryDisk(), commit = async () => {}) {
  const store = await openMemoryStore({ disk, linksOf, commit })
  const table = store.table('replicas')
  const holdings = await Holdings.open({ table, roots: rootsOf(store.pins), named: store.pins })
  return { disk, store, table, holdings }
}

test('a crash at any write leaves no root without its row, and no attestation without its root', async () => {
  for (let crashAt = 0, isDone = false; !isDone; crashAt++) {
    let left = Number.POSITIVE_INFINITY
    const disk = new MemoryDisk()
    const { holdings } = await machine(disk, async () => void (left-- === 0 && disk.crash()))
    left = crashAt
    const live = async () => {
      await holdings.addOwn(root, pin, pending)
      const replica = await holdings.take(key, pin)
      await holdings.removeOwn(key, { kind: 'ended' })
      await holdings.complete(replica)
      await holdings.release(replica, { kind: 'ended' })
    }
    isDone = await live().then(
      () => true,
      () => false,
    )
    const store = await openMemoryStore({ disk, linksOf })
    const [own, replica] = ['kept/', 'held/'].map((prefix) => store.table('replicas').get(prefix + key))
    assert.equal(store.pins.get(root) !== undefined, Boolean(own ?? (replica && crashAt > 1)), `write ${crashAt}`)
    assert.ok(!isDone || crashAt === 4)
  }
})

test('what a crash of an earlier release left is repaired, and a root that may be an import stays', async () => {
  const { disk, store, table } = await machine()
  await table.write([
    { put: `kept/${key}`, value: encodePin(pin) },
    { put: `held/${key}`, value: encode([encodePin(pin), true, true]) },
  ])
  await store.pins.keep('group/gone/1', root)
  await store.pins.add(other, { recursive: true })
  const after = await machine(disk)
  assert.deepEqual(after.holdings.ownKeys(), [])
  assert.partialDeepStrictEqual(after.holdings.get(key), { isHeld: false, wasHeld: true })
  assert.deepEqual(after.store.pins.names(''), [])
  assert.ok(after.holdings.isUnregistered(pinKey(other)) && after.store.pins.get(other))
})

test('a held replica keeps its size, whatever a record says later', async () => {
  const { disk, holdings } = await machine()
  const replica = await holdings.take(key, pin)
  await holdings.complete(replica)
  await holdings.noteRecord(replica, { ...pin, sizeBytes: Number.MAX_SAFE_INTEGER })
  for (const each of [holdings, (await machine(disk)).holdings]) assert.equal(each.heldBytes, 5)
})

test('a pending check of the replicas survives a restart', async () => {
  const { disk, holdings } = await machine()
  for (const isRechecking of [true, false]) {
    await holdings.noteRecheck(isRechecking)
    assert.equal((await machine(disk)).holdings.isRechecking, isRechecking)
  }
})

test('a lock goes only when it has expired, was released or is superseded, in the vault too', async () => {
  const { store } = await machine()
  for (const roots of [store.pins, new RootsView(store.pins, { prefix: 'vault/' })]) {
    const freeing = []
    for (const kind of kinds) {
      await roots.keep('lock/group/a/1 x', root)
      await roots.release(['lock/group/a/1 x'], { kind }).catch((error) => assert.equal(error.code, 'STORE_FAILED'))
      if (!roots.kept('lock/group/a/1 x')) freeing.push(kind)
    }
    assert.deepEqual(freeing, ['expired', 'released', 'superseded', 'leftover'])
  }
})

test('guards see every root that is released or reduced', async () => {
  const { store } = await machine()
  const seen = []
  store.pins.guard((name, going) => void seen.push(`${name} ${going}`))
  await store.pins.keep('a', root)
  await store.pins.keep('a', root)
  await store.pins.keep('a', root, { metadataOnly: true })
  await store.pins.keep('a', root)
  await store.pins.keep('a', other)
  await store.pins.keep('b', root, { drops: 'a' })
  await store.pins.release(['a', 'b'], { kind: 'cache' })
  assert.deepEqual(seen, [`a ${root}`, `a ${root}`, `a ${other}`, `b ${root}`])
})

test('custody sees each revision that replaces the partial root of a group, not only the first', async () => {
  const { store, holdings } = await machine()
  const compared = []
  const beforeReplace = async (copy, next) => void compared.push(`${copy.root} ${next}`)
  store.pins.guard(protectCopies([holdings], { beforeReplace }, {}))
  const third = Block.of(codecs.raw, Uint8Array.of(3)).cid
  const replica = await holdings.take('group/a/1', pin)
  await store.pins.keep(replica.key, root)
  for (const next of [other, third]) await holdings.keepPartial(replica, next, { alone: true })
  assert.deepEqual(compared, [`${root} ${other}`, `${root} ${third}`])
})

test('the locks of a written group are kept when a record with the same manifest replaces it', async () => {
  const { store } = await machine()
  const [locked, written] = [[], { kind: 'written', key: 'group/a/1', pin: { group: { locks: [] } } }]
  const locks = { keep: async (copy) => void locked.push(`${copy.root}`) }
  store.pins.guard(protectCopies([{ copyUnder: () => written }], { beforeReplace: async () => {} }, locks))
  await store.pins.keep('manifest/group/a/1', root)
  await store.pins.change({ edits: [{ name: 'manifest/group/a/1', root }], reason: { kind: 'superseded', by: root } })
  assert.deepEqual(locked, [`${root}`])
})

test('a replica stays, with its row, if custody cannot take it over', async () => {
  const { disk, store, holdings } = await machine()
  store.pins.guard(protectCopies([holdings], { beforeDrop: () => Promise.reject(new Error('no space')) }, {}))
  const replica = await holdings.take(key, pin)
  await holdings.complete(replica)
  await assert.rejects(holdings.release(replica, { kind: 'ended' }), /no space/)
  assert.ok(holdings.has(replica))
  assert.equal((await machine(disk)).holdings.get(key).isHeld, true)
})

test('only a user of this machine gets past custody, and only a proof of the same replica can count as a move', async () => {
  const cids = fc.constantFrom(root, other)
  const reasons = fc.record({
    kind: fc.constantFrom(...kinds),
    root: cids,
    by: cids,
    provers: fc.constant(['B', 'C']),
    isExtension: fc.boolean(),
    isVoluntary: fc.boolean(),
  })
  await fc.assert(
    fc.property(fc.constantFrom('replica', 'own', 'written'), reasons, (copy, reason) => {
      const { locks, custody } = protectionOf(copy, root, reason)
      assert.equal(custody === undefined, reason.isVoluntary)
      if (custody?.provers?.length) assert.ok(copy === 'replica' && reason.kind === 'proven' && reason.root === root)
      if (!locks) assert.ok(copy === 'written' && (reason.kind === 'proven' || reason.isExtension))
    }),
  )
})
