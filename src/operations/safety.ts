// Whether all is safe, in one sentence for people: it speaks of their folders where they have any, and of what is kept where they have
// none. `potluck status` and the page say the same.

import type { MountInfo } from '../api/mounts.ts'
import type { CheckResult } from '../api/peer.ts'
import type { LostFiles, Replication } from '../api/pins.ts'
import type { Trouble } from '../core/member.ts'
import type { PeerId } from '../core/peer.ts'
import { counted } from '../core/units.ts'
import type { DiskStatus } from '../folders/types.ts'
import type { Doubt } from '../pins/messages.ts'
import type { PinsSummary, Shortage } from '../pins/ports.ts'
import { safetyWithMounts } from './mounts/reports.ts'
import { isTemporary, type OffSiteFacts } from './off-site.ts'

export interface SafetyFacts {
  /** Only of a member. */
  replicas: PinsSummary | undefined
  /** Of the whole cluster. */
  waiting: Shortage | undefined
  /** Those that are open here. */
  folders: readonly FolderCopies[]
  /** Pins, and folders that are not open here, with files that cannot be had. */
  lost?: readonly (LostFiles & { name: string })[]
  /** Folders with a directory here to which this machine no longer has access. */
  revoked?: readonly string[]
  mounts?: readonly MountInfo[]
  isStorage?: boolean
  offSite?: OffSiteFacts | undefined
  /** This machine was invited, and has not reached any other yet. */
  hasMetNobody?: boolean
  hasLostCatalog?: boolean
  /** The cluster has other machines, and none of them is here. */
  isAlone?: boolean
  /** The others are out of reach, and that is no surprise: this machine sleeps at times, or has left its usual network. */
  isOffline?: boolean
  hasNoPresence?: boolean
  /** Machines whose presence is `sometimes`, unless they have been gone for too long. */
  sleepers?: readonly PeerId[]
  /** Some machines are away, and all of those are sleepers. */
  areOnlySleepersAway?: boolean
  /** Machines that can keep copies, this one included. */
  machines: number
  /** One of those is away. */
  isStorerAway?: boolean
  /** The names of the members whose capacity is 0. */
  withoutCapacity?: readonly string[]
}

export interface FolderCopies {
  name: string
  /** Proven copies of its least-replicated block; a machine that sleeps has what it had proven. */
  copies: number
  /**
   * `awaited`: what is new has one copy, until a machine is back that has the folder open. `alone`: nobody is expected to make a second.
   * `blocked`: members are full, failing or silent. `lost`: some files cannot be had.
   */
  is: 'safe' | 'copying' | 'awaited' | 'alone' | 'blocked' | 'lost'
  why?: string | undefined
  isPrivate?: boolean
  /** It is `blocked` only because no machine that is here tracks its copies. */
  isUnknown?: boolean
  lost?: LostFiles | undefined
  /** Earlier versions that no machine that is here has. */
  lostVersions?: number | undefined
  /** This machine keeps no copy that counts: the folder is lean or partial here, or has no directory. */
  isSparse?: boolean
  hasDirectory?: boolean
  /** It is plain, and all other machines with space are storage machines. */
  hasOnlyStorage?: boolean
  /** What does not get from this disk into the folder has no copies at all. */
  disk?: Pick<DiskStatus, 'state' | 'failure' | 'problems' | 'pending' | 'localChanges' | 'held'>
}

/** Pure. `isExpected`: a machine that has the folder open is away, and not for long yet. */
export function copiesOfFolder(
  name: string,
  replication: Replication,
  { isExpected }: { isExpected: boolean },
): FolderCopies {
  const { state, cause, why, lost, copiesWithAway: copies } = replication
  if (state === 'unavailable') return { name, copies, is: 'lost', lost }
  if (state === 'safe' || state === 'copying') return { name, copies, is: state, ...(why !== undefined && { why }) }
  if (state === 'unknown' || cause === 'room' || cause === 'failing') return { name, copies, is: 'blocked', why }
  return { name, copies, is: copies > 1 ? 'safe' : isExpected ? 'awaited' : 'alone' }
}

/** `3 files cannot be read from any machine that is here: a, b, c`. */
export function lostText({ files, paths }: Pick<LostFiles, 'files' | 'paths'>): string {
  const named = paths.slice(0, 5).map((path) => JSON.stringify(path))
  const more = files > named.length ? ` and ${files - named.length} more` : ''
  return `${files === 1 ? '1 file' : `${files} files`} cannot be read from any machine that is here: ${named.join(', ')}${more}`
}

export function lostTrouble(lost: LostFiles & { name: string }): Trouble {
  const mend =
    lost.away.length > 0
      ? `start ${lost.away.join(', ')}, which may have them`
      : 'add them again from a backup, unless a missing disk has them'
  return { what: `in ${lost.name} ${lostText(lost)}`, mend: `${mend}; everything else can be read` }
}

