// The checker's own log of every version that a machine has reported, timed independently of the machines' clocks.
// The folder "owes" a version, that is, must retain it, unless one of these applies:
// - a rollback destroyed its last copy;
// - its retention period has passed;
// - thinning, which limits the number of versions of a file, may drop it.
//
// A version *ends* when a change replaces or deletes it. Several machines may end it concurrently. Each event has a
// *real* time, which only the simulator knows, and a *timestamp* from the machine's own clock, which may be wrong.
//
// A dot identifies one write: it is a writer's ID and that writer's count of edits.
import type { CID } from 'multiformats/cid'
import { hourMs } from '../../../base/quantities.ts'
import { times } from '../../../core/times.ts'
import { hasSeen, keyOfDot, machineOf } from '../../../folders/map/entries.ts'
import { mapLimits } from '../../../folders/map/limits.ts'
import { parseTag } from '../../../folders/map/tags.ts'
import type { Dot, Vector } from '../../../folders/map/types.ts'

export interface SharedVersion {
  readonly path: string
  readonly cid: CID
  readonly text: string
  readonly dot: Dot
  /** The version that this one overwrote on the writing machine's disk. */
  readonly replaced: SharedVersion | undefined
  wasRolledBack: boolean

  // Timestamps, by the machines' clocks

  /** Just after the write. Infinite if the machine's clock jumped during the write. */
  readonly atMs: number
  /** The earliest timestamp of a change that may have ended this version. Infinite until there is one. */
  untilMs: number
  /** The latest timestamp among this version's write and the changes that may have ended it. */
  latestTimestampMs: number

  // Real times

  /** The first and the last change that may have ended this version. */
  endedMs?: { first: number; last: number }
}

export interface Moment {
  realMs: number
  clockMs: number
}

export class VersionRecord {
  readonly all: SharedVersion[] = []
  /** By path, the number of calls to `changing`. */
  readonly changes = new Map<string, number>()
  /** By path, the number of versions that restores may have created. */
  readonly #restoredCounts = new Map<string, number>()
  readonly #keepMs: number

  constructor(keepMs: number) {
    this.#keepMs = keepMs
  }

  /** Records that a machine changes a path, which may replace the versions that are current in its state. */
  changing(path: string, isCurrent: (version: SharedVersion) => boolean, { realMs, clockMs }: Moment): void {
    this.changes.set(path, (this.changes.get(path) ?? 0) + 1)
    for (const version of this.all) {
      if (version.path !== path || !isCurrent(version)) continue
      version.endedMs = { first: version.endedMs?.first ?? realMs, last: realMs }
      version.untilMs = Math.min(version.untilMs, clockMs)
      version.latestTimestampMs = Math.max(version.latestTimestampMs, clockMs)
    }
  }

  /**
   * Records a new version. `tag` may also list another machine's write of the same content, so the version's dot is the
   * one that belongs to `machine` and is not in `before`, the version vector before the write. Records nothing if there
   * is no such dot.
   */
  written(
    what: Pick<SharedVersion, 'path' | 'cid' | 'text' | 'atMs' | 'replaced'>,
    machine: string,
    tag: string,
    before: Vector,
  ): void {
    const dots = Array.from(parseTag(tag).dots, dotOfKey)
    const dot = dots.find((candidate) => machineOf(candidate) === machine && !hasSeen(before, candidate))
    if (!dot) return

    this.all.push({
      ...what,
      dot,
      untilMs: Number.POSITIVE_INFINITY,
      latestTimestampMs: what.atMs,
      wasRolledBack: false,
    })
  }

  /** Returns the versions named by a file's tag, the string that lists the dots of its writes. */
  tagged(tag: string | undefined): SharedVersion[] {
    const dots = tag === undefined ? undefined : parseTag(tag).dots
    return this.all.filter(({ dot }) => dots?.has(keyOfDot(dot)))
  }

  /** Records that a restore may have created this number of versions at a path. */
  restored(path: string, entries: number): void {
    this.#restoredCounts.set(path, (this.#restoredCounts.get(path) ?? 0) + entries)
  }

  /**
   * Marks the versions that a rollback destroyed. `remains` must return true if some machine still has the version and
   * its content.
   */
  rolledBack(remains: (version: SharedVersion) => boolean): void {
    for (const version of this.all) version.wasRolledBack ||= !remains(version)
  }

  hasExpired({ endedMs }: SharedVersion, realMs: number): boolean {
    return endedMs !== undefined && realMs - endedMs.first >= this.#keepMs
  }

  /** Whether thinning may drop a version. A file keeps its most recent versions, and those current at a full hour. */
  mayBeThinned(version: SharedVersion): boolean {
    const { path, endedMs, atMs, untilMs } = version
    if (!endedMs) return false

    const nextFullHourMs = Math.ceil(atMs / hourMs) * hourMs
    const wasCurrentAtFullHour = nextFullHourMs < untilMs
    if (wasCurrentAtFullHour) return false

    const restoredCount = this.#restoredCounts.get(path) ?? 0
    return this.#countMoreRecent(version, endedMs.first) + restoredCount >= mapLimits.versionsLast
  }

  /** Counts the other ended versions of the same path that thinning may regard as more recent than `version`. */
  #countMoreRecent(version: SharedVersion, firstEndedRealMs: number): number {
    // If A was overwritten by B, and B by the newest version, then their order is certain. A version outside that chain,
    // such as the loser of a conflict, may instead be ranked by timestamps, which can contradict the real order.
    const mayBeRankedByTimestamps = !this.#isAncestorOfNewest(version)

    const mayBeMoreRecent = (other: SharedVersion): boolean => {
      if (!other.endedMs) return false

      const mayHaveEndedLater = other.endedMs.last >= firstEndedRealMs
      const hasLaterTimestamp = other.latestTimestampMs >= version.untilMs
      return mayHaveEndedLater || (mayBeRankedByTimestamps && hasLaterTimestamp)
    }

    const others = this.all.filter((other) => other !== version && other.path === version.path)
    return others.filter(mayBeMoreRecent).length
  }

  #isAncestorOfNewest(version: SharedVersion): boolean {
    const newest = this.all.findLast(({ path }) => path === version.path)
    for (let ancestor = newest; ancestor; ancestor = ancestor.replaced) {
      if (ancestor === version) return true
    }
    return false
  }

  /**
   * True if a later write to the same path has a timestamp at or shortly before `version.atMs`, because its machine's
   * clock was slightly slow. A restore to that time could then bring back either version.
   */
  isAmbiguous(version: SharedVersion): boolean {
    const isJustBefore = ({ atMs }: SharedVersion): boolean =>
      atMs <= version.atMs && atMs >= version.atMs - times.folderClockSlackMs
    const laterWrites = this.all.slice(this.all.indexOf(version) + 1)
    return laterWrites.some((later) => later.path === version.path && isJustBefore(later))
  }

  isOwed(version: SharedVersion, realMs: number): boolean {
    return !version.wasRolledBack && !this.hasExpired(version, realMs) && !this.mayBeThinned(version)
  }
}

/** Parses a dot's key, which has the form `WRITER.COUNT`. */
function dotOfKey(key: string): Dot {
  const separator = key.lastIndexOf('.')
  return { writer: key.slice(0, separator), count: Number(key.slice(separator + 1)) }
}
