// Finds all DHT servers of a "region": the smallest subtree around a key that has enough servers for every key in it. A
// subtree is the part of the keyspace with a common bit prefix, so a shorter prefix is a wider subtree. Finding them
// takes about two to four lookups, regardless of the number of keys. A region with a single key to announce needs only
// the lookup of that key.
//
// Answers are untrusted. A peer that invents servers can misdirect announcements, as in any Kademlia lookup, but can
// cause only a bounded number of lookups and a bounded amount of computation.
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { Lru } from '../../base/lru.ts'
import type { Random } from '../../base/random.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Dht } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { type Prefix, positionOf, positionOfPeer, prefixOf, preimageOf, siblingOf } from './keyspace.ts'
import { routingLimits } from './limits.ts'
import { countWithin, coveredBy, restOf, type Server, type Spread } from './sweep.ts'

export interface Region {
  /** The subtree for whose keys `servers` includes the nearest servers. */
  prefix: Prefix
  /** The subtree that determines when these keys are renewed (see `nextSlotMs`). */
  slot: Prefix
  servers: Map<PeerId, Server>
  /** By default a record goes to the `limits.dhtReplicas` nearest servers. */
  spread?: Spread
}

export interface ExploreDeps {
  dht: Pick<Dht, 'size' | 'closest'>
  self: PeerId
  clock: Clock
  random: Random
  /** A cache to which the servers that lookups return are added. */
  known?: Lru<PeerId, Server> | undefined
}

/** Finds the region around a key. `isAlone`: whether a subtree has no other key to announce. Rethrows lookup errors. */
export async function explore(
  deps: ExploreDeps,
  key: Uint8Array,
  isAlone: (prefix: Prefix) => boolean,
  options: Abortable = {},
): Promise<Region> {
  const exploration = new Exploration(deps)
  const { servers } = exploration

  // Widen the subtree by one bit at a time, exploring its other half, until it has enough servers.
  let prefix = await exploration.lookUp(key, options)
  while (prefix !== '' && countWithin(servers.values(), prefix) < limits.dhtReplicas) {
    const wider = prefix.slice(0, -1)
    const stopsHere = prefix.length > routingLimits.exploreBitsMax || isAlone(wider)
    if (stopsHere) {
      // Widening would cost too much, or help no other key. The servers found so far are known to be the nearest only
      // for this key, so the region shrinks to the key's own position.
      return { prefix: prefixOf(positionOf(key)), slot: wider, servers }
    }

    await exploration.cover(siblingOf(prefix), options)
    prefix = wider
  }

  return { prefix, slot: prefix, servers }
}

class Exploration {
  readonly servers = new Map<PeerId, Server>()
  readonly #deps: ExploreDeps
  #lookupCount = 0

  constructor(deps: ExploreDeps) {
    this.#deps = deps
  }

  /** Notes the servers nearest to a key; returns the subtree around it whose servers are now all known. */
  async lookUp(key: Uint8Array, options: Abortable): Promise<Prefix> {
    const { dht, self, clock } = this.#deps
    this.#lookupCount++
    const lookUp = (signal: AbortSignal) => dht.closest(key, { signal })
    const found = await withDeadline(clock, times.lookUpMs, 'asking the DHT for its servers', lookUp, options)

    const servers = found
      .filter(({ peer }) => peer !== self)
      .map((info) => ({ ...info, position: positionOfPeer(info.peer) }))
    for (const server of servers) {
      this.servers.set(server.peer, server)
      this.#deps.known?.set(server.peer, server)
    }

    // A short answer may be due to silent servers. It is the whole network only if the routing table is small too.
    const isWholeNetwork = found.length < limits.dhtReplicas && dht.size() < limits.dhtReplicas
    return coveredBy(positionOf(key), servers, isWholeNetwork)
  }

  /** Looks up keys in a subtree until all its servers are known or the limit on lookups is reached. */
  async cover(subtree: Prefix, options: Abortable): Promise<void> {
    const uncoveredSubtrees = [subtree]
    while (uncoveredSubtrees.length > 0) {
      const prefix = uncoveredSubtrees.pop()!
      if (this.#lookupCount >= routingLimits.exploreLookupsMax) return
      if (prefix.length > routingLimits.exploreBitsMax) continue

      // Look up any key in the subtree, and queue the parts of it that the answer does not cover.
      const covered = await this.lookUp(preimageOf(prefix, this.#deps.random), options)
      uncoveredSubtrees.push(...restOf(prefix, covered))
    }
  }
}
