// The fetches that run on this machine at the same time. They often want the same blocks, as when a folder writes a new file while
// the machine makes its copy of it. A block that one has asked for is not asked for by another, and all get it when it arrives.
import type { CID } from 'multiformats/cid'
import { type Block, keyOfBlock } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockWriter } from '../../core/ports.ts'
import { exchangeLimits } from './limits.ts'
import type { Wants } from './wants.ts'

export interface Sibling {
  readonly wants: Wants
  /** False while nothing arrives, so that a fetch with a stalled supplier holds up no other. */
  isMoving(): boolean
  readonly unflushed: Unflushed
  /** Never rejects. */
  take(block: Block, from: PeerId): Promise<void>
  /** Wants of it are waiting for a supplier again. */
  wake(): void
}

/** The blocks that a fetch has given to its writer lately, and who sent them. Other fetches may not see them in the store yet. */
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

  /** Never rejects: the next put reports a failure. */
  flush(): Promise<void> {
    return this.#writer.flush().catch(() => {})
  }

  /** Flushes, and forgets what the last call has flushed. */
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

  /** Beyond the limit a fetch offers nothing to others, and waits for none. */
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

  /** Another fetch that has just received and kept the block. */
  keeperOf(cid: CID, to: Sibling): Kept | undefined {
    if (this.#all.size === Number(this.#all.has(to))) return undefined
    const key = keyOfBlock(cid)
    for (const { unflushed } of this.#all) {
      const from = unflushed === to.unflushed ? undefined : unflushed.senderOf(key)
      if (from) return { keeper: unflushed, from }
    }
    return undefined
  }

  /** Passes a verified block to the others that want it. */
  share(block: Block, from: PeerId): Promise<void>[] {
    const key = this.#all.size > 0 ? keyOfBlock(block.cid) : ''
    const takers = [...this.#all].filter(({ wants }) => wants.has(key))
    const lasting = takers.length > 0 ? block.lasting() : block
    return takers.map((other) => other.take(lasting, from))
  }

  /** A supplier has not sent this block. */
  missed(cid: CID): void {
    if (this.#all.size > 1) for (const other of this.#all) if (other.wants.resume(cid)) other.wake()
  }

  /** Lets a fetch ask for those blocks itself that no other is bringing any more. */
  review(one: Sibling): void {
    const stranded = one.wants.awaited().filter((cid) => !this.isComing(cid, one))
    for (const cid of stranded) one.wants.resume(cid)
    if (stranded.length > 0) one.wake()
  }
}
