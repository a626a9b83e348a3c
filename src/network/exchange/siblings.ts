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
  #now = new Map<string, PeerId>()
  #before = new Map<string, PeerId>()
  #isFlushing = false

  constructor(writer: Pick<BlockWriter, 'flush'>) {
    this.#writer = writer
  }

  add(cid: CID, from: PeerId): void {
    this.#now.set(keyOfBlock(cid), from)
  }

  senderOf(key: string): PeerId | undefined {
    return this.#now.get(key) ?? this.#before.get(key)
  }

  /** Flushes the writer. Never rejects, since the writer's next `put` reports a failure. */
  flush(): Promise<void> {
    return this.#writer.flush().catch(handledElsewhere)
  }

  /** Flushes, and forgets the blocks that the previous call flushed. */
  async advance(): Promise<void> {
    if (this.#isFlushing) return await this.flush()
    this.#before = this.#now
    this.#now = new Map()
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
  join(one: Sibling): void {
    if (this.#all.size < exchangeLimits.siblingsMax) this.#all.add(one)
  }

  leave(one: Sibling): void {
    if (this.#all.delete(one)) for (const other of this.#all) this.review(other)
  }

  /** True if another fetch has asked for the block, and is expected to get it. */
  isComing(cid: CID, to: Sibling): boolean {
    if (this.#all.size < 2 || !this.#all.has(to)) return false
    const key = keyOfBlock(cid)
    for (const other of this.#all) if (other !== to && other.wants.isOut(key) && other.isMoving()) return true
    return false
  }

  /** Finds a fetch other than `to` that has just stored the block. Returns its `Unflushed` and the block's sender. */
  keeperOf(cid: CID, to: Sibling): Kept | undefined {
    if (this.#all.size === Number(this.#all.has(to))) return undefined
    const key = keyOfBlock(cid)
    for (const { unflushed } of this.#all) {
      const from = unflushed === to.unflushed ? undefined : unflushed.senderOf(key)
      if (from) return { keeper: unflushed, from }
    }
    return undefined
  }

  /** Passes a verified block to every fetch that still wants it. */
  share(block: Block, from: PeerId): Promise<void>[] {
    const key = this.#all.size > 0 ? keyOfBlock(block.cid) : ''
    const takers = [...this.#all].filter(({ wants }) => wants.has(key))
    const lasting = takers.length > 0 ? block.lasting() : block
    return takers.map((other) => other.take(lasting, from))
  }

  /** Called when a supplier lacks a block. Fetches that were waiting for it now request it themselves. */
  missed(cid: CID): void {
    if (this.#all.size > 1) for (const other of this.#all) if (other.wants.resume(cid)) other.wake()
  }

  /** Requeues the blocks that a fetch awaits from other fetches, if none is expected to receive them any more. */
  review(one: Sibling): void {
    const stranded = one.wants.awaited().filter((cid) => !this.isComing(cid, one))
    for (const cid of stranded) one.wants.resume(cid)
    if (stranded.length > 0) one.wake()
  }
}
