// Kademlia (Maymounkov and Mazieres 2002) as the DHT of this program runs it. A node knows some nodes at each distance: all
// that are near, and k of the many that are far. A lookup asks several nodes at once for those nearest to the key that they
// know, goes on with the nearest that it has heard of, and ends when the k nearest have answered.

import { bisect } from '../../../base/bisect.ts'
import { limits } from '../../../core/limits.ts'
import { sharedBits } from './population.ts'
import { copies, type Method, type Trip, type World } from './world.ts'

export interface KademliaOptions {
  /** Nodes asked at a time: alpha. */
  questions: number
  /** Goes on until all of the nearest nodes are known, as when a record is to be written. */
  isThorough?: boolean
}

const [unasked, asked, answered, silent] = [0, 1, 2, 3]

export class Kademlia implements Method {
  readonly name: string
  readonly #world: World
  readonly #questions: number
  readonly #isThorough: boolean

  constructor(world: World, { questions, isThorough = false }: KademliaOptions) {
    this.name = `Kademlia, ${questions} at once`
    this.#world = world
    this.#questions = questions
    this.#isThorough = isThorough
  }

  knows(node: number): number {
    const { ids, size } = this.#world.population
    let known = 0
    for (let bits = 0, left = size; bits < 32 && left > 1; bits++) {
      const [from, to] = this.#world.population.within((ids[node]! ^ (2 ** (31 - bits))) >>> 0, bits + 1)
      known += Math.min(to - from, limits.dhtServersPerDistance)
      left -= to - from
    }
    return known
  }

  lookUp(asker: number, key: number, path?: number[]): Trip {
    const { population } = this.#world
    const nearest = population.nearest(key, copies)
    // Whoever will write a record needs all of them, and the way to the nearest counts.
    const holders = this.#isThorough ? nearest.filter((node) => node !== asker).slice(0, 1) : nearest
    const trip: Trip = { isFound: false, hops: 0, messages: 0, asked: 0, failed: 0, tookMs: 0 }
    if (holders.includes(asker)) return { ...trip, isFound: true }
    const list = new Shortlist()
    const underWay: { node: number; endMs: number }[] = []
    for (const node of this.#answer(asker, key))
      list.add(node, { distance: population.distance(node, key), hops: 1, from: asker })
    for (;;) {
      for (let next = list.next(); next !== undefined && underWay.length < this.#questions; next = list.next()) {
        const isConnected = list.hopsTo(next) === 1
        underWay.push({ node: next, endMs: trip.tookMs + this.#world.questionMs(asker, next, isConnected) })
        list.mark(next, asked)
        trip.asked++
        trip.messages++
      }
      const first = underWay.reduce((a, b) => (b.endMs < a.endMs ? b : a), {
        node: -1,
        endMs: Number.POSITIVE_INFINITY,
      })
      if (first.node === -1) return trip
      underWay.splice(underWay.indexOf(first), 1)
      const { node } = first
      trip.tookMs = first.endMs
      if (this.#world.isGone(node)) {
        list.mark(node, silent)
        trip.failed++
        continue
      }
      trip.messages++
      const hops = list.hopsTo(node)
      list.mark(node, answered)
      if (!trip.isFound && holders.includes(node)) {
        trip.isFound = true
        trip.hops = hops
        path?.push(...list.pathTo(node, asker))
        if (!this.#isThorough) return trip
      }
      for (const other of this.#answer(node, key))
        if (other !== asker) list.add(other, { distance: population.distance(other, key), hops: hops + 1, from: node })
    }
  }

  /** How many nodes are nearer to the key than this one. */
  left(node: number, key: number): number {
    return this.#world.population.countNearer(node, key)
  }

  /** The nodes nearest to the key that a node knows. */
  #answer(node: number, key: number): number[] {
    const { ids } = this.#world.population
    const id = ids[node]!
    const shared = sharedBits(id, key)
    // Those on the key's side of the first bit that differs are nearest.
    const found = shared < 32 ? this.#bucket(node, shared) : []
    if (found.length >= copies) return found.slice(0, copies)
    // Then come all that share more bits with the node than the key does, then wider and wider circles.
    for (let bits = shared + 1; bits < 32 && this.#hasOthers(node, bits); bits++)
      found.push(...this.#bucket(node, bits))
    for (let bits = shared - 1; bits >= 0 && found.length < copies; bits--) found.push(...this.#bucket(node, bits))
    const { population } = this.#world
    return found.sort((a, b) => population.distance(a, key) - population.distance(b, key)).slice(0, copies)
  }

  #hasOthers(node: number, bits: number): boolean {
    const [from, to] = this.#world.population.within(this.#world.population.ids[node]!, bits)
    return to - from > 1
  }

  /** Those that a node knows among all whose ids share exactly so many bits with its own. */
  #bucket(node: number, bits: number): number[] {
    const { population } = this.#world
    const [from, to] = population.within((population.ids[node]! ^ (2 ** (31 - bits))) >>> 0, bits + 1)
    const count = to - from
    if (count <= limits.dhtServersPerDistance) return Array.from({ length: count }, (_, index) => from + index)
    const known: number[] = []
    for (let draw = 0; known.length < limits.dhtServersPerDistance; draw++) {
      const other = from + Math.floor(population.chance(node, bits, draw) * count)
      if (!known.includes(other)) known.push(other)
    }
    return known
  }
}

interface Heard {
  distance: number
  hops: number
  /** Who told of it. */
  from: number
}

/** Longer than k, since some of the nearest may be silent. */
const listedMost = 4 * copies

/** The nodes nearest to the key that a lookup has heard of, nearest first. */
class Shortlist {
  readonly #entries: (Heard & { node: number; state: number })[] = []

  add(node: number, heard: Heard): void {
    const entries = this.#entries
    const { distance } = heard
    if (entries.length === listedMost && distance >= entries.at(-1)!.distance) return
    const from = bisect(0, entries.length, (at) => entries[at]!.distance < distance)
    if (entries[from]?.distance === distance) return
    entries.splice(from, 0, { ...heard, node, state: unasked })
    if (entries.length > listedMost) entries.pop()
  }

  /** The nearest that was not asked, if it is among the k nearest that have not failed. */
  next(): number | undefined {
    let ahead = 0
    for (const { node, state } of this.#entries) {
      if (state === unasked) return node
      if (state !== silent && ++ahead === copies) return undefined
    }
    return undefined
  }

  hopsTo(node: number): number {
    return this.#find(node)?.hops ?? 0
  }

  /** By whom a node was heard of, from the first that the asker knew. Those far off may have left the list. */
  pathTo(node: number, asker: number): number[] {
    const path: number[] = []
    for (let at: number | undefined = node; at !== undefined && at !== asker; at = this.#find(at)?.from)
      path.unshift(at)
    return path
  }

  mark(node: number, state: number): void {
    const entry = this.#find(node)
    if (entry) entry.state = state
  }

  #find(node: number) {
    return this.#entries.find((entry) => entry.node === node)
  }
}
