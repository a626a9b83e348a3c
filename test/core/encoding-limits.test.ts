// At and beyond each limit, an encoder accepts exactly what its decoder accepts.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode, encode } from '@ipld/dag-cbor'
import * as fc from 'fast-check'
import { readVarint } from '../../src/base/frames.ts'
import { carOf } from '../../src/content/files/read/car.ts'
import { decodePin, encodePin } from '../../src/content/pins/pin.ts'
import { BatchSigner } from '../../src/content/records/batch-signer.ts'
import { decodeSet, decodeWrite, encodeSet, signWrites } from '../../src/content/records/encoding.ts'
import { recordLimits } from '../../src/content/records/limits.ts'
import { Block, codecs } from '../../src/core/block.ts'
import { limits } from '../../src/core/limits.ts'
import * as shapes from '../../src/core/shapes.ts'
import { folderLimits } from '../../src/folders/limits.ts'
import { decodeState, encodeState, nodes } from '../../src/folders/map/encoding.ts'
import { emptyRow } from '../../src/folders/map/entries.ts'
import { emptyState } from '../../src/folders/map/join.ts'
import { mapLimits } from '../../src/folders/map/limits.ts'
import { pathFault } from '../../src/folders/map/names.ts'
import { addressBytesMax, formatKitKey, parseKitKey } from '../../src/folders/private/kit-key.ts'
import { decodeQuestion, encodeQuestion } from '../../src/network/exchange/blocks-protocol.ts'
import { exchangeLimits } from '../../src/network/exchange/limits.ts'
import { decodeEntry, signClaim } from '../../src/network/members/claim.ts'
import { memberLimits } from '../../src/network/members/limits.ts'
import { decodeInvite, encodeInvite, encodeRoleInvite } from '../../src/network/p2p/secrets/invite.ts'
import { rotationLimits } from '../../src/network/p2p/secrets/limits.ts'
import { fileOf, Machine } from '../folders/machines.ts'

const { cid } = Block.of(codecs.raw, new Uint8Array())
const signer = { self: 'a', sign: () => new Uint8Array(64) }
const refuse = (what) => Object.assign(new Error(what), { code: 'REFUSED' })
const many = (length, make) => Array.from({ length }, (_, at) => make(at))

const near = fc.integer({ min: 2, max: 4 })
const leaf = fc.oneof(
  near.map((size) => [shapes.text('text', 3), 'é'.repeat(size)]),
  near.map((size) => [shapes.sentence('sentence', 3), '😀'.repeat(size)]),
  near.map((size) => [shapes.bytes('bytes', 3), new Uint8Array(size)]),
  near.map((size) => [shapes.exactBytes('bytes', 3), new Uint8Array(size)]),
  fc.tuple(
    fc.constantFrom(shapes.count('count', 3), shapes.count('count'), shapes.integer('integer')),
    fc.constantFrom(-1, 0, 0.5, 3, 4, 2 ** 53 - 1, 2 ** 53),
  ),
  fc.tuple(
    fc.constantFrom(shapes.peerId, shapes.word('word', ['a']), shapes.cid('CID')),
    fc.constantFrom('a', '0', cid),
  ),
)
const wrappers = [
  (shape, value) => [shapes.maybe(shape), value],
  (shape, value) => [shapes.nullable(shape), value],
  (shape, value) => [shapes.tuple('tuple', shape), [value]],
  (shape, value) => [shapes.row('row', { a: shape }), { a: value }],
  (shape, value) => [shapes.map('map', { a: shape }), { a: value }],
  (shape, value) => [shapes.rows('rows', 'is', { one: { a: shape } }), { is: 'one', a: value }],
  (shape, value) => [shapes.maps('maps', 'is', { one: { a: shape } }), { is: 'one', a: value }],
  (shape, value, size) => [shapes.list('list', shape, 3), Array(size).fill(value)],
  (shape, value, size) => [shapes.flat('flat', { a: shape }, 3), Array(size).fill({ a: value })],
]

