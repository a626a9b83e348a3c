// Public-key encryption to a PeerId: HPKE with the X25519 form of the peer's Ed25519 identity.
import type { Random } from '../../base/random.ts'
import { hpkeOpen, hpkeSeal } from '../../core/crypto/hpke.ts'
import {
  type X25519KeyPair,
  x25519KeyPair,
  x25519PublicOfEd25519,
  x25519SecretOfEd25519,
} from '../../core/crypto/x25519.ts'
import type { Envelopes } from '../../core/rights.ts'
import { NetError } from './errors.ts'
import { privateKeyOf } from './identity.ts'
import { libp2pPeerId } from './peer-id.ts'

const info = new TextEncoder().encode('potluck envelope 1')

/** Creates the `Envelopes` of an identity. `random` is used only for encrypting. Throws IDENTITY_INVALID. */
export function envelopesOf(identity: Uint8Array, random: Random): Envelopes {
  const seed = privateKeyOf(identity).raw.subarray(0, 32)
  let own: X25519KeyPair | undefined

  return {
    seal(to, plain, context) {
      const id = libp2pPeerId(to)
      if (id.type !== 'Ed25519')
        throw new NetError('IDENTITY_INVALID', `cannot encrypt for ${to}: it is not an Ed25519 identity`)

      return hpkeSeal(x25519PublicOfEd25519(id.publicKey.raw), plain, { info, aad: context }, random)
    },
    open(sealed, context) {
      own ??= x25519KeyPair(x25519SecretOfEd25519(seed))
      return hpkeOpen(own, sealed, { info, aad: context })
    },
  }
}
