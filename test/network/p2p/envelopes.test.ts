// Encryption to a PeerId, and identities made from seeds.
import assert from 'node:assert/strict'
import test from 'node:test'
import * as fc from 'fast-check'
import { seededRandom } from '../../../src/base/random.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { envelopesOf } from '../../../src/network/p2p/envelopes.ts'
import { identityFromSeed, newIdentity, peerIdOf, privateKeyOf } from '../../../src/network/p2p/identity.ts'

const random = seededRandom(1)
const sender = envelopesOf(newIdentity(), random)

test('only the recipient opens an envelope, and only with its context', async () => {
  const seeds = fc.uint8Array({ minLength: 32, maxLength: 32 })
  const property = fc.property(seeds, fc.uint8Array(), fc.uint8Array(), (seed, plain, context) => {
    const identity = identityFromSeed(seed)
    const sealed = sender.seal(peerIdOf(identity), plain, context)
    assert.deepEqual(envelopesOf(identity, random).open(sealed, context), plain)
    assert.equal(envelopesOf(identity, random).open(sealed, Uint8Array.of(...context, 0)), undefined)
    assert.equal(sender.open(sealed, context), undefined)
  })
  await fc.assert(property, { seed: 1, numRuns: 40 })
})

test('an identity that is not Ed25519 gets no envelope', () => {
  const rsa = 'QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N' as PeerId
  assert.throws(() => sender.seal(rsa, new Uint8Array(1), new Uint8Array(0)), { code: 'IDENTITY_INVALID' })
})

test("a seed gives the public key of libsodium's test ed25519_convert", () => {
  const seed = Buffer.from('421151a459faeade3d247115f94aedae42318124095afabe4d1451a559faedee', 'hex')
  assert.equal(
    Buffer.from(privateKeyOf(identityFromSeed(seed)).publicKey.raw).toString('hex'),
    'b5076a8474a832daee4dd5b4040983b6623b5f344aca57d4d6ee4baf3f259e6e',
  )
  assert.throws(() => identityFromSeed(seed.subarray(1)), { code: 'IDENTITY_INVALID' })
})
