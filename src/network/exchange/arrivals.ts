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
  impatient: (() => void)[]
  listeners: { cid: CID; listener: Listener }[]
  isKept: boolean
}

export class Arrivals {
  readonly #waiting = new Map<string, Waiting>()

  add(cid: CID, listener: Listener, { isKept = true, onLacking }: Awaiting): void {
    const name = keyOfBlock(cid)
    const waiting = this.#waiting.get(name) ?? { impatient: [], listeners: [], isKept: false }
    waiting.listeners.push({ cid, listener })
    if (onLacking) waiting.impatient.push(onLacking)
    waiting.isKept ||= isKept
    this.#waiting.set(name, waiting)
  }

  isKept(cid: CID): boolean {
    return this.#waiting.get(keyOfBlock(cid))?.isKept ?? false
  }

  lacking(cid: CID): void {
    for (const tell of this.#waiting.get(keyOfBlock(cid))?.impatient.splice(0) ?? []) tell()
  }

  /**
   * Passes a block to its listeners, each under the CID that it asked for. Blocks are matched by hash alone, so the
   * fetched CID may name another codec, with which a listener would decode the bytes wrongly.
   */
  deliver(block: Block): void {
    const name = keyOfBlock(block.cid)
    const { listeners = [] } = this.#waiting.get(name) ?? {}
    this.#waiting.delete(name)
    for (const { cid, listener } of listeners)
      listener(cid === block.cid ? block : Block.known(cid, block.bytes, block.memory))
  }
}
