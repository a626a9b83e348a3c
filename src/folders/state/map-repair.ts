// Repairs the maps (the trees of names) of open folders after the store has lost blocks. Missing nodes are fetched from
// other members. If every member is online and none has them, the folder could neither be edited nor merged again, so
// it starts over from another state.

import type { CID } from 'multiformats/cid'
import { backOffMs } from '../../base/backoff.ts'
import { logged, loggedUnlessAborted } from '../../base/failures.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { linksOf } from '../../content/files/unixfs/links.ts'
import { type Block, codecs } from '../../core/block.ts'
import { acceptPartial } from '../../core/inconclusive.ts'
import { times } from '../../core/times.ts'
import { walkBlocks } from '../../core/walk.ts'
import { currentLinksOf } from '../map/snapshots.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { FoldersDeps } from '../registry/folders-deps.ts'

interface Folders {
  all(): OpenFolder[]
  /** Opens the folder again as a new writer without a state. */
  startOver(folder: OpenFolder): Promise<void>
}

/** The longest pause between two steps: the usual interval of slow rechecks. */
const pauseMostMs = times.pinsConfirmedMs

const mapLinksOf = (block: Block): CID[] => linksOf(block).filter(({ code }) => code === codecs.dagCbor)

export class MapRepair extends WakeableWorker implements Disposable {
  readonly name = 'repairing the file lists of folders'
  readonly #deps: FoldersDeps
  readonly #folders: Folders
  readonly #stopListening: () => void
  /**
   * The monotonic time of the next pass; undefined if none is needed. A pass is scheduled at the start, since blocks
   * may have been lost in the previous run.
   */
  #dueMs: number | undefined
  /** The number of passes in a row that have left something damaged. */
  #attempts = 0
  /** The names of what the last pass could not repair. */
  #damaged: string[] = []

  constructor(deps: FoldersDeps, folders: Folders) {
    super()
    this.#deps = deps
    this.#folders = folders
    this.#stopListening = deps.store.onLost(() => this.#checkWithin(times.recheckAfterMs))
    this.#checkWithin(times.recheckAfterMs)
  }

  [Symbol.dispose](): void {
    this.#stopListening()
  }

  status(): string {
    return this.#damaged.length > 0
      ? `parts of ${this.#damaged.join(', ')} cannot be fetched now`
      : 'no file list is damaged'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, store, pins, log } = this.#deps

    if (this.#dueMs !== undefined && clock.monotonicMs() >= this.#dueMs) {
      this.#dueMs = undefined

      const damaged: string[] = []
      if (store.hasLosses || this.#damaged.length > 0) {
        for (const folder of this.#folders.all()) {
          const isSound = await this.#repair(folder, signal).catch(
            loggedUnlessAborted(log, 'repair the file list of a folder', signal),
          )
          if (!isSound) damaged.push(folder.options.name)
        }

        const isIndexSound = await pins.pool
          .repairIndex()
          .catch(logged(log, 'repair the index of encrypted blocks', signal))
        if (!isIndexSound) damaged.push('the index of encrypted blocks')
      }
      this.#noteDamaged(damaged)
    }

    const delayMs = this.#dueMs === undefined ? pauseMostMs : this.#dueMs - clock.monotonicMs()
    return { next: 'later', delayMs }
  }

  /** Records what a pass could not repair, and schedules another pass for it. */
  #noteDamaged(damaged: string[]): void {
    this.#damaged = damaged
    if (damaged.length === 0) {
      this.#attempts = 0
      return
    }

    this.#attempts++
    this.#checkWithin(backOffMs(this.#attempts, { firstMs: times.recheckAfterMs, mostMs: pauseMostMs }))
  }

  #checkWithin(delayMs: number): void {
    this.#dueMs = Math.min(this.#dueMs ?? Number.POSITIVE_INFINITY, this.#deps.clock.monotonicMs() + delayMs)
    this.wake()
  }

  /** Repairs one folder's map. False if the repair has to be tried again later. */
  async #repair(folder: OpenFolder, signal: AbortSignal): Promise<boolean> {
    const { state, options } = folder
    if (options.isPaused) return false

    await state.storeRoot()
    const { cid, state: checkedState } = state
    if (!cid) return true

    const lost = await this.#fetchMap(folder, cid, signal)
    if (lost === 'uncertain') return false
    if (lost.length === 0) return true

    // While the map's top node exists, the state is partly readable. Keep it unless an intact one can replace it.
    const isTopLost = lost.some((node) => node.equals(checkedState.top?.names))
    if (!isTopLost && !(await this.#hasSoundState(folder, signal))) return false
    // The state has changed meanwhile, so the result may be outdated.
    if (state.cid !== cid) return false

    await this.#folders.startOver(folder)
    return true
  }

  /**
   * Fetches the missing map nodes of a state, and returns the nodes that no member has. Returns `uncertain` if that
   * is not known, as when nodes are missing and a member is offline.
   */
  async #fetchMap({ state, others }: OpenFolder, root: CID, signal: AbortSignal): Promise<CID[] | 'uncertain'> {
    const { store, pins, membership } = this.#deps
    const { groups } = pins.pool
    using _lease = store.lease('repair a file list')

    // The walk calls `fetch` for missing nodes. It asks the members for them, and notes those that none of them has.
    const absentEverywhere = new Set<CID>()
    const fetch = async (nodes: CID[]): Promise<void> => {
      const { absent, isComplete } = await groups.probe(nodes, { first: others.map(({ peer }) => peer), signal })
      if (isComplete) {
        for (const node of absent) absentEverywhere.add(node)
      }
      const elsewhere = nodes.filter((node) => !absent.includes(node))
      await state.fetchAll(elsewhere, { linksOf: () => [], signal })
    }

    // Walk the current map, without the snapshots, and collect the nodes that stay unreadable.
    const unreadable: CID[] = []
    const noteUnreadable = (node: CID, kind: string): undefined => {
      if (kind === 'unreadable') unreadable.push(node)
    }
    const deps = { ...this.#deps, readable: store }
    await walkBlocks({ ...deps, linksOf: currentLinksOf(root, mapLinksOf) }, root, noteUnreadable, { fetch, signal })

    // Snapshots are repaired too, but a damaged one is no reason to give up the state.
    const hasOwnSnapshots = root === state.cid && state.state.snapshots
    if (hasOwnSnapshots) await walkBlocks({ ...deps, linksOf: mapLinksOf }, root, () => undefined, { fetch, signal })

    if (unreadable.length === 0) return []

    const isAnyAway = membership.members().some(({ peer }) => groups.isAway(peer))
    const isCertain = !isAnyAway && unreadable.every((node) => absentEverywhere.has(node))
    return isCertain ? unreadable : 'uncertain'
  }

  /** True if a state with an intact map is available to start over from. */
  async #hasSoundState(folder: OpenFolder, signal: AbortSignal): Promise<boolean> {
    // A state that only the cluster's stored copies have may be much older than those of other machines. Use it only if
    // the whole folder is in a local directory, which still has the files written since.
    const { path, only } = folder.options
    const isWholeOnDisk = path !== undefined && !only
    const storedRoots = isWholeOnDisk
      ? acceptPartial(await this.#deps.records.replicatedStates(folder.ids, { signal }))
      : []

    for (const root of [...folder.others.map((head) => head.root), ...storedRoots.reverse()]) {
      const lost = await this.#fetchMap(folder, root, signal)
      if (lost !== 'uncertain' && lost.length === 0) return true
    }
    return false
  }
}
