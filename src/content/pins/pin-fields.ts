// The shapes that encode and check single fields of a pin's record (pin.ts): a peer ID, a CID and a number of copies.
import { CID } from 'multiformats/cid'
import { Lru } from '../../base/lru.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { count, peerId, type Shape, text } from '../../core/shapes.ts'
import { pinLimits } from './limits.ts'

/** Caches for decoding: records are read often, and the same peer IDs and CIDs recur in very many of them. */
const peers = new Lru<PeerId, PeerId>(limits.membersMax)
const cids = new Lru<string, CID>(pinLimits.cidsKnown)

/** Interns peer IDs, so that all pins that name a member share one string. */
export const peer: Shape<PeerId> = {
  pack: peerId.pack,
  read(value, refuse) {
    const known = peers.peek(value as PeerId)
    if (known) return known

    const peer = peerId.read(value, refuse)
    peers.set(peer, peer)
    return peer
  },
}

/** Like `CID.parse`, and free for the CID of a pin that was just decoded. */
export function parsedCid(text: string): CID {
  const known = cids.peek(text)
  if (known) return known

  const cid = CID.parse(text)
  cids.set(text, cid)
  return cid
}

const cidText = text('CID', limits.cidCharactersMax)
export const cid: Shape<string> = {
  pack: cidText.pack,
  read(value, refuse) {
    const text = cidText.read(value, refuse)

    try {
      parsedCid(text)
      return text
    } catch {
      throw refuse('a bad CID')
    }
  },
}

const atMostCopies = count('number of copies', limits.copiesMax)
export const copies: Shape<number> = {
  pack: atMostCopies.pack,
  read(value, refuse) {
    if (value === 0) throw refuse('a bad number of copies')
    return atMostCopies.read(value, refuse)
  },
}
