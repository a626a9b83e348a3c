// What is wrong with this peer, and how to mend it: a list of checks, each a pure function over facts that were gathered
// before, so that every sentence can be tested. A check says one thing, as somebody would say it who knows the machine; it
// mends nothing itself. Without a running peer it looks at the disk alone, and says so.

import { isAbsolute } from 'node:path'
import type { CheckResult } from '../../../api/peer.ts'
import type { WorkerStatus } from '../../../base/worker.ts'
import { limits } from '../../../core/limits.ts'
import type { Member, Trouble } from '../../../core/member.ts'
import { times } from '../../../core/times.ts'
import { counted, formatSize, formatTime, givenSize } from '../../../core/units.ts'
import { publicBootstrapAddresses, publicBootstrapHint } from '../../home/bootstrap.ts'
import type { Reach } from '../../../network/p2p/reach/verdict.ts'
import type { HubState } from '../../../network/routing/hub-index.ts'
import type { DiskSpace } from '../../../content/store/disk-space.ts'
import { problemOfVerdict, safetyOf } from '../findings/verdict.ts'
import { freeText } from '../problems/list.ts'
import type { Problem } from '../problems/problem.ts'
import { ill, type SafetyFacts, well } from '../safety.ts'

/** What a running peer knows beyond its disk. */
export interface OnlineFacts extends SafetyFacts {
  reach: Reach
  /** How far the clocks of others are ahead of ours, milliseconds; empty if nobody told. */
  clocksAheadMs: readonly number[]
  members: readonly Pick<Member, 'peer' | 'state' | 'liveness' | 'zone' | 'trouble'>[]
  self: string
  membership: string
  /** Whether it is in the open network. */
  isOpen?: boolean
  connections: number
  /** Bootstrap addresses that do not answer. */
  unreached: readonly string[]
  /** Those of them that answer, and have another secret. */
  refusing?: readonly string[]
  workers: readonly WorkerStatus[]
  /** For how long something should have been announced to the DHT; 0 if nobody is there to be told. */
  announcedLateMs: number
  /** The hubs that it asks. */
  hubs: readonly HubState[]
}

export interface Facts {
  home: string
  disk: DiskSpace
  /** Of the added disks together, if there are any. */
  added?: DiskSpace | undefined
  storeBytes: number
  capacity: number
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
}

/** The problems, and then the checks of the setup. A check that passes is left out if a problem contradicts it. */
export function diagnose(facts: Facts): CheckResult[] {
  const nameOf = ({ kind, folder }: Problem): string =>
    kind === 'space' && folder === undefined ? 'disk' : (checkNames[kind] ?? kind)
  const found = facts.problems.map((problem) => ill(nameOf(problem), problem.what, problem.mend))
  const checks = checksOf(facts).filter(({ check, ok }) => !ok || !found.some((one) => one.check === check))
  return facts.online ? [...found, ...checks] : [...checks, ...found]
}

function checksOf(facts: Facts): CheckResult[] {
  const { online, disk, added, home } = facts
  const spaces = [{ ...disk, path: home }, ...(added ? [{ ...added, path: undefined }] : [])]
  const local = [well('disk', spaces.map(freeText).join('; ')), capacityCheck(facts)]
  if (!online) return [notRunning(facts), ...local]
  // A machine that is no member is excluded by a refusal, which is then a problem.
  const isRefusalListed =
    !online.replicas && online.refusing?.length && facts.problems.some(({ finding }) => finding?.cause === 'excluded')
  const network = [
    reachCheck(online),
    ...(isRefusalListed ? [] : [online.isOpen ? openBootstrapCheck(online) : bootstrapCheck(online)]),
    ...online.hubs.map(hubCheck),
  ]
  // Nobody answers a laptop on a train, or a machine whose only companions sleep.
  const isExpected = (online.isOffline || (online.isAlone && online.areOnlySleepersAway)) && !online.refusing?.length
  return [
    ...(isExpected ? network.map(({ check, message }) => well(check, message)) : network),
    clockCheck(online),
    membersCheck(online),
    ...(problemOfVerdict(online, facts.problems) ? [] : [copiesCheck(online)]),
    ...zoneChecks(online),
    ...local,
    well('store', 'no block was found damaged or missing lately'),
    announcingCheck(online),
    workersCheck(online),
  ]
}

