// Moves the registers (each key's consensus state for strict operations) when the layout changes. A new voter copies
// the registers of its partitions from enough previous voters to overlap every majority of them. The previous voters
// answer only after adopting the new layout, so no value can be chosen under the old one afterwards.
// The *layout* is the agreed list of voters, and its *stamp* identifies it.
import { sentenceOf } from '../../../base/errors.ts'
import { eachOf } from '../../../base/parallel.ts'
import type { PeerId } from '../../../core/peer.ts'
import { invalid } from '../errors.ts'
import { strictLimits } from '../limits.ts'
import { expect } from '../sync.ts'
import { blocking, isMet, isVoter, movesOf } from './layout.ts'
import { type LayoutStore, notVoter } from './layout-store.ts'
import type { Registers } from './registers.ts'
import { seemsUp, type VoteDeps } from './vote.ts'

type TransferDeps = VoteDeps & { layouts: LayoutStore; registers: Registers }

interface Progress {
  stamp: string
  /** The previous voters whose registers have been copied completely. */
  copied: Set<PeerId>
  running?: Promise<boolean> | undefined
}

export class Transfer {
  readonly #deps: TransferDeps
  #progress: Progress = { stamp: '', copied: new Set() }

  constructor(deps: TransferDeps) {
    this.#deps = deps
  }

  /**
   * Copies the registers that this member takes over in the layout with this stamp. Returns true once it has all of
   * them. A later call continues where this one stopped.
   */
  fill(stamp: string): Promise<boolean> {
    if (this.#progress.stamp !== stamp) this.#progress = { stamp, copied: new Set() }
    const progress = this.#progress
    progress.running ??= this.#copyFromPreviousVoters(progress).finally(() => {
      progress.running = undefined
    })
    return progress.running
  }

  async #copyFromPreviousVoters({ stamp, copied }: Progress): Promise<boolean> {
    const { layouts, membership, log } = this.#deps
    const { previous, voters } = layouts.require(stamp)
    if (!previous || !isVoter(voters, membership.self, layouts.id)) throw notVoter()

    // A move stands for partitions that pass `from` one set of voters `to` another.
    const moves = movesOf(previous, voters).filter(({ to }) => to.includes(membership.self))
    // `blocking` requires at least half of the voters, which overlaps every majority of them.
    const hasCopiedEnoughOf = (owners: readonly PeerId[]): boolean =>
      isMet(blocking(owners), (peer) => copied.has(peer))
    const isFilled = (): boolean => moves.every(({ from }) => hasCopiedEnoughOf(from))
    if (isFilled()) return true

    const previousOwners = new Set(moves.flatMap(({ from }) => from))
    const sources = [...previousOwners].filter((peer) => !copied.has(peer) && seemsUp(membership, peer))
    const enough = Promise.withResolvers<void>()
    const all = eachOf(sources, strictLimits.concurrency, async (peer) => {
      try {
        await this.#copyFrom(stamp, peer)
        copied.add(peer)
        if (isFilled()) enough.resolve()
      } catch (error) {
        log.debug(`could not copy the state of strict operations from ${peer}: ${sentenceOf(error)}`)
      }
    })

    await Promise.race([all, enough.promise])
    return isFilled()
  }

  async #copyFrom(stamp: string, peer: PeerId): Promise<void> {
    const { peers, registers } = this.#deps
    let after = ''
    for (;;) {
      const answer = await peers.ask(peer, { type: 'registers', stamp, after })
      const { entries, more } = expect(answer, 'registers')
      await Promise.all(entries.map(([key, accepted]) => registers.takeOver(stamp, key, accepted)))
      if (!more) return

      const last = entries.at(-1)?.[0] ?? after
      if (last === after) throw invalid('a page of registers that does not advance')
      after = last
    }
  }
}
