// What an import from Kubo copies, skips and reports, and how it reads IPFS Cluster's state.
import assert from 'node:assert/strict'
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { Block, codecs } from '../../../src/core/block.ts'
import { authorizationOf, parseRpcUrl } from '../../../src/peer/kubo/import/client.ts'
import { clusterPinIn, readClusterState } from '../../../src/peer/kubo/import/cluster-state.ts'
import { notesOnClusterPins, planImport } from '../../../src/peer/kubo/import/plan.ts'

const seeded = { seed: Number(process.env.POTLUCK_TEST_SEED ?? 1) }
const nowMs = Date.parse('2027-01-01')
const dayMs = 86_400_000
const cids = Array.from({ length: 8 }, (_, at) => `${Block.of(codecs.raw, Uint8Array.of(at)).cid}`)
const [cid] = cids

const maybe = (arbitrary) => fc.option(arbitrary, { nil: undefined })
const pinsWith = (fields) =>
  fc.uniqueArray(fc.record({ cid: fc.constantFrom(...cids), label: maybe(fc.constant('name')), ...fields }), {
    selector: (pin) => pin.cid,
  })
const anyFacts = fc.record({
  pins: pinsWith({}),
  directPins: pinsWith({}),
  filesRoot: maybe(fc.constantFrom(...cids)),
  clusterPins: pinsWith({
    copies: maybe(fc.constantFrom(1, 5, 'everywhere')),
    expiresMs: maybe(fc.constantFrom(nowMs - dayMs, nowMs + dayMs)),
  }),
  holders: maybe(fc.constantFrom(1, 4)),
  existing: fc.constant(new Map()),
  nowMs: fc.constant(nowMs),
})

function asExisting({ cid, label, copies = 3, expiresMs }) {
  const expires = expiresMs && new Date(expiresMs).toISOString()
  return [cid, { label, copies, held: 1, state: 'copying', expires }]
}

test('every pin of Kubo or its cluster is copied or reported, once', async () => {
  const property = fc.property(anyFacts, (facts) => {
    const { toCopy, present, left } = planImport(facts)
    const unexpired = facts.clusterPins.filter(({ expiresMs = Number.POSITIVE_INFINITY }) => expiresMs > nowMs)
    const all = [...facts.pins, ...facts.directPins, ...unexpired].map((pin) => pin.cid).concat(facts.filesRoot ?? [])

    assert.deepEqual([...toCopy, ...present, ...left].map((pin) => pin.cid).sort(), [...new Set(all)].sort())
    if (facts.filesRoot) assert.equal(toCopy.find((pin) => pin.cid === facts.filesRoot).expiresMs, undefined)
  })
  await fc.assert(property, seeded)
})

test('a repetition copies nothing, and reports the same', async () => {
  const property = fc.property(anyFacts, (facts) => {
    const first = planImport(facts)
    const second = planImport({ ...facts, existing: new Map(first.toCopy.map(asExisting)) })

    assert.deepEqual(second, { toCopy: [], present: first.toCopy, left: first.left })
  })
  await fc.assert(property, seeded)
})

test('an existing pin is made again if it is kept less well than Kubo kept it', () => {
  const facts = { pins: [{ cid, label: 'name' }], directPins: [], holders: 4, nowMs }
  const clusterPins = [{ cid, copies: 'everywhere' }]
  const sound = { label: 'renamed', copies: 4, held: 2, state: 'copying' }
  const isCopied = (pin) => planImport({ ...facts, clusterPins, existing: new Map([[cid, pin]]) }).toCopy.length === 1

  assert.equal(isCopied(sound), false)
  for (const change of [
    { label: undefined },
    { copies: 3 },
    { held: 0, state: 'waiting' },
    { expires: '2030-01-01T00:00:00Z' },
  ])
    assert.equal(isCopied({ ...sound, ...change }), true, JSON.stringify(change))
})

