// Chord (Stoica and others 2001): IDs form a ring, and the first nodes after a key store its record. A node knows its
// successors and its fingers: the first nodes that are at least a half, a quarter, an eighth (and so on) of the ring
// ahead of it. Each step follows the finger that is nearest to the key without passing it. Without fingers, a lookup
// uses only successors.
import { copies, type LookupResult, type LookupWorld, type Method } from './world.ts'

export class Chord implements Method {
  readonly name: string
  readonly #world: LookupWorld
  readonly #hasFingers: boolean

  constructor(world: LookupWorld, { hasFingers }: { hasFingers: boolean }) {
    this.name = hasFingers ? 'Chord' : 'Chord without fingers'
    this.#world = world
    this.#hasFingers = hasFingers
  }

  knows(node: number): number {
    const { population } = this.#world
    const known = new Set<number>()
    const successors = Math.min(copies, population.size - 1)
    for (let step = 1; step <= successors; step++) known.add((node + step) % population.size)
    if (this.#hasFingers) {
      for (let bit = 0; bit < 32; bit++) known.add(this.#finger(node, bit))
    }

    known.delete(node)
    return known.size
  }

  lookUp(asker: number, key: number, path?: number[]): LookupResult {
    const { size } = this.#world.population
    const first = this.#world.population.firstFrom(key) % size
    const distance = (from: number, to: number) => (to - from + size) % size
    const trip: LookupResult = { isFound: false, hops: 0, messages: 0, asked: 0, failed: 0, tookMs: 0 }
    if (distance(first, asker) < copies) return { ...trip, isFound: true }

    let at = asker
    while (distance(at, first) > copies) {
      const next = this.#step(asker, at, first, trip)
      if (next === undefined) return trip
      at = next
      path?.push(at)
    }

    // The first holder is in the current node's successor list, and the other holders follow it on the ring.
    for (let copy = 0; copy < Math.min(copies, size) && !trip.isFound; copy++) {
      trip.isFound = this.#ask(asker, (first + copy) % size, trip)
    }
    path?.push(first)
    trip.hops++
    return trip
  }

  /** How many nodes there are on the way from this one to the key. */
  left(node: number, key: number): number {
    const { population } = this.#world
    return (population.firstFrom(key) - node + population.size) % population.size
  }

  /**
   * Returns the next hop: the farthest node that `at` knows, that does not pass the key, and that responds. Undefined
   * if none responds.
   */
  #step(asker: number, at: number, first: number, trip: LookupResult): number | undefined {
    const { size } = this.#world.population

    if (this.#hasFingers) {
      let limit = (first - at + size) % size
      for (let bit = 31; bit >= 0; bit--) {
        const finger = this.#finger(at, bit)
        const ahead = (finger - at + size) % size
        if (ahead <= copies) break
        if (ahead >= limit) continue

        limit = ahead
        if (this.#ask(asker, finger, trip)) return this.#arrive(finger, trip)
      }
    }

    for (let ahead = copies; ahead > 0; ahead--) {
      const follower = (at + ahead) % size
      if (this.#ask(asker, follower, trip)) return this.#arrive(follower, trip)
    }
    return undefined
  }

  #arrive(node: number, trip: LookupResult): number {
    trip.hops++
    return node
  }

  #ask(asker: number, node: number, trip: LookupResult): boolean {
    const isGone = this.#world.isGone(node)
    trip.asked++
    trip.messages += isGone ? 1 : 2
    if (isGone) trip.failed++
    trip.tookMs += this.#world.questionMs(asker, node, trip.hops === 0)
    return !isGone
  }

  #finger(node: number, bit: number): number {
    const { population } = this.#world
    return population.firstFrom((population.ids[node]! + 2 ** bit) % 2 ** 32) % population.size
  }
}
