// Chooses the version and the time for a restore that checks.ts makes, and detects other machines' writes during it.
// A *dot* identifies one write, and a *vector* lists the writes that a state has seen.

import { hasSeen, machineOf } from '../../../folders/map/entries.ts'
import type { Row } from '../../../folders/map/types.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { SharedState } from '../../../folders/state/state.ts'
import type { Peer } from '../peer/program.ts'
import { pick } from '../random.ts'
import type { SharedVersion } from './record.ts'
import type { HistoryView } from './view.ts'

type Vector = SharedState['state']['vector']

/** Whether `after` has seen a write that `before` had not, by a machine other than `peer`. */
export function hasNewWritesOfOthers(peer: Peer, before: Vector, after: Vector): boolean {
  for (const [writer, count] of after) {
    if (machineOf({ writer }) !== peer.name && !hasSeen(before, { writer, count })) return true
  }
  return false
}

/** Picks a version that `folder` has seen, with a bias towards the early versions of a path. */
export function pickVersion(view: HistoryView, folder: OpenFolder): SharedVersion | undefined {
  const { record, stage } = view
  // Choose only versions that a time identifies. For example, if a machine with a slower clock replaced a version,
  // there may be no time at which that version was current.
  const isTimed = (version: SharedVersion): boolean => {
    if (version.wasRolledBack || record.hasExpired(version, view.realMs)) return false
    return version.atMs < version.untilMs && !record.isAmbiguous(version)
  }
  const candidates = record.all.filter((version) => hasSeen(folder.state.state.vector, version.dot) && isTimed(version))
  if (candidates.length === 0) return undefined

  const paths = new Set(candidates.map((version) => version.path))
  const path = pick(stage.random, [...paths])
  const versions = candidates.filter((version) => version.path === path)
  // The cube of a number between 0 and 1 is mostly near 0.
  const position = stage.random.unit() ** 3
  return versions[Math.floor(versions.length * position)]
}

/**
 * The time to which to restore. The checker noted `version.atMs` only after the write had finished, so on a slow disk
 * it is later than the time in the folder. For example, the folder says 10 and the checker 14. If another version was
 * written at 12, a restore to 14 would bring back that one, so 10 is used.
 */
export function restoreTimeOf(version: SharedVersion, row: Row | undefined): number {
  const entries = row ? [...row.live, ...row.past] : []
  const listed = entries.find(({ dot }) => dot.writer === version.dot.writer && dot.count === version.dot.count)
  const listedMs = listed?.atMs ?? version.atMs

  const isOvertaken = entries.some(({ atMs }) => atMs > listedMs && atMs <= version.atMs)
  return isOvertaken ? listedMs : version.atMs
}
