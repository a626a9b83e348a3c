// What one folder would lose with a machine or zone: the files and versions with a block that no surviving machine has
// proven. A folder's blocks are replicated in groups; index groups hold its file list. Each group, block and file gets
// a level: `proven`, `unknown` or `loss`, in rising order. The folder is walked only if its groups are incomplete or
// not all proven.
//
// `check` describes the machines that are assumed to be lost. It has the abort signal too, so it is also passed to
// calls as their options.

import type { CID } from 'multiformats/cid'
import type { Obstacle, RiskFinding } from '../../../api/risk.ts'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { Seen } from '../../../content/files/read/dag.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import type { GroupState } from '../../../content/pins/verdict.ts'
import { isAwaitingCopy } from '../../../content/pins/verdict.ts'
import { codecs, impliedBytes } from '../../../core/block.ts'
import type { PeerId } from '../../../core/peer.ts'
import { keptIn } from '../../../folders/map/contents.ts'
import { includes } from '../../../folders/map/join.ts'
import type { State } from '../../../folders/map/types.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { readState } from '../../../folders/state/state.ts'
import type { Remainder } from '../../operations/barrier.ts'
import { findingOf, RiskTally } from './decide.ts'
import { type Check, exposureOfState, isOnlyThisMachine } from './evidence.ts'
import { distinct, type Exposure, type Level, levelOfWrite, levels, worstOf } from './exposure.ts'
import type { Patience } from './patience.ts'

export interface FolderCheck extends Check {
  clock: Clock
  isZone: boolean
  /** How long a member has been offline; 0 if it is online. */
  awayMs(peer: PeerId): number
  /** True if a member runs a potluck version without groups. Folders are then replicated whole. */
  hasOutdatedMembers: boolean
}

/** A group with its level, and the obstacles that keep it from being proven. */
type RatedGroup = GroupState & Exposure

/** Reports a directory whose scan failed or has not finished. Files that a scan skips have their own findings. */
export function scanRisk(folder: OpenFolder, { unscanned }: Remainder): RiskFinding[] {
  const { state } = folder.disk.status()
  const failed = unscanned.find((scan) => scan.folder === folder)
  if (folder.options.path === undefined || state === 'paused') return []
  if (!failed && state !== 'scanning') return []

  const why = failed && codeOf(failed.error) !== 'TIMED_OUT' ? sentenceOf(failed.error) : undefined
  return [findingOf('unscanned', 'unknown', { folder: folder.options.name, why })]
}

export async function contentRisk(folder: OpenFolder, check: FolderCheck): Promise<RiskFinding[]> {
  // Read the state before the groups, so that the groups cover at least this state.
  const { cid, state } = folder.state
  if (folder.replication.pushes.awaitsCheckpoint) await folder.replication.requestCheckpoint(check)

  // `patience` is set if the check may wait for copies that are on their way.
  const { states: reportedGroups, isComplete } =
    cid && check.patience
      ? await surveyPatiently(folder, state, check, check.patience)
      : await folder.replication.set.survey(check)

  // This machine may have blocks of any group, unless it has opened the folder only temporarily, to read it.
  const involved = folder.options.isView ? [] : [check.self]
  const groups = reportedGroups.map(
    (group): RatedGroup => ({ ...group, ...exposureOfState(group, check, { involved }) }),
  )
  const overall = worstOf(groups)

  // These cases need no walk: the folder has no state here, cannot be checked, or is proven as a whole.
  if (!cid) {
    if (overall.level === levels.proven) return []
    return [findingOf('changes', 'unknown', { obstacles: overall.obstacles })]
  }
  if (groups.length === 0 && check.hasOutdatedMembers)
    return [findingOf('unchecked', 'unknown', { why: 'update potluck on all machines first' })]
  if (isComplete && overall.level === levels.proven) return []

  return await riskByFile(folder, { cid, state, groups, overall }, check)
}

/** A state of a folder, the groups that cover it, and the worst of their exposures. */
interface Survey {
  cid: CID
  state: State
  groups: RatedGroup[]
  overall: Exposure
}

/** Walks the folder, and rates every file and version by its least safe block. */
async function riskByFile(
  folder: OpenFolder,
  { cid, state, groups, overall }: Survey,
  check: FolderCheck,
): Promise<RiskFinding[]> {
  const levelOf = await blockLevels(folder, groups, check)
  // A file is no safer than the file list: if that is lost, no file can be found.
  const listLevel = safestIndexLevel(groups) ?? levelOf(cid)
  const obstacles = distinct([...overall.obstacles, ...leanMachines(folder, check)])
  const lastSeenMs = othersOfflineSinceMs(folder, overall.obstacles, check)

  const files = new RiskTally('files')
  const versions = new RiskTally('versions')
  for await (const entry of keptIn(folder.state.nodes, state, new Breaks(check.clock), check)) {
    const blockLevel = listLevel === levels.loss ? listLevel : await levelOfContent(folder, entry.cid, levelOf, check)
    const worstLevel = Math.max(listLevel, blockLevel) as Level
    // `unknown` becomes `loss` if the file was written after all other machines had gone offline.
    const level = levelOfWrite(worstLevel, { atMs: entry.atMs, lastSeenMs })

    const tally = entry.isCurrent ? files : versions
    tally.add({ level, obstacles: [] }, entry.path, entry.sizeBytes)
  }
  const found = [...files.findings, ...versions.findings].map((finding) => ({ ...finding, obstacles }))

  // Even if no file is at risk, report missing proof as unknown changes. An unproven group may hold renames and
  // deletions, or files of a state that has not been merged here.
  const isProven = overall.level === levels.proven && levelOf(cid) === levels.proven
  if (isProven || found.length > 0) return found

  return [findingOf('changes', 'unknown', { obstacles })]
}

