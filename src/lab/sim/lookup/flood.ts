// Flooding, as the first file sharing networks did it: everybody is connected to a few others at random, and passes every
// question on to them once. It needs no order at all, and every question reaches everybody.
import { copies, type Method, type Trip, type World } from './world.ts'

/** Others that a node passes a question on to. */
export const neighbours = 8

export class Flood implements Method {
  readonly name = 'Flooding'
  readonly #world: World

  constructor(world: World) {
    this.#world = world
  }

  knows(): number {
    return Math.min(neighbours, this.#world.population.size - 1)
  }

  /** Without an order there is no right place for a record: as many nodes as elsewhere have it, whoever they are. */
  lookUp(asker: number, key: number): Trip {
    const { population } = this.#world
    const holders = new Set(Array.from({ length: copies }, (_, copy) => this.#pick(key, copy)))
    const trip: Trip = { isFound: holders.has(asker), hops: 0, messages: 0, asked: 0, failed: 0, tookMs: 0 }
    const heard = new Uint8Array(Math.ceil(population.size / 8))
    heard[asker >>> 3]! |= 1 << (asker & 7)
    let passingOn: Uint32Array[] = [Uint32Array.of(asker)]
    for (let hops = 1; passingOn.length > 0; hops++) {
      const next = new Pile(Math.min(population.size, 2 ** 16))
      for (const nodes of passingOn) {
        for (const node of nodes) {
          for (let neighbour = 0; neighbour < neighbours; neighbour++) {
            const other = this.#pick(node, neighbour + copies)
            trip.messages++
            const bit = 1 << (other & 7)
            if ((heard[other >>> 3]! & bit) !== 0) continue
            heard[other >>> 3]! |= bit
            trip.asked++
            if (this.#world.isGone(other)) {
              trip.failed++
              continue
            }
            next.add(other)
            if (!trip.isFound && holders.has(other)) this.#found(trip, { asker, holder: other, hops })
          }
        }
      }
      passingOn = next.parts()
    }
    return trip
  }

  /** The question comes from neighbour to neighbour, and the answer goes back the same way. */
  #found(trip: Trip, { asker, holder, hops }: { asker: number; holder: number; hops: number }): void {
    trip.isFound = true
    trip.hops = hops
    trip.messages += hops
    for (let hop = 0; hop < hops; hop++) trip.tookMs += this.#world.roundTripMs(asker + hop, holder)
  }

  #pick(node: number, which: number): number {
    return Math.floor(this.#world.population.chance(node, which, 5) * this.#world.population.size)
  }
}

/** A long list of nodes, in parts, so that it never has to be copied. */
class Pile {
  readonly #full: Uint32Array[] = []
  readonly #partSize: number
  #part: Uint32Array
  #used = 0

  constructor(partSize: number) {
    this.#partSize = partSize
    this.#part = new Uint32Array(partSize)
  }

  add(node: number): void {
    if (this.#used === this.#partSize) {
      this.#full.push(this.#part)
      this.#part = new Uint32Array(this.#partSize)
      this.#used = 0
    }
    this.#part[this.#used++] = node
  }

  parts(): Uint32Array[] {
    return this.#used === 0 ? this.#full : [...this.#full, this.#part.subarray(0, this.#used)]
  }
}
