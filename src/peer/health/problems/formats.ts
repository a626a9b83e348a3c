// The formats of the health monitor's stored state, and of the problem reports that members exchange.
// docs/internals/formats.md describes both.
import { type ProblemKind, problemKinds } from '../../../api/alerts.ts'
import { limits } from '../../../core/limits.ts'
import {
  flag,
  list,
  maybe,
  message,
  peerId,
  row,
  type Shape,
  sentence,
  type TypeOf,
  text,
} from '../../../core/shapes.ts'
import { NodeError } from '../../home/errors.ts'
import { problemLimits } from './limits.ts'

/**
 * A time or duration. Encoding rounds and clamps it, since clocks return fractions, and a wrong clock may return any
 * value.
 */
export const milliseconds: Shape<number> = {
  pack: (value) => Math.min(Math.max(0, Math.ceil(value)), Number.MAX_SAFE_INTEGER),
  read(value, refuse) {
    if (!Number.isSafeInteger(value) || Number(value) < 0) throw refuse('a bad time')
    return Number(value)
  },
}

/** A count. It is encoded, and clamped, in the same way as a time. */
const clampedCount = milliseconds

/** Any text of a problem: its ID, its folder's name, or a sentence for the user. */
export const words = sentence('sentence', problemLimits.sentenceCharactersMax)
/** Accepts any text, because later potluck versions may have more kinds. */
export const kind = text<ProblemKind>('kind', 40)
export const isKnownKind = (problem: { kind: ProblemKind }): boolean => problemKinds.includes(problem.kind)

/** `what` says what is wrong, and `mend` what to do about it. */
const description = { what: words, mend: words }
const problemFields = { id: words, kind, folder: maybe(words), ...description }
const problems = list('problems', row('problem', problemFields), problemLimits.problemsMax)
const ofMembers = <T>(what: string, item: Shape<T>): Shape<readonly T[]> => list(what, item, limits.membersMax)

/** How long a member has been absent, counting only the time in which another member could have noticed that. */
const watchedMs = milliseconds

const report = row('report', {
  /** The sender's own problems. Undefined right after its start, when they are not known yet. */
  problems: maybe(problems),
  absences: ofMembers('absences', row('absence', { peer: peerId, seenAgoMs: maybe(milliseconds), watchedMs })),
})
export type Report = TypeOf<typeof report>

/** The encoding of a report. A request and its response each carry one. */
export const reports = message(report, {
  bytesMax: 1024 * 1024,
  refuse: (what) => new NodeError('REQUEST_INVALID', `a member sent ${what}`),
})

/** Content that lacks copies, with how long that has lasted and may last before it is a problem. */
const lack = row('lack', {
  problem: row('problem', {
    ...problemFields,
    isPrivate: flag,
    /** The description for alerts and for other members, which names no file and no private folder. */
    outside: maybe(row('summary', description)),
  }),
  allowedMs: milliseconds,
  lastedMs: milliseconds,
})

const state = row('monitor', {
  absences: ofMembers('absences', row('absence', { peer: peerId, seenAtMs: maybe(milliseconds), watchedMs })),
  /** How long this machine has run outside its usual network without reaching a member. */
  isolatedMs: milliseconds,
  /** The IP networks from which this machine last reached other members. */
  networks: list('networks', text('network', 200), Number.POSITIVE_INFINITY),
  lacks: list('lacks', lack, problemLimits.problemsMax),
  /** The number of damaged blocks that were found recently, and the time since the last one. */
  rot: row('rot', { blocks: clampedCount, quietMs: milliseconds }),
  /** The problems that other members have reported about themselves. */
  reported: ofMembers('reports', row('report', { peer: peerId, problems })),
  /** The IDs of the problems in the previous list, so that a value near a threshold does not make one come and go. */
  listed: list('IDs', words, Number.POSITIVE_INFINITY),
})
export type MonitorState = TypeOf<typeof state>

export const refuseStored = (what: string): Error =>
  new NodeError('HOME_INVALID', `the stored alerts in the home directory have ${what}`)

export const monitorStates = message(state, { refuse: refuseStored })

export const emptyState: MonitorState = {
  absences: [],
  isolatedMs: 0,
  networks: [],
  lacks: [],
  rot: { blocks: 0, quietMs: 0 },
  reported: [],
  listed: [],
}
