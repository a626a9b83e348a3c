// What a coordinator knows about one member's copies of dormant pins (see attestations.ts), and what follows from that
// for a single pin. Times are monotonic. Pure.
import { partitionCount } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { provenOf } from '../summary.ts'
import type { HolderAnswer, TrackedPin } from './tracked-pin.ts'

/** What is known about one member's copies in one partition. */
export const partitionState = {
  /** The summaries have yet to be compared. */
  unknown: 0,
  /** The member has the copies that the records list. */
  attested: 1,
  /** The summaries differ, so the member must be asked about each pin. */
  differs: 2,
  /** The member has failed audits, so it must prove each pin. */
  suspect: 3,
}

/** The time of an event that has not happened. Every interval has passed since then. */
export const longAgoMs = Number.NEGATIVE_INFINITY

export interface Attestation {
  /** By partition, a value of `partitionState`. */
  readonly states: Uint8Array
  /** True if some partitions must be compared without waiting for the periodic refresh. */
  isComparisonDue: boolean
  /** When all partitions were last compared. */
  comparedAtMs: number
  /** Consecutive comparisons without a result. */
  failures: number
  retryAtMs: number
  /** When the member last passed an audit. */
  provenAtMs: number
  /** When its partitions last became `suspect`. */
  suspectedAtMs: number
  /** When a withdrawn copy last caused a new comparison. */
  doubtedAtMs: number
  /** The member's answer about the smallest pin for which it recently had no room. */
  refusal?: { answer: HolderAnswer; sizeBytes: number }
}

export function newAttestation(nowMs: number): Attestation {
  return {
    states: new Uint8Array(partitionCount),
    isComparisonDue: true,
    comparedAtMs: longAgoMs,
    failures: 0,
    retryAtMs: longAgoMs,
    provenAtMs: nowMs,
    suspectedAtMs: longAgoMs,
    doubtedAtMs: longAgoMs,
  }
}

/** Unknown partitions are always compared, and attested ones only in the periodic refresh. */
export function needsComparison(attestation: Attestation, partition: number, isRefresh: boolean): boolean {
  const state = attestation.states[partition]
  return state === partitionState.unknown || (isRefresh && state === partitionState.attested)
}

/** The answer about one pin that follows from what is known of a member. Undefined if the member has to be asked. */
export function impliedAnswer(
  peer: PeerId,
  attestation: Attestation,
  { pin, partition }: TrackedPin,
): HolderAnswer | undefined {
  const { provenAtMs, refusal } = attestation

  const isListedAsProven = provenOf(pin).includes(peer)
  if (isListedAsProven) {
    const state = attestation.states[partition]
    if (state === partitionState.attested) return heldAnswer(pin.sizeBytes, { provenAtMs, awaitsProof: false })
    if (state === partitionState.suspect) return heldAnswer(pin.sizeBytes, { provenAtMs, awaitsProof: true })
  }

  // A member that had no room for a pin has none for a larger one either.
  const wouldRefuse = refusal && pin.sizeBytes >= refusal.sizeBytes && !pin.holders.includes(peer)
  return wouldRefuse ? { ...refusal.answer } : undefined
}

function heldAnswer(
  doneBytes: number,
  { provenAtMs, awaitsProof }: { provenAtMs: number; awaitsProof: boolean },
): HolderAnswer {
  return {
    state: 'held',
    doneBytes,
    why: undefined,
    root: undefined,
    atMs: longAgoMs,
    bytesPerSecond: 0,
    advancedAtMs: provenAtMs,
    provenAtMs,
    failedAudits: 0,
    awaitsProof,
  }
}
