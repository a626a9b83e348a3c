// What every way of looking something up has in common: who is gone without anybody knowing, how long a question takes, and
// what is counted. Questions go over the internet: whoever is not connected yet must be dialed first.
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import type { Population } from './population.ts'

/** How a lookup went. */
export interface Trip {
  /** A node that has the record was found. */
  isFound: boolean
  /** Steps to it: 1 for one that the asker knew itself, 2 for one that it was told of by such a node, and so on. */
  hops: number
  /** Questions and answers until then. */
  messages: number
  /** Nodes asked, and those of them that did not answer. */
  asked: number
  failed: number
  tookMs: number
}

/** A network in which nodes look for records by key. */
export interface Method {
  name: string
  /** How many others a node knows. */
  knows(node: number): number
  /** `path` is given the nodes by which the record was found, one for each step. */
  lookUp(asker: number, key: number, path?: number[]): Trip
}

/** Copies of a record, in every kind of network: what the running DHT has. */
export const copies = limits.dhtReplicas

const medianRoundTripMs = 80
/** TCP, then the handshakes of libp2p. */
const dialRoundTrips = 4

export class World {
  readonly population: Population
  /** The part of the nodes that is gone since tables were made and records written; the others do not know. */
  readonly gone: number

  constructor(population: Population, gone: number) {
    this.population = population
    this.gone = gone
  }

  isGone(node: number): boolean {
    return this.gone > 0 && this.population.chance(node, 1) < this.gone
  }

  /** A question and its answer. A node that is gone costs all the time that a dial has. */
  questionMs(from: number, to: number, isConnected: boolean): number {
    if (this.isGone(to)) return times.dialAddressMs
    return this.roundTripMs(from, to) * (isConnected ? 1 : 1 + dialRoundTrips)
  }

  /** Most are near the median, and a few take several times as long. */
  roundTripMs(a: number, b: number): number {
    const [low, high] = a < b ? [a, b] : [b, a]
    const { population } = this
    const bell =
      population.chance(low, high, 1) + population.chance(low, high, 2) + population.chance(low, high, 3) - 1.5
    return medianRoundTripMs * Math.exp(1.2 * bell)
  }
}
