// Decides when unsafe content needs a person's attention. These are pure functions.
//
// A *finding* says why content is not safe right now, for example that a folder has only one copy. Most findings pass
// by themselves. So each is first tracked as a `Lack`, which counts how long it has lasted. When the allowed time is
// over, the lack's `Problem` is reported.

import type { SafetyFacts } from '../safety.ts'
import { candidatesIn, type Patience } from './content-candidates.ts'
import { problemLimits } from './limits.ts'
import type { Problem } from './problem.ts'

export interface Lack {
  problem: Problem
  /** The lack becomes a problem when `lastedMs` reaches this, and stays one until its finding ends. */
  allowedMs: number
  lastedMs: number
  /** False while the evidence is incomplete. `lastedMs` does not advance then. */
  isConfirmed: boolean
}

export const isDue = ({ lastedMs, allowedMs }: Lack): boolean => lastedMs >= allowedMs

/** The time until the next confirmed lack becomes a problem. */
export function dueInMs(lacks: readonly Lack[]): number {
  const running = lacks.filter((lack) => lack.isConfirmed && !isDue(lack))
  return Math.min(...running.map(({ allowedMs, lastedMs }) => allowedMs - lastedMs))
}

/** Adds elapsed time to each confirmed lack, but at most one check interval: the lack may have ended unnoticed. */
export function lacksAfter(before: readonly Lack[], passedMs: number): Lack[] {
  const checkIntervalMaxMs = problemLimits.copiesMostMs
  const watchedMs = Math.min(passedMs, checkIntervalMaxMs)
  return before.map((lack) => (lack.isConfirmed ? { ...lack, lastedMs: lack.lastedMs + watchedMs } : lack))
}

/** Updates the lacks from new facts. Incomplete evidence neither ends a lack nor prolongs it. */
export function lacksWith(before: readonly Lack[], facts: SafetyFacts, patience: Patience): Lack[] {
  const candidates = facts.isOffline || facts.hasMetNobody ? [] : candidatesIn(facts, patience)
  const previousById = new Map(before.map((lack) => [lack.problem.id, lack]))
  const lacks: Lack[] = []

  for (const { problem, allowedMs } of candidates) {
    const old = previousById.get(problem.id)
    previousById.delete(problem.id)

    // A lack that has become a problem stays one, even if more time would be allowed now.
    const wasDue = old !== undefined && isDue(old)
    lacks.push({ problem, allowedMs: wasDue ? 0 : allowedMs, lastedMs: old?.lastedMs ?? 0, isConfirmed: true })
  }

  // What is left in the map was not found again.
  for (const lack of previousById.values()) {
    if (!isOver(lack, facts)) lacks.push({ ...lack, isConfirmed: false })
  }

  return lacks.slice(0, problemLimits.problemsMax)
}

/** Whether the facts prove that a lack which was not found again has ended. */
function isOver({ problem }: Lack, { waiting, folders, isOffline }: SafetyFacts): boolean {
  const hasUnknownFolder = (): boolean => folders.some((folder) => folder.is === 'unknown')
  const mayCountsBeIncomplete = waiting?.doubt || waiting?.isPartial
  const isIncomplete = isOffline || mayCountsBeIncomplete || hasUnknownFolder()
  if (!isIncomplete) return true

  // With incomplete evidence, only a folder that is known to be safe ends its own lack.
  const isAboutFolder = problem.id.startsWith('content/')
  return isAboutFolder && folders.some((folder) => folder.name === problem.folder && folder.is === 'safe')
}
