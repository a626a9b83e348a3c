// A supplier is one peer from which a fetch gets blocks, over either protocol. It does not verify the bytes.
// It may answer a `share` request with a "referral" to a "helper": another peer that fetches the same blocks.

import type { CID } from 'multiformats/cid'
import type { Block, LentMemory } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Referral, Refusal } from './blocks-protocol.ts'

export interface Presence {
  cid: CID
  /** Undefined if the peer does not have the block. */
  sizeBytes: number | undefined
}

/** A block that a helper (crowd/crowd.ts) has sent in the supplier's place. It is already verified. */
export interface Helped {
  block: Block
  from: PeerId
}

/** The events of a supplier. In `onAnswer`, `bytes` is undefined if the peer lacks the block. */
export interface SupplierEvents {
  onAnswer(cid: CID, bytes: Uint8Array | undefined, memory?: LentMemory, helped?: Helped): Promise<void> | void
  /** Answers the oldest requests, one for each referral, instead of `onAnswer`. Only `share` requests are referred. */
  onReferrals?(referrals: Referral[]): void
  /** A helper is still waiting for the next block itself. */
  onWaiting?(): void
  /** Answers to queries, in order. */
  onPresence?(answers: Presence[]): void
  /** Provides a reusable buffer for an incoming block. Without one, a new buffer is allocated. */
  lend?(cid: CID, sizeBytes: number): LentMemory | undefined
  /** By how many bytes the stream's receive window should now exceed the ordinary one. */
  extraWindowBytes?(): number
  /** Part of an answer has arrived. */
  onBytes?(bytes: number): void
  /** The received bytes were not an answer, but an unrequested or corrupt block. */
  onNoise?(): void
  /** The provider is busy, and has asked to be tried again after this long. */
  onPause?(pauseMs: number): void
  /** The supplier has failed. Its outstanding wants must be requested from others. */
  onGone(reason: unknown): void
}

export interface Supplier {
  readonly peer: PeerId
  /** Requests blocks. Each is answered once, unless `onGone` is called first. */
  ask(cids: CID[]): void
  /**
   * Asks which of these blocks the peer has. `onPresence` gets one answer for each, in order. Absent for Bitswap, which
   * does not guarantee such answers.
   */
  query?(cids: CID[]): void
  /** Cancels all requests and releases the stream. */
  close(): void
}

/** A supplier that speaks the block protocol, and so answers in order. */
export interface Seeder extends Required<Supplier> {
  ask(cids: CID[], question?: 'want' | 'share'): void
  refuse(refusal: Refusal): void
}
