// A crowd is the peers that fetch the same blocks from one peer, the "seeder", at about the same time. The seeder sends
// each block once, and answers further requests with a "referral" to a peer that asked earlier, the "helper". Nobody
// polls, and a fetcher tells its wants only to peers that have asked for the same blocks.
//
// This file has the state that all fetches and streams of one peer share. Its memory is released when crowds end.
import type { CID } from 'multiformats/cid'
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { keyOfBlock } from '../../../core/block.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { BlockStore } from '../../../core/ports.ts'
import type { Referral, Refusal } from '../blocks-protocol.ts'
import { crowdLimits, crowdTimes } from './limits.ts'
import { PassingBlocks } from './passing-blocks.ts'
import { Speed } from './patience.ts'
import { Referrals } from './referrals.ts'

/** `Referrals` for the requests of one peer. */
export interface Referrer {
  refer(cid: CID, sizeBytes: number): Referral | undefined
  refuse(refusal: Refusal): void
  delayMs(): number
}

export class Crowd implements Disposable {
  /** The blocks that this peer is receiving or has just received, which it can pass on as a helper. */
  readonly recent: PassingBlocks
  readonly #clock: Clock
  #referrals = new Referrals()
  readonly #speeds = new Lru<PeerId, { speed: Speed; usedMs: number }>(crowdLimits.peersRemembered)
  /** The helpers that have failed this peer, by tag (a short hash of the peer ID). */
  readonly #failedHelpers = new Lru<number, { failures: number; untilMs: number; isSlow: boolean }>(
    crowdLimits.peersRemembered,
  )
  /** The bytes counted by `noteUse` since memory was last released. */
  #usedBytes = 0
  /** Whether `noteUse` was called since the release timer was set. */
  #wasUsed = false
  #cancelRelease: (() => void) | undefined

  constructor(clock: Clock, store: Pick<BlockStore, 'has'>) {
    this.#clock = clock
    this.recent = new PassingBlocks(clock, store)
  }

  referrerFor(peer: PeerId): Referrer {
    return {
      refer: (cid, sizeBytes) => {
        this.noteUse(sizeBytes)
        return this.#referrals.refer(peer, { key: keyOfBlock(cid), sizeBytes }, this.#clock.monotonicMs())
      },
      refuse: (refusal) => this.#referrals.refuse(peer, refusal, this.#clock.monotonicMs()),
      delayMs: () => this.#referrals.delayMs(peer, this.#clock.monotonicMs()),
    }
  }

  /** The speed of a seeder, so that a series of short fetches need not measure it again. */
  speedOf(seeder: PeerId): Speed {
    const usedMs = this.#clock.monotonicMs()
    const remembered = this.#speeds.peek(seeder)
    const isFresh = remembered && usedMs - remembered.usedMs < crowdTimes.speedMs
    const speed = isFresh ? remembered.speed : new Speed()

    this.#speeds.set(seeder, { speed, usedMs })
    return speed
  }

  /** Undefined unless this peer refuses the helper now. */
  refusalOf(tag: number): Refusal | undefined {
    const failed = this.#failedHelpers.peek(tag)
    if (!failed) return undefined

    const forMs = Math.ceil(failed.untilMs - this.#clock.monotonicMs())
    return forMs > 0 ? { tag, forMs, isSlow: failed.isSlow } : undefined
  }

  /** Refuses a helper, for longer if it has failed recently. */
  refuse(tag: number, { isSlow }: { isSlow: boolean }): Refusal {
    const currentRefusal = this.refusalOf(tag)
    if (currentRefusal) return currentRefusal

    const nowMs = this.#clock.monotonicMs()
    const previous = this.#failedHelpers.peek(tag)
    const hasFailedRecently = previous && nowMs - previous.untilMs < crowdTimes.refusal.mostMs
    const failures = hasFailedRecently ? previous.failures + 1 : 1
    const forMs = backOffMs(failures, crowdTimes.refusal)

    this.#failedHelpers.set(tag, { failures, untilMs: nowMs + forMs, isSlow })
    return { tag, forMs, isSlow }
  }

  /** Records that a block was remembered. Its memory is released once no other has followed for `lingerMs`. */
  noteUse(sizeBytes: number): void {
    this.#wasUsed = true
    this.#usedBytes += Math.max(sizeBytes, crowdLimits.blockBytesMin)
    if (!this.#cancelRelease && this.#usedBytes >= crowdLimits.releasedBytesMin) this.#releaseWhenUnused()
  }

  [Symbol.dispose](): void {
    this.#cancelRelease?.()
  }

  #releaseWhenUnused(): void {
    this.#wasUsed = false
    this.#cancelRelease = this.#clock.timer(crowdTimes.lingerMs, () => {
      if (this.#wasUsed) return this.#releaseWhenUnused()

      this.#cancelRelease = undefined
      this.#referrals = new Referrals()
      this.recent.clear()
      this.#usedBytes = 0
    })
  }
}
