// `sim lookup`: measures lookups by Kademlia, Chord and flooding in networks of very different sizes. It runs first
// with all nodes online, then with many offline nodes that are still in the routing tables. The seed determines all
// results.

import { sleep, systemClock } from '../../../base/clock.ts'
import { seededRandom } from '../../../base/random.ts'
import { formatSize } from '../../../core/units.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import { Chord } from './chord.ts'
import { Flood } from './flood.ts'
import { Kademlia, kuboQuestions } from './kademlia.ts'
import { populationMax, randomPopulation } from './population.ts'
import { chordSteps, floodSteps, kademliaSteps, ringSteps } from './theory.ts'
import { type LookupResult, LookupWorld, type Method } from './world.ts'

export interface LookupOptions {
  sizes: readonly number[]
  seed: number
  /** The fraction of nodes that are offline in the second pass. */
  gone: number
  /** The message budget for one row of the table. Lookups are repeated until it is spent, up to `lookupsMost`. */
  messagesPerRow?: number
  /** Free memory on this machine. */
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
  /** The fraction of lookups that found the record. */
  found: number
  hops: Spread
  /** How many successful lookups took 0 steps, 1 step and so on; empty if any took more than `countedHopsMost`. */
  byHops: number[]
  /** The theoretical number of steps with all nodes online. */
  expectedHops: number
  /** The mean number of nodes that a lookup asked. */
  asked: number
  /** The mean number of messages sent for a lookup. */
  messages: number
  tookMs: Spread
  /** The mean size of a routing table. */
  knows: number
}

/** The progress of one lookup: the number of nodes that are still nearer to the key, initially and after each step. */
export interface ClosingIn {
  nodes: number
  method: string
  left: number[]
}

/** Kademlia's paper asks three nodes at a time, the public DHT of IPFS ten. */
const paperQuestions = 3

/** Memory per node: its ID, the prefix index, and the two frontier lists of flooding. */
const bytesPerNode = 20
const lookupsMost = 10_000
const lookupsLeast = 3
/** The default message budget, which limits a row to a few seconds. */
const messagesMost = 20_000_000

/** Throws if a network has fewer than two nodes, or is too large to simulate. */
export function checkSizes({ sizes, freeBytes }: Pick<LookupOptions, 'sizes' | 'freeBytes'>): void {
  for (const size of sizes) {
    if (size < 2) {
      throw new NodeError('REQUEST_INVALID', 'a lookup needs at least 2 nodes: one that asks and one that answers')
    }

    if (size > populationMax) {
      const message = `at most ${formatCount(populationMax)} nodes can be simulated, not ${formatCount(size)}`
      throw new NodeError('REQUEST_INVALID', message)
    }

    const neededBytes = size * bytesPerNode
    if (neededBytes > freeBytes) {
      const need = `${formatCount(size)} nodes need ${formatSize(neededBytes)} of memory`
      const message = `${need}, but this machine has ${formatSize(freeBytes)} free; simulate fewer nodes`
      throw new NodeError('REQUEST_INVALID', message)
    }
  }
}

export async function simulateLookups(options: LookupOptions): Promise<LookupRow[]> {
  checkSizes(options)
  const { sizes, seed, gone, messagesPerRow, signal, say } = options
  const goneShares = gone > 0 ? [0, gone] : [0]

  const rows: LookupRow[] = []
  for (const size of sizes) {
    const population = randomPopulation(size, seededRandom(seed))
    for (const goneShare of goneShares) {
      const world = new LookupWorld(population, goneShare)
      for (const { method, expected } of methodsOf(world)) {
        // Yield to the event loop between rows, so that an abort takes effect.
        await sleep(systemClock, 0, signal)
        const row = { ...measure(world, method, { seed, messagesPerRow }), expectedHops: expected(size) }
        rows.push(row)
        say(`${formatCount(size)} nodes, ${method.name}, median steps per lookup: ${formatCount(row.hops.median)}`)
      }
    }
  }
  return rows
}

/** Traces one Kademlia lookup and one Chord lookup of median length, in a network of `nodes` nodes. */
export function closingIn(rows: readonly LookupRow[], { nodes, seed }: { nodes: number; seed: number }): ClosingIn[] {
  const random = seededRandom(seed)
  const world = new LookupWorld(randomPopulation(nodes, random), 0)
  const methods = [new Kademlia(world, { questions: paperQuestions }), new Chord(world, { hasFingers: true })]

  return methods.map((method) => {
    const median = rows.find((row) => row.nodes === nodes && row.method === method.name)?.hops.median
    // Try random lookups until one has the median length.
    for (;;) {
      const asker = Math.floor(random.unit() * nodes)
      const key = Math.floor(random.unit() * 2 ** 32)
      const path = [asker]
      const { hops } = method.lookUp(asker, key, path)
      if (hops === median) return { nodes, method: method.name, left: path.map((node) => method.left(node, key)) }
    }
  })
}

function methodsOf(world: LookupWorld): { method: Method; expected: (nodes: number) => number }[] {
  return [
    { method: new Kademlia(world, { questions: paperQuestions }), expected: kademliaSteps },
    { method: new Kademlia(world, { questions: kuboQuestions }), expected: kademliaSteps },
    { method: new Chord(world, { hasFingers: true }), expected: chordSteps },
    { method: new Flood(world), expected: floodSteps },
    { method: new Chord(world, { hasFingers: false }), expected: ringSteps },
  ]
}

/** Runs lookups from random online nodes until the row's message budget is spent, or `lookupsMost` have run. */
export function measure(
  world: LookupWorld,
  method: Method,
  { seed, messagesPerRow = messagesMost }: { seed: number; messagesPerRow?: number | undefined },
): Omit<LookupRow, 'expectedHops'> {
  const random = seededRandom(seed)
  const nodes = world.population.size
  const results: LookupResult[] = []
  let messages = 0
  let tableSizeSum = 0

  while (results.length < lookupsLeast || (results.length < lookupsMost && messages < messagesPerRow)) {
    let asker = Math.floor(random.unit() * nodes)
    while (world.isGone(asker)) asker = (asker + 1) % nodes

    const result = method.lookUp(asker, Math.floor(random.unit() * 2 ** 32))
    results.push(result)
    messages += result.messages
    tableSizeSum += method.knows(asker)
  }

  const found = results.filter(({ isFound }) => isFound)
  const hops = found.map(({ hops }) => hops)
  return {
    nodes,
    method: method.name,
    gone: world.gone,
    lookups: results.length,
    found: found.length / results.length,
    hops: spreadOf(hops),
    byHops: countsOf(hops),
    asked: results.reduce((sum, { asked }) => sum + asked, 0) / results.length,
    messages: messages / results.length,
    tookMs: spreadOf(found.map(({ tookMs }) => tookMs)),
    knows: tableSizeSum / results.length,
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
  const quantile = (part: number) => sorted[Math.min(sorted.length - 1, Math.floor(part * sorted.length))] ?? Number.NaN
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length
  return { mean, median: quantile(0.5), p99: quantile(0.99), most: quantile(1) }
}

function formatCount(value: number): string {
  return value.toLocaleString('en')
}
