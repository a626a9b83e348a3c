// The fast paths of `linksOf` against the full decoders, on valid and damaged blocks.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as dagCbor from '@ipld/dag-cbor'
import * as fc from 'fast-check'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { scanCborLinks } from '../../../src/content/files/unixfs/cbor-links.ts'
import { decodePb, encodePb } from '../../../src/content/files/unixfs/dag-pb.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { decodeCbor } from '../../../src/core/cbor.ts'

const cid = fc.constantFrom(
  ...[codecs.raw, codecs.dagPb, codecs.dagCbor].map((codec) => Block.of(codec, Buffer.from('x')).cid),
  Block.of(codecs.dagPb, Buffer.from('y'), 0).cid,
  CID.createV1(codecs.raw, identity.digest(Buffer.from('inline'))),
)
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.oneof(cid, cid, fc.maxSafeNat(), fc.nat(300), fc.constantFrom(null, true, false, -1, 0.5), fc.string()),
    fc.array(tie('value'), { maxLength: 4 }),
    fc.dictionary(fc.constantFrom('a', 'b', 'c', 'rows', 'parts', '7'), tie('value'), {
      maxKeys: 3,
      noNullPrototype: true,
    }),
  ),
}))
const damage = fc.array(fc.tuple(fc.nat(), fc.oneof(fc.nat(255), fc.constantFrom(0, 0x18, 0x61))), { maxLength: 2 })

function cidsIn(value: unknown): CID[] {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return []
  const cid = CID.asCID(value)
  return cid ? [cid] : Object.values(value).flatMap(cidsIn)
}

function assertSame(codec: number, valid: Uint8Array, changes: number[][], reference: (bytes: Uint8Array) => CID[]) {
  const bytes = Uint8Array.from(valid)
  for (const [at, byte] of changes) bytes[at! % bytes.length] = byte!
  const block = Block.of(codec, bytes)
  let expected: CID[]
  try {
    expected = reference(bytes)
  } catch {
    for (const skipRaw of [false, true]) assert.throws(() => linksOf(block, { skipRaw }), { code: 'DAG_INVALID' })
    return
  }
  assert.deepEqual(linksOf(block).map(String), expected.map(String))
  const nodes = expected.filter(({ code }) => code !== codecs.raw)
  assert.deepEqual(linksOf(block, { skipRaw: true }).map(String), nodes.map(String))
}

test('scanning DAG-CBOR finds the links and errors that decoding finds', async () => {
  let scanned = 0
  const property = fc.property(value, damage, (value, changes) => {
    const bytes = dagCbor.encode(value)
    if (scanCborLinks(bytes, false)?.length) scanned++
    assertSame(codecs.dagCbor, bytes, changes, (bytes) => cidsIn(decodeCbor(bytes)))
  })
  await fc.assert(property, { numRuns: 5_000, seed: 1 })
  assert.ok(scanned > 500, `${scanned} blocks with links took the fast path`)
})

test('duplicate keys and padded numbers are left to the decoder', () => {
  for (const hex of ['a2616101616102', '1801']) assert.equal(scanCborLinks(Buffer.from(hex, 'hex'), false), undefined)
})

test('the links of a dag-pb node are those of its decoded form', async () => {
  const property = fc.property(fc.array(cid), damage, (cids, changes) => {
    const bytes = encodePb(
      Uint8Array.of(8, 1),
      cids.map((cid) => ({ name: 'a', cid, tsize: 300 })),
    )
    assertSame(codecs.dagPb, bytes, changes, (bytes) => decodePb(bytes).links.map(({ cid }) => cid))
  })
  await fc.assert(property, { numRuns: 2_000, seed: 1 })
})
