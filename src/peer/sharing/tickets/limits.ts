// The limits and times of tickets, with which a *guest* uses a link of another person, its *owner*. The limits of
// connections are in src/network/p2p/door.

import { hourMs, MiB } from '../../../base/quantities.ts'

export const guestLimits = {
  /** The size of a visit's first request, which anybody can send, and of its answer. */
  requestBytesMax: 8_192,
  passwordCharactersMax: 1_024,
  /** The number of paths in one question about modes and times, and the size of that question. */
  pathsMax: 256,
  pathsBytesMax: 2 * MiB,
  /** The memory for answers that one guest has not read yet. Each guest has its own, so slow ones starve no others. */
  heldBytesEach: 4 * MiB,
  /** How many directories' modes and times a guest caches. This is more than it writes at a time. */
  directoriesCached: 4_096,
  /** How often a guest dials all addresses before it gives up. A busy owner may drop a handshake. */
  dialRounds: 2,
  /** Addresses of each hub in a ticket: typically TCP and WebSocket. */
  addressesPerHub: 2,
  /** The addresses that an owner tells a guest for its next visit, and their length. They must fit `requestBytesMax`. */
  toldAddressesMax: 12,
  toldAddressCharactersMax: 400,
  /** How many versions a followed directory remembers. Each interrupted update may have left files of its version. */
  basesMax: 8,
  /** The paths of one `send`. */
  sentPathsMax: 10_000,
  /** The memory in which a `send` keeps copies, and the largest file of a user, and of a program's state, in it. */
  copiedBytesMax: 64 * MiB,
  copiedFileBytesMax: 1 * MiB,
  copiedStateBytesMax: 16 * MiB,
  /** The paths that a sender names as unreadable, and their length. They must fit `requestBytesMax`. */
  unreadableNamedMax: 10,
  unreadableCharactersMax: 200,
  /** The events of a `send` that wait for a slow reader. */
  eventsMax: 1_024,
} as const

export const guestTimes = {
  /** A guest that neither asks nor reads for this long is dropped. Sending one block takes this long at 4 kB/s. */
  idleMs: 300_000,
  /** A guest that takes longer to hash the beginning of an upload sends it all again, before it is dropped as idle. */
  compareMs: 270_000,
  /** How long after its last visit a version can still be fetched, although the link shows a newer one. */
  resumeMs: 60_000,
  /** After this time a guest cannot return to such a version, however often it has visited. */
  outdatedMs: 24 * hourMs,
  /** The head start of each address over the next. It lets a direct connection win against a hub. */
  staggerMs: 250,
  redialMs: 1_000,
  /** How long a guest looks for the owner in the local network, if no address answers at once. */
  localSearchMs: 1_500,
  /** How often a guest tells a running `send` how far it is. */
  reportEveryMs: 1_000,
  /** How long a guest waits for an answer. The owner may have to look the link up among its members first. */
  answerMs: 60_000,
  /** How long a new ticket waits for a hub or the rendezvous, and how often it checks. */
  probeMs: 8_000,
  probePollMs: 100,
  /** How long a command waits for another that writes to the same target. */
  lockMs: 10_000,
  /** A followed link is checked at growing intervals while it does not change. */
  poll: { firstMs: 2_000, mostMs: 60_000 },
  /** How long a follower keeps what the owner has deleted or replaced, and a guest the state of a download. */
  keepMs: 30 * 24 * hourMs,
  tidyEveryMs: 24 * hourMs,
} as const
