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

  const asks: Asked[] = []
  const releases: { peer: PeerId; tracked: TrackedPin }[] = []
  const writes: Write[] = []
  for (const [tracked, { ask = [], release = [], write, changes }] of decisions) {
    for (const [peer, request] of ask) asks.push({ peer, tracked, request })
    for (const peer of release) releases.push({ peer, tracked })
    if (write) writes.push({ tracked, write, changes, context: tracked.context })
  }

  const byPeer = <T extends { peer: PeerId }>(list: T[]): Map<PeerId, T[]> => Map.groupBy(list, ({ peer }) => peer)
  await Promise.all([
    ...Array.from(byPeer(asks), ([peer, list]) => askToHold(round, peer, list)),
    ...Array.from(byPeer(releases), ([peer, list]) => askToRelease(round, peer, list)),
  ])

  for (const batch of chunksOf(writes, smallPins.writesAtOnce)) {
    await Promise.all(batch.map((planned) => writeRecord(round, planned)))
  }

  return outcome
}

async function askToHold(round: Round, peer: PeerId, list: Asked[]): Promise<void> {
  const { peers, log, outcome, signal } = round
  // `others` is the number of other members that hold the pin.
  list.sort((a, b) => a.request.others - b.request.others)

  let at = 0
  while (at < list.length) {
    const part = fitIntoMessage(list, at)
    try {
      const question = { kind: 'hold', pins: part.map(({ request }) => request) } as const
      const knownWhenSent = part.map(({ tracked }) => tracked.answers.get(peer))
      const { progress } = await peers.ask(peer, question, 'progress', { signal })
      outcome.asked.push({ peer, answered: true })

      for (const [index, asked] of part.entries()) {
        const received = progress[index]
        if (received) applyAnswer(round, asked, { received, knownWhenSent: knownWhenSent[index] })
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

    at += part.length
  }
}

/**
 * Stores a member's answer about one pin. Members also send progress reports unasked, and one of those may have arrived
 * while the request was under way. What is known about the member then differs from `knownWhenSent`.
 */
function applyAnswer(
  { clock, outcome }: Round,
  { peer, tracked, request }: Asked,
  { received, knownWhenSent }: { received: HolderProgress; knownWhenSent: HolderProgress | undefined },
): void {
  const known = tracked.answers.get(peer)
  const hasReportedMeanwhile = known !== knownWhenSent
  const answer = hasReportedMeanwhile ? reconciledWith(received, known) : received

  noteAnswer(tracked, peer, answer, clock.monotonicMs(), request.pin)

  // For a queued pin, the coordinator waits for the member's report. If one has just arrived, no other may follow.
  if (!hasReportedMeanwhile) noteQueued(tracked, peer)

  if (answer.state !== known?.state) {
    outcome.changed.add(tracked.key)
    return
  }

  // The state is unchanged. If the member had failed and was due for a retry, it has now failed again.
  const wasDueForRetry = isWorthAsking(known, clock.monotonicMs())
  if (wasDueForRetry) outcome.refused.add(tracked.key)
  else if (answer.doneBytes !== known.doneBytes) outcome.isMoving = true
}

/**
 * A report that arrived during a request may be newer than the answer. If it contradicts the answer, the member
 * counts as fetching, so that it is asked again.
 */
function reconciledWith(answer: HolderProgress, report: HolderProgress | undefined): HolderProgress {
  const isContradicted = report !== undefined && contradicts(report, answer)
  return isContradicted ? { ...answer, state: 'fetching', why: undefined } : answer
}

function contradicts(report: HolderProgress, answer: HolderProgress): boolean {
  if (answer.state === 'held') return report.state !== 'held'

  // A member that is fetching is asked again anyway.
  if (answer.state === 'fetching') return false

  // The answer says that the member neither has the pin nor fetches it.
  return report.state === 'fetching' || report.state === 'held'
}

/** As many requests, from an index on, as fit into one message. */
function fitIntoMessage(list: readonly Asked[], from: number): Asked[] {
  let roomBytes = pinLimits.bytesPerMessage
  const part: Asked[] = []
  for (const asked of list.slice(from, from + pinLimits.perMessage)) {
    roomBytes -= asked.request.pin.byteLength
    if (roomBytes < 0 && part.length > 0) break
    part.push(asked)
  }
  return part
}

async function askToRelease(round: Round, peer: PeerId, list: { tracked: TrackedPin }[]): Promise<void> {
  const { peers, clock, log, outcome, signal } = round
  try {
    for (const part of chunksOf(list, pinLimits.perMessage)) {
      const keys = part.map(({ tracked }) => tracked.key)
      await peers.ask(peer, { kind: 'release', keys }, 'noted', { signal })

      for (const { tracked } of part) {
        noteReleased(tracked, peer, clock.monotonicMs())
        outcome.changed.add(tracked.key)
      }
    }
  } catch (error) {
    log.debug(`${peer} could not be asked to release its copies: ${sentenceOf(error)}`)
  }
}

/** Writes or removes a record, unless its version (`context`) has changed since the decision. */
async function writeRecord(
  { records, copyLog, log, outcome, signal }: Round,
  { tracked, write, changes = [], context }: Write,
): Promise<void> {
  if (tracked.context !== context) return

  try {
    if (write === 'remove') await records.remove(tracked.key, { context, signal })
    // `copyLog.around` runs the write, and logs the changes of holders that it makes.
    else await copyLog.around(changes, () => records.put(tracked.key, encodePin(write), { context, signal }))
  } catch (error) {
    log.debug(`could not update the record ${tracked.key}: ${sentenceOf(error)}`)
    outcome.failed.add(tracked.key)
  }
}
