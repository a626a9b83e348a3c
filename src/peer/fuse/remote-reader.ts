// Reads stored content through the peer, in cached chunks. Read-ahead grows with the amount that a program has read
// sequentially, up to `aheadChunks` and `aheadMs`.
import { abortable, withDeadline } from '../../base/abort.ts'
import { free } from '../../base/bytes.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { Lru } from '../../base/lru.ts'
import { errno } from './errno.ts'
import { mountLimits } from './limits.ts'
import type { PeerCalls } from './protocol.ts'
import { interim, readLimits } from './read-limits.ts'

interface ReadRange {
  cid: string
  offset: number
  end: number
}

/** Consecutive reads of one open file. */
interface Run {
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
const chunkIndexOf = (offset: number): number => Math.floor(offset / chunkBytes)
const keyOf = ({ cid, end }: ReadRange, index: number): string =>
  `${cid}/${index}/${Math.min(end, (index + 1) * chunkBytes)}`

export class RemoteReader {
  readonly #peer: PeerCalls
  readonly #clock: Clock
  readonly #chunks = new Lru<string, Uint8Array>(readLimits.memoryBytes, ({ byteLength }) =>
    Math.max(byteLength, readLimits.chunkBytesMin),
  )
  /** Requests that are under way, or have just failed. */
  readonly #requests = new Map<string, Promise<Uint8Array>>()
  readonly #runs = new Map<number, Run>()
  /** The handles that read ahead, and when they last did. */
  readonly #readAheadAtMs = new Map<number, number>()
  #waitingReads = 0

  constructor({ peer, clock }: { peer: PeerCalls; clock: Clock }) {
    this.#peer = peer
    this.#clock = clock
  }

  /** Fills `into` from `cid` at `offset`. Read-ahead is tracked per open file (`handle`), and stops at `end`. */
  async read(handle: number, range: ReadRange, into: Uint8Array): Promise<void> {
    const { offset } = range
    const awaitedChunks: Promise<void>[] = []
    let hasEnded = false

    for (let index = chunkIndexOf(offset); index * chunkBytes < offset + into.byteLength; index++) {
      // The chunk's position in `into`. It is negative if the read begins inside the chunk.
      const start = index * chunkBytes - offset

      // Copy each chunk as soon as it is available, because the cache may free it later. Skip the copy if the read has
      // already failed, because FUSE may then have reused `into`.
      const copy = (chunk: Uint8Array): void => {
        if (hasEnded) return
        const requestedPart = chunk.subarray(Math.max(0, -start), into.byteLength - start)
        into.set(requestedPart, Math.max(0, start))
      }

      const chunk = this.#chunk(range, index)
      if (chunk instanceof Uint8Array) copy(chunk)
      else awaitedChunks.push(chunk.then(copy))
    }

    this.#readAhead(handle, range, into.byteLength)
    try {
      if (awaitedChunks.length > 0) await this.#wait(Promise.all(awaitedChunks))
    } finally {
      hasEnded = true
    }
  }

  release(handle: number): void {
    this.#runs.delete(handle)
    this.#readAheadAtMs.delete(handle)
  }

  async readLink(cid: string): Promise<string> {
    const target = this.#cached(cid, async () => Buffer.from(await this.#peer.readLink(cid)))
    return Buffer.from(await this.#wait(Promise.resolve(target))).toString()
  }

  #wait<T>(result: Promise<T>): Promise<T> {
    this.#waitingReads++
    return result.finally(() => this.#waitingReads--)
  }

  #readAhead(handle: number, range: ReadRange, length: number): void {
    const nowMs = this.#clock.monotonicMs()
    const run = this.#extendRun(handle, range, length, nowMs)
    if (run.bytes < chunkBytes) return

    this.#noteSequentialReader(handle, nowMs)

    const current = chunkIndexOf(run.next - 1)
    const lastWanted = Math.min(current + this.#chunksAhead(run, nowMs), chunkIndexOf(range.end - 1))
    run.asked = Math.max(run.asked, current)
    while (run.asked < lastWanted && this.#requests.size < readLimits.waitingMax) {
      run.asked++
      void this.#chunk(range, run.asked)
    }

    // The reader has passed the chunk two before the current one, and the kernel has cached it.
    this.#free(keyOf(range, current - 2))
  }

  /** Adds a read to the handle's run, or starts a new run if the read is not sequential. */
  #extendRun(handle: number, { cid, offset }: ReadRange, length: number, nowMs: number): Run {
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
  #noteSequentialReader(handle: number, nowMs: number): void {
    this.#readAheadAtMs.set(handle, nowMs)
    for (const [other, atMs] of this.#readAheadAtMs) {
      if (nowMs - atMs > readLimits.idleMs) this.#readAheadAtMs.delete(other)
    }
  }

  /** As many chunks as the program reads in `aheadMs`, but no more than its share among all sequential readers. */
  #chunksAhead(run: Run, nowMs: number): number {
    const pacedBytes = run.bytes * Math.min(1, readLimits.aheadMs / (nowMs - run.startMs))
    const fairChunks = Math.floor(readLimits.aheadChunks / this.#readAheadAtMs.size)
    return Math.min(Math.ceil(pacedBytes / chunkBytes), fairChunks)
  }

  #free(key: string): void {
    const chunk = this.#chunks.get(key)
    if (!chunk) return

    this.#chunks.delete(key)
    free(chunk)
  }

  #chunk(range: ReadRange, index: number): Uint8Array | Promise<Uint8Array> {
    const { cid, end } = range
    const offset = index * chunkBytes
    const length = Math.min(chunkBytes, end - offset)
    return this.#cached(keyOf(range, index), () => this.#peer.read({ cid, offset, length }))
  }

  #cached(key: string, call: () => Promise<Uint8Array>): Uint8Array | Promise<Uint8Array> {
    const cached = this.#chunks.get(key) ?? this.#requests.get(key)
    if (cached) return cached

    const request = this.#ask(call)
    const forget = (): void => {
      this.#requests.delete(key)
    }
    const keep = (bytes: Uint8Array): void => {
      for (const [, evicted] of this.#chunks.set(key, bytes)) free(evicted)
      forget()
    }

    this.#requests.set(key, request)
    // A failure stays cached for a moment, because the kernel retries at once.
    request.then(keep, () => this.#clock.timer(readLimits.failureMs, forget))
    return request
  }

  /** Repeats a call for as long as the peer answers that it is still fetching. */
  async #ask(call: () => Promise<Uint8Array>): Promise<Uint8Array> {
    for (;;) {
      try {
        return await withDeadline(this.#clock, mountLimits.answerMs, 'reading', (signal) => abortable(call(), signal))
      } catch (error) {
        const code = codeOf(error)
        if (code !== interim.moving && code !== interim.stalled) throw error
        if (code === interim.stalled && this.#waitingReads > readLimits.waitingMax) throw errno('EIO')
      }
    }
  }
}
