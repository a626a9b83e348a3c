// `sim lookup`: how networks of very different sizes find a record, by Kademlia, Chord and flooding, first with everybody
// there and then with many gone whom all others still list. Everything comes from one seed: the same call, the same figures.
import { sleep, systemClock } from '../../../base/clock.ts'
import { seededRandom } from '../../../base/random.ts'
import { limits } from '../../../core/limits.ts'
import { formatSize } from '../../../core/units.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import { Chord } from './chord.ts'
import { Flood } from './flood.ts'
import { Kademlia } from './kademlia.ts'
import { populationMax, randomPopulation } from './population.ts'
import { chordSteps, floodSteps, kademliaSteps, ringSteps } from './theory.ts'
import { type Method, type Trip, World } from './world.ts'

export interface LookupOptions {
  sizes: readonly number[]
  seed: number
  /** The part of the nodes that is gone in the second half of the lookups. */
  gone: number
  /** Messages for one row of the table: lookups go on until they have sent so many. */
  messagesPerRow?: number
  /** Bytes that this machine has free. */
  freeBytes: number
  signal: AbortSignal
  say: (sentence: string) => void
}

export interface Spread {
  mean: number
  median: number
  p99: number
  most: number
}

export interface LookupRow {
  nodes: number
  method: string
  gone: number
  lookups: number
  /** Parts of 1. */
  found: number
  hops: Spread
  /** How many of the lookups took 0 steps, 1 step and so on; empty if some took very many. */
  byHops: number[]
  /** Steps that the theory expects with everybody there. */
  expectedHops: number
  /** Nodes asked by a lookup, and messages sent for it, on average. */
  asked: number
  messages: number
  tookMs: Spread
  /** Others that a node must know, on average. */
  knows: number
}

/** One lookup: how many nodes were nearer to the key than where it was, at the start and after each step. */
export interface ClosingIn {
  nodes: number
  method: string
  left: number[]
}

/** Kademlia's paper asks three nodes at a time, the public DHT of IPFS ten. */
const paperQuestions = 3

/** Ids, the index of their beginnings, and for flooding two lists of who has just heard. */
const bytesPerNode = 20
const lookupsMost = 10_000
const lookupsLeast = 3
/** So that no row takes more than some seconds. */
const messagesMost = 20_000_000

/** Throws for networks that do not fit, or in which nobody can ask, before anything is done. */
export function checkSizes({ sizes, freeBytes }: Pick<LookupOptions, 'sizes' | 'freeBytes'>): void {
  for (const size of sizes) {
    if (size < 2)
      throw new NodeError('REQUEST_INVALID', 'a lookup needs at least 2 nodes: one that asks and one that answers')
    if (size > populationMax)
      throw new NodeError(
        'REQUEST_INVALID',
        `at most ${count(populationMax)} nodes can be simulated, and ${count(size)} are too many`,
      )
    if (size * bytesPerNode > freeBytes)
      throw new NodeError(
        'REQUEST_INVALID',
        `${count(size)} nodes take ${formatSize(size * bytesPerNode)} of memory, and this machine has ${formatSize(freeBytes)} free`,
      )
  }
}

export async function simulateLookups(options: LookupOptions): Promise<LookupRow[]> {
  checkSizes(options)
  const { sizes, seed, gone, messagesPerRow, signal, say } = options
  const rows: LookupRow[] = []
  for (const size of sizes) {
    const population = randomPopulation(size, seededRandom(seed))
    for (const part of gone > 0 ? [0, gone] : [0]) {
      const world = new World(population, part)
      for (const { method, expected } of methodsOf(world)) {
        // Whoever wants to stop this is heard between two rows.
        await sleep(systemClock, 0, signal)
        const row = { ...measure(world, method, { seed, messagesPerRow }), expectedHops: expected(size) }
        rows.push(row)
        say(`${count(size)} nodes, ${method.name}: ${count(row.hops.median)} steps`)
      }
    }
  }
  return rows
}

/** A lookup by Kademlia and one by Chord, both of median length, in a network of that size. */
export function closingIn(rows: readonly LookupRow[], { nodes, seed }: { nodes: number; seed: number }): ClosingIn[] {
  const random = seededRandom(seed)
  const world = new World(randomPopulation(nodes, random), 0)
  const methods = [new Kademlia(world, { questions: paperQuestions }), new Chord(world, { hasFingers: true })]
  return methods.map((method) => {
    const median = rows.find((row) => row.nodes === nodes && row.method === method.name)?.hops.median
    for (;;) {
      const [asker, key] = [Math.floor(random.unit() * nodes), Math.floor(random.unit() * 2 ** 32)]
      const path = [asker]
      if (method.lookUp(asker, key, path).hops === median)
        return { nodes, method: method.name, left: path.map((node) => method.left(node, key)) }
    }
  })
}

function methodsOf(world: World): { method: Method; expected: (nodes: number) => number }[] {
  return [
    { method: new Kademlia(world, { questions: paperQuestions }), expected: kademliaSteps },
    { method: new Kademlia(world, { questions: limits.openDhtQuestionsMax }), expected: kademliaSteps },
    { method: new Chord(world, { hasFingers: true }), expected: chordSteps },
    { method: new Flood(world), expected: floodSteps },
    { method: new Chord(world, { hasFingers: false }), expected: ringSteps },
  ]
}

/** As many lookups as the row has messages for. Whoever is gone asks nothing. */
export function measure(
  world: World,
  method: Method,
  { seed, messagesPerRow = messagesMost }: { seed: number; messagesPerRow?: number | undefined },
): Omit<LookupRow, 'expectedHops'> {
  const random = seededRandom(seed)
  const nodes = world.population.size
  const trips: Trip[] = []
  let [messages, known] = [0, 0]
  while (trips.length < lookupsLeast || (trips.length < lookupsMost && messages < messagesPerRow)) {
    let asker = Math.floor(random.unit() * nodes)
    while (world.isGone(asker)) asker = (asker + 1) % nodes
    const trip = method.lookUp(asker, Math.floor(random.unit() * 2 ** 32))
    trips.push(trip)
    messages += trip.messages
    known += method.knows(asker)
  }
  const found = trips.filter(({ isFound }) => isFound)
  const hops = found.map(({ hops }) => hops)
  return {
    nodes,
    method: method.name,
    gone: world.gone,
    lookups: trips.length,
    found: found.length / trips.length,
    hops: spreadOf(hops),
    byHops: countsOf(hops),
    asked: trips.reduce((sum, { asked }) => sum + asked, 0) / trips.length,
    messages: messages / trips.length,
    tookMs: spreadOf(found.map(({ tookMs }) => tookMs)),
    knows: known / trips.length,
  }
}

const countedHopsMost = 100

function countsOf(hops: readonly number[]): number[] {
  const most = hops.reduce((most, steps) => Math.max(most, steps), 0)
  if (most > countedHopsMost) return []
  const counts = new Array<number>(most + 1).fill(0)
  for (const steps of hops) counts[steps]!++
  return counts
}

function spreadOf(values: readonly number[]): Spread {
  const sorted = values.toSorted((a, b) => a - b)
  const at = (part: number) => sorted[Math.min(sorted.length - 1, Math.floor(part * sorted.length))] ?? Number.NaN
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length
  return { mean, median: at(0.5), p99: at(0.99), most: at(1) }
}

function count(value: number): string {
  return value.toLocaleString('en')
}
