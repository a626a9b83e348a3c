// Serves reads of a bucket when a majority cannot confirm its latest state. Such reads merge only commits that
// consensus has chosen, so they never affect the order of writes. However, a write in progress can be visible to one
// read and not to the next.
import * as quorumAdvice from '../../advice/quorum.ts'
import { abortable, withDeadline } from '../../base/abort.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { RecordsError } from '../../content/records/errors.ts'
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
    // If a majority is known to be missing, try to do without one first. Otherwise do so only after asking has failed.
    const lacksMajority = !this.#deps.records.votes.hasMajority(registerPrefix + this.#view.id)
    const beforeAsking = lacksMajority ? await this.#withoutMajority(signal) : undefined
    if (beforeAsking) return beforeAsking

    try {
      await this.#view.sync(signal)
      return 'linearizable'
    } catch (error) {
      if (codeOf(error) !== 'QUORUM_UNAVAILABLE') throw error

      const afterAsking = lacksMajority ? undefined : await this.#withoutMajority(signal)
      if (afterAsking) return afterAsking

      const why = `${sentenceOf(error)}. ${quorumAdvice.allowMinorityReads(this.#folder.options.name)}`
      throw new RecordsError('QUORUM_UNAVAILABLE', why, { retryable: true, cause: error })
    }
  }

  /** Merges what this machine's replica of the register lists. Undefined if the read policy demands more than that. */
  async #withoutMajority(signal: AbortSignal): Promise<Consistency | undefined> {
    const found = this.#deps.records.votes.readAlone(registerPrefix + this.#view.id)
    const tryMerge = (): Promise<boolean> => abortable(this.#merge(found), signal)

    const isComplete = found.hasAllAcknowledged && (await tryMerge())
    if (!isComplete) {
      const policy = await readPolicyOf(this.#folder, { signal })
      if (policy === 'strict') return undefined

      // The policy accepts a state that may lack writes, so the read goes on even if this merge fails.
      await tryMerge()
    }

    await this.#deps.requireCurrent(this.#folder, signal).catch((error: unknown) => {
      if (codeOf(error) !== 'QUORUM_UNAVAILABLE') throw error
    })
    return isComplete ? 'acknowledged' : 'local'
  }

  /** Merges the commits that a register lists into the folder's state. Resolves to false if that fails. */
  #merge(found: Parameters<typeof registerIn>[1]): Promise<boolean> {
    const { clock, log, stopped } = this.#deps
    const version = found.context
    const nowMs = clock.monotonicMs()
    const register = registerIn(this.#deps, found)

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
