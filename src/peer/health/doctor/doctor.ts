// The checks of `potluck doctor`: what is wrong with this peer, and how to fix it. Each check is a pure function of
// facts gathered beforehand, so that every message can be tested. A check reports one thing and repairs nothing.
// Without a running peer only the disk is checked, and the result says so.

import { isAbsolute } from 'node:path'
import * as commands from '../../../advice/commands.ts'
import type { CheckResult } from '../../../api/peer.ts'
import type { WorkerStatus } from '../../../base/worker.ts'
import type { Member } from '../../../core/member.ts'
import type { DiskSpace } from '../../../core/reserves.ts'
import { counted, formatSize, formatTime, givenSize } from '../../../core/units.ts'
import type { Findability } from '../../../network/routing/announcer.ts'
import { isAboutIpns } from '../../findings/causes.ts'
import { failedCheck, passedCheck } from '../../ground/check-results.ts'
import { findingInfos, problemOfVerdict, safetyOf } from '../findings/verdict.ts'
import { healthLimits, healthTimes } from '../limits.ts'
import { freeText } from '../problems/list.ts'
import type { Problem } from '../problems/problem.ts'
import { absentHubCheck, type NetworkFacts, networkChecks } from './network-checks.ts'

/** The facts that are available only while a peer is running. */
export interface OnlineFacts extends NetworkFacts {
  /** How far the clocks of other peers are ahead of ours; empty if none has reported its time. */
  clocksAheadMs: readonly number[]
  members: readonly Pick<Member, 'peer' | 'state' | 'liveness' | 'zone' | 'trouble'>[]
  self: string
  membership: string
  workers: readonly WorkerStatus[]
  /** What is wrong with each background job that fails or is stuck. */
  setbacks?: readonly string[]
  /** How long DHT announcements are overdue; 0 if there is no peer to announce to. */
  announcedLateMs: number
  findability?: Findability
  /** An address of each hub that this peer should be connected to, and is not. */
  absentHubs?: readonly string[]
}

export type QuotaFacts = { limitBytes: number; pinnedBytes: number } | 'unlimited'

export interface Facts {
  home: string
  disk: DiskSpace
  /** The combined space of the added disks, if there are any. */
  added?: DiskSpace | undefined
  storeBytes: number
  capacity: number
  /** Set for an open peer. */
  quota?: QuotaFacts | undefined
  problems: readonly Problem[]
  online: OnlineFacts | undefined
}

/** The name under which each kind of problem is listed, where that is not the kind itself. */
const checkNames: Partial<Record<Problem['kind'], string>> = {
  absent: 'members',
  isolated: 'members',
  membership: 'members',
  upgrade: 'members',
  majority: 'strict names',
  lost: 'copies',
  rot: 'store',
  paused: 'folders',
  'mass-change': 'folders',
  job: 'background work',
}

/**
 * Lists the problems as failed checks, together with the checks of the setup. A check that passes is left out if a
 * problem is listed under the same name.
 */
export function diagnose(facts: Facts): CheckResult[] {
  const problemChecks = facts.problems.map((problem) => failedCheck(checkNameOf(problem), problem.what, problem.mend))
  const failedNames = new Set(problemChecks.map(({ check }) => check))
  const checks = checksOf(facts).filter(({ check, ok }) => !ok || !failedNames.has(check))

  // Without a running peer, the check that says so comes first.
  return facts.online ? [...problemChecks, ...checks] : [...checks, ...problemChecks]
}

function checkNameOf({ kind, folder }: Problem): string {
  if (kind === 'space' && folder === undefined) return 'disk'

  return checkNames[kind] ?? kind
}