/** What ends by itself needs no remedy, but must not read as safe. */
function copiesCheck(online: OnlineFacts): CheckResult {
  const verdict = safetyOf(online)
  return verdict.copying
    ? { ...verdict, message: `${verdict.unknown ? 'not known yet' : 'not yet safe'}: ${verdict.message}` }
    : verdict
}

/** A storage machine may well stand at home, so its unnamed zone is a question and no fault. */
function zoneChecks({ offSite }: OnlineFacts): CheckResult[] {
  return (offSite?.warnings ?? []).map(({ kind, message, mend }) =>
    kind === 'case' ? ill('zones', message, mend) : well('zones', `${message}; ${mend}`),
  )
}

function notRunning({ home }: Facts): CheckResult {
  const message = 'no peer is running on this home, so only the disk was checked'
  const flag = isAbsolute(home) ? ` (home ${home})` : ''
  return ill('running', `${message}${flag}`, "start one with 'potluck start'")
}

export function reachCheck({ reach }: Pick<OnlineFacts, 'reach'>): CheckResult {
  // Whoever is alone, or has just started, may be so on purpose.
  return reach.trouble ? ill('reachability', reach.trouble.what, reach.trouble.mend) : well('reachability', reach.why)
}

/** A peer whose address the user has set, or a hub's line, has a newer or an older secret than this one. */
export function outdatedSecret([address]: readonly string[]): Trouble | undefined {
  if (address === undefined) return undefined
  return {
    what: `${address} answers and has another secret: the cluster secret was replaced, and one of the two machines missed the change`,
    mend: "run 'potluck invite' on a machine of the cluster ('potluck invite --hub' for a hub, and with --role for a machine that is no admin), and 'potluck join LINE' on the one that has the old secret",
  }
}

export function bootstrapCheck({
  unreached,
  refusing = [],
  connections,
}: Pick<OnlineFacts, 'unreached' | 'refusing' | 'connections'>): CheckResult {
  const outdated = outdatedSecret(refusing)
  if (outdated) return ill('bootstrap', outdated.what, outdated.mend)
  const [first, ...more] = unreached
  if (first === undefined)
    return well('bootstrap', `connected to ${connections} ${connections === 1 ? 'peer' : 'peers'}`)
  const rest = more.length > 0 ? ` and ${more.length} more` : ''
  const mend =
    connections > 0
      ? "other peers are connected, so this is not urgent; if that machine is gone for good, remove its address from 'potluck config bootstrap'"
      : "check that the machine is on and reachable; if its address has changed, run 'potluck invite' there, with --role if this machine is no admin, and 'potluck join LINE' here"
  return { ...ill('bootstrap', `${first}${rest} ${rest ? 'do' : 'does'} not answer`, mend), ok: connections > 0 }
}

/** A private peer may be alone on purpose; an open one that is alone can neither find nor offer anything. */
function openBootstrapCheck({ unreached, connections }: Pick<OnlineFacts, 'unreached' | 'connections'>): CheckResult {
  // The user cannot repair a well-known peer, and one that answers is enough.
  const own = unreached.filter((address) => !publicBootstrapAddresses.includes(address))
  if (connections > 0) return bootstrapCheck({ unreached: own, connections })
  const alone = 'this peer is in the open network but is connected to no peers'
  if (own.length < unreached.length)
    return ill(
      'bootstrap',
      `${alone}: the public bootstrap peers do not answer`,
      'check that this machine can resolve DNS names and connect to TCP port 4001 on the internet',
    )
  return ill('bootstrap', own.length > 0 ? `${alone}: ${own[0]} does not answer` : alone, publicBootstrapHint)
}

