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
    const knownNodes = new Set<number>()
    const successors = Math.min(copies, population.size - 1)
    for (let step = 1; step <= successors; step++) knownNodes.add((node + step) % population.size)
    if (this.#hasFingers) {
      for (let bit = 0; bit < 32; bit++) knownNodes.add(this.#finger(node, bit))
    }

    knownNodes.delete(node)
    return knownNodes.size
  }

  lookUp(asker: number, key: number, path?: number[]): LookupResult {
    const { size } = this.#world.population
    const firstHolder = this.#world.population.firstFrom(key) % size
    const result: LookupResult = { isFound: false, hops: 0, messages: 0, asked: 0, failed: 0, tookMs: 0 }
    const isAskerHolder = this.#distance(firstHolder, asker) < copies
    if (isAskerHolder) return { ...result, isFound: true }

    let at = asker
    while (this.#distance(at, firstHolder) > copies) {
      // Hop to the farthest known node that responds, without passing the key.
      const next = this.#askFingers(asker, at, firstHolder, result) ?? this.#askSuccessors(asker, at, result)
      if (next === undefined) return result
      result.hops++
      at = next
      path?.push(at)
    }

    // The first holder is in the current node's successor list, and the other holders follow it on the ring.
    for (let copy = 0; copy < Math.min(copies, size) && !result.isFound; copy++) {
      result.isFound = this.#ask(asker, (firstHolder + copy) % size, result)
    }
    path?.push(firstHolder)
    result.hops++
    return result
  }

  /** How many nodes there are on the way from this one to the key. */
  left(node: number, key: number): number {
    const { population } = this.#world
    return (population.firstFrom(key) - node + population.size) % population.size
  }

  /** Asks the fingers of `at` that lie before the key, farthest first. Returns the first that responds. */
  #askFingers(asker: number, at: number, firstHolder: number, result: LookupResult): number | undefined {
    if (!this.#hasFingers) return undefined

    // Several fingers may be the same node. Each candidate must be nearer than the last, so that none is asked twice.
    let limit = this.#distance(at, firstHolder)
    for (let bit = 31; bit >= 0; bit--) {
      const finger = this.#finger(at, bit)
      const ahead = this.#distance(at, finger)
      const isSuccessor = ahead <= copies
      if (isSuccessor) break
      if (ahead >= limit) continue

      limit = ahead
      if (this.#ask(asker, finger, result)) return finger
    }
    return undefined
  }

  /** Asks the successors of `at`, farthest first. Returns the first that responds. */
  #askSuccessors(asker: number, at: number, result: LookupResult): number | undefined {
    const { size } = this.#world.population
    for (let ahead = copies; ahead > 0; ahead--) {
      const successor = (at + ahead) % size
      if (this.#ask(asker, successor, result)) return successor
    }
    return undefined
  }

  /** The number of steps from one node to another, going forward on the ring. */
  #distance(from: number, to: number): number {
    const { size } = this.#world.population
    return (to - from + size) % size
  }

  /** Adds the cost of one query to `result`. Returns true if the node responds. */
  #ask(asker: number, node: number, result: LookupResult): boolean {
    const isGone = this.#world.isGone(node)
    result.asked++
    result.messages += isGone ? 1 : 2
    if (isGone) result.failed++
    result.tookMs += this.#world.questionMs(asker, node, result.hops === 0)
    return !isGone
  }

  #finger(node: number, bit: number): number {
    const { population } = this.#world
    return population.firstFrom((population.ids[node]! + 2 ** bit) % 2 ** 32) % population.size
  }
}
