// A peer's methods that send content with tickets, and that publish it. The work is done in
// src/peer/tickets and src/peer/publishing.
import type { Peer } from '../../../api/operations.ts'
import type { PeerParts } from '../assembly/parts.ts'

export type SharingMethods = Pick<Peer, 'send' | 'sendTo' | 'follows' | 'publish' | 'publishList' | 'unpublish'>

export function sharingMethods({ tickets, publishing }: Pick<PeerParts, 'tickets' | 'publishing'>): SharingMethods {
  return {
    send: (path, options) => tickets.send(path, options),
    sendTo: (path, ticket, options) => tickets.sendTo(path, ticket, options),
    follows: tickets.follows,

    publish: (ref, options) => publishing.publish(ref, options),
    publishList: (options) => publishing.list(options),
    unpublish: (cid, options) => publishing.unpublish(cid, options),
  }
}
