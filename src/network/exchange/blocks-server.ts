// Serves the block protocol on one stream, answering requests in order. Blocks are read ahead of the socket as far as
// the memory budget allows, and small answers are combined into one write. If a peer does not read its answers, its
// requests are no longer read, and the stream eventually times out.
//
// When several peers fetch the same blocks (a "crowd"), the server may answer with a "referral" instead of the block.
// It names a "helper": another peer that has asked for that block earlier.

import type { CID } from 'multiformats/cid'
import { abortable } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { handledElsewhere, missingBlock } from '../../base/failures.ts'
import { varintBytes } from '../../base/frames.ts'
import { matches } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Share } from '../../core/peer-budget.ts'
import type { Channel } from '../../core/ports.ts'
import {
  decodeQuestion,
  decodeRefusal,
  decodeSample,
  encodeReferral,
  questionBytesMax,
  type Referral,
  waitingSign,
} from './blocks-protocol.ts'
import type { Referrer } from './crowd/crowd.ts'
import { crowdLimits, crowdTimes } from './crowd/limits.ts'
import type { PassingBlocks } from './crowd/passing-blocks.ts'
import { Incoming } from './incoming.ts'
import { exchangeLimits } from './limits.ts'
import { Loans, type ServedStore } from './loans.ts'
import type { MemoryBudgets } from './memory-budgets.ts'
import type { Throttle } from './throttle.ts'

/** Buffered answers are written to the stream when they reach this size. */
const pieceBytes = 256 * 1024
/** Buffered answers are also written when they reach this many pieces, however small. */
const piecesMost = 2_048
/** Concurrent block reads: enough to hide disk latency. */
const concurrentReads = 8

/** Memory charged for each answer in addition to its block. */
const answerBytes = 256

export interface ServingDeps {
  store: ServedStore
  /** False for a block that is reported as missing to this client. */
  mayGet?: (cid: CID) => boolean
  /** Awaited with the CIDs of each request, before `mayGet` or the store is asked about them. */
  prepare?: (cids: readonly CID[]) => Promise<void>
  /** Returns undefined while this client takes no part in crowds. */
  referrer?: () => Referrer | undefined
  /** Blocks that this peer is receiving or has just received. Given only on a stream of the crowd protocol. */
  recent?: PassingBlocks
  clock: Clock
  /** Limits the memory that each peer's requests and answers may hold. */
  held: MemoryBudgets
  upload: Pick<Throttle, 'bytesPerSecond'>
  /** Called with the size of every block that is sent. */
  onSent: (bytes: number) => void
}

/** Serves until the client closes the stream. */
export async function serveBlocks(channel: Channel, deps: ServingDeps): Promise<void> {
  const { inbound, outbound } = deps.held
  const incoming = new Incoming(channel, { clock: deps.clock, budget: inbound })
  using share = outbound.share(channel.peer)
  using loans = new Loans(deps.store, channel)
  const answers = new Answers(channel, share, loans)
  const stream: Stream = { answers, loans, gone: channel.gone, isBulk: false, keepAliveDueMs: 0 }

  try {
    let isOpen = true
    while (isOpen) {
      if (!incoming.hasMore) await answers.flush()
      isOpen = await incoming.next(questionBytesMax, (frame) => answerFrame(frame, deps, stream))
    }

    await answers.drain()
    await channel.close()
  } catch (error) {
    // The peer stopped reading. Fail its other waiting streams too, or each would time out in turn.
    if (codeOf(error) === 'NOT_TAKEN') outbound.refuse(channel.peer, error)
    // Stop sending now: the lent buffers are about to be returned and reused.
    channel.abort(error as Error)
    throw error
  }
}

interface Stream {
  readonly answers: Answers
  /** Reads blocks into buffers that are given back once they are sent. */
  readonly loans: Loans
  readonly gone: AbortSignal
  /** Whether any `share` request on this stream has been large. */
  isBulk: boolean
  /** The earliest time for the next `waitingSign`, a keep-alive that tells the client that its block is on the way. */
  keepAliveDueMs: number
}

/** A frame is the refusal of a helper, a request for a sample to measure the speed, or a question about blocks. */
async function answerFrame(frame: Uint8Array, deps: ServingDeps, stream: Stream): Promise<void> {
  const { answers } = stream

  const refusal = decodeRefusal(frame)
  if (refusal) return deps.referrer?.()?.refuse(refusal)

  const sampleBytes = decodeSample(frame)
  if (sampleBytes !== undefined) {
    await answers.reserve(sampleBytes)
    return await answers.add(sampleBytes, new Uint8Array(sampleBytes))
  }

  if (deps.prepare) await deps.prepare([...decodeQuestion(frame).cids])

  const { question, cids } = decodeQuestion(frame)
  if (question === 'want') return await sendBlocks(cids, deps, stream)
  if (question === 'share') return await shareBlocks([...cids], deps, stream)

  // The question is `have`, which is answered with sizes only.
  for (const cid of cids) {
    await answers.reserve()
    await answers.addWithoutBlock(sizePrefix(sizeFor(deps, cid)))
  }
}

