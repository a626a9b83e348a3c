// A problem, and its two wordings: one for the user of this machine, and one that may leave it.
import type { ProblemInfo, ProblemKind } from '../../../api/alerts.ts'
import type { Trouble } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Finding } from '../findings/causes.ts'

export interface Problem extends Trouble {
  /** Unique in the list, and the same while the problem lasts. */
  id: string
  kind: ProblemKind
  /** The machine that it concerns. With this machine's ID, the other members are told of it. */
  peer?: PeerId | undefined
  folder?: string | undefined
  /** Replaces `what` and `mend` in alerts and for other members. Required if those may name a file or a private folder. */
  outside?: Trouble | undefined
  /** Its folder must not be named outside. */
  isPrivate?: boolean | undefined
  /** The finding of this machine that it states in the same words. */
  finding?: Pick<Finding, 'cause' | 'folder'> | undefined
}

export interface FolderName {
  name: string
  isPrivate?: boolean | undefined
}

/**
 * The part of a problem that concerns a folder. `summary` words it for the outside, and gets "the folder NAME" or "a private folder".
 * `isHarmless`: the details name no file, so those of a plain folder may leave the machine.
 */
export function inFolder(
  { name, isPrivate }: FolderName,
  details: Trouble,
  summary: (folder: string) => string,
  { isHarmless = false } = {},
): Omit<Problem, 'id' | 'kind'> {
  const outside = { what: summary(isPrivate ? 'a private folder' : `the folder ${name}`), mend: seeStatus }
  return { ...details, folder: name, isPrivate, ...((isPrivate || !isHarmless) && { outside }) }
}

export const seeStatus = "'potluck status' has the details and says what to do"

/** The problem without anything that must stay on this machine, except its ID. */
export function forOutside({ id, kind, peer, folder, isPrivate, outside, what, mend }: Problem): Problem {
  return { id, kind, peer, folder: isPrivate ? undefined : folder, ...(outside ?? { what, mend }) }
}

/** For a reader who is not at the machine that has the problem. */
export function onMachine({ what, mend }: Trouble, name: string): Trouble {
  return { what: `on ${name}, ${what}`, mend: `on ${name}, ${mend}` }
}

export function infoOf({ id, kind, what, mend, peer, folder }: Problem): ProblemInfo {
  return { id, kind, message: what, mend, ...(peer && { peerId: peer }), ...(folder !== undefined && { folder }) }
}

/** `1 h 5 min`, and from two days on `3 days`. */
export function spanText(ms: number): string {
  const [seconds, minutes, hours] = [1_000, 60_000, 3_600_000].map((unit) => Math.floor(ms / unit)) as Three
  if (hours >= 48) return `${Math.floor(hours / 24)} days`
  if (hours > 0) return minutes % 60 === 0 || hours >= 10 ? `${hours} h` : `${hours} h ${minutes % 60} min`
  return minutes > 0 ? `${minutes} min` : `${seconds} s`
}

type Three = [number, number, number]
