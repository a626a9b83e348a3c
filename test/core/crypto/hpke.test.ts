// HPKE and the key conversion against published test vectors, and against altered messages.
import assert from 'node:assert/strict'
import test from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { hpkeOpen, hpkeSeal } from '../../../src/core/crypto/hpke.ts'
import { x25519KeyPair, x25519PublicOfEd25519, x25519SecretOfEd25519 } from '../../../src/core/crypto/x25519.ts'

const hex = (text: string) => new Uint8Array(Buffer.from(text, 'hex'))

// RFC 9180, appendix A.2.1, sequence number 0.
const rfc = {
  info: hex('4f6465206f6e2061204772656369616e2055726e'),
  aad: hex('436f756e742d30'),
  skEm: hex('f4ec9b33b792c372c1d2c2063507b684ef925b8c75a42dbcbf57d63ccd381600'),
  skRm: hex('8057991eef8f1f1af18f4a9491d16a1ce333f695d4db8e38da75975c4478e0fb'),
  pkRm: hex('4310ee97d88cc1f088a5576c77ab0cf5c3ac797f3d95139c6c84b5429c59662a'),
  enc: hex('1afa08d3dec047a643885163f1180476fa7ddb54c6a8029ea33f95796bf2ac4a'),
  pt: hex('4265617574792069732074727574682c20747275746820626561757479'),
  ct: hex('1c5250d8034ec2b784ba2cfd69dbdb8af406cfe3ff938e131f0def8c8b60b4db21993c62ce81883d2dd1b51a28'),
}
const sealed = Uint8Array.of(...rfc.enc, ...rfc.ct)
const recipient = x25519KeyPair(rfc.skRm)

test('sealing and opening match RFC 9180', () => {
  assert.deepEqual(recipient.publicKey, rfc.pkRm)
  assert.deepEqual(hpkeSeal(rfc.pkRm, rfc.pt, rfc, { bytes: () => rfc.skEm }), sealed)
  assert.deepEqual(hpkeOpen(recipient, sealed, rfc), rfc.pt)
})

test('an altered or truncated message, another context and another key open nothing', () => {
  for (let at = 0; at < sealed.length; at++) {
    assert.equal(hpkeOpen(recipient, sealed.with(at, sealed[at]! ^ 0x80), rfc), undefined)
    assert.equal(hpkeOpen(recipient, sealed.subarray(0, at), rfc), undefined)
  }
  assert.equal(hpkeOpen(recipient, sealed, { ...rfc, aad: hex('00') }), undefined)
  assert.equal(hpkeOpen(recipient, sealed, { ...rfc, info: hex('00') }), undefined)
  assert.equal(hpkeOpen(x25519KeyPair(rfc.skEm), sealed, rfc), undefined)
})

test('a public key of low order is refused', () => {
  assert.throws(() => hpkeSeal(new Uint8Array(32), rfc.pt, rfc, seededRandom(1)))
  assert.equal(hpkeOpen(recipient, Uint8Array.of(...new Uint8Array(32), ...rfc.ct), rfc), undefined)
})

test("the conversion of Ed25519 keys matches libsodium's test ed25519_convert", () => {
  assert.deepEqual(
    x25519SecretOfEd25519(hex('421151a459faeade3d247115f94aedae42318124095afabe4d1451a559faedee')),
    hex('8052030376d47112be7f73ed7a019293dd12ad910b654455798b4667d73de166'),
  )
  assert.deepEqual(
    x25519PublicOfEd25519(hex('b5076a8474a832daee4dd5b4040983b6623b5f344aca57d4d6ee4baf3f259e6e')),
    hex('f1814f0e8ff1043d8a44d25babff3cedcae6c22c3edaa48f857ae70de2baae50'),
  )
})
