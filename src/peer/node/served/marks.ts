// The blocks that an open peer withholds although it has them: those of links, and those of pins that have ended. A mark
// outlasts its link or pin, and goes when its block has been collected. Each row has the block's CID first.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { impliedBytes } from '../../../core/block.ts'
import { type BufferedRows, rowOfBlock } from './rows.ts'
import type { Mark } from './verdict.ts'

export class Marks {
  readonly #prefixes: Record<Mark, string> = { link: '', ended: 'ended/' }
  readonly #rows: Record<Mark, BufferedRows>
  /** A peer without marks of a kind pays nothing for them. */
  readonly #mayHave: Record<Mark, boolean>

  /** `ended` are the rows of the index, so that a root's removal and its marks become durable together. */
  constructor(rows: Record<Mark, BufferedRows>) {
    this.#rows = rows
    this.#mayHave = { link: this.#hasRows('link'), ended: this.#hasRows('ended') }
  }

  get isEmpty(): boolean {
    return !this.#mayHave.link && !this.#mayHave.ended
  }

  of(cid: CID): Mark | undefined {
    if (this.#has('link', cid)) return 'link'
    return this.#has('ended', cid) ? 'ended' : undefined
  }

  add(mark: Mark, cid: CID): void {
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

    for (const mark of ['link', 'ended'] as const) {
      for (const [row, value] of this.#rows[mark].below(this.#prefixes[mark])) {
        if (!isStored(CID.decodeFirst(value)[0])) this.#rows[mark].set(row, undefined)
        await breaks.due(options)
      }
      this.#mayHave[mark] = this.#hasRows(mark)
    }
  }

  #has(mark: Mark, cid: CID): boolean {
    return this.#mayHave[mark] && this.#rows[mark].get(this.#rowOf(mark, cid)) !== undefined
  }

  #hasRows(mark: Mark): boolean {
    return this.#rows[mark].below(this.#prefixes[mark]).some(() => true)
  }

  #rowOf(mark: Mark, cid: CID): string {
    return this.#prefixes[mark] + rowOfBlock(cid)
  }
}
