// Flooding, as in the first file sharing networks: each node has a few random neighbours, and forwards every query to
// them once. The network needs no structure, but every query reaches nearly every node.
import { copies, type LookupResult, type LookupWorld, type Method } from './world.ts'

/** The number of nodes to which a node forwards a query. */
export const neighbours = 8

/** Distinguishes the draws of nodes from other calls of `population.chance`. */
const nodeDrawSalt = 5
const chunkSizeMax = 2 ** 16

/** A query on its way through the network. */
interface Query {
  asker: number
  holders: ReadonlySet<number>
  visited: NodeSet
  result: LookupResult
}

export class Flood implements Method {
  readonly name = 'Flooding'
  readonly #world: LookupWorld

  constructor(world: LookupWorld) {
    this.#world = world
  }

  knows(): number {
    return Math.min(neighbours, this.#world.population.size - 1)
  }

  /** Floods one query. The record is on random nodes, with as many copies as in the other methods. */
  lookUp(asker: number, key: number): LookupResult {
    const { population } = this.#world
    const holders = new Set(Array.from({ length: copies }, (_, copy) => this.#pickNode(key, copy)))
    const result: LookupResult = { isFound: holders.has(asker), hops: 0, messages: 0, asked: 0, failed: 0, tookMs: 0 }
    const visited = new NodeSet(population.size)
    visited.add(asker)

    // Search breadth-first. The frontier has the nodes that the previous hop has reached, in chunks.
    const query = { asker, holders, visited, result }
    let frontier: Uint32Array[] = [Uint32Array.of(asker)]
    for (let hops = 1; frontier.length > 0; hops++) {
      const reached = new ChunkedList(Math.min(population.size, chunkSizeMax))
      for (const chunk of frontier) {
        for (const node of chunk) this.#forward(query, node, hops, reached)
      }
      frontier = reached.chunks()
    }
    return result
  }

  /** Sends the query from `node` to its neighbours. Adds those that are online and new to `reached`. */
  #forward({ asker, holders, visited, result }: Query, node: number, hops: number, reached: ChunkedList): void {
    for (let neighbour = 0; neighbour < neighbours; neighbour++) {
      const other = this.#pickNode(node, neighbour + copies)
      result.messages++
      if (visited.has(other)) continue

      visited.add(other)
      result.asked++
      if (this.#world.isGone(other)) {
        result.failed++
        continue
      }

      reached.add(other)
      if (!result.isFound && holders.has(other)) this.#recordHit(result, { asker, holder: other, hops })
    }
  }

  /** Records a hit. The response returns along the path of the query. */
  #recordHit(result: LookupResult, { asker, holder, hops }: { asker: number; holder: number; hops: number }): void {
    result.isFound = true
    result.hops = hops
    result.messages += hops

    // The path is not recorded. `asker + hop` is an arbitrary node, which gives each hop a round-trip time of its own.
    for (let hop = 0; hop < hops; hop++) result.tookMs += this.#world.roundTripMs(asker + hop, holder)
  }

  /**
   * A pseudorandom node that is always the same for these arguments, so that no lists have to be stored. The first
   * `copies` draws give the holders of a key, and the later ones the neighbours of a node.
   */
  #pickNode(keyOrNode: number, draw: number): number {
    const { population } = this.#world
    return Math.floor(population.chance(keyOrNode, draw, nodeDrawSalt) * population.size)
  }
}

/** A set of nodes, with one bit for each. */
class NodeSet {
  readonly #bits: Uint8Array

  constructor(size: number) {
    this.#bits = new Uint8Array(Math.ceil(size / 8))
  }

  has(node: number): boolean {
    return (this.#bits[node >>> 3]! & (1 << (node & 7))) !== 0
  }

  add(node: number): void {
    this.#bits[node >>> 3]! |= 1 << (node & 7)
  }
}

/** A list of nodes, stored in chunks so that growing it needs no copy. */
class ChunkedList {
  readonly #full: Uint32Array[] = []
  readonly #chunkSize: number
  #chunk: Uint32Array
  #used = 0

  constructor(chunkSize: number) {
    this.#chunkSize = chunkSize
    this.#chunk = new Uint32Array(chunkSize)
  }

  add(node: number): void {
    if (this.#used === this.#chunkSize) {
      this.#full.push(this.#chunk)
      this.#chunk = new Uint32Array(this.#chunkSize)
      this.#used = 0
    }
    this.#chunk[this.#used++] = node
  }

  chunks(): Uint32Array[] {
    return this.#used === 0 ? this.#full : [...this.#full, this.#chunk.subarray(0, this.#used)]
  }
}