/** Like `sendBlocks`, but refers the client to helpers once it has made a large request. */
async function shareBlocks(cids: CID[], deps: ServingDeps, stream: Stream): Promise<void> {
  stream.isBulk ||= isBulkRequest(cids, deps)
  const referrer = stream.isBulk ? deps.referrer?.() : undefined

  const delayMs = referrer?.delayMs() ?? 0
  if (delayMs > 0) {
    await stream.answers.flush()
    await sleep(deps.clock, delayMs, stream.gone)
  }

  await sendBlocks(cids, deps, stream, referrer)
}

function isBulkRequest(cids: CID[], deps: ServingDeps): boolean {
  if (cids.length >= crowdLimits.bulk.blocks) return true

  const sizeBytes = cids.reduce((sum, cid) => sum + (sizeFor(deps, cid) ?? 0), 0)
  return sizeBytes >= crowdLimits.bulk.bytes
}

/**
 * Answers each CID in order, with a referral, the block, or the news that it is missing. Blocks go through a queue,
 * while referrals and waiting signs bypass it. To keep the order, the queue is emptied before either of those.
 */
async function sendBlocks(cids: Iterable<CID>, deps: ServingDeps, stream: Stream, referrer?: Referrer): Promise<void> {
  const { answers, loans } = stream
  const queue = new ReadAheadQueue(deps, stream)

  for (const cid of cids) {
    // If this peer is still receiving the block, wait for it.
    const recent = recentBlocksFor(deps, cid)
    const arrival = recent?.arrival(cid)
    if (arrival) {
      await queue.sendAll()
      await waitFor(arrival, stream, deps)
    }

    const recentBytes = recent?.get(cid)
    const size = recentBytes?.byteLength ?? sizeFor(deps, cid)

    // If a helper can send the block, name the helper instead.
    const referral = referralFor(referrer, cid, size)
    if (referral) {
      await queue.sendAll()
      await answers.reserve()
      await answers.addWithoutBlock(...encodeReferral(referral))
      continue
    }

    // Copy a recent block before the next `await`, during which it may be evicted from memory. `passedOn` counts this
    // client as served, and frees the block after the last one.
    const copy = recentBytes && loans.copy(recentBytes)
    recent?.passedOn(cid)

    // The block needs a place in the queue, and memory. Sending earlier blocks frees both.
    if (queue.length === concurrentReads) await queue.sendFirst()
    let hasMemory = answers.tryReserve(size)
    while (!hasMemory && queue.length > 0) {
      await queue.sendFirst()
      hasMemory = answers.tryReserve(size)
    }
    if (!hasMemory) await answers.reserve(size)

    if (copy) queue.addCopy(copy, size)
    else queue.addFromStore(cid, size)

    // Under a low upload limit, do not read ahead: the blocks would hold memory for too long.
    if (deps.upload.bytesPerSecond < exchangeLimits.readAheadBytesPerSecondMin) {
      await queue.sendAll()
      await answers.lastWrite()
    }
  }

  await queue.sendAll()
}

/** The recently received blocks, if this stream serves them and the client may get this one. */
function recentBlocksFor({ recent, mayGet }: ServingDeps, cid: CID): PassingBlocks | undefined {
  if (!recent || mayGet?.(cid) === false) return undefined
  return recent
}

/** Undefined if this peer has to answer itself, which it always does for a missing or small block. */
function referralFor(referrer: Referrer | undefined, cid: CID, size: number | undefined): Referral | undefined {
  if (!size || size < crowdLimits.blockBytesMin) return undefined
  return referrer?.refer(cid, size)
}

/** The blocks of one request that are being read or wait to be sent, in order. The caller reserves their memory. */
class ReadAheadQueue {
  readonly #deps: ServingDeps
  readonly #stream: Stream
  /** `bytes` resolves to undefined for a missing block. */
  readonly #blocks: { size: number | undefined; bytes: Promise<Uint8Array | undefined> }[] = []
  /** How many blocks were checked for corruption. Only the first few small ones of a request are. */
  #checkedCount = 0

