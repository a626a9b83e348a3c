// Makes a write wait for room in the staging directory. Space returns as staged files are shared, as other machines take their
// copies, and from the cache. A write fails only when nothing has moved for a while.
import { withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import type { Committer } from './committer.ts'
import { errno } from './errno.ts'
import { mountLimits } from './limits.ts'
import type { PeerCalls } from './protocol.ts'
import type { Staging } from './staging.ts'

interface RoomDeps {
  peer: PeerCalls
  clock: Clock
  staging: Staging
  committer: Committer
}

export class StagingRoom {
  readonly #deps: RoomDeps
  /** Until then, writes that find the disk full do not wait again. */
  #fullUntilMs = 0

  constructor(deps: RoomDeps) {
    this.#deps = deps
  }

  /** What `df` shows. */
  async space(): Promise<{ totalBytes: number; freeBytes: number }> {
    const { peer, clock, staging } = this.#deps
    const { disk } = await withDeadline(clock, mountLimits.delayMaxMs, 'asking the peer', () => peer.room()).catch(
      () => ({ disk: undefined }),
    )
    const own = staging.space()
    return disk && disk.freeBytes / 2 > own.freeBytes ? { ...disk, freeBytes: disk.freeBytes / 2 } : own
  }

  /** To be called when `Staging.take` has refused. Throws ENOSPC. */
  async wait(bytes: number): Promise<void> {
    const { clock, committer, peer, staging } = this.#deps
    if (clock.monotonicMs() < this.#fullUntilMs) throw errno('ENOSPC')
    const ask = <T>(call: Promise<T>): Promise<T | undefined> =>
      withDeadline(clock, mountLimits.roomCopyingMs, 'making room', () => call).catch(() => undefined)
    let last = { atMs: clock.monotonicMs(), freeBytes: staging.space().freeBytes, sentBytes: 0 }
    for (let round = 0; ; round++) {
      const { disk, sentBytes } = (await ask(peer.room())) ?? {}
      staging.spillTo(disk?.directory)
      if (staging.take(bytes)) return
      await ask<unknown>(round === 0 ? committer.flush() : sleep(clock, mountLimits.quietMs))
      await ask(peer.makeRoom())
      if (staging.take(bytes)) return
      const now = {
        atMs: clock.monotonicMs(),
        freeBytes: staging.space().freeBytes,
        sentBytes: sentBytes ?? last.sentBytes,
      }
      if (now.freeBytes > last.freeBytes || now.sentBytes - last.sentBytes >= mountLimits.movingBytes) last = now
      if (now.atMs - last.atMs >= (sentBytes === undefined ? mountLimits.roomMs : mountLimits.roomCopyingMs)) break
    }
    this.#fullUntilMs = clock.monotonicMs() + mountLimits.roomMs
    throw errno('ENOSPC')
  }
}
