// Guesses where a deleted directory was moved, from where most of its entries have gone. If `a/1` and `a/2` turn up as
// `b/1` and `b/2`, they vote for `b` as the new path of `a`.
import { Lru } from '../../../../base/lru.ts'
import { nameOf, parentOf } from '../../index/file-index.ts'
import { diskLimits } from '../../limits.ts'

/**
 * Only the leading target is kept (the Boyer-Moore majority vote). A vote for it raises its lead, and any other vote
 * lowers it. Once the lead is 0, the next vote sets a new leader. A target with a majority always leads in the end.
 */
interface Leader {
  /** Undefined stands for the entries that were deleted or got another name. */
  to: string | undefined
  lead: number
}

export class DirectoryVotes {
  readonly #leaders = new Lru<string, Leader>(diskLimits.originsKept)

  /** Counts the vote of the entry that was at `from`. `target` is its new path, if it has one. */
  add(from: string, target: string | undefined): void {
    const keepsName = target !== undefined && nameOf(target) === nameOf(from)
    const to = keepsName ? parentOf(target) : undefined

    const directory = parentOf(from)
    const leader = this.#leaders.get(directory)
    if (!leader?.lead) this.#leaders.set(directory, { to, lead: 1 })
    else if (leader.to === to) this.#leaders.set(directory, { to, lead: leader.lead + 1 })
    else this.#leaders.set(directory, { to: leader.to, lead: leader.lead - 1 })
  }

  /** Returns the directory's leading target, if there is one, and forgets its votes. */
  takeWinner(directory: string): string | undefined {
    const leader = this.#leaders.get(directory)
    this.#leaders.delete(directory)
    return leader?.lead ? leader.to : undefined
  }
}