function outcomeOf(work) {
  try {
    work()
    return 'accepted'
  } catch (error) {
    return error.code
  }
}

test('a message of any shape is encoded if and only if it would be decoded', async () => {
  const layers = fc.array(fc.tuple(fc.constantFrom(...wrappers), near), { maxLength: 3 })
  const property = fc.property(leaf, layers, fc.integer({ min: -1, max: 1 }), (first, around, spareBytes) => {
    const [shape, value] = around.reduce(([shape, value], [wrap, size]) => wrap(shape, value, size), first)
    const unchecked = encode(shape.pack(value))
    const message = shapes.message(shape, { bytesMax: unchecked.byteLength + spareBytes, refuse })
    assert.equal(
      outcomeOf(() => message.encode(value)),
      outcomeOf(() => message.decode(unchecked)),
    )
  })
  await fc.assert(property, { numRuns: 2_000 })
})

const entry = (item, writer = 'a') => ({
  dot: { writer, count: 1 },
  item: { ...fileOf(''), ...item },
  atMs: 0,
  isCopy: false,
})
const node = (row, name = 'a') => nodes.encode({ rows: [[name, { ...emptyRow, ...row }]] })
const vectorOf = (size) => new Map(many(size, (at) => [`${at}`, 1]))
const parts = (more) => ({ key: 'k', id: 'id', atMs: 0, context: { seen: new Map(), writes: [] }, ...more })
const write = (more) => signWrites(signer, [parts(more)])[0]
const claim = (more) =>
  signClaim(signer, { peer: 'a', incarnation: 1, state: 'joined', zone: 'z', capacity: 0, addresses: [], ...more })
    .bytes
const pin = (more) => encodePin({ cid: `${cid}`, sizeBytes: 0, pinRequests: [], ended: [], holders: [], ...more })
/** It has fewer characters than bytes. */
const textOf = (bytes) => `文${'x'.repeat(bytes - 3)}`

for (const [what, limit, encodeWith, read] of [
  ['a name', mapLimits.nameBytesMax, (size) => node({}, textOf(size)), nodes.decode],
  ['a mode', 0o7777, (mode) => node({ live: [entry({ mode })] }), nodes.decode],
  ['a writer', limits.folderWriterCharactersMax, (size) => node({ live: [entry({}, 'w'.repeat(size))] }), nodes.decode],
  [
    'an extension',
    mapLimits.extensionBytesMax,
    (size) => node({ live: [entry({ extension: new Uint8Array(size) })] }),
    nodes.decode,
  ],
  [
    'the versions of a file',
    mapLimits.versionsLast + mapLimits.versionsMax,
    (size) => node({ past: Array(size).fill({ ...entry(), untilMs: 1 }) }),
    nodes.decode,
  ],
  [
    'the writers of a folder',
    folderLimits.writersMax,
    (size) => encodeState({ ...emptyState, vector: vectorOf(size) }),
    decodeState,
  ],
  ['a key', limits.recordKeyBytesMax, (size) => write({ key: textOf(size) }).bytes, decodeWrite],
  ['a value', limits.recordValueBytesMax, (size) => write({ value: new Uint8Array(size) }).bytes, decodeWrite],
  [
    'the stores of a record',
    recordLimits.storesMax,
    (size) => encodeSet({ seen: vectorOf(size), siblings: [], past: [] }),
    (bytes) => decodeSet('k', bytes),
  ],
  [
    'a dot of a record',
    9,
    (count) =>
      encodeSet({ seen: new Map([['s', 9]]), siblings: [{ dots: [{ store: 's', count }], write: write() }], past: [] }),
    (bytes) => decodeSet('k', bytes),
  ],
  ['a zone', limits.zoneBytesMax, (size) => claim({ zone: textOf(size) }), decodeEntry],
  [
    'the addresses of a member',
    memberLimits.claimAddressesMax,
    (size) => claim({ addresses: many(size, String) }),
    decodeEntry,
  ],
  ['the holders of a pin', limits.membersMax, (size) => pin({ holders: Array(size).fill('a') }), decodePin],
  [
    'a request for blocks',
    exchangeLimits.blocksRequestWantsMax,
    (size) => encodeQuestion('want', Array(size).fill(cid)),
    (frame) => [...decodeQuestion(frame.subarray(readVarint(frame, 0).next)).cids],
  ],
  [
    'an address of a kit',
    addressBytesMax,
    (size) => formatKitKey({ secret: new Uint8Array(20), id: 'a'.repeat(16), addresses: [new Uint8Array(size)] }),
    parseKitKey,
  ],
])
  test(`the limit of ${what} holds on encoding`, async () => {
    const property = fc.property(fc.integer({ min: -4, max: 4 }), (excess) => {
      if (excess > 0) assert.throws(() => encodeWith(limit + excess))
      else read(encodeWith(limit + excess))
    })
    await fc.assert(property, { numRuns: 6, examples: [[0], [1]] })
  })

