// The steps that reads and writes of a record share: asking the members, checking and merging their answers, and
// storing a *hint*, which is a reminder to deliver a write to an owner that has missed it.

import { sameBytes } from '../../base/bytes.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { PeerId } from '../../core/peer.ts'
import { decodeSet } from './encoding.ts'
import { recordTimes } from './limits.ts'
import type { Answer } from './messages.ts'
import { setsOf } from './peers.ts'
import type { Asked } from './plan.ts'
import { countOf, type Group, type Plan } from './quorum.ts'
import { QuorumCall } from './quorum-call.ts'
import type { CoordinatorDeps, Outcome } from './quorum-types.ts'
import { emptySet } from './version.ts'

export function newCall(
  deps: CoordinatorDeps,
  plan: Plan,
  asked: Asked,
  known: Map<PeerId, Answer>,
  ask: (peer: PeerId) => Promise<Answer>,
): QuorumCall {
  const { clock, ticker } = deps

  // After `settleForMs`, a call ends with the answers that it has, if any. Strict writes and requests with a level
  // wait for the full time limit. Strict reads and best-effort requests settle sooner.
  const isWrite = plan.asksAll
  const waitsLong = asked.isStrict ? isWrite : asked.level !== undefined
  const settleForMs = waitsLong ? recordTimes.recordMs : recordTimes.settleMs
  return new QuorumCall(
    { clock, ticker, ask },
    { plan, known, settleForMs, limitMs: recordTimes.recordMs, signal: asked.signal },
  )
}

/** Verifies the writes in an answer. Throws RECORD_INVALID, so that an invalid answer counts as no answer. */
export function verified(deps: CoordinatorDeps, key: string, answer: Answer): Answer {
  for (const bytes of setsOf(answer)) {
    for (const { write } of decodeSet(key, bytes).siblings) deps.verifier.check(write)
  }
  return answer
}

/** Merges the answers that a call has so far. */
export function outcomeOf(
  deps: CoordinatorDeps,
  key: string,
  plan: Plan,
  call: QuorumCall,
  isEnough: boolean,
): Outcome {
  const { rules } = deps
  const group = currentGroup(plan)

  let set = emptySet
  for (const bytes of distinctSets(call.answers.values())) set = rules.merge(set, decodeSet(key, bytes))

  const from = {
    owners: group.owners.filter((owner) => call.answers.has(owner)),
    standIns: plan.standIns.filter((peer) => call.answers.has(peer)),
  }
  // A best-effort write aims at all owners, so its acknowledgments are reported against their number.
  const isBestEffortWrite = plan.asksAll && !plan.isPatient
  const wanted = isBestEffortWrite ? group.owners.length : group.need
  return { set, acks: countOf(group, plan, call.answers), wanted, from, isEnough }
}

/**
 * After the last answer or failure, stores hints for the owners that missed the write, unless a stand-in or former
 * owner answered.
 */
export async function leaveHints(
  deps: CoordinatorDeps,
  key: string,
  set: Uint8Array,
  plan: Plan,
  call: QuorumCall,
): Promise<void> {
  await call.drained()

  const owners = currentOwners(plan)
  const missing = owners.filter((owner) => !call.answers.has(owner))
  const hasNonOwnerAnswered = [...call.answers.keys()].some((peer) => !owners.includes(peer))
  if (missing.length === 0 || hasNonOwnerAnswered) return

  await deps.replica
    .merge(key, set, missing)
    .catch((error) =>
      deps.log.debug(`could not store a hint for the owners that missed record '${key}': ${sentenceOf(error)}`),
    )
}

export function isBestEffort({ level, isStrict }: Asked): boolean {
  return level === undefined && !isStrict
}

/** The key's owners on the current ring, and how many of them must answer. */
export function currentGroup(plan: Plan): Group {
  return plan.groups[0]!
}

export function currentOwners(plan: Plan): readonly PeerId[] {
  return currentGroup(plan).owners
}

/** The encoded sets in the answers, without duplicates. */
function distinctSets(answers: Iterable<Answer>): Uint8Array[] {
  const distinct: Uint8Array[] = []
  for (const answer of answers) {
    for (const bytes of setsOf(answer)) {
      if (!distinct.some((other) => sameBytes(other, bytes))) distinct.push(bytes)
    }
  }
  return distinct
}

// Ignores an expected failure. For example, an incomplete store refuses strict reads even from its own peer.
export function noAnswer(): void {}
