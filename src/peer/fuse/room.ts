// Makes a write wait for space in the staging directory, where written bytes stay until they are shared. Space is freed
// as staged files are shared, as other machines fetch their copies, and by eviction from the cache. A write fails after
// a period without progress, or at once if another write has just failed that way.
import { withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import type { MountCommitter } from './committer.ts'
import { errno } from './errno.ts'
import { mountLimits } from './limits.ts'
import type { PeerCalls } from './protocol.ts'
import type { StagedFiles } from './staging.ts'

interface RoomDeps {
  peer: PeerCalls
  clock: Clock
  staging: StagedFiles
  committer: MountCommitter
}

/** The free space for staging, and the total that the peer has sent, at a monotonic time. */
interface Progress {
  atMs: number
  freeBytes: number
  sentBytes: number
}

function hasProgressed(before: Progress, now: Progress): boolean {
  const hasFreed = now.freeBytes > before.freeBytes
  const hasSent = now.sentBytes - before.sentBytes >= mountLimits.movingBytes
  return hasFreed || hasSent
}

export class StagingRoom {
  readonly #deps: RoomDeps
  /** After a wait has failed, writes that find the disk full fail at once until this time. */
  #fullUntilMs = 0

  constructor(deps: RoomDeps) {
    this.#deps = deps
  }

  /** What `df` shows. */
  async space(): Promise<{ totalBytes: number; freeBytes: number }> {
    const { peer, clock, staging } = this.#deps
    const answer = withDeadline(clock, mountLimits.delayMaxMs, 'asking the peer', () => peer.room())
    const { disk } = await answer.catch(() => ({ disk: undefined }))

    // Only half of an added disk's free space counts, since sharing copies each staged byte into the store.
    const homeSpace = staging.space()
    const isDiskLarger = disk && disk.freeBytes / 2 > homeSpace.freeBytes
    return isDiskLarger ? { ...disk, freeBytes: disk.freeBytes / 2 } : homeSpace
  }

  /** Waits until `bytes` can be reserved, or throws ENOSPC. Call it when `StagedFiles.take` has returned false. */
  async wait(bytes: number): Promise<void> {
    const { clock, committer, peer, staging } = this.#deps
    if (clock.monotonicMs() < this.#fullUntilMs) throw errno('ENOSPC')

    // A step that fails or takes too long is skipped. The write then fails only if the other steps make no room either.
    const attempt = <T>(step: Promise<T>): Promise<T | undefined> =>
      withDeadline(clock, mountLimits.roomCopyingMs, 'making room', () => step).catch(() => undefined)

    // The peer's total is not known yet. Its first report is compared with 0, and so usually counts as progress.
    let lastProgress: Progress = { atMs: clock.monotonicMs(), freeBytes: staging.space().freeBytes, sentBytes: 0 }
    for (let round = 0; ; round++) {
      // Try an added disk first, if the peer has one.
      const { disk, sentBytes } = (await attempt(peer.room())) ?? {}
      staging.spillTo(disk?.directory)
      if (staging.take(bytes)) return

      // Then share the staged files (in later rounds, only wait a moment), and have the peer collect garbage.
      const flushOrPause: Promise<unknown> = round === 0 ? committer.flush() : sleep(clock, mountLimits.quietMs)
      await attempt(flushOrPause)
      await attempt(peer.makeRoom())
      if (staging.take(bytes)) return

      // Keep waiting as long as space is being freed, or other machines are fetching copies.
      const current = {
        atMs: clock.monotonicMs(),
        freeBytes: staging.space().freeBytes,
        sentBytes: sentBytes ?? lastProgress.sentBytes,
      }
      if (hasProgressed(lastProgress, current)) lastProgress = current

      // The peer reports `sentBytes` only while other machines fetch copies. That is slow, so the write waits longer.
      const areOthersFetching = sentBytes !== undefined
      const patienceMs = areOthersFetching ? mountLimits.roomCopyingMs : mountLimits.roomMs
      if (current.atMs - lastProgress.atMs >= patienceMs) break
    }

    this.#fullUntilMs = clock.monotonicMs() + mountLimits.roomMs
    throw errno('ENOSPC')
  }
}
