// Serves the block protocol on one stream: reads questions, and answers them in order. Blocks are read some way ahead of
// the socket, as far as there is room for them, and small answers leave together. A peer that does not read its answers stops
// being read itself, and is dropped by the stream after a while.

import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { varintBytes } from '../../base/frames.ts'
import { matches } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Share } from '../../core/peer-budget.ts'
import type { BlockStore, Channel } from '../../core/ports.ts'
import { decodeQuestion, questionBytesMax } from './blocks-protocol.ts'
import type { Held } from './memory-budgets.ts'
import { Incoming } from './incoming.ts'
import { exchangeLimits } from './limits.ts'
import { Loans } from './loans.ts'
import type { Throttle } from './throttle.ts'

/** Answers are handed to the stream in pieces of about this size. */
const pieceBytes = 256 * 1024
/** And before there are more than these, however small. */
const piecesMost = 2_048
/** Blocks read at a time: enough to hide the disk. */
const together = 8

/** What an answer costs beside its block. */
const answerBytes = 256

export interface ServingDeps {
  store: BlockStore
  /** Undefined for a block that this peer is not served. Default: the store's. */
  sizeOf?: BlockStore['sizeOf']
  clock: Clock
  held: Held
  upload: Pick<Throttle, 'bytesPerSecond'>
  /** Hears of every block, with its bytes. */
  onSent: (bytes: number) => void
}

/** Serves until the client closes the stream. */
export async function serveBlocks(channel: Channel, deps: ServingDeps): Promise<void> {
  const { heard, told } = deps.held
  const incoming = new Incoming(channel, { clock: deps.clock, budget: heard })
  using share = told.share(channel.peer)
  using loans = new Loans(deps.store, channel)
  const answers = new Answers(channel, share, loans)
  const answer = async (frame: Uint8Array) => {
    const { question, cids } = decodeQuestion(frame)
    if (question === 'want') return await sendBlocks(cids, deps, answers, loans)
    for (const cid of cids) {
      await answers.reserve()
      await answers.add(0, head(sizeFor(deps, cid)))
    }
  }
  try {
    do if (!incoming.hasMore) await answers.flush()
    while (await incoming.next(questionBytesMax, answer))
    await answers.end()
    await channel.close()
  } catch (error) {
    // Its other streams would only wait as long, one after the other.
    if (codeOf(error) === 'NOT_TAKEN') told.refuse(channel.peer, error)
    // Nothing more may be sent from memory that is about to be somebody else's.
    channel.abort(error as Error)
    throw error
  }
}

async function sendBlocks(cids: Iterable<CID>, deps: ServingDeps, answers: Answers, loans: Loans): Promise<void> {
  const { upload, onSent } = deps
  const ahead: { size: number | undefined; bytes: Promise<Uint8Array | undefined> }[] = []
  let checks = 0
  const read = (cid: CID, size: number | undefined) => {
    // What cannot be read any more is missing, for whatever reason.
    const bytes = size === undefined ? Promise.resolve(undefined) : loans.read(cid, size).catch(() => undefined)
    ahead.push({ size, bytes })
    if (size !== undefined && size <= limits.inlineBytesMax && checks++ < exchangeLimits.checkedBlocksMax)
      void noticeRot(deps, cid, bytes).catch(() => {})
  }
  const sendFirst = async () => {
    const { size, bytes: reading } = ahead.shift()!
    const bytes = await reading
    await answers.add(size, head(bytes?.byteLength), bytes)
    if (bytes) onSent(bytes.byteLength)
  }
  for (const cid of cids) {
    const size = sizeFor(deps, cid)
    if (ahead.length === together) await sendFirst()
    let hasRoom = answers.tryReserve(size)
    for (; !hasRoom && ahead.length > 0; hasRoom = answers.tryReserve(size)) await sendFirst()
    if (!hasRoom) await answers.reserve(size)
    read(cid, size)
    if (upload.bytesPerSecond >= exchangeLimits.readAheadBytesPerSecondMin) continue
    while (ahead.length > 0) await sendFirst()
    await answers.taken()
  }
  while (ahead.length > 0) await sendFirst()
}

/** A verified read sets a rotten block aside. Otherwise its only holder would send it again and again, and count as a copy. */
async function noticeRot({ store }: ServingDeps, cid: CID, reading: Promise<Uint8Array | undefined>): Promise<void> {
  const bytes = await reading
  if (bytes && !matches(cid, bytes)) await store.get(cid)
}

function sizeFor({ store, sizeOf }: ServingDeps, cid: CID): number | undefined {
  return sizeOf ? sizeOf(cid) : store.sizeOf(cid)
}

function head(sizeBytes: number | undefined): Uint8Array {
  return varintBytes(sizeBytes === undefined ? 0 : sizeBytes + 1)
}

/** Answers on their way to the stream, each with the room that was reserved for it. */
class Answers {
  readonly #channel: Channel
  readonly #share: Share
  readonly #loans: Loans
  #pieces: Uint8Array[] = []
  #bytes = 0
  #reserved = 0
  /** The last write, until the other side has taken it. */
  #writing = Promise.resolve()

  constructor(channel: Channel, share: Share, loans: Loans) {
    this.#loans = loans
    this.#channel = channel
    this.#share = share
  }

  /** Takes room for an answer with a block of this size, if there is any now. */
  tryReserve(blockBytes = 0): boolean {
    return this.#share.tryTake(blockBytes + answerBytes)
  }

  /** Waits for it; what is here goes first, as there may be room for nothing else. */
  async reserve(blockBytes = 0): Promise<void> {
    if (this.tryReserve(blockBytes)) return
    await this.end()
    await this.#share.take(blockBytes + answerBytes, { signal: this.#channel.gone })
  }

  /** Resolves when the other side has taken all of them. */
  async end(): Promise<void> {
    await this.flush()
    await this.#writing
  }

  /** Resolves when the other side has taken those that were handed to the stream. */
  taken(): Promise<void> {
    return this.#writing
  }

  /** An answer for which room of this size was reserved. */
  async add(blockBytes: number | undefined, ...pieces: (Uint8Array | undefined)[]): Promise<void> {
    this.#reserved += (blockBytes ?? 0) + answerBytes
    for (const piece of pieces) {
      if (!piece) continue
      this.#pieces.push(piece)
      this.#bytes += piece.byteLength
    }
    if (this.#bytes >= pieceBytes || this.#pieces.length >= piecesMost) await this.flush()
  }

  /** Hands over what is here, and waits for what was handed over before: so the wire is never idle. */
  async flush(): Promise<void> {
    if (this.#pieces.length === 0) return
    const pieces = gathered(this.#pieces)
    const reserved = this.#reserved
    this.#pieces = []
    this.#bytes = 0
    this.#reserved = 0
    const before = this.#writing
    this.#writing = this.#channel.write(pieces).then(() => {
      this.#share.giveBack(reserved)
      this.#loans.sent(pieces)
    })
    // Who waits for it hears of a failure; so does the next one.
    this.#writing.catch(() => {})
    await before
  }
}

/** Runs of small pieces become one each: a stream pays for every piece. */
function gathered(pieces: Uint8Array[]): Uint8Array[] {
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
