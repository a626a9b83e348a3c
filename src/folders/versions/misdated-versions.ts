// Expires versions whose end a wrong clock dated in the future. They would otherwise stay until that date.
//
// When such versions appear, a *note* stores the time and the writes seen so far. One retention period later, the
// misdated versions among those writes are purged, and a new note begins the next period.
//
// The times come from `pins.passed`, which a jump of the wall clock does not advance. A note is stamped with its upper
// bound `elapsedAtMostMs` and aged by `elapsedMs`, so that its age is never overestimated.

import { decode, encode } from '@ipld/dag-cbor'
import { times } from '../../core/times.ts'
import { hasSeen } from '../map/entries.ts'
import { trees } from '../map/trees.ts'
import type { Version } from '../map/types.ts'
import type { ReplicationDeps } from '../replication/types.ts'
import type { ExpiringFolder } from './expiring-folder.ts'

/** When the state first had changes that are dated in the future, and the writes that it had seen then. */
type Misdated = [atMs: number, vector: [writer: string, count: number][]]

const notedAtMsOf = ([atMs]: Misdated): number => atMs

export const misdatedKey = (id: string): string => `misdated/${id}`

export class MisdatedVersions {
  readonly #folder: ExpiringFolder
  readonly #deps: ReplicationDeps

  constructor(folder: ExpiringFolder, deps: ReplicationDeps) {
    this.#folder = folder
    this.#deps = deps
  }

  async expire(signal: AbortSignal): Promise<void> {
    const { table, clock, pins } = this.#deps
    const { state, options } = this.#folder
    const key = misdatedKey(options.id)
    const nowMs = clock.nowMs()
    const futureMs = nowMs + times.folderForgetEveryMs
    const stored = table.get(key)

    const hasMisdated = trees.some((tree) => (state.state[tree]?.latestMs ?? 0) > futureMs)
    if (!hasMisdated) {
      if (stored) await table.write([{ delete: key }])
      return
    }

    // A note that is dated later than the time that can have passed is invalid, and is simply replaced.
    const { elapsedAtMostMs } = pins.passed
    const note = stored && decode<Misdated>(stored)
    if (note && notedAtMsOf(note) <= elapsedAtMostMs) {
      const isPurged = await this.#purge(note, { nowMs, futureMs, signal })
      if (!isPurged) return
    }

    const nextNote: Misdated = [elapsedAtMostMs, [...state.state.vector]]
    await table.write([{ put: key, value: encode(nextNote) }])
  }

  /** Purges the noted versions that end after `futureMs`. Returns false if they must be kept for longer. */
  async #purge(
    [notedAtMs, notedVector]: Misdated,
    { nowMs, futureMs, signal }: { nowMs: number; futureMs: number; signal: AbortSignal },
  ): Promise<boolean> {
    const { state, retention } = this.#folder
    const ageMs = this.#deps.pins.passed.elapsedMs - notedAtMs
    const hasPeriodPassed = (): boolean => ageMs >= Math.max(retention.enforcedMs(nowMs), times.folderForgetEveryMs)
    if (!hasPeriodPassed()) return false

    // Read the retention period again, since it may have been extended.
    const isCertain = await this.#folder.refresh(signal)
    if (!isCertain || !hasPeriodPassed()) return false

    const vector = new Map(notedVector)
    const isNotedAndMisdated = (version: Version): boolean => {
      // The write that ended the version or, if that is unknown, the one that created it.
      const write = version.by ?? version.dot
      return version.untilMs > futureMs && hasSeen(vector, write)
    }
    const wholeFolder: string[] = []
    await state.purge(wholeFolder, { only: isNotedAndMisdated, signal })
    return true
  }
}
