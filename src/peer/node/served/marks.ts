// The blocks that an open peer withholds although it has them: those of links, of pins that have ended, and of pins that
// the rules have not seen. A mark outlasts its link or pin, and goes when its block has been collected. The nodes of
// replaced versions are noted in the same way, but stay served. Each row has the block's CID first.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { impliedBytes } from '../../../core/block.ts'
import { type BufferedRows, rowOfBlock } from './rows.ts'
import type { Mark } from './verdict.ts'

type Kind = Mark | 'replaced'

const prefixes: Record<Kind, string> = { link: '', ended: 'ended/', unchecked: 'unchecked/', replaced: 'replaced/' }
const kinds = Object.keys(prefixes) as Kind[]

export class Marks {
  readonly #rows: Record<Kind, BufferedRows>
  /** A peer without marks of a kind pays nothing for them. */
  readonly #mayHave = { link: false, ended: false, unchecked: false, replaced: false }

  /** Marks of pins are in the rows of the index, so that a root's removal and its marks become durable together. */
  constructor({ links, index }: { links: BufferedRows; index: BufferedRows }) {
    this.#rows = { link: links, ended: index, unchecked: index, replaced: index }
    for (const mark of kinds) this.#mayHave[mark] = this.#hasRows(mark)
  }

  /** Whether `of` is undefined for every block. */
  get isEmpty(): boolean {
    return !this.#mayHave.link && !this.#mayHave.ended
  }

  of(cid: CID): Exclude<Mark, 'unchecked'> | undefined {
    if (this.#has('link', cid)) return 'link'
    return this.#has('ended', cid) ? 'ended' : undefined
  }

  isUnchecked(cid: CID): boolean {
    return this.#has('unchecked', cid)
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

  add(mark: Exclude<Kind, 'unchecked'>, cid: CID): void {
    // Whoever has such a CID has its bytes.
    if (impliedBytes(cid) || this.#has(mark, cid)) return

    this.#mayHave[mark] = true
    this.#rows[mark].set(this.#rowOf(mark, cid), cid.bytes)
  }

  /** Call it before the block is committed. No crash then leaves the block without its mark. */
  async addUnchecked(cid: CID): Promise<void> {
    if (this.isUnchecked(cid)) return

    this.#mayHave.unchecked = true
    await this.#rows.unchecked.setAhead(this.#rowOf('unchecked', cid), cid.bytes)
  }

  /** For a block that is public again. The mark of a link stays, and applies again when no public root has the block. */
  lift(cid: CID): void {
    for (const mark of ['ended', 'unchecked'] as const)
      if (this.#has(mark, cid)) this.#rows[mark].set(this.#rowOf(mark, cid), undefined)
  }

  async forgetCollected(isStored: (cid: CID, mark: Kind) => boolean, clock: Clock, options: Abortable): Promise<void> {
    const breaks = new Breaks(clock)

    for (const mark of kinds) {
      for (const [row, value] of this.#rows[mark].below(prefixes[mark])) {
        if (!isStored(CID.decodeFirst(value)[0], mark)) this.#rows[mark].set(row, undefined)
        await breaks.due(options)
      }
      this.#mayHave[mark] = this.#hasRows(mark)
    }
  }

  #has(mark: Kind, cid: CID): boolean {
    return this.#mayHave[mark] && this.#rows[mark].get(this.#rowOf(mark, cid)) !== undefined
  }

  #hasRows(mark: Kind): boolean {
    return this.#rows[mark].below(prefixes[mark]).some(() => true)
  }

  #rowOf(mark: Kind, cid: CID): string {
    return prefixes[mark] + rowOfBlock(cid)
  }
}
