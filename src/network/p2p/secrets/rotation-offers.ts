// The messages with which two members find out whose cluster secret is newer, and pass it on. rotation.ts sends and
// answers them.
import * as dagCbor from '@ipld/dag-cbor'
import type { Sentence } from '../../../base/suggestions.ts'
import { bytes, count, exactBytes, flag, map, maybe, message } from '../../../core/shapes.ts'
import { NetError } from '../errors.ts'
import { rotationOf } from './rotation-message.ts'
import { type Rank, rankOf, type Secrets } from './secrets.ts'

export const protocol = '/potluck/secret/1'

const rankShape = map('rank', { generation: count('generation'), excludes: flag, hash: exactBytes('hash', 32) })
const signedRotation = bytes('rotation', Number.POSITIVE_INFINITY)
/**
 * A request carries the rank of the caller's secret (`have`) or a rotation to adopt (`take`). The response to `have`
 * asks for the caller's rotation (`want`), carries a newer one (`take`), or is empty.
 */
export const offers = message(map('form', { have: maybe(rankShape), want: flag, take: maybe(signedRotation) }), {
  refuse: (what) => refused(`received an invalid update of the cluster secret: it has ${what}`),
})

/** Omits absent fields instead of encoding them as null. */
export function encodeOffer(offer: { have?: Rank; want?: true; take?: Uint8Array }): Uint8Array {
  return dagCbor.encode(offer)
}

export function ownRank(ownSecrets: Secrets): Rank {
  const { excluded = [], secretHash } = rotationOf(ownSecrets) ?? {}
  return rankOf({ generation: ownSecrets.generation, secret: ownSecrets.current.bytes, excluded, secretHash })
}

export function refused(sentence: Sentence): NetError {
  return new NetError('ROTATION_REFUSED', sentence)
}