/** True if a machine that may have the files is merely asleep, and no other is missing. */
export function isOnSleepers({ away }: LostFiles, { sleepers = [] }: SafetyFacts): boolean {
  return away.length > 0 && away.every((peer) => sleepers.includes(peer))
}

export const lostCatalog: Trouble = {
  what: 'this machine has lost its catalog, and with it its open folders and all versions and pins that no other machine has',
  mend: "restore the home from a backup, or open, share and add everything again; then 'potluck gc' deletes the rescued blocks that are left and ends this warning",
}

export const unmetText = 'this machine has not reached its cluster yet, and knows nothing about the copies there'

export const doubts: Record<Doubt, string> = {
  records: 'the machines are still exchanging their lists of folders and pins',
  damage: 'a machine has found damaged blocks, and is checking which copies they affect',
  silence: 'a machine does not answer, so its copies cannot be checked',
  presence: 'a machine has just gone away, and the others are still counting the copies without it',
}

export function safetyOf(facts: SafetyFacts): CheckResult {
  return safetyWithMounts(safetyOfStored(facts), facts.mounts ?? [])
}

function safetyOfStored(facts: SafetyFacts): CheckResult {
  if (facts.hasMetNobody) {
    return {
      ...ill('copies', unmetText, "start another machine of the cluster; 'potluck doctor' checks the connection"),
      unknown: true,
    }
  }
  // Other members know what they keep, so their evidence decides.
  if (facts.hasLostCatalog && facts.machines < 2) return ill('copies', lostCatalog.what, lostCatalog.mend)
  const losses = [
    ...facts.folders.flatMap(({ name, lost }) => (lost ? [{ ...lost, name }] : [])),
    ...(facts.lost ?? []),
  ]
  const lost = facts.isOffline ? undefined : losses.find((one) => !isOnSleepers(one, facts))
  if (lost) {
    const { what, mend } = lostTrouble(lost)
    const hint = "; if this machine is often offline, run 'potluck config presence sometimes'"
    return ill('copies', what, facts.isAlone && facts.hasNoPresence ? mend + hint : mend)
  }
  const failing = facts.folders.find(({ disk }) => disk?.failure !== undefined)
  if (failing)
    return ill(
      'copies',
      `in the folder ${failing.name} ${failing.disk?.failure}`,
      'it resumes by itself once that is fixed',
    )
  const check = withOffSite(withAbsences(safetyOfShared(facts), facts, losses), facts)
  const exceptions = facts.folders.flatMap(({ name, disk, lostVersions }) => {
    if (lostVersions) return `some earlier versions in ${name} cannot be read`
    if (disk?.state === 'paused') return `${name} is paused here`
    if (disk?.held) return `held files in ${name} wait for 'potluck folder accept' or 'revert'`
    if (disk?.problems.length) return `some files in ${name} cannot be shared`
    if (disk?.localChanges?.length) return `local changes in ${name} have no copies`
    return disk?.pending ? `the latest changes in ${name} have no copies yet` : []
  })
  const { isPartial, doubt } = facts.waiting ?? {}
  if (check.ok && isPartial && !check.unknown) {
    const message = 'so many machines are away that the copies of some pins and folders cannot be checked'
    return { ...ill('copies', message, startAdvice), unknown: true }
  }
  if (check.ok && doubt && !check.unknown) return { ...well('copies', doubts[doubt]), copying: true, unknown: true }
  const revoked = (facts.revoked ?? []).map(
    (name) => `changes to ${name} stay on this disk, since this machine has lost its access`,
  )
  const shown = [...revoked, ...exceptions].slice(0, 3)
  if (!check.ok || shown.length === 0) return check
  const more = facts.isStorage ? '' : ": see 'potluck folder status'"
  return { ...check, message: `${check.message}, but ${shown.join(', and ')}${more}` }
}

/** Enough copies are not safe while they are all in one house and the cluster has another. */
function withOffSite(check: CheckResult, { offSite }: SafetyFacts): CheckResult {
  const [first, ...others] = offSite?.missing.filter(({ accepted }) => !accepted) ?? []
  if (!first || !check.ok || check.unknown) return check
  if (isTemporary(first)) return check.copying ? check : { ...well('copies', first.message), copying: true }
  const more = others.reduce((sum, { count }) => sum + count, 0)
  const rest = more === 0 ? '' : `; ${more} more ${more === 1 ? 'has' : 'have'} none either`
  return ill('copies', first.message + rest, first.mend!)
}