function checksOf(facts: Facts): CheckResult[] {
  const { online, problems } = facts
  const local = [diskCheck(facts), capacityCheck(facts)]
  if (!online) return [notRunning(facts), ...local]

  const absentHubs = (online.absentHubs ?? []).map((address) => absentHubCheck(address, online))
  // Leave out the check of copies if a listed problem already says the same.
  const copies = problemOfVerdict(online, problems) ? [] : [copiesCheck(online)]

  return [
    ...networkChecks(online, problems),
    ...absentHubs,
    clockCheck(online),
    membersCheck(online),
    ...copies,
    ...ipnsChecks(online, copies),
    ...zoneChecks(online),
    ...local,
    passedCheck('store', 'no block was found damaged or missing lately'),
    announcingCheck(online),
    workersCheck(online),
  ]
}

function diskCheck({ disk, added, home }: Facts): CheckResult {
  const texts = [freeText({ ...disk, path: home })]
  if (added) texts.push(freeText({ ...added, path: undefined }))

  return passedCheck('disk', texts.join('; '))
}

/** Copying that is under way needs no remedy, but its message must not suggest that the content is safe. */
function copiesCheck(online: OnlineFacts): CheckResult {
  const verdict = safetyOf(online)
  if (!verdict.copying) return verdict

  const caveat = verdict.unknown ? 'not known yet' : 'not yet safe'
  return { ...verdict, message: `${caveat}: ${verdict.message}` }
}

/** A failed check for each finding about IPNS keys and names, unless the verdict is about it. */
function ipnsChecks(online: OnlineFacts, verdicts: readonly CheckResult[]): CheckResult[] {
  return findingInfos(online)
    .filter((finding) => isAboutIpns(finding) && !verdicts.some(({ message }) => message === finding.message))
    .map(({ message, mend }) => failedCheck('names', message, mend!))
}

/**
 * Only zone names that differ in case fail the check; other warnings pass with a hint. An unnamed zone need not be a
 * mistake, since a storage machine may well be in the same house.
 */
function zoneChecks({ offSite }: OnlineFacts): CheckResult[] {
  return (offSite?.warnings ?? []).map(({ kind, message, mend }) =>
    kind === 'case' ? failedCheck('zones', message, mend) : passedCheck('zones', `${message}; ${mend}`),
  )
}

function notRunning({ home }: Facts): CheckResult {
  const message = 'no peer is running in this home directory, so only the disk was checked'
  const where = isAbsolute(home) ? ` (${home})` : ''
  return failedCheck('running', `${message}${where}`, `start one with '${commands.start()}'`)
}

export function clockCheck({ clocksAheadMs }: Pick<OnlineFacts, 'clocksAheadMs'>): CheckResult {
  if (clocksAheadMs.length === 0)
    return passedCheck('clock', 'no other peer has reported its time, so the clock was not checked')

  const sorted = [...clocksAheadMs].sort((a, b) => a - b)
  const medianAheadMs = sorted[Math.floor(sorted.length / 2)]!
  if (Math.abs(medianAheadMs) <= healthLimits.clockSkewMs)
    return passedCheck('clock', 'the clock agrees with those of other peers')

  const difference = formatTime(Math.abs(medianAheadMs))
  const direction = medianAheadMs > 0 ? 'behind' : 'ahead of'
  // With only one other clock, either may be the wrong one.
  const where = sorted.length === 1 ? ' of both machines' : ''
  return failedCheck(
    'clock',
    `the clock of this machine is ${difference} ${direction} those of other peers`,
    `turn on network time (NTP) in the system settings${where}; the expiry of pins and records depends on the clock`,
  )
}

export function membersCheck({
  members,
  self,
  membership,
  isOffline,
  isOpen,
  areOnlySleepersAway,
}: OnlineFacts): CheckResult {
  if (isOpen) return passedCheck('members', 'the open network has no members')

  const others = members.filter(({ peer, state }) => peer !== self && state !== 'left')
  const dead = others.filter(({ liveness, trouble }) => liveness === 'dead' && !trouble)
  if (dead.length === 0) return passedCheck('members', membership)

  // Absent members pass, since laptops sleep. The check of copies reports whether any content is at risk.
  const names = dead.slice(0, 3).map(({ peer, zone }) => `${peer} (zone '${zone}')`)
  const more = dead.length > 3 ? ` and ${dead.length - 3} more` : ''
  const hint =
    isOffline || areOnlySleepersAway ? '' : `; if a machine is lost for good, run '${commands.forget('MACHINE')}'`
  const verb = dead.length === 1 ? 'is' : 'are'
  const summary = `${dead.length} of ${counted(others.length, 'other machine')} ${verb} offline`

  return passedCheck('members', `${summary}: ${names.join(', ')}${more}${hint}`)
}