test('a name is admitted to a folder if and only if it can be encoded, and then it is read unchanged', async () => {
  const unit = fc.constantFrom('x', 'é', '文', '😀', '.', '\0', '\ud800', '\ufeff')
  const count = fc.constantFrom(0, 1, 85, 254, 255, 256, 340, 341, 511, 512, 1_023, 1_024)
  const property = fc.property(unit, count, unit, (first, times, last) => {
    const name = first.repeat(times) + last
    if (pathFault(name)) assert.throws(() => node({}, name), { code: 'FOLDER_INVALID' })
    else assert.equal(nodes.decode(node({}, name)).rows[0][0], name)
  })
  await fc.assert(property, { numRuns: 1_000 })
})

test('no path is stored that is too deep to be merged', async () => {
  const [deepest, deeper] = [0, 1].map((more) =>
    Array(folderLimits.levelsMax + more)
      .fill('d')
      .join('/'),
  )
  assert.deepEqual([deepest, deeper].map(pathFault).map(Boolean), [false, true])
  await assert.rejects(new Machine('a').edit([{ path: deeper, now: fileOf('') }]), { code: 'FOLDER_INVALID' })
})

test('no CAR is written whose header would be refused', async () => {
  await assert.rejects(carOf(Array(30_000).fill(cid), []).next(), { code: 'DAG_TOO_LARGE' })
})

test('a write that cannot be encoded fails alone', async () => {
  const batch = new BatchSigner({ signer, verifier: { trust() {} } })
  const results = await Promise.allSettled(['k', '\0'].map((key) => batch.sign(parts({ key }))))
  assert.deepEqual(
    results.map(({ status }) => status),
    ['fulfilled', 'rejected'],
  )
})

test("a folder's whole name, which earlier releases stored as a label, is read and cut", () => {
  const name = 'n'.repeat(500)
  const packed = decode(pin({ label: { name, by: 'a', atMs: 0 } }))
  assert.equal(packed[7][0].length, limits.pinLabelCharactersMax)
  packed[7][0] = name
  assert.equal(decodePin(encode(packed)).label.name.length, limits.pinLabelCharactersMax)
})

test('no invite is printed that is too long to be read', async () => {
  const key = { kind: 'member', bytes: new Uint8Array(32) }
  const sizes = fc.integer({
    min: 0.75 * rotationLimits.inviteCharactersMax - 200,
    max: 0.75 * rotationLimits.inviteCharactersMax,
  })
  const property = fc.property(sizes, fc.boolean(), (size, isRoleInvite) => {
    const addresses = [`/dns4/${'x'.repeat(size)}/tcp/1`]
    const line = () =>
      isRoleInvite
        ? encodeRoleInvite({ token: new Uint8Array(16), role: 'member', addresses })
        : encodeInvite({ key, generation: 0, addresses })
    if (outcomeOf(line) !== 'INVITE_INVALID') assert.deepEqual(decodeInvite(line()).addresses, addresses)
  })
  await fc.assert(property)
})
