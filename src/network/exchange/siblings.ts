// Shares blocks between the fetches that run on this machine at the same time, here called siblings. They often want
// the same blocks, as when a folder writes a new file while the machine replicates it. Normally only one fetch requests
// a block, and all that want it receive it.
import type { CID } from 'multiformats/cid'
import { handledElsewhere } from '../../base/failures.ts'
import { type Block, keyOfBlock } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockWriter } from '../../core/ports.ts'
import { exchangeLimits } from './limits.ts'
import type { Wants } from './wants.ts'

export interface Sibling {
  readonly wants: Wants
  /** Whether this fetch has recently received data. Other fetches do not wait for the blocks of a stalled one. */
  isMoving(): boolean
  readonly unflushed: Unflushed
  /** Accepts a block that another fetch has received. Never rejects. */
  take(block: Block, from: PeerId): Promise<void>
  /** Called when some of this fetch's wants have returned to its queue. */
  wake(): void
}

/** The blocks that a fetch has recently written, with their senders. They may not be visible in the store yet. */
export class Unflushed {
  readonly #writer: Pick<BlockWriter, 'flush'>
  /** Written since the last `advance`, and between the two last calls of it. */
  #recent = new Map<string, PeerId>()
  #older = new Map<string, PeerId>()
  #isFlushing = false

  constructor(writer: Pick<BlockWriter, 'flush'>) {
    this.#writer = writer
  }

  add(cid: CID, from: PeerId): void {
    this.#recent.set(keyOfBlock(cid), from)
  }

  senderOf(key: string): PeerId | undefined {
    return this.#recent.get(key) ?? this.#older.get(key)
  }

  /** Flushes the writer. Never rejects, since the writer's next `put` reports a failure. */
  flush(): Promise<void> {
    return this.#writer.flush().catch(handledElsewhere)
  }

  /** Flushes, and forgets the blocks that the previous call flushed. */
  async advance(): Promise<void> {
    if (this.#isFlushing) return await this.flush()

    this.#older = this.#recent
    this.#recent = new Map()

    this.#isFlushing = true
    await this.flush()
    this.#isFlushing = false
  }
}

export interface Kept {
  keeper: Unflushed
  from: PeerId
}

export class Siblings {
  readonly #all = new Set<Sibling>()

  /** Registers a fetch. Beyond `siblingsMax` it is left out, and requests all its blocks itself. */
  join(sibling: Sibling): void {
    if (this.#all.size < exchangeLimits.siblingsMax) this.#all.add(sibling)
  }

  leave(sibling: Sibling): void {
    const wasRegistered = this.#all.delete(sibling)
    if (!wasRegistered) return
    for (const other of this.#all) this.review(other)
  }

  /** True if another fetch has asked for the block, and is expected to get it. */
  isComing(cid: CID, asker: Sibling): boolean {
    if (this.#all.size < 2 || !this.#all.has(asker)) return false

    const key = keyOfBlock(cid)
    for (const other of this.#all) {
      if (other !== asker && other.wants.isOut(key) && other.isMoving()) return true
    }
    return false
  }

  /** Finds another fetch that has just stored the block. Returns its `Unflushed` and the block's sender. */
  keeperOf(cid: CID, asker: Sibling): Kept | undefined {
    const otherCount = this.#all.has(asker) ? this.#all.size - 1 : this.#all.size
    if (otherCount === 0) return undefined

    const key = keyOfBlock(cid)
    for (const { unflushed } of this.#all) {
      if (unflushed === asker.unflushed) continue
      const from = unflushed.senderOf(key)
      if (from) return { keeper: unflushed, from }
    }
    return undefined
  }

  /** Passes a verified block to every fetch that still wants it. */
  share(block: Block, from: PeerId): Promise<void>[] {
    if (this.#all.size === 0) return []

    const key = keyOfBlock(block.cid)
    const takers = [...this.#all].filter(({ wants }) => wants.has(key))
    if (takers.length === 0) return []

    const lasting = block.lasting()
    return takers.map((other) => other.take(lasting, from))
  }

  /** Called when a supplier lacks a block. Fetches that were waiting for it now request it themselves. */
  missed(cid: CID): void {
    if (this.#all.size < 2) return
    for (const other of this.#all) {
      const wasWaiting = other.wants.resume(cid)
      if (wasWaiting) other.wake()
    }
  }

  /** Requeues the blocks that a fetch awaits from other fetches, if none is expected to receive them any more. */
  review(sibling: Sibling): void {
    const stranded = sibling.wants.awaited().filter((cid) => !this.isComing(cid, sibling))
    for (const cid of stranded) sibling.wants.resume(cid)
    if (stranded.length > 0) sibling.wake()
  }
}
