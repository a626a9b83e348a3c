// The pure parts of IPNS keys: their formats, their encryption, and the merging of concurrent writes.
import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { test } from 'node:test'
import { generateKeyPair, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import * as fc from 'fast-check'
import { systemRandom } from '../../../../src/base/random.ts'
import { generateIpnsKey, parseIpnsKey } from '../../../../src/core/ipns-key.ts'
import { ipnsKeyPrefix } from '../../../../src/core/ipns-name.ts'
import { makeIpnsRecord, verifyIpnsRecord } from '../../../../src/core/ipns-record.ts'
import { equalRights } from '../../../../src/core/rights.ts'
import { envelopesOf } from '../../../../src/network/p2p/envelopes.ts'
import { newIdentity, peerIdOf } from '../../../../src/network/p2p/identity.ts'
import { encodeKey, nextSequence, storedKeyOf } from '../../../../src/peer/node/ipns/record.ts'
import { openKey, sealKey } from '../../../../src/peer/public/ipns/sealing.ts'

const pemOf = (type, options) => generateKeyPairSync(type, options).privateKey.export({ format: 'pem', type: 'pkcs8' })
const siblingOf = (state, author = 'admin') => ({
  value: state && encodeKey({ label: 'www', renames: 0, ...state }, { box: new Uint8Array(), readers: [] }),
  author,
  atMs: 0,
})
const merged = (siblings, rights = equalRights) => storedKeyOf({ key: `${ipnsKeyPrefix}x`, siblings }, rights)

test("a key has libp2p's name and bytes, and an RSA record carries its public key", async () => {
  for (const theirs of [await generateKeyPair('Ed25519'), await generateKeyPair('RSA', 2048)]) {
    const key = parseIpnsKey(privateKeyToProtobuf(theirs))
    assert.equal(key.name, peerIdFromPrivateKey(theirs).toString())
    assert.deepEqual(Buffer.from(key.bytes), Buffer.from(privateKeyToProtobuf(theirs)))
  }

  const key = parseIpnsKey(Buffer.from(pemOf('rsa', { modulusLength: 2048 })))
  const { bytes } = await makeIpnsRecord({ value: '/ipfs/bafkqaaa', sequence: 7n, validUntilMs: 9, ttlMs: 1 }, key)
  assert.equal((await verifyIpnsRecord(bytes, key.name, { signer: {}, nowMs: 0 })).sequence, 7n)
})

test('a damaged, weak or foreign key is refused', async () => {
  const { bytes } = await generateIpnsKey({ type: 'ed25519' }, systemRandom)
  const texts = ['', 'text', pemOf('rsa', { modulusLength: 1024 }), pemOf('ec', { namedCurve: 'P-256' })]
  const secp256k1 = privateKeyToProtobuf(await generateKeyPair('secp256k1'))
  const damaged = Uint8Array.from(bytes).with(10, bytes[10] ^ 1)

  for (const given of [...texts.map((text) => Buffer.from(text)), secp256k1, damaged, bytes.subarray(0, 40)])
    assert.throws(() => parseIpnsKey(given), { code: 'IPNS_INVALID' })
})

test('only the readers can open a key, and only under its own name', async () => {
  const [reader, other] = [newIdentity(), newIdentity()]
  const [ofReader, ofOther] = [reader, other].map((identity) => envelopesOf(identity, systemRandom))
  const key = await generateIpnsKey({ type: 'ed25519' }, systemRandom)
  const stored = { name: key.name, sealed: [sealKey(key, [peerIdOf(reader)], ofOther, systemRandom)] }

  assert.deepEqual(openKey(stored, peerIdOf(reader), ofReader).bytes, key.bytes)
  assert.equal(openKey(stored, peerIdOf(reader), ofOther), undefined)
  assert.equal(openKey({ ...stored, name: peerIdOf(other) }, peerIdOf(reader), ofReader), undefined)
})

test('concurrent writes merge alike in any order: the highest sequence and the last rename win', async () => {
  const state = fc
    .record({ sequence: fc.bigInt(0n, 3n), validUntilMs: fc.nat(3), renames: fc.nat(2), id: fc.nat(255) })
    .map(({ sequence, validUntilMs, renames, id }) => ({
      label: `${renames}-${id}`,
      renames,
      sequence,
      signed: { value: `${id}`, lifetimeMs: 1, ttlMs: 1, validUntilMs, awaitsTarget: true, record: Uint8Array.of(id) },
    }))

  await fc.assert(
    fc.property(fc.array(state, { minLength: 1, maxLength: 5 }), (states) => {
      const siblings = states.map((one) => siblingOf(one))
      const key = merged(siblings)

      assert.deepEqual(merged(siblings.toReversed()), key)
      assert.ok(states.every(({ sequence, renames }) => sequence <= key.sequence && renames <= key.renames))
      assert.equal(merged([...siblings, siblingOf(undefined)]), undefined)
    }),
  )
})

test('what an ordinary member writes or removes does not count', () => {
  const rights = { wasAdmin: (peer) => peer === 'admin' }
  const forged = [siblingOf({ label: 'forged', renames: 9 }, 'member'), siblingOf(undefined, 'member')]

  assert.equal(merged([...forged, siblingOf({})], rights).label, 'www')
})

test('a new sequence number exceeds every known one, and is at least the Unix time', async () => {
  const known = fc.array(fc.option(fc.bigInt(0n, 2n ** 63n), { nil: undefined }))

  await fc.assert(
    fc.property(known, fc.nat(), (sequences, seconds) => {
      const next = nextSequence(sequences, seconds * 1_000)
      assert.ok(next >= seconds && sequences.every((sequence) => sequence === undefined || next > sequence))
    }),
  )
})
