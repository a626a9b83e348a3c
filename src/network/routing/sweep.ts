// The pure decisions behind announcing content to the DHT: which subtree of the keyspace a lookup has fully covered,
// which servers get which keys, and when a region is due again. A "subtree" is all positions with a common bit prefix,
// and a "region" is a subtree whose keys are announced together.
//
// A provider record belongs on the k servers nearest to its key, and one lookup returns these servers for one key. A
// few lookups reveal all servers of a small subtree, and so the right servers for any number of keys in it. Kubo's
// sweeping reprovider does the same (https://github.com/ipfs/kubo/blob/master/docs/provide-stats.md); here regions are
// explored again at every visit.
import { backOffMs } from '../../base/backoff.ts'
import { limits } from '../../core/limits.ts'
import type { PeerInfo } from '../../core/peer.ts'
import { compareDistance, sharedBits } from '../../core/xor-distance.ts'
import { isWithin, type Prefix, prefixOf, siblingOf, startOf } from './keyspace.ts'
import { routingTimes } from './limits.ts'

export interface Server extends PeerInfo {
  position: Uint8Array
}

/** A DHT key that this peer announces. */
export interface Root {
  /** The multihash that the DHT knows it by. */
  key: Uint8Array
  position: Uint8Array
  /** Wall time at which it is due. */
  dueMs: number
  /** 0 if the last announcement succeeded, otherwise the number of the next attempt. */
  attempt: number
  /** The tags (`tagOf`) of the servers that have accepted it. It is not sent to them again. */
  holders?: readonly number[] | undefined
  /** In the result of an announcement: the wall time at which it began, if a server has accepted the record in it. */
  acceptedMs?: number | undefined
}

/** Identifies a server by the last 32 bits of its position, since its neighbors share the leading bits. */
export function tagOf({ position }: Pick<Server, 'position'>): number {
  return new DataView(position.buffer, position.byteOffset).getUint32(position.byteLength - 4)
}

/** True if more than a quarter of a record's nearest servers lack it. */
export function lacksHolders(
  holders: readonly number[] | undefined,
  servers: readonly Pick<Server, 'position'>[],
): boolean {
  const lacking = servers.filter((server) => !holders?.includes(tagOf(server)))
  return 4 * lacking.length > servers.length
}

/**
 * The subtree around `position` whose servers are all in `found`. A lookup returns every server nearer than its
 * farthest result, which includes all that share a longer prefix with the position. With `isWholeNetwork`, `found` has
 * all servers that exist.
 */
export function coveredBy(position: Uint8Array, found: Server[], isWholeNetwork: boolean): Prefix {
  if (isWholeNetwork) return ''
  const fewestSharedBits = found.reduce((bits, server) => Math.min(bits, sharedBits(position, server.position)), 255)
  return prefixOf(position, fewestSharedBits + 1)
}

/** The subtree `prefix` minus the subtree `covered`, as disjoint subtrees. */
export function restOf(prefix: Prefix, covered: Prefix): Prefix[] {
  const rest: Prefix[] = []
  // Going up from `covered` to `prefix`, the other half at each level is not covered.
  for (let bits = covered.length; bits > prefix.length; bits--) rest.push(siblingOf(covered.slice(0, bits)))
  return rest
}

export function countWithin(servers: Iterable<Server>, prefix: Prefix): number {
  let count = 0
  for (const { position } of servers) if (isWithin(position, prefix)) count++
  return count
}

/** The servers nearest to a position, nearest first. */
export function nearest(servers: Server[], position: Uint8Array): Server[] {
  return servers.toSorted((a, b) => compareDistance(position, a.position, b.position)).slice(0, limits.dhtReplicas)
}

export interface Assignment {
  /** The roots to announce to each server. */
  rootsOf: Map<Server, Root[]>
  /** The number of servers assigned to each root. */
  wanted: number
}

export interface Spread {
  /** How many of the nearest servers get a root. */
  replicas: number
  /** Servers that get every root. */
  indexes: readonly Server[]
}

const kademliaSpread: Spread = { replicas: limits.dhtReplicas, indexes: [] }

/** Gives each root to the servers nearest to it, and to the indexes. */
export function assign(roots: Root[], servers: Server[], { replicas, indexes }: Spread = kademliaSpread): Assignment {
  const rootsOf = new Map<Server, Root[]>()
  for (const root of roots) {
    const near = replicas > 0 ? nearest(servers, root.position).slice(0, replicas) : []
    for (const server of new Set([...near, ...indexes])) {
      const roots = rootsOf.get(server)
      if (roots) roots.push(root)
      else rootsOf.set(server, [root])
    }
  }

  const wanted = replicas > 0 ? Math.min(servers.length, replicas) : indexes.length
  return { rootsOf, wanted }
}

/**
 * When the roots of a region are due again: later than `nowMs`, by at most one cycle.
 *
 * Each region has its own time within the cycle, so that the work spreads evenly. A region that begins a quarter into
 * the keyspace is due a quarter into each cycle. `phase` (0 <= phase < 1) shifts all these times, so that peers do not
 * all visit the same servers at once.
 */
export function nextSlotMs(prefix: Prefix, phase: number, nowMs: number): number {
  const cycleMs = routingTimes.announceEveryMs
  const partOfCycle = (startOf(prefix) + phase) % 1
  const offsetMs = Math.floor(partOfCycle * cycleMs)

  const lastDueCycle = Math.floor((nowMs - offsetMs) / cycleMs)
  return (lastDueCycle + 1) * cycleMs + offsetMs
}

/** The time of an announcement, the number of servers assigned to each root, and the region's next renewal time. */
export interface Announced {
  nowMs: number
  wanted: number
  slotMs: number
  /** Only indexes need the roots, so it is no failure if there are none. */
  isOptional?: boolean
}

/**
 * Reschedules a root that `reached` servers accepted. If that is at least half of the assigned servers, it is due at
 * the next renewal. Otherwise it is retried after a backoff.
 */
export function afterAnnouncing(root: Root, reached: number, { nowMs, wanted, slotMs, isOptional }: Announced): Root {
  const isEnough = (reached > 0 || isOptional) && 2 * reached >= wanted
  return isEnough ? { ...root, attempt: 0, dueMs: slotMs } : postponed(root, nowMs)
}

/** A root whose announcement failed: due again after a wait that doubles with each failure. */
export function postponed(root: Root, nowMs: number): Root {
  const attempt = Math.max(1, root.attempt)
  const delayMs = backOffMs(attempt, {
    firstMs: routingTimes.announceRetryFirstMs,
    mostMs: routingTimes.announceRetryMostMs,
  })
  // The attempt is stored in one byte.
  return { ...root, attempt: Math.min(attempt + 1, 255), dueMs: nowMs + delayMs }
}
