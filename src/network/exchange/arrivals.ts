// The listeners that wait for each block of a fetch, and whether any of them needs the block to be stored.
import type { CID } from 'multiformats/cid'
import { Block, keyOfBlock } from '../../core/block.ts'

export type Listener = (block: Block) => void

export interface Awaiting {
  isKept?: boolean | undefined
  /** Called once if none of the current suppliers has the block. */
  onLacking?: (() => void) | undefined
}

interface Waiting {
  /** The `onLacking` callbacks that have not been called. */
  onLacking: (() => void)[]
  listeners: { cid: CID; listener: Listener }[]
  isKept: boolean
}

export class Arrivals {
  readonly #waiting = new Map<string, Waiting>()

  add(cid: CID, listener: Listener, { isKept = true, onLacking }: Awaiting): void {
    const name = keyOfBlock(cid)
    const waiting = this.#waiting.get(name) ?? { onLacking: [], listeners: [], isKept: false }
    waiting.listeners.push({ cid, listener })
    if (onLacking) waiting.onLacking.push(onLacking)
    waiting.isKept ||= isKept
    this.#waiting.set(name, waiting)
  }

  isKept(cid: CID): boolean {
    return this.#waiting.get(keyOfBlock(cid))?.isKept ?? false
  }

  lacking(cid: CID): void {
    const waiting = this.#waiting.get(keyOfBlock(cid))
    if (!waiting) return
    for (const onLacking of waiting.onLacking.splice(0)) onLacking()
  }

  /**
   * Passes a block to its listeners, each under the CID that it asked for. Blocks are matched by hash alone, so the
   * fetched CID may name another codec, with which a listener would decode the bytes wrongly.
   */
  deliver(block: Block): void {
    const name = keyOfBlock(block.cid)
    const waiting = this.#waiting.get(name)
    if (!waiting) return
    this.#waiting.delete(name)

    for (const { cid, listener } of waiting.listeners) {
      const asRequested = cid === block.cid ? block : Block.known(cid, block.bytes, block.memory)
      listener(asRequested)
    }
  }
}
