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
import { ReadRuns } from './read-runs.ts'

interface ReadRange {
  cid: string
  /** Where this read begins. */
  offset: number
  /** Nothing is fetched beyond this offset, not even by read-ahead. The read itself may end earlier. */
  end: number
}

const { chunkBytes } = readLimits
const chunkIndexOf = (offset: number): number => Math.floor(offset / chunkBytes)

/** A chunk's key in the cache. It includes where the chunk ends, because `end` can cut the same chunk short. */
function keyOf({ cid, end }: ReadRange, index: number): string {
  const chunkEnd = Math.min(end, (index + 1) * chunkBytes)
  return `${cid}/${index}/${chunkEnd}`
}

/** Copies the bytes that a chunk and `into` have in common. Both offsets are positions in the file. */
function copyOverlap(chunk: Uint8Array, chunkOffset: number, into: Uint8Array, intoOffset: number): void {
  const overlapStart = Math.max(chunkOffset, intoOffset)
  const intoEnd = intoOffset + into.byteLength
  into.set(chunk.subarray(overlapStart - chunkOffset, intoEnd - chunkOffset), overlapStart - intoOffset)
}

export class RemoteReader {
  readonly #peer: PeerCalls
  readonly #clock: Clock
  readonly #chunks = new Lru<string, Uint8Array>(readLimits.memoryBytes, ({ byteLength }) =>
    Math.max(byteLength, readLimits.chunkBytesMin),
  )
  /** Requests that are under way, or have just failed. */
  readonly #requests = new Map<string, Promise<Uint8Array>>()
  readonly #runs = new ReadRuns()
  /** The reads for which a program is waiting. Each occupies a thread of FUSE. */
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
      // Copy each chunk as soon as it is available, because the cache may free it later. Skip the copy if the read has
      // already failed, because FUSE may then have reused `into`.
      const copy = (chunk: Uint8Array): void => {
        if (!hasEnded) copyOverlap(chunk, index * chunkBytes, into, offset)
      }

      const chunk = this.#chunk(range, index)
      if (chunk instanceof Uint8Array) copy(chunk)
      else awaitedChunks.push(chunk.then(copy))
    }

    this.#readAhead(handle, range, into.byteLength)
    try {
      if (awaitedChunks.length > 0) await this.#countAsWaiting(Promise.all(awaitedChunks))
    } finally {
      hasEnded = true
    }
  }

  release(handle: number): void {
    this.#runs.release(handle)
  }

  async readLink(cid: string): Promise<string> {
    const target = this.#cached(cid, async () => Buffer.from(await this.#peer.readLink(cid)))
    return Buffer.from(await this.#countAsWaiting(Promise.resolve(target))).toString()
  }

  #countAsWaiting<T>(result: Promise<T>): Promise<T> {
    this.#waitingReads++
    return result.finally(() => this.#waitingReads--)
  }

  #readAhead(handle: number, range: ReadRange, length: number): void {
    const nowMs = this.#clock.monotonicMs()
    const run = this.#runs.extend(handle, range, length, nowMs)
    if (run.bytes < chunkBytes) return

    this.#runs.noteReadAhead(handle, nowMs)

    const current = chunkIndexOf(run.next - 1)
    const lastWanted = Math.min(current + this.#runs.chunksAhead(run, nowMs), chunkIndexOf(range.end - 1))
    run.asked = Math.max(run.asked, current)
    while (run.asked < lastWanted && this.#requests.size < readLimits.waitingMax) {
      run.asked++
      void this.#chunk(range, run.asked)
    }

    // The reader has passed the chunk two before the current one, and the kernel has cached it.
    this.#free(keyOf(range, current - 2))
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

        // Give up a stalled read if too many are waiting, so that FUSE keeps threads for other operations.
        const isCrowded = this.#waitingReads > readLimits.waitingMax
        if (code === interim.stalled && isCrowded) throw errno('EIO')
      }
    }
  }
}
