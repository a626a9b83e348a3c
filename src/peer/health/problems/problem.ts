// Defines a problem and its two wordings: a detailed one for this machine's user, and one without private names for
// alerts and other members.
import * as commands from '../../../advice/commands.ts'
import type { ProblemInfo, ProblemKind } from '../../../api/alerts.ts'
import type { Trouble } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Finding } from '../../findings/causes.ts'

export interface Problem extends Trouble {
  /** Unique among the current problems, and stable while the problem lasts. */
  id: string
  kind: ProblemKind
  /** The machine that it concerns. Problems that carry this machine's ID are reported to the other members. */
  peer?: PeerId | undefined
  folder?: string | undefined
  /**
   * Replaces `what` and `mend` in alerts and for other members. Required if those may name a file or a private folder.
   */
  outside?: Trouble | undefined
  /** Its folder must not be named in alerts or to other members. */
  isPrivate?: boolean | undefined
  /** The local finding that has the same message, so that the two are not both shown. */
  finding?: Pick<Finding, 'cause' | 'folder'> | undefined
}

export interface FolderName {
  name: string
  isPrivate?: boolean | undefined
}

/**
 * Builds the texts of a problem about a folder. `summary` makes the text for alerts and other members from "the folder
 * NAME" or "a private folder". `isHarmless`: the details name no file, so for a plain folder they may leave the
 * machine.
 */
export function inFolder(
  { name, isPrivate }: FolderName,
  details: Trouble,
  summary: (folder: string) => string,
  { isHarmless = false } = {},
): Omit<Problem, 'id' | 'kind'> {
  const text = { ...details, folder: name, isPrivate }
  if (isHarmless && !isPrivate) return text

  const label = isPrivate ? 'a private folder' : `the folder ${name}`
  return { ...text, outside: { what: summary(label), mend: seeStatus } }
}

export const seeStatus = `'${commands.status()}' has the details and says what to do`

/**
 * The problem for alerts and other members, without names of files or private folders. Its ID is left unchanged, and
 * may still contain a folder's name.
 */
export function forOutside({ id, kind, peer, folder, isPrivate, outside, what, mend }: Problem): Problem {
  return { id, kind, peer, folder: isPrivate ? undefined : folder, ...(outside ?? { what, mend }) }
}

/** Prefixes both texts with the machine's name, for display on another machine. */
export function onMachine({ what, mend }: Trouble, name: string): Trouble {
  return { what: `on ${name}, ${what}`, mend: `on ${name}, ${mend}` }
}

export function infoOf({ id, kind, what, mend, peer, folder }: Problem): ProblemInfo {
  return { id, kind, message: what, mend, ...(peer && { peerId: peer }), ...(folder !== undefined && { folder }) }
}

/** Formats a duration, such as `1 h 5 min`. From two days on it shows only whole days, such as `3 days`. */
export function spanText(ms: number): string {
  const seconds = Math.floor(ms / 1_000)
  const minutes = Math.floor(ms / 60_000)
  const hours = Math.floor(ms / 3_600_000)

  if (hours >= 48) return `${Math.floor(hours / 24)} days`
  if (hours >= 10) return `${hours} h`
  if (hours > 0) return minutes % 60 === 0 ? `${hours} h` : `${hours} h ${minutes % 60} min`
  return minutes > 0 ? `${minutes} min` : `${seconds} s`
}
