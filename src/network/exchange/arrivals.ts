// Who waits for which block of a fetch, and whether anybody wants to have it in the store.
import type { CID } from 'multiformats/cid'
import { Block, keyOfBlock } from '../../core/block.ts'

export type Listener = (block: Block) => void

export interface Awaiting {
  isKept?: boolean | undefined
  /** Called, once, if nobody who is asked now has it. */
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

  /** Each listener gets the CID that it asked for. The same bytes may have been fetched with another codec, which would be misread. */
  tell(block: Block): void {
    const name = keyOfBlock(block.cid)
    const { listeners = [] } = this.#waiting.get(name) ?? {}
    this.#waiting.delete(name)
    for (const { cid, listener } of listeners)
      listener(cid === block.cid ? block : Block.known(cid, block.bytes, block.memory))
  }
}