function hubCheck({ isWell, sentence, from }: HubState): CheckResult {
  if (isWell) return well('hub', sentence)
  const mend = from === 'config' ? "; 'potluck config hubs' says which hubs are asked" : ''
  return ill('hub', sentence, `searches continue without it${mend}`)
}

export function clockCheck({ clocksAheadMs }: Pick<OnlineFacts, 'clocksAheadMs'>): CheckResult {
  if (clocksAheadMs.length === 0)
    return well('clock', 'no other peer has reported its time, so the clock was not checked')
  const sorted = [...clocksAheadMs].sort((a, b) => a - b)
  const aheadMs = sorted[Math.floor(sorted.length / 2)]!
  if (Math.abs(aheadMs) <= limits.clockSkewMs) return well('clock', 'the clock agrees with those of other peers')
  const by = formatTime(Math.abs(aheadMs))
  return ill(
    'clock',
    `the clock of this machine is ${by} ${aheadMs > 0 ? 'behind' : 'ahead of'} those of other peers`,
    'turn on network time (NTP) in the system settings; the expiry of pins and records depends on the clock',
  )
}

export function membersCheck({ members, self, membership, isOffline, areOnlySleepersAway }: OnlineFacts): CheckResult {
  const others = members.filter(({ peer, state }) => peer !== self && state !== 'left')
  const dead = others.filter(({ liveness, trouble }) => liveness === 'dead' && !trouble)
  if (dead.length === 0) return well('members', membership)
  // Laptops sleep. Whether that endangers anything is what the copies tell.
  const names = dead.slice(0, 3).map(({ peer, zone }) => `${peer} (zone ${zone})`)
  const more = dead.length > 3 ? ` and ${dead.length - 3} more` : ''
  const hint = isOffline || areOnlySleepersAway ? '' : "; if a machine is lost for good, run 'potluck forget MACHINE'"
  return well(
    'members',
    `${dead.length} of ${counted(others.length, 'other machine')} ${dead.length === 1 ? 'is' : 'are'} away: ${names.join(', ')}${more}${hint}`,
  )
}

export function capacityCheck({ disk, added = disk, storeBytes, capacity, online }: Facts): CheckResult {
  if (online && !online.replicas) return well('capacity', 'this machine offers no space to a cluster')
  const held = online?.replicas?.heldBytes ?? 0
  const own = online?.folders.length
    ? `; its store has ${formatSize(storeBytes)} in all, including open folders and their versions, which do not count toward that limit`
    : ''
  const message = `${formatSize(held)} of the ${givenSize(capacity)} that this machine offers are used${own}`
  // Whoever has no room left says so in time, and others are asked: a small disk is no fault.
  const roomBytes = added.freeBytes + storeBytes
  if (capacity <= roomBytes) return well('capacity', message)
  return well('capacity', `${message}; its disk has room for no more than ${formatSize(roomBytes)}`)
}

export function announcingCheck({ announcedLateMs }: Pick<OnlineFacts, 'announcedLateMs'>): CheckResult {
  // A machine that was off for the night catches up by itself.
  if (announcedLateMs < times.announceLateMs) return well('announcing', 'others can find what this machine has')
  return ill(
    'announcing',
    `some of what this machine has should have been announced ${formatTime(announcedLateMs)} ago, so others may not find it`,
    "keep the machine on and connected; 'potluck status --verbose' shows the progress",
  )
}

/** One failure is no illness: it is when what is tried again fails too, for about ten seconds. */
const failuresOfTheIll = 4

export function workersCheck({ workers }: Pick<OnlineFacts, 'workers'>): CheckResult {
  const failing = workers.filter(({ failuresInARow }) => failuresInARow >= failuresOfTheIll)
  const [first] = failing
  if (!first)
    return well(
      'background work',
      `${counted(workers.length, 'background task is', 'background tasks are')} running normally`,
    )
  return ill(
    'background work',
    `${failing.map(({ name, failuresInARow }) => `${name} (failed ${failuresInARow} times in a row)`).join(', ')}; last error: ${first.lastError}`,
    'it is retried automatically; if it keeps failing, see the log of the peer',
  )
}
