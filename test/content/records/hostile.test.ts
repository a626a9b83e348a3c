// A member that sends false or malformed records. Reads, listings and writes still work with the other members, and its
// answers never make a key or a peer unreadable.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeSet, signWrites } from '../../../src/content/records/encoding.ts'
import { recordLimits } from '../../../src/content/records/limits.ts'
import { type Answer, answers, requests } from '../../../src/content/records/messages.ts'
import { hashesAt } from '../../../src/content/records/sync.ts'
import { emptySet, type SiblingSet } from '../../../src/content/records/version.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { simulatedSigner } from '../../../src/lab/sim/proofs.ts'
import { bytes, Cluster, values } from './cluster.ts'

/** Has a member answer what it likes, to some requests. */
function lies(cluster: Cluster, name: string, lie: (type: string) => Answer | undefined): void {
  const peer = cluster.peer(name)
  const { answer } = peer
  peer.answer = async (request, from, options) => {
    const lied = lie(requests.decode(request).request.type)
    return lied ? answers.encode(lied) : await answer(request, from, options)
  }
}

/** A record of `k` that has seen so many stores that two like it are too much. */
function boast(name: string): SiblingSet {
  const stores = Array.from({ length: recordLimits.storesMax * 0.6 }, (_, at) => [`${name}${at}`, 1] as const)
  const parts = { key: 'k', value: bytes(name), id: name, atMs: 1, context: { seen: new Map(), writes: [] } }
  const [write] = signWrites(simulatedSigner('c' as PeerId), [parts])
  return { ...emptySet, seen: new Map(stores), siblings: [{ dots: [{ store: `${name}0`, count: 1 }], write: write! }] }
}

test('an owner that sends invalid answers does not block reads or writes', async () => {
  await using cluster = await Cluster.of(['a', 'b', 'c'])
  await cluster.run(cluster.records('a').put('k', bytes('1'), { w: 'all' }))
  lies(cluster, 'c', (type) =>
    type === 'get' || type === 'issue'
      ? { type: 'record', set: bytes('rubbish'), isOwner: true, isPartial: false }
      : undefined,
  )
  for (const name of ['a', 'b']) {
    assert.deepEqual(values(await cluster.run(cluster.records(name).get('k', { r: 2 }))), ['1'])
    assert.deepEqual(values(await cluster.run(cluster.records(name).put('k', bytes('1'), { w: 2 }))), ['1'])
  }
  await assert.rejects(cluster.run(cluster.records('a').get('k', { r: 'all' })), { code: 'QUORUM_UNAVAILABLE' })
})

test('answers that together exceed the record limits do not harm the reader', async () => {
  await using cluster = await Cluster.of(['a', 'b', 'c'])
  for (const name of ['b', 'c'])
    lies(cluster, name, (type) =>
      type === 'get' ? { type: 'record', set: encodeSet(boast(name)), isOwner: true, isPartial: false } : undefined,
    )
  assert.deepEqual(values(await cluster.run(cluster.records('a').get('k', { r: 'all' }))), ['b', 'c'])
  // A failure that nobody hears of would end the process.
  await cluster.settled()
})

test('a listing terminates and includes the records of the honest members', async () => {
  await using cluster = await Cluster.of(['a', 'b', 'c'])
  for (const key of ['l/1', 'l/2', 'l/3']) await cluster.run(cluster.records('a').put(key, bytes(key), { w: 'all' }))
  const pages: Answer[] = [
    { type: 'records', records: [['l/1', bytes('rubbish')]], more: false },
    { type: 'records', records: [], more: true },
    { type: 'records', records: [['a', bytes('rubbish')]], more: true },
  ]
  for (const page of pages) {
    lies(cluster, 'c', (type) => (type === 'list' ? page : undefined))
    const { entries, next, unreached } = await cluster.run(cluster.records('a').list('l/', { after: 'l/1' }))
    assert.deepEqual([entries.map(({ key }) => key), next, unreached], [['l/2', 'l/3'], undefined, ['c']])
  }
})

test('paging stops for a member that always announces more', async () => {
  let asked = 0
  const ask = async () => {
    const keys = Array.from({ length: recordLimits.hashesPerMessage }, (_, at) => {
      return [`${String(asked).padStart(9, '0')} ${String(at).padStart(9, '0')}`, new Uint8Array(1)] as const
    })
    if (++asked > 10_000) throw new Error('it goes on and on')
    return { type: 'keys', keys, more: true }
  }
  const deps = { peers: { ask } } as unknown as Parameters<typeof hashesAt>[0]
  await assert.rejects(hashesAt(deps, 'c' as PeerId, 1, {}), { code: 'RECORD_INVALID' })
})

test('an oversized record is refused, and the key is readable after a restart', async () => {
  await using cluster = await Cluster.of(['a', 'b', 'c'])
  await cluster.run(cluster.records('a').put('k', bytes('1'), { w: 'all' }))
  const put = async (set: SiblingSet) => {
    const { epoch } = cluster.peer('c').membership.view()
    const request = { type: 'put', records: [['k', encodeSet(set)]], missing: [], tells: false, known: false } as const
    const never = new AbortController().signal
    const call = cluster
      .peer('a')
      .answer(requests.encode({ epoch, claims: [], request }), cluster.peer('c').id, { signal: never })
    return answers.decode(await cluster.run(call)).type
  }
  assert.equal(await put(boast('x')), 'kept')
  assert.equal(await put(boast('y')), 'refused')
  await cluster.crash('a')
  await cluster.restart('a')
  const heard: string[] = []
  cluster.records('a').follow('k', ({ key }) => heard.push(key))
  assert.deepEqual(heard, ['k'])
  assert.deepEqual(values(await cluster.run(cluster.records('a').get('k', { r: 'one' }))), ['1', 'x'])
})

test('a listing of hashes continues past keys that JavaScript orders differently', async () => {
  const keys = ['\uff21', '😀', '😁']
  const ask = async (_, { after }) => {
    const at = keys.indexOf(after) + 1
    return { type: 'keys', keys: [[keys[at], new Uint8Array(1)]], more: at < 2 }
  }
  assert.deepEqual([...(await hashesAt({ peers: { ask } }, 'c', 1, {})).keys()], keys)
})
