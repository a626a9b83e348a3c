// Keys derived from the cluster secret (32 random bytes); none reveals the secret or another key. The network key is
// the prologue of Noise's handshake, under a protocol name with a short key id: strangers cannot complete the
// handshake, and peers of another cluster learn at once that they are in the wrong one. The member key proves
// membership to a connected peer. This is access control: it does not hide our PeerId from a stranger who dials us.
import { createHash, createHmac, hkdfSync, timingSafeEqual } from 'node:crypto'
import type { Random } from '../../../base/random.ts'
import type { PeerId } from '../../../core/peer.ts'
import { NetError } from '../errors.ts'

export const secretBytes = 32

export interface ClusterKeys {
  networkKey: Uint8Array
  /** Proves membership. Undefined on a hub or a storage machine. */
  memberKey: Uint8Array | undefined
  /** Encrypts broadcasts. Undefined on a hub or a storage machine. */
  gossipKey: Uint8Array | undefined
  /**
   * Eight hex digits that tell clusters apart, from the hash of a derived key: they do not help to guess the secret.
   */
  keyId: string
}

/** A new cluster secret. */
export function newSecret(random: Random): Uint8Array {
  return random.bytes(secretBytes)
}

/** The keys of a cluster: HKDF-SHA256 (RFC 5869) with one info string each. Throws SECRET_INVALID. */
export function deriveKeys(secret: Uint8Array): ClusterKeys & { memberKey: Uint8Array; gossipKey: Uint8Array } {
  if (secret.byteLength !== secretBytes)
    throw new NetError(
      'SECRET_INVALID',
      `the cluster secret must have ${secretBytes} bytes and has ${secret.byteLength}; restore 'cluster.key', or join again with an invite`,
    )
  const derive = (info: string) => new Uint8Array(hkdfSync('sha256', secret, new Uint8Array(0), info, 32))
  return {
    ...hubKeys(derive('potluck network key 1')),
    memberKey: derive('potluck member key 1'),
    gossipKey: derive('potluck gossip key 1'),
  }
}

/** The keys of a hub or a storage machine, which have only the network key. */
export function hubKeys(networkKey: Uint8Array): ClusterKeys {
  const keyId = createHash('sha256').update('potluck key id 1').update(networkKey).digest('hex').slice(0, 8)
  return { networkKey, memberKey: undefined, gossipKey: undefined, keyId }
}

/**
 * The token with which a light client accesses a hub's index over HTTP. Every peer with the network key can derive it,
 * including a hub. It does not allow connecting to the network, and reveals nothing about the keys.
 */
export function hubToken(networkKey: Uint8Array): string {
  return Buffer.from(hkdfSync('sha256', networkKey, new Uint8Array(0), 'potluck hub token 1', 32)).toString('base64url')
}

/** The security protocol under which peers of one private network find each other. */
export function securityProtocol(keyId: string): string {
  return `/noise/potluck-${keyId}`
}

/** A proof of membership: HMAC-SHA256(member key, "potluck member" and the PeerId), 32 bytes. */
export function memberProof(memberKey: Uint8Array, peer: PeerId): Uint8Array {
  return new Uint8Array(createHmac('sha256', memberKey).update('potluck member').update(peer).digest())
}

/**
 * True if the proof was made by someone who has the member key, for this PeerId. Takes the same time for any wrong
 * proof.
 */
export function provesMember(memberKey: Uint8Array, peer: PeerId, proof: Uint8Array): boolean {
  const expected = memberProof(memberKey, peer)
  return proof.byteLength === expected.byteLength && timingSafeEqual(proof, expected)
}
