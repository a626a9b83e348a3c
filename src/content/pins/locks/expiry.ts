// Ends the locks of this machine: those that have run out by its proven time or its `lock.max`, and the governance
// locks and holds that an admin has released. It runs as part of the custody sweeper. *Proven time* is elapsed time
// that a jump of the clock cannot advance. A *notice* in a group's record announces a lock to the group's holders.
// Per group, this machine stores the notices that it has received (`seen`) and the locks that it enforces (`kept`).

import { loggedUnlessAborted } from '../../../base/failures.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import { wholeMs } from '../custody/formats.ts'
import { custodyTimes } from '../custody/limits.ts'
import { valuesOf } from '../custody/rules.ts'
import type { GroupsContext } from '../groups/group-access.ts'
import { withNotices } from '../groups/record.ts'
import { isReleasableMode } from '../retention.ts'
import { type Kept, type LockedGroup, type LockRelease, lockReleasePrefix, lockReleases, type Seen } from './formats.ts'
import { idOfNotice, inForce } from './notices.ts'
import { isReleased, remainingMs } from './rules.ts'

const sweepDelayLeastMs = 1_000
/** Stored times are rounded to whole milliseconds, so a difference this small is ignored. */
const roundingMs = 1
const noReleases: readonly LockRelease[] = []

export class LockExpiry implements Disposable {
  readonly #deps: GroupsContext
  readonly #wake: () => void
  /** By group key, the admin's releases as they were last read. */
  readonly #releases = new Map<string, LockRelease[]>()
  /** The monotonic time at which that cache was last emptied. */
  #releasesClearedAtMs = Number.NEGATIVE_INFINITY
  #stopWatching: (() => void) | undefined

  constructor(deps: GroupsContext, wake: () => void) {
    this.#deps = deps
    this.#wake = wake
    deps.locks.onChange = wake
  }

  [Symbol.dispose](): void {
    this.#stopWatching?.()
  }

  /** Ends the locks that have expired or been released. Returns the milliseconds until the next lock ends. */
  async sweep({ isIdle, signal }: { isIdle: boolean; signal: AbortSignal }): Promise<number> {
    const { locks } = this.#deps
    if (!isIdle) this.#expireCachedReleases()

    // End expired locks first: that needs no other machine, so it must not wait for one.
    for (const key of [...locks.groups.keys()]) await this.#end(key, noReleases)

    let nextMs = Number.POSITIVE_INFINITY
    for (const [key, { kept }] of [...locks.groups]) {
      const isReleasable = kept.some(({ notice }) => isReleasableMode(notice))
      if (isReleasable) await this.#end(key, await this.#releasesOf(key, signal))
      await this.#markOver(key, signal).catch(loggedUnlessAborted(this.#deps.log, 'record the end of a lock', signal))

      const { now } = locks
      const remaining = locks.groups.get(key)?.kept ?? []
      for (const lock of remaining) nextMs = Math.min(nextMs, remainingMs(lock, now))
    }

    return Math.max(sweepDelayLeastMs, nextMs)
  }

  /** Empties the cache at intervals, so that the records of releases are read again. */
  #expireCachedReleases(): void {
    const { clock } = this.#deps
    if (clock.monotonicMs() - this.#releasesClearedAtMs < custodyTimes.sweepMs) return

    this.#releasesClearedAtMs = clock.monotonicMs()
    this.#releases.clear()
  }

  /** Ends the group's locks that have expired, or that one of `releases` covers. */
  async #end(key: string, releases: readonly LockRelease[]): Promise<void> {
    const { locks, room } = this.#deps
    const reason = { kind: releases.length > 0 ? 'released' : 'expired' } as const
    const isFreed = await locks.revise(key, reason, (group) => this.#withoutEndedLocks(key, group, releases))
    if (!isFreed) return

    room.noteReleased()
    room.collect()
  }

  /** The group's row after a sweep: the same object if nothing changes, and undefined if it is to be deleted. */
  #withoutEndedLocks(key: string, group: LockedGroup, releases: readonly LockRelease[]): LockedGroup | undefined {
    const { locks, holdings, passed } = this.#deps
    const { now } = locks
    const isHolder = holdings.get(key) !== undefined

    const wasReleased = (lock: Kept): boolean => releases.some((release) => isReleased(release, lock, group, isHolder))
    const kept = group.kept.filter((lock) => remainingMs(lock, now) > 0 && !wasReleased(lock))
    if (kept.length === 0 && !isHolder) return undefined

    const hasAnyEnded = kept.length < group.kept.length
    const remaining = hasAnyEnded ? { ...group, kept } : group
    return withoutFutureStarts(remaining, wholeMs(passed.elapsedAtMostMs))
  }

  /** Marks notices that have run their full period here as over, so that later holders do not enforce them again. */
  async #markOver(key: string, signal: AbortSignal): Promise<void> {
    const { locks, holdings, groups } = this.#deps
    const held = holdings.get(key)
    // Ignore this machine's `lock.max`, because other holders may allow longer locks.
    const uncappedNow = { ...locks.now, maxMs: Number.POSITIVE_INFINITY }

    const openIds = new Set(inForce(held?.pin.group?.locks).map(idOfNotice))
    const seen = locks.groups.get(key)?.seen ?? []
    const runOut = seen.filter((lock) => openIds.has(idOfNotice(lock.notice)) && remainingMs(lock, uncappedNow) <= 0)
    const over = runOut.map(({ notice }) => ({ ...notice, isOver: true }))
    if (!held || over.length === 0) return

    await groups.updateAll([key], (pin) => withNotices(pin, over), { signal })

    // Update this holder's own copy of the record too, unless the replica was released or replaced meanwhile.
    if (holdings.get(key) !== held) return
    const groupPin = { ...held.pin, group: held.pin.group! }
    await holdings.noteRecord(held, withNotices(groupPin, over))
  }

  async #releasesOf(key: string, signal: AbortSignal): Promise<LockRelease[]> {
    const { records, rights } = this.#deps

    this.#stopWatching ??= records.watch(lockReleasePrefix, (record) => {
      this.#releases.delete(record.key.slice(lockReleasePrefix.length))
      this.#wake()
    })

    const cached = this.#releases.get(key)
    if (cached) return cached

    // Cache the list before reading, so that a change of the record during the read removes it again.
    const found: LockRelease[] = []
    this.#releases.set(key, found)

    const record = await records.get(lockReleasePrefix + key, { signal }).catch(() => {
      // An unreadable record releases nothing.
      signal.throwIfAborted()
    })
    if (record) found.push(...valuesOf(acceptPartial(record), lockReleases, rights))
    return found
  }
}

/**
 * A lock's period starts at `sinceMs`, which is measured in this machine's elapsed time. That start can be in the
 * future if it included a clock jump that other members did not confirm, or if the measurement has restarted. This
 * moves such starts back to `latestPossibleMs`. Returns the same object if there are none.
 */
function withoutFutureStarts(group: LockedGroup, latestPossibleMs: number): LockedGroup {
  const isInFuture = ({ sinceMs }: Seen): boolean => sinceMs > latestPossibleMs + roundingMs
  if (!group.kept.some(isInFuture) && !group.seen.some(isInFuture)) return group

  const clamped = <T extends Seen>(lock: T): T => (isInFuture(lock) ? { ...lock, sinceMs: latestPossibleMs } : lock)
  return { ...group, kept: group.kept.map(clamped), seen: group.seen.map(clamped) }
}
