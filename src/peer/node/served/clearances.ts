// Keeps a new pin or link from making a withheld block public merely by linking to it. Such a block needs a *clearance*: its
// bytes have been written for a pin, by this machine's user or by the peer that sent them, or a request has named its
// CID. A clearance serves nothing by itself, and ends when it is used or the process does.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { impliedBytes, keyOfBlock } from '../../../core/block.ts'
import { type WalkDeps, walkBlocks } from '../../../core/walk.ts'

interface ClearancesDeps {
  walking: WalkDeps
  /** False if `isWithheld` is false for every block. */
  withholdsAny(): boolean
  isWithheld(cid: CID): boolean
  /** A rule denies this very block, so no pin serves it or leads through it. */
  isNamedByRule(cid: CID): boolean
  /** The block was below a link or pin of this peer, and so is not just a stranger's node in the cache. */
  isOwn(cid: CID): boolean
  /** Whether a public root has this node. */
  covers(node: CID): boolean
  prepared(): Promise<void> | undefined
}

export class Clearances {
  readonly #deps: ClearancesDeps
  /** By `keyOfBlock`. */
  readonly #cleared = new Set<string>()

  constructor(deps: ClearancesDeps) {
    this.#deps = deps
  }

  /** Whether a pin would have to get this block from somebody, because it may not use the stored one. */
  readonly isLacking = (cid: CID): boolean => {
    const { withholdsAny, isWithheld, isNamedByRule } = this.#deps
    if (!withholdsAny() || impliedBytes(cid) || this.#cleared.has(keyOfBlock(cid))) return false

    return isWithheld(cid) && !isNamedByRule(cid)
  }

  noteSupplied(cid: CID): void {
    if (this.isLacking(cid)) this.#cleared.add(keyOfBlock(cid))
  }

  end(cid: CID): void {
    if (this.#cleared.size > 0) this.#cleared.delete(keyOfBlock(cid))
  }

  /**
   * For a CID that a request to pin has named itself, with the `way` from there to the `target` of its path. It clears
   * nothing below a root that was never this peer's own.
   */
  async vouchFor(root: CID, { way, target, signal }: Abortable & { way: readonly CID[]; target: CID }): Promise<void> {
    const { walking, withholdsAny, isOwn, isNamedByRule, prepared } = this.#deps
    await prepared()
    if (!withholdsAny() || this.#isPublic(root)) return
    if (!isOwn(root)) return this.noteSupplied(root)
    if (way.some(isNamedByRule)) return

    for (const cid of way) this.noteSupplied(cid)
    const skips = (node: CID): boolean => isNamedByRule(node) || this.#isPublic(node)
    await walkBlocks(walking, target, (cid) => void this.noteSupplied(cid), { skips, signal })
  }

  /** The blocks below a stored root that lack a clearance. It reads only the nodes that no public root has. */
  async lackingBelow(root: CID, { signal }: Abortable): Promise<CID[]> {
    const { walking, withholdsAny, isNamedByRule, prepared } = this.#deps
    await prepared()
    if (!withholdsAny()) return []

    const lacking = new Map<string, CID>()
    const denied: CID[] = []
    const note = (cid: CID): undefined => {
      if (this.isLacking(cid)) lacking.set(keyOfBlock(cid), cid)
    }
    const skips = (node: CID): boolean => {
      if (!isNamedByRule(node)) return this.#isPublic(node)

      denied.push(node)
      return true
    }
    await walkBlocks(walking, root, note, { skips, signal })

    // Adding denied content again must not clear its parts for a later pin.
    for (const node of denied)
      if (this.#cleared.size > 0) await walkBlocks(walking, node, (cid) => void this.end(cid), { signal })

    return [...lacking.values()]
  }

  #isPublic(node: CID): boolean {
    return this.#deps.covers(node) && !this.#deps.isWithheld(node)
  }
}
