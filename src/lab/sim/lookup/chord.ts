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
    const distance = (from: number, to: number) => (to - from + size) % size
    const result: LookupResult = { isFound: false, hops: 0, messages: 0, asked: 0, failed: 0, tookMs: 0 }
    if (distance(firstHolder, asker) < copies) return { ...result, isFound: true }

    let at = asker
    while (distance(at, firstHolder) > copies) {
      const next = this.#step(asker, at, firstHolder, result)
      if (next === undefined) return result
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

  /**
   * Returns the next hop: the farthest node that `at` knows, that does not pass the key, and that responds. Undefined
   * if none responds.
   */
  #step(asker: number, at: number, firstHolder: number, result: LookupResult): number | undefined {
    const { size } = this.#world.population

    if (this.#hasFingers) {
      // Try the fingers from the farthest to the nearest, each node once. `limit` is the distance of the last one
      // tried.
      let limit = (firstHolder - at + size) % size
      for (let bit = 31; bit >= 0; bit--) {
        const finger = this.#finger(at, bit)
        const ahead = (finger - at + size) % size
        if (ahead <= copies) break
        if (ahead >= limit) continue

        limit = ahead
        if (this.#ask(asker, finger, result)) return this.#countHop(finger, result)
      }
    }

    // Fall back on the successors.
    for (let ahead = copies; ahead > 0; ahead--) {
      const follower = (at + ahead) % size
      if (this.#ask(asker, follower, result)) return this.#countHop(follower, result)
    }
    return undefined
  }

  #countHop(node: number, result: LookupResult): number {
    result.hops++
    return node
  }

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
