// A supplier: one peer that a fetch takes blocks from, whichever protocol it speaks. Bytes come unverified.
import type { CID } from 'multiformats/cid'
import type { LentMemory } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'

export interface Presence {
  cid: CID
  /** Undefined if the peer does not have the block. */
  sizeBytes: number | undefined
}

/** What a supplier reports. `bytes` undefined: the peer says that it does not have the block. */
export interface SupplierEvents {
  onAnswer(cid: CID, bytes: Uint8Array | undefined, memory?: LentMemory): Promise<void> | void
  /** Answers to queries, in order. */
  onPresence?(answers: Presence[]): void
  /** Where the bytes of a block are to go, if not into memory of their own. */
  lend?(cid: CID, sizeBytes: number): LentMemory | undefined
  /** Part of an answer has come. */
  onBytes?(bytes: number): void
  /** What has come was no answer: a block that nobody asked for, or one that is not what it should be. */
  onNoise?(): void
  /** It will answer no more; wants that it left open are to be asked of others. */
  onGone(reason: unknown): void
}

export interface Supplier {
  readonly peer: PeerId
  /** Asks for blocks; each is answered once, or the supplier goes. */
  ask(cids: CID[]): void
  /** Asks whether it has blocks; each query is answered once, in order. Absent if the protocol does not promise that. */
  query?(cids: CID[]): void
  /** Withdraws everything and lets go of the stream. */
  close(): void
}
