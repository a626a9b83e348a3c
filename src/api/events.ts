// What a peer tells whoever watches it: how it is, who is there, how its folders do and what moves. Each topic is one value that
// the next one replaces, so that nobody has to keep up, and whoever was away gets what is another now and nothing else.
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
  /** Until the signal aborts. */
  events: operation({
    path: 'events',
    summary: 'Stream the current state of this peer, its members and its folders, and every change to it',
    allows: 'read',
    options: { since: optional(text('ID of the last event received; topics unchanged since then are omitted')) },
    gives: 'watch',
    result: event,
  }),
}
