// Buffers the answers of blocks-server.ts, so that small ones share a write, and charges them to the client's part of
// the memory budget.
import { handledElsewhere } from '../../base/failures.ts'
import { varintBytes } from '../../base/frames.ts'
import { limits } from '../../core/limits.ts'
import type { Share } from '../../core/peer-budget.ts'
import type { Channel } from '../../core/ports.ts'
import type { Loans } from './loans.ts'

/** Buffered answers are written to the stream when they reach this size. */
const flushAtBytes = 256 * 1024
/** Buffered answers are also written when they reach this many pieces, however small. */
const flushAtPieces = 2_048
/** Memory charged for each answer in addition to its block. */
const answerBytes = 256

/** An answer begins with the block's size plus one, or with 0 for a missing block. */
export function sizePrefix(sizeBytes: number | undefined): Uint8Array {
  return varintBytes(sizeBytes === undefined ? 0 : sizeBytes + 1)
}

/**
 * Buffers answers for the stream. For each answer, the caller first reserves memory, and then calls `add` with the same
 * size. The memory is released once the answer is sent.
 */
export class Answers {
  readonly #channel: Channel
  readonly #memory: Share
  readonly #loans: Loans
  #pieces: Uint8Array[] = []
  #bytes = 0
  #reservedBytes = 0
  /** The last write. It resolves when the client has accepted the data. */
  #writing = Promise.resolve()

  constructor(channel: Channel, memory: Share, loans: Loans) {
    this.#loans = loans
    this.#channel = channel
    this.#memory = memory
  }

  /** Reserves memory for an answer with a block of this size. Returns false if the budget is used up. */
  tryReserve(blockBytes = 0): boolean {
    return this.#memory.tryTake(blockBytes + answerBytes)
  }

  /** Like `tryReserve`, but waits. It sends the buffered answers first, since they may occupy the whole budget. */
  async reserve(blockBytes = 0): Promise<void> {
    if (this.tryReserve(blockBytes)) return

    await this.drain()
    await this.#memory.take(blockBytes + answerBytes, { signal: this.#channel.gone })
  }

  /** Flushes, and resolves when the client has accepted all answers. */
  async drain(): Promise<void> {
    await this.flush()
    await this.#writing
  }

  /** Resolves when the client has accepted the answers already written to the stream. */
  lastWrite(): Promise<void> {
    return this.#writing
  }

  /** Buffers an answer for which `reserve()` was called without a size. */
  addWithoutBlock(...pieces: Uint8Array[]): Promise<void> {
    return this.add(0, ...pieces)
  }

  /** Buffers an answer. Memory for `blockBytes` must have been reserved. */
  async add(blockBytes: number | undefined, ...pieces: (Uint8Array | undefined)[]): Promise<void> {
    this.#reservedBytes += (blockBytes ?? 0) + answerBytes
    for (const piece of pieces) {
      if (!piece) continue
      this.#pieces.push(piece)
      this.#bytes += piece.byteLength
    }
    if (this.#bytes >= flushAtBytes || this.#pieces.length >= flushAtPieces) await this.flush()
  }

  /** Writes the buffered answers, but waits only for the previous write, so that the link is never idle. */
  async flush(): Promise<void> {
    if (this.#pieces.length === 0) return

    const pieces = joinSmallPieces(this.#pieces)
    const reservedBytes = this.#reservedBytes
    this.#pieces = []
    this.#bytes = 0
    this.#reservedBytes = 0

    const previousWrite = this.#writing
    this.#writing = this.#channel.write(pieces).then(() => {
      this.#memory.giveBack(reservedBytes)
      this.#loans.sent(pieces)
    })
    // Avoids an unhandled rejection. The next `flush`, `drain` or `lastWrite` reports the failure.
    this.#writing.catch(handledElsewhere)
    await previousWrite
  }
}

/** Concatenates consecutive small pieces, because a stream has an overhead per piece. */
function joinSmallPieces(pieces: Uint8Array[]): Uint8Array[] {
  const result: Uint8Array[] = []
  let run: Uint8Array[] = []

  const endRun = () => {
    if (run.length > 0) result.push(run.length === 1 ? run[0]! : Buffer.concat(run))
    run = []
  }

  for (const piece of pieces) {
    if (piece.byteLength <= limits.inlineBytesMax) run.push(piece)
    else {
      endRun()
      result.push(piece)
    }
  }

  endRun()
  return result
}