  constructor(deps: ServingDeps, stream: Stream) {
    this.#deps = deps
    this.#stream = stream
  }

  get length(): number {
    return this.#blocks.length
  }

  addCopy(copy: Uint8Array, size: number | undefined): void {
    this.#blocks.push({ size, bytes: Promise.resolve(copy) })
  }

  /** Starts reading a block. One that has no size, or that cannot be read for any reason, is reported as missing. */
  addFromStore(cid: CID, size: number | undefined): void {
    if (size === undefined) {
      this.#blocks.push({ size, bytes: Promise.resolve(undefined) })
      return
    }

    const bytes = this.#stream.loans.read(cid, size).catch(missingBlock)
    this.#blocks.push({ size, bytes })

    if (size <= limits.inlineBytesMax && this.#checkedCount < exchangeLimits.checkedBlocksMax) {
      this.#checkedCount++
      // The store itself records and reports the damage that this read finds.
      void detectCorruption(this.#deps, cid, bytes).catch(handledElsewhere)
    }
  }

  async sendFirst(): Promise<void> {
    const { size, bytes: reading } = this.#blocks.shift()!
    const bytes = await reading

    // Read the length first: a copy is freed once it is sent, which leaves it empty.
    const sentBytes = bytes?.byteLength
    await this.#stream.answers.add(size, sizePrefix(sentBytes), bytes)
    if (sentBytes !== undefined) this.#deps.onSent(sentBytes)
  }

  async sendAll(): Promise<void> {
    while (this.#blocks.length > 0) await this.sendFirst()
  }
}

/** Waits for a block that this peer is receiving, and keeps telling the client so. */
async function waitFor(arrival: Promise<void>, stream: Stream, { clock }: ServingDeps): Promise<void> {
  const { answers, gone } = stream
  const arrived = arrival.then(() => true)

  for (;;) {
    if (clock.monotonicMs() >= stream.keepAliveDueMs) {
      stream.keepAliveDueMs = clock.monotonicMs() + crowdTimes.signEveryMs
      await answers.reserve()
      await answers.addWithoutBlock(varintBytes(waitingSign))
    }
    await answers.flush()

    const due = Promise.withResolvers<boolean>()
    const cancel = clock.timer(Math.max(1, stream.keepAliveDueMs - clock.monotonicMs()), () => due.resolve(false))
    const hasArrived = await abortable(Promise.race([arrived, due.promise]), gone).finally(cancel)
    if (hasArrived) return
  }
}

/**
 * If a block is corrupt, triggers a verified read, which makes the store treat the block as missing. Otherwise this
 * peer would keep sending the block, and would still count as having a copy.
 */
async function detectCorruption(
  { store }: ServingDeps,
  cid: CID,
  reading: Promise<Uint8Array | undefined>,
): Promise<void> {
  const bytes = await reading
  if (bytes && !matches(cid, bytes)) await store.get(cid)
}

function sizeFor({ store, mayGet }: ServingDeps, cid: CID): number | undefined {
  return mayGet?.(cid) === false ? undefined : store.sizeOf(cid)
}

/** An answer begins with the block's size plus one, or with 0 for a missing block. */
function sizePrefix(sizeBytes: number | undefined): Uint8Array {
  return varintBytes(sizeBytes === undefined ? 0 : sizeBytes + 1)
}

/**
 * Buffers answers for the stream. For each answer, the caller first reserves memory, and then calls `add` with the same
 * size. The memory is released once the answer is sent.
 */
class Answers {
  readonly #channel: Channel
  readonly #share: Share
  readonly #loans: Loans
  #pieces: Uint8Array[] = []
  #bytes = 0
  #reservedBytes = 0
  /** The last write. It resolves when the client has accepted the data. */
  #writing = Promise.resolve()

  constructor(channel: Channel, share: Share, loans: Loans) {
    this.#loans = loans
    this.#channel = channel
    this.#share = share
  }

  /** Reserves memory for an answer with a block of this size. Returns false if the budget is used up. */
  tryReserve(blockBytes = 0): boolean {
    return this.#share.tryTake(blockBytes + answerBytes)
  }

  /** Like `tryReserve`, but waits. It sends the buffered answers first, since they may occupy the whole budget. */
  async reserve(blockBytes = 0): Promise<void> {
    if (this.tryReserve(blockBytes)) return

    await this.drain()
    await this.#share.take(blockBytes + answerBytes, { signal: this.#channel.gone })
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
    if (this.#bytes >= pieceBytes || this.#pieces.length >= piecesMost) await this.flush()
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
      this.#share.giveBack(reservedBytes)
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
