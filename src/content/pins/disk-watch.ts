// Notices when a full disk has space again. Nothing announces that, so the free space is read every few seconds, but
// only while some copy waits for it.

import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { pinLimits } from './limits.ts'
import type { HolderSpace } from './room.ts'

export class DiskWatch extends WakeableWorker {
  readonly name = 'waiting for disk space'
  readonly #room: Pick<HolderSpace, 'diskFreeBytes'>
  readonly #onSpace: (keys: string[]) => Promise<void>
  /** By key: the bytes that the copy is known to need, and the least free space seen since it was refused. */
  readonly #waiting = new Map<string, { needBytes: number; leastBytes: number }>()

  constructor(room: Pick<HolderSpace, 'diskFreeBytes'>, onSpace: (keys: string[]) => Promise<void>) {
    super()
    this.#room = room
    this.#onSpace = onSpace
  }

  status(): string {
    return `${counted(this.#waiting.size, 'copy waits', 'copies wait')} for space on the disk`
  }

  /** Registers a copy that did not fit on the disk. `needBytes` is 0 if a write failed and the need is unknown. */
  add(key: string, needBytes: number): void {
    if (this.#waiting.size >= pinLimits.holdRefusalsMax) return
    this.#waiting.set(key, { needBytes, leastBytes: Number.POSITIVE_INFINITY })
    this.wake()
  }

  async step(): Promise<StepResult> {
    const freeBytes = this.#waiting.size > 0 ? await this.#room.diskFreeBytes() : 0

    const ready: string[] = []
    for (const [key, waiting] of this.#waiting) {
      waiting.leastBytes = Math.min(waiting.leastBytes, freeBytes)
      if (!hasSpace(waiting, freeBytes)) continue

      this.#waiting.delete(key)
      ready.push(key)
    }
    if (ready.length > 0) await this.#onSpace(ready)

    const delayMs = this.#waiting.size > 0 ? times.fullDiskPollMs : times.pinsConfirmedMs
    return { next: 'later', delayMs }
  }
}

/**
 * True if a copy is worth retrying. If its need is unknown, the free space must have grown, because a quota can refuse
 * writes while the disk reports free space.
 */
function hasSpace({ needBytes, leastBytes }: { needBytes: number; leastBytes: number }, freeBytes: number): boolean {
  if (needBytes > 0) return freeBytes >= needBytes + limits.blockBytesMax

  return freeBytes - leastBytes >= limits.blockBytesMax
}