/** What merely waits for a machine to wake or to reconnect is no failure, and is not being copied either. */
function withAbsences(check: CheckResult, facts: SafetyFacts, losses: NonNullable<SafetyFacts['lost']>): CheckResult {
  const { isOffline, isAlone, folders, machines, waiting } = facts
  const unknown = (message: string): CheckResult => ({ ...well('copies', message), copying: true, unknown: true })
  const [first] = losses
  const canBeCopied = machines > 1 && !folders.some(({ hasOnlyStorage }) => hasOnlyStorage)
  if (isOffline && (first || (canBeCopied && (!check.ok || waiting?.isPartial))))
    return unknown(isAlone ? offlineText : travelText)
  const isWaiting = !check.ok && canBeCopied && awaitsSleepers(facts)
  if (first && !check.ok && !isWaiting) return check
  if (first) {
    const files = first.files === 1 ? '1 file' : `${first.files} files`
    return unknown(`${files} in ${first.name} can be read when ${first.away.join(' or ')} is awake again`)
  }
  if (isWaiting) {
    const names = folders.flatMap(({ name, is }) => (is === 'alone' || is === 'awaited' ? [name] : []))
    const what = names.length > 0 ? `what is new in ${names.slice(0, 3).join(', ')}` : 'some content'
    return { ...well('copies', `${what} is on one machine alone until another one wakes`), copying: true }
  }
  const isCopying = waiting?.isCopying || folders.some(({ is, why }) => is === 'copying' && !why)
  return isAlone && check.ok && isCopying ? { ...check, copying: true, message: waitingAloneText } : check
}

/** True if copies are missing only because machines sleep. After a day that becomes a problem (problems/content.ts). */
function awaitsSleepers({ areOnlySleepersAway, folders, waiting }: SafetyFacts): boolean {
  const { pins = 0, reasons = [] } = waiting ?? {}
  const harmless = reasons.filter(({ cause, copies = 0 }) => cause === 'away' || (cause === 'members' && copies > 1))
  const isExplained = harmless.reduce((sum, reason) => sum + reason.pins, 0) >= pins
  return areOnlySleepersAway === true && isExplained && !folders.some(({ is }) => is === 'blocked')
}

const offlineText = 'no other machine is connected, so changes are copied later'
const travelText = 'the machines that stay on are out of reach, so some copies are made later'
const waitingAloneText = 'what is new is on this machine alone until another one is back'

function safetyOfShared(facts: SafetyFacts): CheckResult {
  const { folders, machines } = facts
  const check = copiesCheck(facts)
  const [first] = folders
  if (first === undefined) return check
  const all = folders.length === 2 ? 'both' : `all ${folders.length}`
  const which = folders.length === 1 ? `the folder ${first.name} is` : `${all} folders are`
  const alone = (what: string, mend: string): CheckResult => {
    return { check: 'copies', ok: false, message: `${what} on this machine alone, and lost if its disk fails`, mend }
  }
  const unsealed = folders.find(({ hasOnlyStorage, copies }) => hasOnlyStorage && copies < 2)
  if (unsealed)
    return alone(
      `the folder ${unsealed.name} is`,
      "storage machines keep only private folders: run 'potluck folder set NAME --private', or add a member with 'potluck invite'",
    )
  const single = folders.find(({ is, isSparse }) => isSparse && (is === 'alone' || is === 'awaited'))
  if (single)
    return ill(
      'copies',
      `the folder ${single.name} has ${single.copies === 0 ? 'no proven copy' : 'only one proven copy'}${single.hasDirectory === false ? '' : ': the files on this machine do not count, because an edit destroys them'}`,
      folderAdvice(single, facts),
    )
  const short = folders.find(({ copies, is }) => copies < 2 && !(is === 'blocked' && facts.isStorerAway))
  if (machines < 2 && short) return withOthersAlone(alone(which, folderAdvice(short, facts)), facts)
  const blocked = folders.find(({ is }) => is === 'blocked')
  if (blocked) return blockedCheck(blocked, facts)
  const awaited = folders.filter((folder) => folder.is === 'awaited').map(({ name }) => name)
  const exposed = awaited.length > 0 && `what is new in ${awaited.slice(0, 3).join(', ')} is on this machine alone`
  const named = (is: FolderCopies['is']) => {
    const [one, ...more] = folders.filter((folder) => folder.is === is)
    if (!one) return undefined
    return more.length > 0 ? `the folders ${one.name} and ${more.length} more are` : `the folder ${one.name} is`
  }
  const lost = named('alone')
  if (lost) return withOthersAlone(alone(lost, folderAdvice({ is: 'alone' }, facts)), facts)
  if (!check.ok) return exposed ? { ...check, message: `${exposed}, and ${check.message}` } : check
  const copying = named('copying')
  const doing = folders.some(({ is, why }) => is === 'copying' && !why)
    ? 'copied to other machines'
    : 'checked for changes'
  if (copying) return { ...check, copying: true, message: `${copying} being ${doing}` }
  if (exposed) return { ...check, copying: true, message: `${exposed} until another one is back` }
  if (check.copying) return check
  // An empty folder has no blocks to copy.
  const least = Math.min(...folders.map(({ copies }) => copies || machines))
  return { ...check, message: `${which} safe on ${least} ${least === 1 ? 'machine' : 'machines'}` }
}

