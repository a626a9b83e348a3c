// PeerIds are text in potluck and objects in libp2p. This turns one into the other.
import type { Connection } from '@libp2p/interface'
import { peerIdFromMultihash, peerIdFromString } from '@libp2p/peer-id'
import * as Digest from 'multiformats/hashes/digest'
import type { PeerId } from '../../core/peer.ts'
import { NetError } from './errors.ts'

/** Throws ADDRESS_INVALID. */
export function libp2pPeerId(peer: PeerId): ReturnType<typeof peerIdFromString> {
  try {
    return peerIdFromString(peer)
  } catch {
    throw new NetError('ADDRESS_INVALID', `'${peer.slice(0, 120)}' is not a PeerId; one looks like 12D3KooW…`)
  }
}

export function plainPeerId(id: { toString(): string }): PeerId {
  return id.toString() as PeerId
}

/** The peer at the other end. */
export function remotePeerOf({ remotePeer }: Pick<Connection, 'remotePeer'>): PeerId {
  return plainPeerId(remotePeer)
}

/** Decodes a PeerId that another peer sent as a multihash. Undefined if it is invalid. */
export function peerOfMultihash(multihash: Uint8Array): PeerId | undefined {
  try {
    return plainPeerId(peerIdFromMultihash(Digest.decode(multihash)))
  } catch {
    return undefined
  }
}
