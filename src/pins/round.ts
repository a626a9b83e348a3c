// One round of a driver, carried out: each member gets its part of what was decided in few messages, the most endangered
// first, and then the records are written. Nothing here decides: what came of it is handed back, and what did not work is
// tried again in a later round.
import type { Clock } from '../base/clock.ts'
import { sentenceOf } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import { limits } from '../core/limits.ts'
import type { PeerId } from '../core/peer.ts'
import { type DrivenPin, isStuck, isWorthAsking, noteAnswer } from './driven-pin.ts'
import type { HolderProgress, HoldRequest } from './messages.ts'
import type { Peers } from './peers.ts'
import { encodePin, type Pin } from './pin.ts'
import type { PinRecords } from './ports.ts'
import type { Presence } from './presence.ts'

/** What is to be done. */
export interface Round {
  asks: Map<PeerId, { driven: DrivenPin; request: HoldRequest }[]>
  releases: Map<PeerId, DrivenPin[]>
  writes: { driven: DrivenPin; pin: Pin }[]
  /** Ended so long ago that nobody can bring them back. */
  removals: DrivenPin[]
}

/** What came of it. */
export interface Outcome {
  /** Members that were asked to hold something, in order, and whether they answered. */
  asked: { peer: PeerId; answered: boolean }[]
  /** Keys of pins of which a member now says something else. */
  changed: Set<string>
  /** Keys of pins for which the next member is to be asked: one that might have had room again has none. */
  refused: Set<string>
  /** Keys of pins about which somebody could not be asked, or whose record could not be written. */
  failed: Set<string>
  /** True if a member has fetched more of what it shall hold. */
  isMoving: boolean
}

export interface RoundDeps {
  records: PinRecords
  peers: Peers
  clock: Clock
  log: Log
}

export async function carryOut(deps: RoundDeps, round: Round, signal: AbortSignal): Promise<Outcome> {
  const { records } = deps
  const outcome: Outcome = { asked: [], changed: new Set(), refused: new Set(), failed: new Set(), isMoving: false }
  // A record that changes while others are asked is decided on anew: what was decided must not replace what it did not know.
  const unchanged = (driven: DrivenPin, act: (context: string) => Promise<unknown>) => {
    const { key, context } = driven
    return { key, act: async () => (driven.context === context ? await act(context) : undefined) }
  }
  const writes = round.writes.map(({ driven, pin }) =>
    unchanged(driven, (context) => records.put(driven.key, encodePin(pin), { context, signal })),
  )
  const removals = round.removals.map((driven) =>
    unchanged(driven, (context) => records.remove(driven.key, { context, signal })),
  )
  const asking = [...round.asks].map(([peer, list]) => ask(deps, peer, list, outcome, signal))
  const releasing = [...round.releases].map(([peer, list]) => release(deps, peer, list, outcome, signal))
  await Promise.all([...asking, ...releasing])
  const acts = [...writes, ...removals]
  for (let at = 0; at < acts.length; at += limits.pinWritesInFlight)
    await Promise.all(acts.slice(at, at + limits.pinWritesInFlight).map((one) => attempt(deps, one, outcome)))
  return outcome
}

/** Everybody who may have some of it looks at its record again: who has all of what is in the trash keeps it, and no other goes on. */
export function releaseAll({ releases }: Round, driven: DrivenPin, presence: Pick<Presence, 'seesPeer'>): void {
  for (const peer of new Set([...driven.pin.holders, ...driven.answers.keys()]))
    if (!driven.released.has(peer) && presence.seesPeer(peer)) addTo(releases, peer, driven)
}

async function ask(
  { peers, clock, log }: RoundDeps,
  peer: PeerId,
  list: { driven: DrivenPin; request: HoldRequest }[],
  outcome: Outcome,
  signal: AbortSignal,
): Promise<void> {
  list.sort((a, b) => a.request.others - b.request.others)
  for (let at = 0, part = fitting(list, at); part.length > 0; at += part.length, part = fitting(list, at)) {
    try {
      const question = { kind: 'hold', pins: part.map(({ request }) => request) } as const
      const known = part.map(({ driven }) => driven.answers.get(peer))
      const { progress } = await peers.ask(peer, question, 'progress', { signal })
      outcome.asked.push({ peer, answered: true })
      for (const [index, { driven, request }] of part.entries()) {
        const given = progress[index]
        if (!given) continue
        const before = driven.answers.get(peer)
        const one = unlessOvertaken(given, before === known[index] ? undefined : before)
        noteAnswer(driven, peer, one, clock.monotonicMs(), request.pin)
        if (one.state !== before?.state) outcome.changed.add(driven.key)
        else if (isWorthAsking(before, clock.monotonicMs())) outcome.refused.add(driven.key)
        else if (one.doneBytes !== before.doneBytes) outcome.isMoving = true
      }
    } catch (error) {
      if (signal.aborted) return
      log.debug(`${peer} did not say how far it is: ${sentenceOf(error)}`)
      outcome.asked.push({ peer, answered: false })
      for (const { driven } of list.slice(at)) {
        driven.answers.delete(peer)
        outcome.failed.add(driven.key)
      }
      return
    }
  }
}

/**
 * A report that came while the request was under way may be newer than its answer. A failure or a claim that it contradicts is
 * asked about again.
 */
function unlessOvertaken(answer: HolderProgress, report: HolderProgress | undefined): HolderProgress {
  const isContradicted =
    answer.state === 'held'
      ? report !== undefined && report.state !== 'held'
      : answer.state === 'failing' && (report?.state === 'fetching' || report?.state === 'held')
  return isContradicted ? { ...answer, state: 'fetching', why: undefined } : answer
}

async function release(
  { peers, clock, log }: RoundDeps,
  peer: PeerId,
  list: DrivenPin[],
  outcome: Outcome,
  signal: AbortSignal,
): Promise<void> {
  for (let at = 0; at < list.length; at += limits.pinsPerMessage) {
    const part = list.slice(at, at + limits.pinsPerMessage)
    try {
      await peers.ask(peer, { kind: 'release', keys: part.map(({ key }) => key) }, 'noted', { signal })
      for (const driven of part) {
        driven.released = new Set([...driven.released, peer])
        // Who failed is remembered, or it would be chosen again at once.
        const answer = driven.answers.get(peer)
        const isGood = answer?.failedAudits === 0 && answer.state !== 'failing' && !isStuck(answer, clock.monotonicMs())
        if (isGood) driven.answers.delete(peer)
        outcome.changed.add(driven.key)
      }
    } catch (error) {
      return log.debug(`${peer} was not told what it need not hold: ${sentenceOf(error)}`)
    }
  }
}

async function attempt(
  { log }: RoundDeps,
  { key, act }: { key: string; act: () => Promise<unknown> },
  outcome: Outcome,
): Promise<void> {
  try {
    await act()
  } catch (error) {
    log.debug(`${key} was not written: ${sentenceOf(error)}`)
    outcome.failed.add(key)
  }
}

/** As many of the list, from an index on, as go into one message. */
function fitting<T extends { request: HoldRequest }>(list: readonly T[], from: number): T[] {
  let roomBytes = limits.pinBytesPerMessage
  const part: T[] = []
  for (const one of list.slice(from, from + limits.pinsPerMessage)) {
    roomBytes -= one.request.pin.byteLength
    if (roomBytes < 0 && part.length > 0) break
    part.push(one)
  }
  return part
}

export function addTo<K, V>(map: Map<K, V[]>, key: K, value: V): void {
  const list = map.get(key)
  if (list) list.push(value)
  else map.set(key, [value])
}
