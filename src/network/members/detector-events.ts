// The inputs (events) and outputs (actions) of the failure detector, which does no I/O. probing.ts executes the actions
// and reports their results as events. A "probe" checks whether a member answers, directly or through "helpers". An
// "opinion" is what a peer believes about a member's liveness, and a "claim" is a member's signed description of
// itself.
import type { Liveness } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Opinion } from './messages.ts'

/** `probe` is the number from the action that started the probe. Results of finished probes are ignored. */
export type DetectorEvent =
  /** Sets the members to monitor, each with its incarnation (the counter in its latest claim), and this peer's own. */
  | { kind: 'roster'; peers: ReadonlyMap<PeerId, number>; incarnation: number }
  /** Updates one member. An undefined incarnation stops monitoring it. */
  | { kind: 'member'; peer: PeerId; incarnation: number | undefined }
  /** The timer fired, at or before `dueMs`. An idle peer probes rarely. */
  | { kind: 'tick'; wallMs: number; isIdle?: boolean }
  /** There is no connection yet: the probe needs longer. */
  | { kind: 'dialing'; probe: number }
  | { kind: 'answered'; probe: number }
  /** It is certain that no answer will come. */
  | { kind: 'unreachable'; probe: number }
  /** The result of an indirect probe; `reached` is undefined if the helper itself did not answer. */
  | { kind: 'helped'; probe: number; reached: boolean | undefined }
  /** A message arrived directly from `peer`. For an answer, `tookMs` is the time since the request. */
  | { kind: 'heard'; peer: PeerId; tookMs?: number }
  /** The connection closed, which does not prove that the member has failed. */
  | { kind: 'lost'; peer: PeerId }
  | { kind: 'opinion'; opinion: Opinion }
  /** The `redial` action has finished. */
  | { kind: 'redialed' }

export type DetectorAction =
  | { kind: 'ping'; probe: number; peer: PeerId; withinMs: number }
  | { kind: 'ask'; probe: number; peer: PeerId; helpers: PeerId[]; withinMs: number }
  | { kind: 'liveness'; peer: PeerId; liveness: Liveness }
  /** Piggyback this opinion on probes, and also broadcast it if it is `urgent`. */
  | { kind: 'spread'; opinion: Opinion; urgent: boolean }
  /** Other members suspect this peer: sign a claim whose incarnation exceeds `incarnation`. */
  | { kind: 'refute'; incarnation: number }
  /** This machine has slept: reconnect to the members before suspecting any. */
  | { kind: 'redial' }
