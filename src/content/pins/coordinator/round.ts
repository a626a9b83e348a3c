// Executes the decisions of one coordinator step. Requests to each member are batched, with the pins that have the
// fewest copies first. Then the records are written. A pin whose request or write fails is retried in a later step.

import { sentenceOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Context } from '../context.ts'
import { pinLimits } from '../limits.ts'
import type { HolderProgress, HoldRequest } from '../messages.ts'
import { encodePin } from '../pin.ts'
import { smallPins } from '../small-pins.ts'
import type { Decision } from './decide.ts'
import { forgetAnswers, isWorthAsking, noteAnswer, noteQueued, noteReleased, type TrackedPin } from './tracked-pin.ts'

export interface Outcome {
  /** Members that were asked to hold something, in order, and whether they answered. */
  asked: { peer: PeerId; answered: boolean }[]
  /** Keys for which a member's state has changed. */
  changed: Set<string>
  /** Keys that a member has refused again on a retry, so that another member should be asked. */
  refused: Set<string>
  /** Keys whose hold request failed, or whose record could not be written. */
  failed: Set<string>
  /** True if some fetch has made progress. */
  isMoving: boolean
}

export type RoundDeps = Pick<Context, 'records' | 'peers' | 'clock' | 'log' | 'copyLog'>

type Round = RoundDeps & { outcome: Outcome; signal: AbortSignal }
type Write = Pick<Decision, 'changes'> & { tracked: TrackedPin; write: NonNullable<Decision['write']>; context: string }
type Asked = { peer: PeerId; tracked: TrackedPin; request: HoldRequest }

export async function execute(
  deps: RoundDeps,
  decisions: ReadonlyMap<TrackedPin, Decision>,
  signal: AbortSignal,
): Promise<Outcome> {
  const outcome: Outcome = { asked: [], changed: new Set(), refused: new Set(), failed: new Set(), isMoving: false }
  const round = { ...deps, outcome, signal }
  const all = [...decisions]
  const asks = all.flatMap(([tracked, { ask = [] }]) =>
    Array.from(ask, ([peer, request]) => ({ peer, tracked, request })),
  )
  const releases = all.flatMap(([tracked, { release = [] }]) => release.map((peer) => ({ peer, tracked })))
  const writes = all.flatMap(([tracked, { write, changes }]) =>
    write ? { tracked, write, changes, context: tracked.context } : [],
  )
  const byPeer = <T extends { peer: PeerId }>(list: T[]): Map<PeerId, T[]> => Map.groupBy(list, ({ peer }) => peer)
  await Promise.all([
    ...Array.from(byPeer(asks), ([peer, list]) => ask(round, peer, list)),
    ...Array.from(byPeer(releases), ([peer, list]) => release(round, peer, list)),
  ])
  for (const some of chunksOf(writes, smallPins.writesAtOnce)) await Promise.all(some.map((one) => write(round, one)))
  return outcome
}

async function ask({ peers, clock, log, outcome, signal }: Round, peer: PeerId, list: Asked[]): Promise<void> {
  list.sort((a, b) => a.request.others - b.request.others)
  for (let at = 0, part = fitting(list, at); part.length > 0; at += part.length, part = fitting(list, at)) {
    try {
      const question = { kind: 'hold', pins: part.map(({ request }) => request) } as const
      const known = part.map(({ tracked }) => tracked.answers.get(peer))
      const { progress } = await peers.ask(peer, question, 'progress', { signal })
      outcome.asked.push({ peer, answered: true })
      for (const [index, { tracked, request }] of part.entries()) {
        const given = progress[index]
        const before = tracked.answers.get(peer)
        if (!given) continue
        const answer = unlessOvertaken(given, before === known[index] ? undefined : before)
        noteAnswer(tracked, peer, answer, clock.monotonicMs(), request.pin)
        if (before === known[index]) noteQueued(tracked, peer)
        if (answer.state !== before?.state) outcome.changed.add(tracked.key)
        else if (isWorthAsking(before, clock.monotonicMs())) outcome.refused.add(tracked.key)
        else if (answer.doneBytes !== before.doneBytes) outcome.isMoving = true
      }
    } catch (error) {
      if (signal.aborted) return
      log.debug(`the request to ${peer} to hold copies failed: ${sentenceOf(error)}`)
      outcome.asked.push({ peer, answered: false })
      for (const { tracked } of list.slice(at)) {
        forgetAnswers(tracked, peer)
        outcome.failed.add(tracked.key)
      }
      return
    }
  }
}

/**
 * A report that arrived during a request may be newer than the answer. If it contradicts the answer, the member
 * counts as fetching, so that it is asked again.
 */
function unlessOvertaken(answer: HolderProgress, report: HolderProgress | undefined): HolderProgress {
  const isContradicted =
    answer.state === 'held'
      ? report !== undefined && report.state !== 'held'
      : answer.state !== 'fetching' && (report?.state === 'fetching' || report?.state === 'held')
  return isContradicted ? { ...answer, state: 'fetching', why: undefined } : answer
}

/** As many requests, from an index on, as fit into one message. */
function fitting(list: readonly Asked[], from: number): Asked[] {
  let roomBytes = pinLimits.bytesPerMessage
  const part: Asked[] = []
  for (const one of list.slice(from, from + pinLimits.perMessage)) {
    roomBytes -= one.request.pin.byteLength
    if (roomBytes < 0 && part.length > 0) break
    part.push(one)
  }
  return part
}

async function release(round: Round, peer: PeerId, list: { tracked: TrackedPin }[]): Promise<void> {
  const { peers, clock, log, outcome, signal } = round
  try {
    for (const part of chunksOf(list, pinLimits.perMessage)) {
      await peers.ask(peer, { kind: 'release', keys: part.map(({ tracked }) => tracked.key) }, 'noted', { signal })
      for (const { tracked } of part) {
        noteReleased(tracked, peer, clock.monotonicMs())
        outcome.changed.add(tracked.key)
      }
    }
  } catch (error) {
    log.debug(`${peer} could not be asked to release its copies: ${sentenceOf(error)}`)
  }
}

/** Writes or removes a record, unless it has changed since the decision. */
async function write(
  { records, copyLog, log, outcome, signal }: Round,
  { tracked, write, changes = [], context }: Write,
): Promise<void> {
  if (tracked.context !== context) return
  try {
    if (write === 'remove') await records.remove(tracked.key, { context, signal })
    else await copyLog.around(changes, () => records.put(tracked.key, encodePin(write), { context, signal }))
  } catch (error) {
    log.debug(`could not update the record ${tracked.key}: ${sentenceOf(error)}`)
    outcome.failed.add(tracked.key)
  }
}
