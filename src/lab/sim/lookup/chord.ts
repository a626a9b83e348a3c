// Chord (Stoica and others 2001): ids stand on a ring, and a record is kept by the first nodes after its key. A node knows
// those that follow it, and its fingers: the first node after half of the ring, after a quarter, an eighth, and so on. Each
// step takes the finger that comes nearest to the key without passing it. Without fingers a lookup walks along the ring.
import { copies, type Method, type Trip, type World } from './world.ts'

export class Chord implements Method {
  readonly name: string
  readonly #world: World
  readonly #hasFingers: boolean

  constructor(world: World, { hasFingers }: { hasFingers: boolean }) {
    this.name = hasFingers ? 'Chord' : 'Chord without fingers'
    this.#world = world
    this.#hasFingers = hasFingers
  }

  knows(node: number): number {
    const { population } = this.#world
    const known = new Set<number>()
    for (let step = 1; step <= Math.min(copies, population.size - 1); step++) known.add((node + step) % population.size)
    if (this.#hasFingers) for (let bit = 0; bit < 32; bit++) known.add(this.#finger(node, bit))
    known.delete(node)
    return known.size
  }

  lookUp(asker: number, key: number, path?: number[]): Trip {
    const { size } = this.#world.population
    const first = this.#world.population.firstFrom(key) % size
    const after = (from: number, to: number) => (to - from + size) % size
    const trip: Trip = { isFound: false, hops: 0, messages: 0, asked: 0, failed: 0, tookMs: 0 }
    if (after(first, asker) < copies) return { ...trip, isFound: true }
    let at = asker
    while (after(at, first) > copies) {
      const next = this.#step(asker, at, first, trip)
      if (next === undefined) return trip
      at = next
      path?.push(at)
    }
    // Whoever is here has the first holder in its list; the others follow.
    for (let copy = 0; copy < Math.min(copies, size) && !trip.isFound; copy++)
      trip.isFound = this.#ask(asker, (first + copy) % size, trip)
    path?.push(first)
    trip.hops++
    return trip
  }

  /** How many nodes there are on the way from this one to the key. */
  left(node: number, key: number): number {
    const { population } = this.#world
    return (population.firstFrom(key) - node + population.size) % population.size
  }

  /** The next node on the way: the farthest that answers, of those that `at` knows before the key. */
  #step(asker: number, at: number, first: number, trip: Trip): number | undefined {
    const { size } = this.#world.population
    const left = (first - at + size) % size
    let tried = left
    for (let bit = this.#hasFingers ? 31 : -1; bit >= 0; bit--) {
      const finger = this.#finger(at, bit)
      const ahead = (finger - at + size) % size
      if (ahead <= copies) break
      if (ahead >= tried) continue
      tried = ahead
      if (this.#ask(asker, finger, trip)) return this.#arrive(finger, trip)
    }
    for (let ahead = copies; ahead > 0; ahead--) {
      const follower = (at + ahead) % size
      if (this.#ask(asker, follower, trip)) return this.#arrive(follower, trip)
    }
    return undefined
  }

  #arrive(node: number, trip: Trip): number {
    trip.hops++
    return node
  }

  #ask(asker: number, node: number, trip: Trip): boolean {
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