test("a line of IPFS Cluster's state gives a name, copies and an expiry", () => {
  const read = (fields) => clusterPinIn(JSON.stringify({ cid, ...fields }), 1)
  const defaults = { name: '', replication_factor_min: 0, replication_factor_max: 0, expire_at: '0001-01-01T00:00:00Z' }

  assert.deepEqual(read(defaults), { cid, label: undefined, copies: undefined, expiresMs: undefined })
  assert.deepEqual(
    read({ name: 'a', replication_factor_min: 2, replication_factor_max: 3, expire_at: '2027-01-01T01:00:00+01:00' }),
    { cid, label: 'a', copies: 3, expiresMs: nowMs },
  )
  assert.equal(read({ cid: { '/': cid }, replication_factor_max: -1 }).copies, 'everywhere')
  assert.equal(read({ replication_factor_max: '3' }).copies, 3)
  assert.equal(read({ expire_at: '0001-01-01 00:00:00Z' }).expiresMs, undefined)
  assert.equal(read({ expire_at: '2027-01-01 00:00:00.123456789Z' }).expiresMs, nowMs + 123)

  for (const line of ['', 'null', '[]', '{', '{"cid":"none"}'])
    assert.throws(() => clusterPinIn(line, 7), /line 7/, line)
  for (const expire_at of ['soon', '01/02/2030', '2030-01-02T00:00:00', '2030-02-31T00:00:00Z', 1893456000])
    assert.throws(() => read({ expire_at }), /expire_at/)
  for (const replication_factor_max of [2.5, '2,0', -2, true])
    assert.throws(() => read({ replication_factor_max }), /whole number/)
})

test("what IPFS Cluster's pins lose is reported, and a sharded pin is not expected on another node", () => {
  const fields = { cid, type: 'meta-pin', metadata: { a: '1' }, name: 'x'.repeat(256), replication_factor_max: 17 }
  const clusterPins = [clusterPinIn(JSON.stringify(fields), 1)]
  assert.match(notesOnClusterPins(clusterPins).join(), /metadata.*cut.*lowered/)

  const { left } = planImport({ pins: [], directPins: [], clusterPins, existing: new Map(), nowMs })
  assert.deepEqual(
    left.map(({ kind }) => kind),
    ['unsupported'],
  )
})

test('a state file is read in UTF-8 and UTF-16, and no label is garbled', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-test-'))
  const read = async (text, encoding) => {
    await writeFile(join(directory.path, 'state'), text, encoding)
    return await readClusterState(join(directory.path, 'state'), {})
  }
  const line = `${JSON.stringify({ cid, name: 'café' })}\r\n`

  for (const encoding of ['utf8', 'utf16le']) assert.equal((await read(`\ufeff${line}`, encoding))[0].label, 'café')
  await assert.rejects(read(line, 'latin1'), /not in UTF-8/)
  await assert.rejects(read(JSON.stringify({ cid }, null, 2), 'utf8'), /indented/)
})

test("a login has the forms of Kubo's --api-auth, and an error does not quote it", () => {
  const given = ['token', 'bearer:a:b', 'basic:user:pass', 'basic:dXNlcjpwYXNz']
  assert.deepEqual(given.map(authorizationOf), [
    'Bearer token',
    'Bearer a:b',
    'Basic dXNlcjpwYXNz',
    'Basic dXNlcjpwYXNz',
  ])
  for (const wrong of ['', 'bearer:', 'sec\nret'])
    assert.throws(
      () => authorizationOf(wrong),
      ({ code, message }) => code === 'REQUEST_INVALID' && !/sec/.test(message),
    )
})

test("Kubo's address is a URL or a multiaddr, and an error does not quote a password", () => {
  assert.equal(parseRpcUrl('/ip4/127.0.0.1/tcp/5001').origin, 'http://127.0.0.1:5001')
  assert.equal(parseRpcUrl('/ip6/::1/tcp/5001').origin, 'http://[::1]:5001')
  assert.throws(
    () => parseRpcUrl('ftp://user:secret@host'),
    ({ code, message }) => code === 'REQUEST_INVALID' && !/secret/.test(message),
  )
})
