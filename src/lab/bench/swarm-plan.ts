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

/** Returns one list of steps per process. The steps of each kind are spread evenly over the round. */
export function planRound(
  {
    roll: runningPeers,
    contents,
    processes,
    random,
  }: { roll: RunningPeers; contents: Contents; processes: number; random: Random },
  { durationMs, kills, starts, asks }: Round,
): Step[][] {
  const plan: Step[][] = Array.from({ length: processes }, () => [])
  const addStep = (peer: PeerId, step: Step) => plan[runningPeers.get(peer)!.process]!.push(step)
  // Calls `take` `count` times, each with a random time in its own equal part of the round.
  const spread = (count: number, take: (atMs: number) => void) => {
    for (let index = 0; index < count; index++) take(((index + random.unit()) * durationMs) / count)
  }

  const order = shuffled([...runningPeers.keys()], random)
  const killed = order.slice(0, kills)
  const staying = order.slice(kills)
  const stayingSet = new Set(staying)
  const findableContents = [...contents].filter(([, announcer]) => stayingSet.has(announcer))
  const pickStayingPeer = () => pick(random, staying)

  spread(killed.length, (atMs) => {
    const peer = killed.pop()!
    addStep(peer, { atMs, do: 'kill', peer })
  })

  let startCount = 0
  spread(starts, (atMs) => {
    const contacts = shuffled(staying, random).slice(0, bootstrapCount)
    const bootstrap = contacts.map((peer) => runningPeers.get(peer)!.address)
    plan[startCount % processes]!.push({ atMs, do: 'start', bootstrap })
    startCount++
  })

  let content = contents.size === 0 ? 0 : Math.max(...contents.keys()) + 1
  spread(asks.announce, (atMs) => {
    const peer = pickStayingPeer()
    addStep(peer, { atMs, do: 'announce', peer, content: content++ })
  })

  if (findableContents.length > 0) {
    spread(asks.find, (atMs) => {
      const [soughtContent, announcer] = pick(random, findableContents)
      const others = staying.filter((other) => other !== announcer)
      const peer = pick(random, others)
      addStep(peer, { atMs, do: 'find', peer, content: soughtContent, announcer })
    })
  }

  spread(asks.closest, (atMs) => {
    const peer = pickStayingPeer()
    addStep(peer, { atMs, do: 'closest', peer, content: Math.floor(random.unit() * 2 ** 32) })
  })

  return plan.map((steps) => steps.sort((a, b) => a.atMs - b.atMs))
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
