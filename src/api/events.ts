// The event stream of a peer: its status, members, folders and traffic. Each event has the whole current value of its
// topic, so a slow client can skip events, and a client that reconnects gets only the topics that have changed.
import { member } from './cluster.ts'
import { folderStatus } from './folders.ts'
import { operation } from './operation.ts'
import { peerStatus } from './peer.ts'
import { count, either, list, object, optional, type TypeOf, text, word } from './schema.ts'

const traffic = object({
  sentPerSecond: count('content bytes sent per second'),
  receivedPerSecond: count('content bytes received per second'),
})
export type Traffic = TypeOf<typeof traffic>

const id = text('event ID; pass it as `since` to resume')

const event = either([
  object({ id, topic: word(['status']), value: peerStatus }),
  object({ id, topic: word(['members']), value: list(member, 'empty if this peer is not a member') }),
  object({ id, topic: word(['folders']), value: list(folderStatus, 'folders open on this peer') }),
  object({ id, topic: word(['traffic']), value: traffic }),
])
export type PeerEvent = TypeOf<typeof event>

export const eventOperations = {
  /** The stream continues until the signal aborts. */
  events: operation({
    path: 'events',
    summary: 'Stream the current state of this peer, its members and its folders, and every change to it',
    allows: 'read',
    options: { since: optional(text('ID of the last event received; topics unchanged since then are omitted')) },
    gives: 'watch',
    result: event,
  }),
}
