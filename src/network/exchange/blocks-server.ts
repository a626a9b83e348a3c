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
import { varintBytes } from '../../base/frames.ts'
import type { Channel } from '../../core/ports.ts'
import { Answers, sizePrefix } from './block-answers.ts'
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
import { ReadAheadQueue } from './read-ahead-queue.ts'
import type { Throttle } from './throttle.ts'

/** Concurrent block reads: enough to hide disk latency. */
const concurrentReads = 8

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
  using memory = outbound.share(channel.peer)
  using loans = new Loans(deps.store, channel)
  const answers = new Answers(channel, memory, loans)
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

  // `cids` can be iterated only once, so `prepare` gets its own decoding of the frame.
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
  const queue = new ReadAheadQueue(deps, answers, loans)

  for (const cid of cids) {
    // If this peer is still receiving the block, wait for it.
    let recent = recentBlocksFor(deps, cid)
    const arrival = recent?.arrival(cid)
    if (arrival) {
      await queue.sendAll()
      await waitWithKeepAlives(arrival, stream, deps)
      // A block may be withheld from the moment it arrives.
      recent = recentBlocksFor(deps, cid)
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

/** Waits for a block that this peer is receiving, and keeps telling the client so. */
async function waitWithKeepAlives(arrival: Promise<void>, stream: Stream, { clock }: ServingDeps): Promise<void> {
  const { answers, gone } = stream
  const arrived = arrival.then(() => true)

  for (;;) {
    if (clock.monotonicMs() >= stream.keepAliveDueMs) {
      stream.keepAliveDueMs = clock.monotonicMs() + crowdTimes.signEveryMs
      await answers.reserve()
      await answers.addWithoutBlock(varintBytes(waitingSign))
    }
    await answers.flush()

    // Wait until the block arrives or the next keep-alive is due.
    const due = Promise.withResolvers<boolean>()
    const untilDueMs = Math.max(1, stream.keepAliveDueMs - clock.monotonicMs())
    const cancel = clock.timer(untilDueMs, () => due.resolve(false))
    const hasArrived = await abortable(Promise.race([arrived, due.promise]), gone).finally(cancel)
    if (hasArrived) return
  }
}

function sizeFor({ store, mayGet }: ServingDeps, cid: CID): number | undefined {
  return mayGet?.(cid) === false ? undefined : store.sizeOf(cid)
}
