// The listeners that wait for each block of a fetch, and whether any of them needs the block to be stored.
import type { CID } from 'multiformats/cid'
import { Block, keyOfBlock } from '../../core/block.ts'

export type Listener = (block: Block) => void

export interface Awaiting {
  /** Whether the block must be written to the store. True by default. */
  isKept?: boolean | undefined
  /** Called once if none of the current suppliers has the block. */
  onLacking?: (() => void) | undefined
  /** Called instead of the listener if the block will never arrive. */
  onWithheld?: (() => void) | undefined
}

interface Waiting {
  /** The `onLacking` callbacks that have not been called. */
  onLacking: (() => void)[]
  listeners: { cid: CID; listener: Listener; onWithheld: Awaiting['onWithheld'] }[]
  isKept: boolean
}

export class Arrivals {
  readonly #waiting = new Map<string, Waiting>()

  add(cid: CID, listener: Listener, { isKept = true, onLacking, onWithheld }: Awaiting): void {
    const key = keyOfBlock(cid)
    const waiting = this.#waiting.get(key) ?? { onLacking: [], listeners: [], isKept: false }
    waiting.listeners.push({ cid, listener, onWithheld })
    if (onLacking) waiting.onLacking.push(onLacking)
    waiting.isKept ||= isKept
    this.#waiting.set(key, waiting)
  }

  isKept(cid: CID): boolean {
    return this.#waiting.get(keyOfBlock(cid))?.isKept ?? false
  }

  /** Tells those who wait for a block that no current supplier has it. They remain listeners. */
  lacking(cid: CID): void {
    const waiting = this.#waiting.get(keyOfBlock(cid))
    if (!waiting) return
    for (const onLacking of waiting.onLacking.splice(0)) onLacking()
  }

  /** Ends the waiting for a block that will never arrive. */
  withheld(cid: CID): void {
    const key = keyOfBlock(cid)
    const listeners = this.#waiting.get(key)?.listeners ?? []
    this.#waiting.delete(key)

    for (const { onWithheld } of listeners) onWithheld?.()
  }

  /**
   * Passes a block to its listeners, each under the CID that it asked for. Blocks are matched by hash alone, so the
   * fetched CID may name another codec, with which a listener would decode the bytes wrongly.
   */
  deliver(block: Block): void {
    const key = keyOfBlock(block.cid)
    const waiting = this.#waiting.get(key)
    if (!waiting) return
    this.#waiting.delete(key)

    for (const { cid, listener } of waiting.listeners) {
      const asRequested = cid === block.cid ? block : Block.known(cid, block.bytes, block.memory)
      listener(asRequested)
    }
  }
}
