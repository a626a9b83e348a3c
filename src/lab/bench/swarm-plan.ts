// Plans one round of `sim network` from a seed: when peers are killed or started, and which peers announce or look up
// which content. Lookups involve only peers and announcers that survive the round, so any failure is the network's
// fault. No I/O.
import * as Digest from 'multiformats/hashes/digest'
import type { Random } from '../../base/random.ts'
import { sha256, sha256Code } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import { pick } from '../sim/random.ts'

/** The running peers, each with the index of its process and its address. */
export type RunningPeers = ReadonlyMap<PeerId, { process: number; address: string }>

/** Maps the number of a piece of content to the peer that has announced it. */
export type Contents = ReadonlyMap<number, PeerId>

export type Step = { atMs: number } & (
  | { do: 'start'; bootstrap: string[] }
  | { do: 'kill'; peer: PeerId }
  /** Looks up the servers nearest to the content and sends them a provider record. */
  | { do: 'announce'; peer: PeerId; content: number }
  /** Searches the content's providers for the announcer. */
  | { do: 'find'; peer: PeerId; content: number; announcer: PeerId }
  /** Looks up the servers nearest to the content. */
  | { do: 'closest'; peer: PeerId; content: number }
)

export interface Round {
  durationMs: number
  kills: number
  starts: number
  /** The number of lookups of each kind. */
  asks: { announce: number; find: number; closest: number }
}

/** The number of running peers whose addresses a new peer starts with. */
const bootstrapCount = 3

/** The network at the start of a round. */
interface Swarm {
  roll: RunningPeers
  contents: Contents
  processes: number
  random: Random
}

/** Returns one list of steps per process. The steps of each kind are spread evenly over the round. */
export function planRound(swarm: Swarm, { durationMs, kills, starts, asks }: Round): Step[][] {
  const order = shuffled([...swarm.roll.keys()], swarm.random)
  const planner = new Planner(swarm, { durationMs, staying: order.slice(kills) })

  planner.planKills(order.slice(0, kills))
  planner.planStarts(starts)
  planner.planAnnouncements(asks.announce)
  planner.planFinds(asks.find)
  planner.planClosest(asks.closest)
  return planner.stepsByProcess.map((steps) => steps.sort((a, b) => a.atMs - b.atMs))
}

class Planner {
  readonly stepsByProcess: Step[][]
  readonly #swarm: Swarm
  readonly #durationMs: number
  /** The peers that survive the round. */
  readonly #staying: readonly PeerId[]

  constructor(swarm: Swarm, { durationMs, staying }: { durationMs: number; staying: readonly PeerId[] }) {
    this.stepsByProcess = Array.from({ length: swarm.processes }, () => [])
    this.#swarm = swarm
    this.#durationMs = durationMs
    this.#staying = staying
  }

  planKills(peers: readonly PeerId[]): void {
    for (const [index, peer] of peers.toReversed().entries()) {
      this.#add({ atMs: this.#timeOf(index, peers.length), do: 'kill', peer })
    }
  }

  /** The processes take turns to start a peer. */
  planStarts(count: number): void {
    const { roll, processes, random } = this.#swarm
    for (let index = 0; index < count; index++) {
      const atMs = this.#timeOf(index, count)
      const contacts = shuffled(this.#staying, random).slice(0, bootstrapCount)
      const bootstrap = contacts.map((peer) => roll.get(peer)!.address)
      this.stepsByProcess[index % processes]!.push({ atMs, do: 'start', bootstrap })
    }
  }

  planAnnouncements(count: number): void {
    const { contents, random } = this.#swarm
    const firstNewContent = contents.size === 0 ? 0 : Math.max(...contents.keys()) + 1
    for (let index = 0; index < count; index++) {
      const atMs = this.#timeOf(index, count)
      this.#add({ atMs, do: 'announce', peer: pick(random, this.#staying), content: firstNewContent + index })
    }
  }

  planFinds(count: number): void {
    const { contents, random } = this.#swarm
    const staying = new Set(this.#staying)
    const findableContents = [...contents].filter(([, announcer]) => staying.has(announcer))
    if (findableContents.length === 0) return

    for (let index = 0; index < count; index++) {
      const atMs = this.#timeOf(index, count)
      const [content, announcer] = pick(random, findableContents)
      const others = this.#staying.filter((other) => other !== announcer)
      this.#add({ atMs, do: 'find', peer: pick(random, others), content, announcer })
    }
  }

  planClosest(count: number): void {
    const { random } = this.#swarm
    for (let index = 0; index < count; index++) {
      const atMs = this.#timeOf(index, count)
      const peer = pick(random, this.#staying)
      this.#add({ atMs, do: 'closest', peer, content: Math.floor(random.unit() * 2 ** 32) })
    }
  }

  /** Divides the round into `count` equal parts, and returns a random time in the part `index`. */
  #timeOf(index: number, count: number): number {
    return ((index + this.#swarm.random.unit()) * this.#durationMs) / count
  }

  /** Gives a step to the process that runs its peer. */
  #add(step: Step & { peer: PeerId }): void {
    const { process } = this.#swarm.roll.get(step.peer)!
    this.stepsByProcess[process]!.push(step)
  }
}

/** The DHT key (a multihash) of the content with this number. */
export function contentKey(seed: number, content: number): Uint8Array {
  return Digest.create(sha256Code, sha256(new TextEncoder().encode(`swarm ${seed} content ${content}`))).bytes
}

/** A Fisher-Yates shuffle of a copy. */
function shuffled<T>(list: readonly T[], random: Random): T[] {
  const copy = [...list]
  for (let left = copy.length; left > 1; left--) {
    const other = Math.floor(random.unit() * left)
    const last = copy[left - 1]!
    copy[left - 1] = copy[other]!
    copy[other] = last
  }
  return copy
}
