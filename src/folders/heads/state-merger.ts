// Fetches other machines' states of a folder, and merges them into this machine's. If the state that a machine has
// announced cannot be fetched, there are two fallbacks in the folder's replication:
// - *kept* states are those that its pins and groups name;
// - *held* states are the last ones that its holders have received completely, which may be older.
import type { CID } from 'multiformats/cid'
import { SharedWork, withDeadline } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import { loggedUnlessAborted } from '../../base/failures.ts'
import { acceptPartial, Inconclusive } from '../../core/inconclusive.ts'
import { FoldersError } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import type { Head } from '../registry/records.ts'
import type { HeadReader } from './head-reader.ts'
import { hasLeft, isAway } from './head-status.ts'
import type { MergeProgress } from './merge-progress.ts'
import type { Deps, Folder } from './subscriber-deps.ts'

interface Parts {
  /** All IDs under which the folder has been shared. */
  ids: ReadonlySet<string>
  progress: MergeProgress
  reader: HeadReader
}

export class StateMerger {
  readonly #deps: Deps
  readonly #folder: Folder
  readonly #parts: Parts
  /** Merges in progress, by state. */
  readonly #runningMerges = new Map<string, SharedWork<void>>()
  /** When `mergeKept` last ran. */
  #keptMergedAtMs = Number.NEGATIVE_INFINITY

  constructor(deps: Deps, folder: Folder, parts: Parts) {
    this.#deps = deps
    this.#folder = folder
    this.#parts = parts
  }

  /** Merges a state. Callers that ask for the same state at the same time share one merge. */
  merge(root: CID, signal: AbortSignal): Promise<void> {
    const key = root.toString()
    const running = this.#runningMerges.get(key)
    const isRunning = running !== undefined && !running.isOver
    const work = isRunning ? running : new SharedWork((signal) => this.#folder.state.join(root, { signal }))
    this.#runningMerges.set(key, work)

    return work.wait({ signal }).finally(() => {
      if (work.isOver && this.#runningMerges.get(key) === work) this.#runningMerges.delete(key)
    })
  }

  /** Merges a state, and returns false if that fails. The search for an offline machine's state is cut short. */
  tryMerge(root: CID, { isAway, signal }: { isAway: boolean; signal: AbortSignal }): Promise<boolean> {
    const { clock, log } = this.#deps
    const { state, options } = this.#folder
    const merge = (signal: AbortSignal): Promise<void> => this.merge(root, signal)

    // A long search for an offline machine's state is worthwhile only if this machine has no state at all, and the
    // listing of heads was conclusive.
    const isBrief = isAway && (state.cid || this.#parts.reader.doubt)
    const merging = isBrief
      ? withDeadline(clock, folderLimits.absentHeadMs, 'fetching a state', merge, { signal })
      : merge(signal)

    return merging.then(
      () => true,
      (error: unknown) => {
        signal.throwIfAborted()
        log.debug(`a state of the folder ${options.name} cannot be fetched: ${sentenceOf(error)}`)
        return false
      },
    )
  }

  /** Merges the held and kept states for a catch-up. Throws if states exist, but none has arrived. */
  async catchUpFromKept(heads: readonly Head[], signal: AbortSignal): Promise<void> {
    const { state, options } = this.#folder
    const kept = await this.#deps.records.replicatedStates(this.#parts.ids, { signal }).then(acceptPartial, () => [])
    const held = await this.#heldStates(signal)
    for (const root of [...held, ...kept]) await this.tryMerge(root, { isAway: true, signal })

    const isEmptyEverywhere = heads.length === 0 && kept.length === 0
    if (state.cid || isEmptyEverywhere) return

    if (this.#parts.reader.doubt) throw this.#parts.reader.doubt
    const why = `no machine that has the file list of the folder '${options.name}' can be reached`
    throw new FoldersError('FOLDER_PAUSED', why, { retryable: true })
  }

  /** False if it is certain that no member keeps a state of the folder. */
  async mayBeKept(signal: AbortSignal): Promise<boolean> {
    const kept = await this.#deps.records.replicatedStates(this.#parts.ids, { signal })
    return kept instanceof Inconclusive || kept.length > 0
  }

  /** The held states. Empty unless an offline machine's newest state is still unmerged. */
  async #heldStates(signal: AbortSignal): Promise<CID[]> {
    const { membership } = this.#deps
    const { state, replication } = this.#folder
    const heads = this.#parts.reader.mergeableHeads()
    const isMissed = heads.some(
      ({ peer, root }) => isAway(membership, peer) && !this.#parts.progress.hasMerged(peer, root),
    )

    // If there is no state here and all writers have left, accept the holders' states even if they are not trusted. As
    // in a restore from a recovery kit, an unsigned state is better than none.
    const isLastResort = !state.cid && heads.every(({ peer }) => hasLeft(membership, peer))
    if (!isMissed) return []
    if (!this.#deps.records.trustsGroups && !isLastResort) return []

    const held = await replication.set
      .heldStates({ signal })
      .catch(loggedUnlessAborted(this.#deps.log, 'read a folder state from its holders', signal))
    return held ?? []
  }

  /** Lets the next `mergeKept` run without the usual pause. */
  allowKeptMergeNow(): void {
    this.#keptMergedAtMs = Number.NEGATIVE_INFINITY
  }

  /** Merges the held and kept states. They survive when a writer is lost or all machines have closed the folder. */
  async mergeKept(signal: AbortSignal): Promise<void> {
    const { records, clock, log } = this.#deps
    // Limit how often this runs: each unavailable state costs a full search, which delays merging new heads.
    if (clock.monotonicMs() - this.#keptMergedAtMs < folderLimits.headsEveryMs) return

    const held = await this.#heldStates(signal)
    const kept = acceptPartial(await records.replicatedStates(this.#parts.ids, { signal }))
    for (const root of [...held, ...kept]) {
      await this.merge(root, signal).catch((error: unknown) => {
        signal.throwIfAborted()
        log.debug(`the folder state that members store cannot be fetched now: ${sentenceOf(error)}`)
      })
    }
    this.#keptMergedAtMs = clock.monotonicMs()
  }
}
