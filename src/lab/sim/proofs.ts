// Simulated signatures and admission proofs. Plain hashes replace Ed25519 and HMAC, so that simulating a thousand peers
// is cheap. They are not secure, but suffice here: a peer cannot forge another's signature through its port, and any
// modified byte is detected.
import { sha256 } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Admission, Signer } from '../../core/ports.ts'
import type { Envelopes } from '../../core/rights.ts'
import { FolderKey } from '../../core/sealed.ts'

/** The size of a real signature, so that bytes on the wire are counted right. */
const signatureBytes = 64

export function simulatedSigner(self: PeerId): Signer {
  return {
    self,
    sign: (bytes) => signatureOf(self, bytes),
    verify: (peer, bytes, signature) => Buffer.compare(signatureOf(peer, bytes), signature) === 0,
  }
}

/** `secret` stands for the cluster secret. It is undefined for a hub, which only relays. */
export function simulatedAdmission(self: PeerId, secret: string | undefined): Admission {
  return {
    proof: () => (secret === undefined ? undefined : proofOf(self, secret)),
    proves: (peer, proof) => secret !== undefined && Buffer.compare(proofOf(peer, secret), proof) === 0,
  }
}

/**
 * Simulates encryption to one peer. The ciphertext hides the plaintext, and only the recipient's `open` decrypts it.
 */
export function simulatedEnvelopes(self: PeerId): Envelopes {
  const keyOf = (peer: PeerId, context: Uint8Array): FolderKey => new FolderKey(signatureOf(peer, context))
  return {
    seal: (to, plain, context) => keyOf(to, context).seal(plain),
    open: (sealed, context) => keyOf(self, context).open(sealed)?.plain,
  }
}

function signatureOf(peer: PeerId, bytes: Uint8Array): Uint8Array {
  const signature = new Uint8Array(signatureBytes)
  signature.set(sha256(Buffer.concat([Buffer.from(peer), bytes])))
  return signature
}

function proofOf(peer: PeerId, secret: string): Uint8Array {
  return sha256(Buffer.from(`${secret} ${peer}`))
}
