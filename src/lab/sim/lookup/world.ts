// The model that all lookup methods share: which nodes are offline, how long a query takes, and what is measured.
// Latencies are typical of the internet, and a node that is not connected yet must be dialed first.
import { limits } from '../../../core/limits.ts'
import { networkTimes } from '../../../network/p2p/limits.ts'
import type { Population } from './population.ts'

/** The result and cost of one lookup. */
export interface LookupResult {
  /** True if the lookup found a node that has the record. */
  isFound: boolean
  /**
   * Steps to the node that has the record: 1 for a contact of the asker, 2 for a contact of that contact, and so on.
   */
  hops: number
  /** The number of queries and responses. */
  messages: number
  /** The number of nodes asked. */
  asked: number
  /** The number of asked nodes that did not answer. */
  failed: number
  tookMs: number
}

/** An algorithm that finds records by key. */
export interface Method {
  name: string
  /** The size of a node's routing table. */
  knows(node: number): number
  /** Runs one lookup. If `path` is given, Kademlia and Chord append the nodes that led to the record, one per step. */
  lookUp(asker: number, key: number, path?: number[]): LookupResult
}

/** Every method stores as many copies of a record as the real DHT. */
export const copies = limits.dhtReplicas

const medianRoundTripMs = 80
/** Round trips of a dial: TCP, then the handshakes of libp2p. */
const dialRoundTrips = 4

export class LookupWorld {
  readonly population: Population
  /** The fraction of nodes that went offline, unnoticed, after routing tables were built and records written. */
  readonly gone: number

  constructor(population: Population, gone: number) {
    this.population = population
    this.gone = gone
  }

  isGone(node: number): boolean {
    return this.gone > 0 && this.population.chance(node, 1) < this.gone
  }

  /** The duration of a query and its response. An offline node costs a full dial timeout. */
  questionMs(from: number, to: number, isConnected: boolean): number {
    if (this.isGone(to)) return networkTimes.dialAddressMs
    const roundTrips = isConnected ? 1 : 1 + dialRoundTrips
    return this.roundTripMs(from, to) * roundTrips
  }

  /** Roughly log-normal: most round-trip times are near the median, and a few are several times as long. */
  roundTripMs(a: number, b: number): number {
    const [low, high] = a < b ? [a, b] : [b, a]
    const { population } = this
    // The sum of three uniform numbers, centred on 0, approximates a normal distribution.
    const bell =
      population.chance(low, high, 1) + population.chance(low, high, 2) + population.chance(low, high, 3) - 1.5
    return medianRoundTripMs * Math.exp(1.2 * bell)
  }
}
