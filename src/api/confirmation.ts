// The field that every operation has in its result if it ends an access that other members can grant.
import type { PeerId } from '../core/peer.ts'
import { list, text } from './schema.ts'

export const unconfirmed = list(
  text<PeerId>(),
  'members that have not confirmed this change; they may still grant the access until they receive it',
)
