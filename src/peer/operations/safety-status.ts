// The fields of `status` that say whether the content is safe: the verdict, the copies that exist or are still being
// made, and the content that is lost.
import type { Status } from '../../api/peer.ts'
import { pinSetPrefix } from '../../content/pins/pin.ts'
import type { Pins } from '../../content/pins/pins.ts'
import type { Shortage } from '../../content/pins/ports.ts'
import { isAboutIpns } from '../findings/causes.ts'
import { findingInfos, problemOfVerdict, safetyOf } from '../health/findings/verdict.ts'
import { exclusionOf } from '../health/problems/evidence.ts'
import type { Monitor } from '../health/problems/monitor.ts'
import type { Online } from '../node/online.ts'

/** The facts from which the verdict is derived: copies, shortages, lost content and so on. */
type SafetyFacts = Awaited<ReturnType<Monitor['safety']>>

/**
 * The verdict says whether the content is safe. There is one only if this machine is a member or was excluded. The
 * `troubles` are the problems except for the one that the verdict already states.
 */
export function verdictOf(online: Online, safety: SafetyFacts, problems: Awaited<ReturnType<Monitor['list']>>) {
  const exclusion = exclusionOf(online)
  const evidence = { ...safety, exclusion }
  const hasVerdict = Boolean(exclusion ?? safety.replicas)
  const findings = findingInfos(evidence)
  if (!hasVerdict) {
    // An open peer has no verdict, but its IPNS keys and names can have findings.
    const ofIpns = findings.filter(isAboutIpns)
    return { verdictFields: { safety: undefined, ...(ofIpns.length > 0 && { findings: ofIpns }) }, troubles: problems }
  }

  const verdict = safetyOf(evidence)
  const problemInVerdict = problemOfVerdict(evidence, problems)
  return {
    verdictFields: { safety: verdict, findings },
    troubles: problems.filter((problem) => problem !== problemInVerdict),
  }
}

export function offSiteOf({ offSite }: SafetyFacts): Pick<Status, 'offSite'> {
  if (!offSite) return {}

  const missing = offSite.missing.map(({ isPrivate: _, ...shown }) => shown)
  return { offSite: { ...offSite, missing } }
}

export function replicasOf({ replicas, waiting }: SafetyFacts, pins: Pins): Pick<Status, 'replicas' | 'waiting'> {
  if (!replicas) return {}

  const shown = waiting ? withoutInternals(waiting) : { pins: 0, reasons: [], unreached: [] }
  return { replicas: { ...replicas, bytesToHandOver: pins.bytesToHandOver() }, waiting: shown }
}

function withoutInternals({ isCopying: _isCopying, doubt: _doubt, backlogs: _backlogs, ...shown }: Shortage) {
  return shown
}

export function lostContent(safety: SafetyFacts): NonNullable<Status['lost']> {
  const ofFolders: NonNullable<Status['lost']> = []
  for (const { name, lost } of safety.folders) {
    if (lost) ofFolders.push({ name, ...lost })
  }

  return [...ofFolders, ...(safety.lost ?? [])]
}

/** Sums up the members' backlogs: the pins and folders that lack copies, and the data that each has yet to receive. */
export function backlogOf({ backlogs = [], unreached, isPartial }: Shortage): Pick<Status, 'short' | 'receiving'> {
  // A set is the groups of blocks of one folder or one large pin.
  const sets = [...new Set(backlogs.flatMap(({ shortSets }) => shortSets))]
  const largePins = sets.filter((set) => set.startsWith(pinSetPrefix)).length
  const otherPins = backlogs.reduce((sum, { shortPins }) => sum + shortPins, 0)

  const uncountedSets = new Set(backlogs.flatMap(({ uncountedSets = [] }) => uncountedSets)).difference(new Set(sets))
  const uncounted = backlogs.reduce((sum, { uncountedPins = 0 }) => sum + uncountedPins, uncountedSets.size)

  const short = {
    pins: largePins + otherPins,
    folders: sets.length - largePins,
    isPartial: isPartial === true || unreached.length > 0 || uncounted > 0,
    ...(uncounted > 0 && { uncounted }),
  }

  // A member reports its plain and its encrypted content separately.
  const busyBacklogs = backlogs.filter(({ bytesToReceive, membersToCompare }) => bytesToReceive + membersToCompare > 0)
  const byPeer = Map.groupBy(busyBacklogs, ({ peer }) => peer)
  const receiving = Array.from(byPeer, ([peerId, parts]) => ({
    peerId,
    bytes: parts.reduce((sum, { bytesToReceive }) => sum + bytesToReceive, 0),
    membersToCompare: Math.max(...parts.map(({ membersToCompare }) => membersToCompare)),
  }))

  return { short, receiving: receiving.sort((a, b) => b.bytes - a.bytes) }
}
