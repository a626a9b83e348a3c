// Kademlia (Maymounkov and Mazieres 2002), as potluck's DHT runs it. A node knows up to k nodes at each distance. A
// lookup queries several nodes at once for their contacts nearest to the key, and continues with the nearest nodes
// found so far. It ends when the k nearest have responded. Unless `isThorough` is set, it also ends at the first node
// that has the record.
//
// Here, k is `copies`, IDs have 32 bits, and a node is an index into the sorted IDs of the population.

import { bisect } from '../../../base/bisect.ts'
import { networkLimits } from '../../../network/p2p/limits.ts'
import { sharedBits } from './population.ts'
import { copies, type LookupResult, type LookupWorld, type Method } from './world.ts'

/** The concurrent questions of a lookup in Kubo. potluck's three paths have nine together. */
export const kuboQuestions = 10

export interface KademliaOptions {
  /** The number of concurrent queries, Kademlia's alpha. */
  questions: number
  /** Continues until all of the nearest nodes are known, as is needed to write a record. */
  isThorough?: boolean
}

type QueryState = 'unasked' | 'asked' | 'answered' | 'silent'

/** A query that is under way, and the time of its answer or timeout. */
interface Query {
  node: number
  endMs: number
}

/** The state of one lookup. `result.tookMs` is its current time. */
interface Lookup {
  asker: number
  key: number
  shortlist: Shortlist
  underWay: Query[]
  result: LookupResult
}

export class Kademlia implements Method {
  readonly name: string
  readonly #world: LookupWorld
  readonly #questions: number
  readonly #isThorough: boolean

  constructor(world: LookupWorld, { questions, isThorough = false }: KademliaOptions) {
    this.name = `Kademlia, ${questions} at once`
    this.#world = world
    this.#questions = questions
    this.#isThorough = isThorough
  }

  knows(node: number): number {
    let knownCount = 0
    let remainingCount = this.#world.population.size
    for (let bits = 0; bits < 32 && remainingCount > 1; bits++) {
      const [from, to] = this.#rangeOfBucket(node, bits)
      knownCount += Math.min(to - from, networkLimits.dhtServersPerDistance)
      remainingCount -= to - from
    }
    return knownCount
  }

  lookUp(asker: number, key: number, path?: number[]): LookupResult {
    const { population } = this.#world
    const nearest = population.nearest(key, copies)
    // A thorough lookup queries all of the nearest nodes, and counts the hops to the very nearest.
    const holders = this.#isThorough ? nearest.filter((node) => node !== asker).slice(0, 1) : nearest
    const result: LookupResult = { isFound: false, hops: 0, messages: 0, asked: 0, failed: 0, tookMs: 0 }
    if (holders.includes(asker)) return { ...result, isFound: true }

    const lookup: Lookup = { asker, key, shortlist: new Shortlist(), underWay: [], result }
    this.#learnFrom(asker, 0, lookup)

    // Each pass starts as many queries as are allowed, and then handles the one that ends first.
    for (;;) {
      this.#startQueries(lookup)
      if (lookup.underWay.length === 0) return result

      const { node, hasAnswered } = this.#endEarliestQuery(lookup)
      if (!hasAnswered) continue

      const hops = lookup.shortlist.hopsTo(node)
      if (!result.isFound && holders.includes(node)) {
        result.isFound = true
        result.hops = hops
        path?.push(...lookup.shortlist.pathTo(node, asker))
        if (!this.#isThorough) return result
      }
      this.#learnFrom(node, hops, lookup)
    }
  }

  #startQueries({ asker, shortlist, underWay, result }: Lookup): void {
    while (underWay.length < this.#questions) {
      const node = shortlist.next()
      if (node === undefined) return

      const isConnected = shortlist.hopsTo(node) === 1
      underWay.push({ node, endMs: result.tookMs + this.#world.questionMs(asker, node, isConnected) })
      shortlist.mark(node, 'asked')
      result.asked++
      result.messages++
    }
  }

  /** Advances the time to the next answer or timeout. */
  #endEarliestQuery({ shortlist, underWay, result }: Lookup): { node: number; hasAnswered: boolean } {
    const { node, endMs } = takeEarliest(underWay)
    result.tookMs = endMs

    const hasAnswered = !this.#world.isGone(node)
    if (hasAnswered) result.messages++
    else result.failed++
    shortlist.mark(node, hasAnswered ? 'answered' : 'silent')
    return { node, hasAnswered }
  }

  /** Adds the nearest contacts of `node`, which is `hops` away from the asker, to the shortlist. */
  #learnFrom(node: number, hops: number, { asker, key, shortlist }: Lookup): void {
    const { population } = this.#world
    for (const other of this.#answer(node, key)) {
      if (other === asker) continue
      shortlist.add(other, { distance: population.distance(other, key), hops: hops + 1, from: node })
    }
  }

