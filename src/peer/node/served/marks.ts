// The blocks that an open peer withholds although it has them: those of links, and those of pins that have ended. A mark
// outlasts its link or pin, and goes when its block has been collected. The nodes of replaced versions are noted in the
// same way, but stay served. Each row has the block's CID first.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { impliedBytes } from '../../../core/block.ts'
import { type BufferedRows, rowOfBlock } from './rows.ts'
import type { Mark } from './verdict.ts'

type Kind = Mark | 'replaced'

export class Marks {
  readonly #prefixes: Record<Kind, string> = { link: '', ended: 'ended/', replaced: 'replaced/' }
  readonly #rows: Record<Kind, BufferedRows>
  /** A peer without marks of a kind pays nothing for them. */
  readonly #mayHave: Record<Kind, boolean>

  /** Marks of pins are in the rows of the index, so that a root's removal and its marks become durable together. */
  constructor({ links, index }: { links: BufferedRows; index: BufferedRows }) {
    this.#rows = { link: links, ended: index, replaced: index }
    this.#mayHave = { link: this.#hasRows('link'), ended: this.#hasRows('ended'), replaced: this.#hasRows('replaced') }
  }

  get isEmpty(): boolean {
    return !this.#mayHave.link && !this.#mayHave.ended
  }

  of(cid: CID): Mark | undefined {
    if (this.#has('link', cid)) return 'link'
    return this.#has('ended', cid) ? 'ended' : undefined
  }

  /** Whether the block was below a link or pin of this peer. */
  wasOwn(cid: CID): boolean {
    return this.of(cid) !== undefined || this.#has('replaced', cid)
  }

  /** From now on, the block of a link is withheld only like that of a removed pin. */
  weaken(cid: CID): void {
    if (!this.#has('link', cid)) return

    this.add('ended', cid)
    this.#rows.link.set(this.#rowOf('link', cid), undefined)
  }

  add(mark: Kind, cid: CID): void {
    // Whoever has such a CID has its bytes.
    if (impliedBytes(cid) || this.#has(mark, cid)) return

    this.#mayHave[mark] = true
    this.#rows[mark].set(this.#rowOf(mark, cid), cid.bytes)
  }

  /** For a block that is public again. The mark of a link stays, and applies again when no public root has the block. */
  lift(cid: CID): void {
    if (this.#has('ended', cid)) this.#rows.ended.set(this.#rowOf('ended', cid), undefined)
  }

  async forgetCollected(isStored: (cid: CID) => boolean, clock: Clock, options: Abortable): Promise<void> {
    const breaks = new Breaks(clock)

    for (const mark of ['link', 'ended', 'replaced'] as const) {
      for (const [row, value] of this.#rows[mark].below(this.#prefixes[mark])) {
        if (!isStored(CID.decodeFirst(value)[0])) this.#rows[mark].set(row, undefined)
        await breaks.due(options)
      }
      this.#mayHave[mark] = this.#hasRows(mark)
    }
  }

  #has(mark: Kind, cid: CID): boolean {
    return this.#mayHave[mark] && this.#rows[mark].get(this.#rowOf(mark, cid)) !== undefined
  }

  #hasRows(mark: Kind): boolean {
    return this.#rows[mark].below(this.#prefixes[mark]).some(() => true)
  }

  #rowOf(mark: Kind, cid: CID): string {
    return this.#prefixes[mark] + rowOfBlock(cid)
  }
}
