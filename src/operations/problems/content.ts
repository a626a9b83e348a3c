// Which content lacks copies according to the safety model, and for how long it has. Pure.
import type { PeerId } from '../../core/peer.ts'
import { copiesCheck, type FolderCopies, isOnSleepers, lostTrouble, type SafetyFacts } from '../safety.ts'
import { problemLimits } from './limits.ts'
import { inFolder, type Problem, seeStatus } from './problem.ts'

export interface Lack {
  problem: Problem
  /** It becomes a problem when `lastedMs` reaches this, and then stays one until it has its copies. */
  allowedMs: number
  lastedMs: number
  /** False while the evidence is missing. Its time stands still then. */
  isConfirmed: boolean
}

export interface Patience {
  /** For how long a machine may be gone. */
  allowedMs(peer: PeerId): number
  lostMs: number
}

type Found = Pick<Lack, 'problem' | 'allowedMs'>

export const isDue = ({ lastedMs, allowedMs }: Lack): boolean => lastedMs >= allowedMs

/** The time until the next one becomes a problem. */
export function dueInMs(lacks: readonly Lack[]): number {
  return Math.min(...lacks.flatMap((lack) => (lack.isConfirmed && !isDue(lack) ? lack.allowedMs - lack.lastedMs : [])))
}

/** A pause that is longer than the interval of the checks counts only that long: the lack may have ended unseen. */
export function lacksAfter(before: readonly Lack[], passedMs: number): Lack[] {
  const watchedMs = Math.min(passedMs, problemLimits.copiesMostMs)
  return before.map((lack) => (lack.isConfirmed ? { ...lack, lastedMs: lack.lastedMs + watchedMs } : lack))
}

/** Incomplete evidence neither ends a lack nor prolongs it. */
export function lacksWith(before: readonly Lack[], facts: SafetyFacts, patience: Patience): Lack[] {
  const { waiting, folders, isOffline, hasMetNobody } = facts
  const found = isOffline || hasMetNobody ? [] : foundIn(facts, patience)
  const isComplete = !isOffline && !waiting?.doubt && !waiting?.isPartial && !folders.some(({ isUnknown }) => isUnknown)
  const isOver = ({ problem }: Lack): boolean =>
    isComplete ||
    (problem.id.startsWith('content/') && folders.some(({ name, is }) => name === problem.folder && is === 'safe'))
  const earlier = new Map(before.map((lack) => [lack.problem.id, lack]))
  const confirmed = found.map(({ problem, allowedMs }): Lack => {
    const old = earlier.get(problem.id)
    earlier.delete(problem.id)
    return { problem, allowedMs: old && isDue(old) ? 0 : allowedMs, lastedMs: old?.lastedMs ?? 0, isConfirmed: true }
  })
  const open = [...earlier.values()].flatMap((lack) => (isOver(lack) ? [] : { ...lack, isConfirmed: false }))
  return [...confirmed, ...open].slice(0, problemLimits.problemsMax)
}

function foundIn(facts: SafetyFacts, patience: Patience): Found[] {
  const { folders, lost = [] } = facts
  const unreadable = [
    ...folders.flatMap((folder) => (folder.lost?.files ? [{ ...folder, lost: folder.lost, isFolder: true }] : [])),
    ...lost.map(({ name, ...lost }) => ({ name, lost, isFolder: false })),
  ].map(({ lost, isFolder, ...folder }): Found => {
    const summary = (it: string): string => `some files in ${it} cannot be read from any machine that is here`
    const details = lostTrouble({ ...lost, name: folder.name })
    const text = isFolder
      ? inFolder(folder, details, summary)
      : { ...details, outside: { what: summary(folder.name), mend: seeStatus } }
    const waitMs = isOnSleepers(lost, facts) ? problemLimits.lackingMs : Math.max(...lost.away.map(patience.allowedMs))
    const allowedMs = Math.min(problemLimits.lackingMs, Math.max(patience.lostMs, waitMs))
    return { problem: { id: `content/${folder.name}`, kind: 'lost', ...text }, allowedMs }
  })
  const short = [...folders.flatMap((folder) => ofFolder(folder, facts)), ...ofPins(facts)]
  short.push(...offSite(facts, short))
  const all = [...short.map((problem) => ({ problem, allowedMs: problemLimits.lackingMs })), ...unreadable]
  return [...new Map(all.map((one) => [one.problem.id, one])).values()]
}

function ofFolder(folder: FolderCopies, { machines }: SafetyFacts): Problem[] {
  const { name, is, copies, why, isUnknown, hasOnlyStorage } = folder
  if (is === 'safe' || is === 'lost' || isUnknown || (is === 'copying' && copies > 1)) return []
  const summary = (it: string): string => `${it} has lacked copies for more than a day`
  const mend = hasOnlyStorage
    ? "storage machines keep only private folders: add a member with 'potluck invite'"
    : machines < 2
      ? "add a machine with 'potluck invite'"
      : "start the machines that are away, or give them more room: 'potluck members' shows which are away or full"
  const what = summary(`the folder ${name}`) + (why === undefined ? '' : ` (${why})`)
  return [{ id: `content/${name}`, kind: 'copies', ...inFolder(folder, { what, mend }, summary) }]
}

/** Pins, and folders that are not open here. Their reasons are other members' sentences, which may name anything. */
function ofPins(facts: SafetyFacts): Problem[] {
  const { ok, message, mend = '' } = copiesCheck(facts)
  const what = 'some pins or folders have lacked copies for more than a day'
  return ok ? [] : [{ id: 'content', kind: 'copies', what: `${what}: ${message}`, mend, outside: { what, mend } }]
}

/** One problem for all, since the cause is usually the same. A folder that lacks copies altogether is reported as that. */
function offSite({ offSite }: SafetyFacts, short: readonly Problem[]): Problem[] {
  const isNew = ({ folder }: { folder?: string | undefined }): boolean => !short.some((one) => one.folder === folder)
  const first = offSite?.missing.find((one) => !one.accepted && isNew(one))
  if (!first) return []
  const what = 'some content has had no off-site copy for more than a day'
  const details = { what: `${what}; ${first.message}`, mend: first.mend ?? 'keep the machines on until it is done' }
  return [{ id: 'off-site', kind: 'copies', ...details, outside: { what, mend: seeStatus } }]
}