/** The folders that are open here may not be all that is in danger. */
function withOthersAlone(check: CheckResult, { waiting }: SafetyFacts): CheckResult {
  const count = waiting?.reasons.reduce((sum, { pins, copies }) => sum + (copies === 1 ? pins : 0), 0)
  if (!count) return check
  const others = counted(count, 'other folder or pin has', 'other folders or pins have')
  return { ...check, message: `${check.message}; ${others} only one copy too` }
}

export function copiesCheck(facts: SafetyFacts): CheckResult {
  const { replicas, waiting, isStorage } = facts
  if (!replicas || !waiting) return well('copies', 'this machine keeps nothing for a cluster')
  if (waiting.pins > 0) {
    const explained = waiting.reasons.reduce((sum, { pins }) => sum + pins, 0)
    const copies = waiting.reasons.map(({ cause, copies = 0, pins }) => ({
      pins,
      held: cause === 'members' || (cause === 'away' && copies > 1) ? copies : 0,
    }))
    const mend = isStorage
      ? "'potluck members' shows which machines are away"
      : "'potluck pin ls' lists them, and 'potluck members' shows which machines are away or full"
    if (explained < waiting.pins || copies.some(({ held }) => held === 0))
      return ill('copies', waitingText(waiting), mend)
    const alone = copies.reduce((sum, { pins, held }) => sum + (held === 1 ? pins : 0), 0)
    if (alone > 0)
      return ill(
        'copies',
        `${counted(alone, 'pin is', 'pins are')} on one machine alone, and lost if its disk fails`,
        inviteAdvice(facts),
      )
  }
  if (waiting.isCopying) return { ...well('copies', 'some pins or folders are being copied'), copying: true }
  if (waiting.pins === 0) return well('copies', 'every folder and pin has its copies')
  return well(
    'copies',
    waiting.reasons.some(({ cause }) => cause === 'away')
      ? 'everything is on two machines or more, counting those that are away for now'
      : 'everything is on every machine that can store it; more copies are made when more machines join',
  )
}

const startAdvice = "start the machines that are away: 'potluck members' shows them"

/** For a cluster with too few machines that store copies. A capacity of 0 is usually deliberate, so raising it comes second. */
function inviteAdvice({ withoutCapacity = [] }: SafetyFacts): string {
  const invite = "add a machine with 'potluck invite'"
  if (withoutCapacity.length === 0) return `${invite}; it gets a copy automatically`
  return `${invite}, or run 'potluck config capacity SIZE' on ${withoutCapacity.slice(0, 3).join(' or ')}, where the capacity is 0`
}

/** A machine that has a whole folder open holds a copy whatever its capacity, and a lean one never does. */
function folderAdvice({ is }: Pick<FolderCopies, 'is'>, facts: SafetyFacts): string {
  if (is === 'awaited' || facts.isStorerAway) return startAdvice
  if (facts.machines < 2 && !facts.withoutCapacity?.length) return inviteAdvice(facts)
  return "add a machine with 'potluck invite', or keep the whole folder on one more machine: open it there without --lean or --only, or run 'potluck folder select NAME --all' and 'potluck folder set NAME --no-lean'"
}

function blockedCheck({ name, why, isUnknown }: FolderCopies, { isStorerAway }: SafetyFacts): CheckResult {
  if (isUnknown && isStorerAway)
    return ill(
      'copies',
      `the copies of the folder ${name} cannot be counted while other machines are away`,
      startAdvice,
    )
  return ill(
    'copies',
    `the folder ${name} has fewer copies than wanted, and no more are made for now (${why})`,
    "'potluck members' shows which machines are away or full",
  )
}

/** How many pins have too few copies, and why. */
export function waitingText({ pins, reasons }: Shortage): string {
  const which = pins === 1 ? '1 pin has' : `${pins} pins have`
  const why = reasons.map((reason) => (reasons.length > 1 ? `${reason.pins} of them: ${reason.why}` : reason.why))
  return `${which} fewer copies than wanted, and no more are made for now (${why.join(' · ')})`
}

export function well(check: string, message: string): CheckResult {
  return { check, ok: true, message }
}

export function ill(check: string, message: string, mend: string): CheckResult {
  return { check, ok: false, message, mend }
}
