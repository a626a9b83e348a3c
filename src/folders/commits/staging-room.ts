// Decides whether this machine has room to stage a commit (see staging.ts). The content that is staged already, or is
// being fetched for staging, counts as used.

import type { Clock } from '../../base/clock.ts'
import type { HeldBytes } from '../../core/ports.ts'
import { reserves, spareOf } from '../../core/reserves.ts'
import { commitLimits, commitTimes } from './limits.ts'

interface Deps {
  store: Pick<HeldBytes, 'heldBytes'>
  freeBytes: (id: string) => Promise<number>
  clock: Clock
}

export class CommitRoom {
  /** The content of the requests that are being fetched now. */
  incomingBytes = 0
  readonly #deps: Deps
  readonly #staged: ReadonlySet<{ contentBytes: number }>
  #cachedRoom: { id: string; bytes: number; untilMs: number } | undefined

  constructor(deps: Deps, staged: ReadonlySet<{ contentBytes: number }>) {
    this.#deps = deps
    this.#staged = staged
  }

  /** The part of the free space that a request may use: what the reserve and other staged content leave of it. */
  usableBytes(freeBytes: number, { mayUseReserve }: { mayUseReserve: boolean }): number {
    const totalBytes = (this.#deps.store.heldBytes ?? 0) + freeBytes
    const spareBytes = mayUseReserve ? freeBytes : spareOf({ freeBytes, totalBytes }, reserves.bucket)
    return Math.max(0, spareBytes - this.#takenBytes())
  }

  #takenBytes(): number {
    return this.#staged.values().reduce((sum, staged) => sum + staged.contentBytes, this.incomingBytes)
  }

  /** The free space for a folder. It is cached briefly, because querying the disk would delay every commit. */
  async freeBytesFor({ id, contentBytes }: { id: string; contentBytes: number }): Promise<number> {
    const last = this.#cachedRoom
    const nowMs = this.#deps.clock.monotonicMs()
    const isRecent = last?.id === id && nowMs < last.untilMs
    if (isRecent) {
      const leftBytes = last.bytes - this.#takenBytes() - contentBytes
      if (leftBytes >= commitLimits.plentyBytes) return last.bytes
    }

    const bytes = await this.#deps.freeBytes(id)
    this.#cachedRoom = { id, bytes, untilMs: nowMs + commitTimes.roomMs }
    return bytes
  }
}
