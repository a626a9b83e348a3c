// The limits on connections and on handshakes under way. At a limit, new connections are still accepted, because
// otherwise silent connections could keep everybody out. Instead a connection is evicted: one from the site that has
// more than its share, or the least useful one. A "site" is the IPv4 address, host name or IPv6 network that a
// connection comes from. Members, bootstrap peers and relays are protected.
import type { Connection, Libp2p, MultiaddrConnection, Upgrader, UpgraderOptions } from '@libp2p/interface'
import type { Clock } from '../../../base/clock.ts'
import type { Scope } from '../../../base/scope.ts'
import { siteOf } from '../addresses.ts'
import { NetError } from '../errors.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { isBusy } from './close-idle.ts'

export interface Candidate {
  /** The network that the connection comes from (`siteOf`). */
  site: string
  /** Never evicted while there are unprotected connections. */
  isProtected: boolean
  /** Has answered something that this peer asked. */
  isUseful: boolean
  /** Has streams in use. */
  isBusy: boolean
  /** For how long it has been connected. */
  ageMs: number
}

/** The connection to close when there are too many. Undefined only for an empty list. */
export function toEvict<G extends Candidate>(candidates: readonly G[]): G | undefined {
  const unprotected = candidates.filter(({ isProtected }) => !isProtected)
  // All are protected, so evict the newest.
  if (unprotected.length === 0) return candidates.toSorted((a, b) => a.ageMs - b.ageMs)[0]

  const largestSite = largestGroup(unprotected, ({ site }) => site)
  const evictable = largestSite.length > networkLimits.connectionsPerSite ? largestSite : unprotected

  // The least useful one, and among equals the oldest.
  return evictable.toSorted((a, b) => worth(a) - worth(b) || b.ageMs - a.ageMs)[0]
}

/** The items that share the most frequent key, in their order. Of equally large groups, the first one wins. */
function largestGroup<T>(items: Iterable<T>, keyOf: (item: T) => string): T[] {
  const groups = [...Map.groupBy(items, keyOf).values()]
  return groups.sort((a, b) => b.length - a.length)[0] ?? []
}

function worth({ isUseful, isBusy, ageMs }: Candidate): number {
  if (isUseful) return 3
  if (isBusy) return 2
  return ageMs < networkTimes.connectionIdleMs ? 1 : 0
}

interface LimitDeps {
  node: Libp2p
  most?: number | undefined
  /** Peers whose connections are evicted last. */
  protectedPeers: () => ReadonlySet<string>
  isUseful: (connection: Connection) => boolean
  /** Peers that count as useful without having answered. They are not protected, since any stranger can become one. */
  usefulPeers?: () => ReadonlySet<string>
  clock: Clock
}

/** Keeps the number of connections within its limit until the scope ends. */
export function limitConnections(deps: LimitDeps, scope: Scope): void {
  const { node, most: connectionsMax = networkLimits.connectionsMax, clock } = deps
  const openedMs = new WeakMap<Connection, number>()

  const onOpen = ({ detail }: CustomEvent<Connection>) => {
    openedMs.set(detail, clock.monotonicMs())

    const open = node.getConnections().filter(({ status }) => status === 'open')
    if (open.length > connectionsMax) evictOneOf(open, deps, openedMs)
  }

  node.addEventListener('connection:open', onOpen)
  scope.defer(() => node.removeEventListener('connection:open', onOpen))
}

function evictOneOf(
  open: readonly Connection[],
  { protectedPeers, isUseful, usefulPeers, clock }: LimitDeps,
  openedMs: WeakMap<Connection, number>,
): void {
  const protectedNow = protectedPeers()
  const usefulNow = usefulPeers?.()
  const candidates = open.map((connection) => ({
    connection,
    site: siteOf(connection.remoteAddr),
    isProtected: protectedNow.has(connection.remotePeer.toString()),
    isUseful: isUseful(connection) || usefulNow?.has(connection.remotePeer.toString()) === true,
    isBusy: isBusy(connection),
    ageMs: clock.monotonicMs() - (openedMs.get(connection) ?? 0),
  }))

  const evicted = toEvict(candidates)
  evicted?.connection.abort(new NetError('STREAM_BROKEN', 'there are too many connections'))
}

/** Limits the number of inbound handshakes in progress. */
export class HandshakeLimiter {
  /** Maps each socket to its site, oldest first. */
  readonly #waiting = new Map<Pick<MultiaddrConnection, 'abort'>, string>()
  readonly #most: number

  constructor(most: number = networkLimits.handshakesMax) {
    this.#most = most
  }

  /**
   * Registers a handshake. Above the limit, aborts the oldest handshake of the site that has the most. Call the
   * returned function when the handshake ends.
   */
  enter(socket: Pick<MultiaddrConnection, 'abort' | 'remoteAddr'>, site = siteOf(socket.remoteAddr)): () => void {
    this.#waiting.set(socket, site)
    if (this.#waiting.size > this.#most) this.#evictOne()

    return () => this.#waiting.delete(socket)
  }

  #evictOne(): void {
    const ofBusiestSite = largestGroup(this.#waiting, ([, site]) => site)
    const [oldest] = ofBusiestSite[0]!

    this.#waiting.delete(oldest)
    oldest.abort(new NetError('STREAM_BROKEN', 'there are too many handshakes'))
  }
}

interface AdmittingDeps {
  handshakes: HandshakeLimiter
  door: { intercept(socket: MultiaddrConnection): Promise<boolean> } | undefined
}

/**
 * Wraps an upgrader to limit inbound handshakes. It also lets the door, the listener for peers without the cluster
 * secret, take over their sockets.
 */
export function admitting(upgrader: Upgrader, { handshakes, door }: AdmittingDeps): Upgrader {
  const upgradeInbound = async (socket: MultiaddrConnection, options: UpgraderOptions): Promise<void> => {
    const leave = handshakes.enter(socket)
    try {
      const isVisitor = await door?.intercept(socket)
      if (!isVisitor) await upgrader.upgradeInbound(socket, options)
    } finally {
      leave()
    }
  }

  return Object.create(upgrader, { upgradeInbound: { value: upgradeInbound } })
}