  /** How many nodes are nearer to the key than this one. */
  left(node: number, key: number): number {
    return this.#world.population.countNearer(node, key)
  }

  /** The nodes nearest to the key that a node knows. */
  #answer(node: number, key: number): number[] {
    const { population } = this.#world
    const sharedBitCount = sharedBits(population.ids[node]!, key)

    // The nearest contacts are in the bucket of the first bit in which the node and the key differ.
    const found = sharedBitCount < 32 ? this.#bucket(node, sharedBitCount) : []
    if (found.length >= copies) return found.slice(0, copies)

    // If that bucket has too few, add the buckets that share a longer prefix with the node. Then add buckets with ever
    // shorter prefixes until there are enough contacts.
    for (let bits = sharedBitCount + 1; bits < 32 && this.#hasOthers(node, bits); bits++) {
      found.push(...this.#bucket(node, bits))
    }
    for (let bits = sharedBitCount - 1; bits >= 0 && found.length < copies; bits--) {
      found.push(...this.#bucket(node, bits))
    }
    return found.sort((a, b) => population.distance(a, key) - population.distance(b, key)).slice(0, copies)
  }

  /** True if some other node's ID shares at least `bits` leading bits with this node's. */
  #hasOthers(node: number, bits: number): boolean {
    const [from, to] = this.#world.population.within(this.#world.population.ids[node]!, bits)
    return to - from > 1
  }

  /** A node's k-bucket: its contacts whose IDs share exactly `bits` leading bits with its own. */
  #bucket(node: number, bits: number): number[] {
    const { population } = this.#world
    const [from, to] = this.#rangeOfBucket(node, bits)
    const count = to - from
    if (count <= networkLimits.dhtServersPerDistance) return Array.from({ length: count }, (_, index) => from + index)

    const contacts: number[] = []
    for (let draw = 0; contacts.length < networkLimits.dhtServersPerDistance; draw++) {
      const other = from + Math.floor(population.chance(node, bits, draw) * count)
      if (!contacts.includes(other)) contacts.push(other)
    }
    return contacts
  }

  /** The range of all nodes whose IDs share exactly `bits` leading bits with this node's. */
  #rangeOfBucket(node: number, bits: number): readonly [from: number, to: number] {
    const { population } = this.#world
    const withBitFlipped = (population.ids[node]! ^ (2 ** (31 - bits))) >>> 0
    return population.within(withBitFlipped, bits + 1)
  }
}

function takeEarliest(queries: Query[]): Query {
  const earliest = queries.reduce((a, b) => (b.endMs < a.endMs ? b : a))
  queries.splice(queries.indexOf(earliest), 1)
  return earliest
}

interface Contact {
  distance: number
  hops: number
  /** The node that supplied this contact. */
  from: number
}

/** The length of the shortlist. It exceeds k, since some of the nearest nodes may not respond. */
const listedMost = 4 * copies

/** The nodes nearest to the key that a lookup has discovered, nearest first. */
class Shortlist {
  readonly #entries: (Contact & { node: number; state: QueryState })[] = []

  add(node: number, contact: Contact): void {
    const entries = this.#entries
    const { distance } = contact
    if (entries.length === listedMost && distance >= entries.at(-1)!.distance) return

    const from = bisect(0, entries.length, (at) => entries[at]!.distance < distance)
    if (entries[from]?.distance === distance) return

    entries.splice(from, 0, { ...contact, node, state: 'unasked' })
    if (entries.length > listedMost) entries.pop()
  }

  /** The nearest unqueried node, if it is among the k nearest that have not failed. */
  next(): number | undefined {
    let nearerCount = 0
    for (const { node, state } of this.#entries) {
      if (state === 'unasked') return node
      if (state !== 'silent') nearerCount++
      if (nearerCount === copies) return undefined
    }
    return undefined
  }

  hopsTo(node: number): number {
    return this.#find(node)?.hops ?? 0
  }

  /**
   * The chain of referrals from one of the asker's contacts to `node`. Its beginning is missing if one of its nodes was
   * dropped from the shortlist.
   */
  pathTo(node: number, asker: number): number[] {
    const path: number[] = []
    let at: number | undefined = node
    while (at !== undefined && at !== asker) {
      path.unshift(at)
      at = this.#find(at)?.from
    }
    return path
  }

  mark(node: number, state: QueryState): void {
    const entry = this.#find(node)
    if (entry) entry.state = state
  }

  #find(node: number) {
    return this.#entries.find((entry) => entry.node === node)
  }
}