/** Undefined if the folder has no index groups. */
function safestIndexLevel(groups: readonly RatedGroup[]): Level | undefined {
  const indexLevels = groups.filter(({ pin }) => pin?.group.kind === 'index').map(({ level }) => level)
  return indexLevels.length > 0 ? (Math.min(...indexLevels) as Level) : undefined
}

/**
 * Waits, for a limited time, until the groups cover `state` or a later state, and then until each group has been seen
 * with a proven copy once.
 */
async function surveyPatiently(
  folder: OpenFolder,
  state: State,
  check: Check,
  pollUntil: Patience,
): Promise<{ states: GroupState[]; isComplete: boolean }> {
  const { set } = folder.replication
  await set.load(check)

  const isGrouped = await pollUntil(async () => {
    for (const root of await set.groupedStates(check)) {
      const grouped = await readState(folder.state.reader, root, check)
      if (includes(grouped, state)) return true
    }
    return false
  })

  const survey = await set.survey(check)
  const groupsByKey = new Map(survey.states.map((group) => [group.key, group]))
  const isAwaited = (group: GroupState | undefined): boolean =>
    group !== undefined && group.pin?.group.blocks !== 0 && isAwaitingCopy(group, check.self)

  await pollUntil(async () => {
    for (const fresh of await set.states(check)) {
      if (isAwaited(groupsByKey.get(fresh.key))) groupsByKey.set(fresh.key, fresh)
    }
    return !groupsByKey.values().some(isAwaited)
  })

  // The survey is incomplete if a newer write is in no group yet. It is enough that the groups cover `state`, provided
  // that the survey has missed no group and none lacks blocks (`isIntact`).
  const coversState = isGrouped && survey.isIntact
  return { states: [...groupsByKey.values()], isComplete: survey.isComplete || coversState }
}

/** Returns a function that gives a block's risk level: the level of the safest group that lists the block. */
async function blockLevels(folder: OpenFolder, groups: RatedGroup[], check: Check): Promise<(cid: CID) => Level> {
  const groupedBlocks = await folder.replication.set.levels(groups, check)
  const isAboutThisMachine = isOnlyThisMachine(check)
  // A block in no group is not replicated. That is a certain loss only for this machine, and if all groups are known.
  const levelIfUngrouped = isAboutThisMachine && groupedBlocks.isComplete ? levels.loss : levels.unknown

  return (cid) => {
    if (impliedBytes(cid)) return levels.proven

    const level = (groupedBlocks.levelOf(cid) as Level | undefined) ?? levelIfUngrouped
    if (level === levels.proven || !isAboutThisMachine) return level

    // A block that is not here is not lost with this machine.
    return groupedBlocks.isHere(cid) ? level : levels.proven
  }
}

/** The worst level among the blocks of a file. */
async function levelOfContent(
  { replication, state }: OpenFolder,
  root: CID,
  levelOf: (cid: CID) => Level,
  { signal }: Check,
): Promise<Level> {
  const toVisit = [root]
  const seen = new Seen()
  let worst: number = levels.proven

  // A block that cannot be read is no error here, unless the check was aborted.
  const ignoreUnlessAborted = (): void => signal.throwIfAborted()

  for (let cid = toVisit.pop(); cid && worst < levels.loss; cid = toVisit.pop()) {
    worst = Math.max(worst, levelOf(cid))
    if (cid.code === codecs.raw || !seen.add(cid)) continue

    // Probe first, because fetching a block that no member has would wait until the timeout.
    const isAbsent = !impliedBytes(cid) && (await replication.set.probe([cid], { signal })).absent.length > 0
    const block = isAbsent ? undefined : await state.reader.get(cid, { signal }).catch(ignoreUnlessAborted)
    if (block) toVisit.push(...linksOf(block))
    else worst = Math.max(worst, levels.unknown)
  }

  return worst as Level
}

/** The surviving machines that keep the folder lean, only as files, which do not count as a proven copy. */
function leanMachines({ others, self, state }: OpenFolder, { targets }: Check): Obstacle[] {
  const machines = [...others, { peer: self, keeps: state.roots.keeps }]
  const lean = machines.filter(({ peer, keeps }) => keeps === 'files' && !targets.has(peer))

  return lean.map(({ peer }) => ({ reason: 'lean', peerId: peer }))
}

/**
 * When the last other machine that could have a copy went offline. Returns Infinity, so that no write counts as later,
 * if one is online, if the time is unknown, or if the report is not about this machine alone.
 */
function othersOfflineSinceMs({ others }: OpenFolder, obstacles: readonly Obstacle[], check: FolderCheck): number {
  if (!isOnlyThisMachine(check) || obstacles.some(({ peerId }) => !peerId)) return Number.POSITIVE_INFINITY

  // A holder that is `full` had no room, and so has no copy.
  const assigned = obstacles.filter(({ reason }) => reason !== 'full').map(({ peerId }) => peerId!)
  const candidates = [...assigned, ...others.map(({ peer }) => peer)]
  const awayMs = Math.min(...candidates.map(check.awayMs))

  const areAllAway = awayMs > 0 && Number.isFinite(awayMs)
  return areAllAway ? check.clock.nowMs() - awayMs : Number.POSITIVE_INFINITY
}