function quotaCheck(quota: QuotaFacts): CheckResult {
  if (quota === 'unlimited') return passedCheck('capacity', 'only the disk limits the pins of this open peer')

  const { pinnedBytes, limitBytes } = quota
  const message = `pins take ${formatSize(pinnedBytes)} of the capacity of ${givenSize(limitBytes)}`
  if (pinnedBytes <= limitBytes) return passedCheck('capacity', message)

  const mend = `remove a pin, or run '${commands.configCapacity('SIZE')}'`
  return failedCheck('capacity', `${message}; they all stay, but new content cannot be pinned`, mend)
}

export function capacityCheck({ disk, added, storeBytes, capacity, quota, online }: Facts): CheckResult {
  if (quota) return quotaCheck(quota)
  if (online && !online.replicas) return passedCheck('capacity', 'this machine offers no space to a cluster')

  const heldBytes = online?.replicas?.heldBytes ?? 0
  const storeNote = online?.folders.length
    ? `; its store has ${formatSize(storeBytes)} in all, including open folders and their versions, which do not count toward that limit`
    : ''
  const message = `${formatSize(heldBytes)} of the ${givenSize(capacity)} that this machine offers are used${storeNote}`

  // The check passes even if the disk has less room than the capacity. A member that runs out of space reports that in
  // time, and other members take the copies.
  const dataDisks = added ?? disk
  const roomBytes = dataDisks.freeBytes + storeBytes
  if (capacity <= roomBytes) return passedCheck('capacity', message)
  return passedCheck('capacity', `${message}; its disk has room for no more than ${formatSize(roomBytes)}`)
}

const findabilityTexts: Record<Findability, string> = {
  found: 'others can find what this machine has: a lookup of a sample in the DHT found this machine',
  missing: "a lookup of a sample of this machine's content in the DHT did not find this machine",
  empty: 'this machine has no pins to announce',
  waiting: 'the pins of this machine are about to be announced',
  unknown: 'the announcements were not checked, because no server of the DHT answered',
}

export function announcingCheck(facts: Pick<OnlineFacts, 'announcedLateMs' | 'findability' | 'isOpen'>): CheckResult {
  const { announcedLateMs, findability = 'unknown', isOpen } = facts
  const text = findabilityTexts[findability]

  if (findability === 'missing' && isOpen)
    return failedCheck(
      'announcing',
      text,
      `keep the machine connected, and check again in a few minutes; '${commands.statusVerbose()}' shows the progress`,
    )

  const note = findability === 'missing' ? "; members use the cluster's records instead" : ''
  // Tolerate announcements that are some hours late: a machine that was off for the night catches up by itself.
  if (announcedLateMs < healthTimes.announceLateMs) return passedCheck('announcing', text + note)

  return failedCheck(
    'announcing',
    `some of what this machine has should have been announced ${formatTime(announcedLateMs)} ago, so others may not find it`,
    `keep the machine on and connected; '${commands.statusVerbose()}' shows the progress`,
  )
}

/** Setbacks that need a person are problems, which replace this check. */
function workersCheck({ workers, setbacks = [] }: OnlineFacts): CheckResult {
  if (setbacks.length > 0) return passedCheck('background work', `being retried: ${setbacks.join('; ')}`)

  const tasks = counted(workers.length, 'background task is', 'background tasks are')
  return passedCheck('background work', `${tasks} running normally`)
}
