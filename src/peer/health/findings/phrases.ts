// Phrases that several sentences of sentences.ts share. Most of them name or count the other findings of the same kind,
// so that one sentence can speak for all of them.
import { counted } from '../../../core/units.ts'
import type { Finding } from '../../findings/causes.ts'
import type { SafetyFacts } from '../safety.ts'
import { pinsIn } from './shortages.ts'

export interface Context {
  facts: SafetyFacts
  /** All findings, if the sentence should also count related ones. Empty if it should describe only its own. */
  findings: readonly Finding[]
}

/** True if a sentence speaks for all related findings, and false if it describes only its own. */
export const isSummary = ({ findings }: Context): boolean => findings.length > 0

type KeyFinding = Finding<'kitOutdated' | 'keyUnprinted'>

export const lostPlace = ({ loss, reader }: KeyFinding): string =>
  loss === 'zone' ? 'this house' : (reader?.name ?? 'this machine')

/**
 * Describes the folders that the same loss would make unreadable, naming up to three: `docs, photos and 2 other private
 * folders`.
 */
export function keylessFolders(finding: KeyFinding, context: Context): string {
  const hasSameLoss = (other: KeyFinding): boolean => finding.loss === 'zone' || lostPlace(other) === lostPlace(finding)
  const all = withSameCause(finding, context).filter(hasSameLoss)

  // A finding names its folder only if this machine can read it.
  const knownNames = all.map(({ folder }) => folder).filter((folder) => folder !== undefined)
  const names = knownNames.slice(0, 3)
  const unnamed = all.length - names.length
  if (unnamed > 0) {
    const noun = names.length > 0 ? 'other private folder' : 'private folder'
    names.push(counted(unnamed, noun))
  }

  return listText(names)
}

/** For example `a, b and c`. */
function listText(names: readonly string[]): string {
  const allButLast = names.slice(0, -1).join(', ')
  return [allButLast, names.at(-1)].filter(Boolean).join(' and ')
}

export const newContentIn = (names: readonly string[]): string => `new content in ${names.slice(0, 3).join(', ')}`

/** The finding, followed by the others with its cause. */
export function withSameCause<F extends Finding>(finding: F, { findings }: Context): F[] {
  const others = findings.filter((other): other is F => other !== finding && other.cause === finding.cause)
  return [finding, ...others]
}

/** The subject and verb for the folders that have this finding's cause: `the folders docs and 2 more are`. */
export function foldersSubject(finding: Finding, context: Context): string {
  const more = withSameCause(finding, context).length - 1
  return more > 0 ? `the folders ${finding.folder} and ${more} more are` : `the folder ${finding.folder} is`
}

export function allFolders({ folders }: SafetyFacts): string {
  if (folders.length === 1) return `the folder ${folders[0]!.name} is`
  if (folders.length === 2) return 'both folders are'
  return `all ${folders.length} folders are`
}

/** A prefix that names the folders whose new content waits for another machine; empty if there are none. */
export function awaitedPrefix({ findings }: Context): string {
  const names = findings.filter((finding) => finding.cause === 'awaited').map(({ folder }) => folder)
  return names.length > 0 ? `${newContentIn(names)} is on this machine alone, and ` : ''
}

/** A suffix that counts the pins, and the folders not open here, that also have only one copy. */
export function othersAloneSuffix(context: Context): string {
  if (!isSummary(context)) return ''

  const single = context.facts.waiting?.reasons.filter(({ copies }) => copies === 1) ?? []
  const count = pinsIn(single)
  if (count === 0) return ''

  return `; ${counted(count, 'other folder or pin has', 'other folders or pins have')} only one copy too`
}

/** A suffix that counts the other folders and pins whose off-site copy is missing or incomplete. */
export function offSiteSuffix({ lack }: Finding<'offSite'>, { findings }: Context): string {
  let more = 0
  for (const other of findings) {
    const isAboutOffSite = 'lack' in other
    if (isAboutOffSite && other.lack !== lack) more += other.lack.count
  }
  if (more === 0) return ''

  const noun = more === 1 ? 'folder or pin has' : 'folders or pins have'
  return `; ${more} more ${noun} no up-to-date off-site copy`
}
