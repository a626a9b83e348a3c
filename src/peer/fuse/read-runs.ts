// Tracks how sequentially and how fast programs read the open files of a mount, and decides from that how far to read
// ahead. An open file is identified by its handle.
import { readLimits } from './read-limits.ts'

/** Consecutive reads of one open file. */
export interface Run {
  cid: string
  /** The offset at which the next read is expected. */
  next: number
  /** The bytes read since `startMs`. */
  bytes: number
  startMs: number
  /** The index of the last chunk that was requested from the peer. */
  asked: number
}

const { chunkBytes } = readLimits

export class ReadRuns {
  readonly #runs = new Map<number, Run>()
  /** The handles that read ahead, and when they last did. */
  readonly #readAheadAtMs = new Map<number, number>()

  release(handle: number): void {
    this.#runs.delete(handle)
    this.#readAheadAtMs.delete(handle)
  }

  /** Adds a read to the handle's run, or starts a new run if the read is not sequential. */
  extend(handle: number, { cid, offset }: { cid: string; offset: number }, length: number, nowMs: number): Run {
    let run = this.#runs.get(handle)

    // A read within one chunk of the expected offset still counts as sequential, because the kernel's own read-ahead
    // arrives slightly out of order.
    if (run?.cid !== cid || Math.abs(offset - run.next) > chunkBytes)
      run = { cid, next: offset, bytes: 0, startMs: nowMs, asked: 0 }
    this.#runs.set(handle, run)

    run.next = Math.max(run.next, offset + length)
    run.bytes += length
    return run
  }

  /** Records that a handle reads ahead, and forgets those that have become idle. */
  noteReadAhead(handle: number, nowMs: number): void {
    this.#readAheadAtMs.set(handle, nowMs)
    for (const [other, atMs] of this.#readAheadAtMs) {
      if (nowMs - atMs > readLimits.idleMs) this.#readAheadAtMs.delete(other)
    }
  }

  /** As many chunks as the program reads in `aheadMs`, but no more than its share among all sequential readers. */
  chunksAhead(run: Run, nowMs: number): number {
    // A run that is younger than `aheadMs` counts with all its bytes.
    const elapsedMs = nowMs - run.startMs
    const shareOfRun = Math.min(1, readLimits.aheadMs / elapsedMs)
    const pacedBytes = run.bytes * shareOfRun

    const fairChunks = Math.floor(readLimits.aheadChunks / this.#readAheadAtMs.size)
    return Math.min(Math.ceil(pacedBytes / chunkBytes), fairChunks)
  }
}
