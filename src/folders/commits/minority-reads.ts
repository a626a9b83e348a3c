// Serves reads of a bucket when a majority cannot confirm its latest state. The bucket's *register* is the record that
// lists each writer's last commit. A normal read gets it from a majority; these reads use this machine's replica of it.
// They merge only commits that consensus has chosen, so they never affect the order of writes. However, a write in
// progress can be visible to one read and not to the next.
import * as quorumAdvice from '../../advice/quorum.ts'
import { abortable, withDeadline } from '../../base/abort.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { advise } from '../../base/suggestions.ts'
import { RecordsError } from '../../content/records/errors.ts'
import type { Found } from '../../content/records/types.ts'
import { readPolicyOf } from '../objects/read-policy.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import { commitTimes } from './limits.ts'
import type { OrderedView, OrderedViewDeps } from './ordered-view.ts'
import { registerPrefix } from './register.ts'
import { registerIn } from './register-record.ts'

/** `acknowledged`: the state has every acknowledged write. `local`: it is the latest that this machine can get. */
export type Consistency = 'linearizable' | 'acknowledged' | 'local'

export class MinorityReads {
  readonly #deps: OrderedViewDeps
  readonly #folder: OpenFolder
  readonly #view: OrderedView
  /** The last attempt to merge a version of the register. Reads share it, and do not repeat a failed one at once. */
  #attempt: { version: string; untilMs: number; isMerged: Promise<boolean> } | undefined

  constructor(deps: OrderedViewDeps, folder: OpenFolder, view: OrderedView) {
    this.#deps = deps
    this.#folder = folder
    this.#view = view
  }

  /** Brings the state as up to date as the folder's read policy requires. Throws QUORUM_UNAVAILABLE. */
  async sync(signal: AbortSignal): Promise<Consistency> {
    // If a majority is known to be missing, try the local replica before asking for one.
    const lacksMajority = !this.#deps.records.votes.hasMajority(registerPrefix + this.#view.id)
    if (lacksMajority) {
      const consistency = await this.#withoutMajority(signal)
      if (consistency) return consistency
    }

    try {
      await this.#view.sync(signal)
      return 'linearizable'
    } catch (error) {
      if (codeOf(error) !== 'QUORUM_UNAVAILABLE') throw error

      // Fall back to the local replica, unless that was tried above.
      if (!lacksMajority) {
        const consistency = await this.#withoutMajority(signal)
        if (consistency) return consistency
      }

      const why = advise`${sentenceOf(error)}. ${quorumAdvice.allowMinorityReads(this.#folder.options.name)}`
      throw new RecordsError('QUORUM_UNAVAILABLE', why, { retryable: true, cause: error })
    }
  }

  /** Merges what this machine's replica of the register lists. Undefined if the read policy demands more than that. */
  async #withoutMajority(signal: AbortSignal): Promise<Consistency | undefined> {
    const replica = this.#deps.records.votes.readAlone(registerPrefix + this.#view.id)

    // If this machine is one of two voters, its replica may be known to list every acknowledged write.
    let consistency: Consistency = 'local'
    if (replica.hasAllAcknowledged) {
      const isMerged = await abortable(this.#merge(replica), signal)
      if (isMerged) consistency = 'acknowledged'
    }

    if (consistency === 'local') {
      const policy = await readPolicyOf(this.#folder, { signal })
      if (policy === 'strict') return undefined

      // The policy accepts a state that may lack writes, so the read goes on even if this merge fails.
      await abortable(this.#merge(replica), signal)
    }

    // Fail if the folder has been removed or replaced. If finding that out needs a majority too, the read goes on.
    await this.#deps.requireCurrent(this.#folder, signal).catch((error: unknown) => {
      if (codeOf(error) !== 'QUORUM_UNAVAILABLE') throw error
    })
    return consistency
  }

  /** Merges the commits that a register lists into the folder's state. Resolves to false if that fails. */
  #merge(replica: Found): Promise<boolean> {
    const { clock, log, stopped } = this.#deps
    const version = replica.context
    const nowMs = clock.monotonicMs()
    const register = registerIn(this.#deps, replica)

    if (this.#view.includes(register)) return Promise.resolve(true)
    if (this.#attempt?.version === version && nowMs < this.#attempt.untilMs) return this.#attempt.isMerged

    const merge = (signal: AbortSignal): Promise<void> => this.#view.catchUp(register, signal)
    const isMerged = withDeadline(clock, commitTimes.minorityMergeMs, 'merging', merge, { signal: stopped }).then(
      () => true,
      (error: unknown) => {
        log.debug(
          `the last commits of '${this.#folder.options.name}' could not be merged on this machine: ${sentenceOf(error)}`,
        )
        return false
      },
    )

    this.#attempt = { version, untilMs: nowMs + commitTimes.minorityRetryMs, isMerged }
    return isMerged
  }
}
