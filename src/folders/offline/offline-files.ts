// The `FolderDisk` of a folder without a directory: it keeps the selected files in the store for offline use. It checks
// all of them when it opens, and then follows the differences between states.
//
// Each step first lists the selected files of the current state in `OfflineRoots`, which protects them from garbage
// collection. New files count as *missing*, and are fetched in batches. Those that fail are retried after a delay.
import type { CID } from 'multiformats/cid'
import { backOffMs } from '../../base/backoff.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { unixfsOf } from '../../content/files/unixfs/unixfs.ts'
import { codecs } from '../../core/block.ts'
import type { BlockWriter, Lease, Losses } from '../../core/ports.ts'
import { counted } from '../../core/units.ts'
import { Selection } from '../disk/selection/selection.ts'
import { folderLimits } from '../limits.ts'
import { wantedBetween } from '../map/differences.ts'
import type { Directory } from '../map/types.ts'
import { noDisk } from '../open/idle-disks.ts'
import { parseSelection } from '../open/selection.ts'
import type { OpenFolderOptions } from '../registry/open-options.ts'
import type { StoreRoom } from '../space/headroom.ts'
import type { SharedState, StateDeps } from '../state/state.ts'
import type { DiskStatus, FolderDisk, SelectionKeeper } from '../types.ts'
import { offlineLimits } from './limits.ts'
import { MissingOfflineFiles } from './missing-files.ts'
import { dropOfflineRoots, OfflineRoots, offlineState } from './roots.ts'

interface OfflineDeps extends Pick<StateDeps, 'fetcher' | 'sources' | 'clock'> {
  store: StateDeps['store'] & Partial<Pick<Losses, 'onLost'>>
  state: SharedState
  room: StoreRoom | undefined
  keeper: SelectionKeeper
}

interface Missing {
  path: string
  cid: CID
  sizeBytes: number
}

/**
 * The path that selects every file. A folder without a directory needs it, because such a folder keeps no files if it
 * has no selection.
 */
export const wholeFolder = '.'

export class OfflineFiles implements FolderDisk {
  readonly workers: Worker[]
  readonly #deps: OfflineDeps
  readonly #id: string
  /** The selected paths. Undefined if the whole folder is selected. */
  #only: readonly string[] | undefined
  readonly #stops: ((() => void) | undefined)[]
  /** The state whose selected files are listed in `roots`. `key` is its CID as text, and `top` its root directory. */
  #appliedState: { key: string; top: Directory | undefined; roots: OfflineRoots } | undefined
  /** True if all files must be checked, instead of only the differences from `#appliedState`. */
  #needsCheck = true
  readonly #missing = new MissingOfflineFiles()
  /** The number of retries since nothing was missing, and the monotonic time of the next one. */
  #retry = { attempts: 0, atMs: 0 }
  #fetchError: unknown
  #writeError: unknown
  #wake = (): void => {}

  constructor(deps: OfflineDeps, { id, name, only }: OpenFolderOptions) {
    this.#deps = deps
    this.#id = id
    this.#only = only?.includes(wholeFolder) ? undefined : only
    this.#stops = [deps.state.onChange(() => this.#wake()), deps.store.onLost?.(() => this.#checkAll())]

    const onWork = (wake: () => void): void => {
      this.#wake = wake
    }
    const status = (): string =>
      `${counted(this.#missing.count, 'selected file is', 'selected files are')} not stored here yet`
    this.workers = [{ name: `offline files of folder ${name}`, status, onWork, step: (signal) => this.#step(signal) }]
  }

  status(): DiskStatus {
    const isWriting = this.#isBehind || this.#missing.hasDue
    const missing: DiskStatus['missing'] = { files: this.#missing.count, bytes: this.#missing.bytes }

    if (this.#missing.hasFailed) {
      missing.why = this.#fetchError ? sentenceOf(this.#fetchError) : 'no reachable machine has their content'
      const code = codeOf(this.#fetchError)
      missing.cause = code === 'DISK_FULL' || code === 'STORE_FULL' ? 'full' : 'other'
    }

    const state = isWriting ? 'writing' : 'watching'
    return { ...noDisk.status(), state, isWriting, missing, writeError: this.#writeError }
  }

  /** Retries the files that could not be fetched. */
  async scan(): Promise<void> {
    this.#missing.makeAllDue()
    this.#wake()
  }

  forget(): Promise<void> {
    return dropOfflineRoots(this.#deps.store.pins, this.#id)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const stop of this.#stops) stop?.()
  }

  get #isBehind(): boolean {
    return this.#needsCheck || this.#appliedState?.key !== this.#deps.state.root
  }

  #checkAll(): void {
    this.#needsCheck = true
    this.#wake()
  }

  async #step(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps
    if (this.#isBehind) {
      await this.#follow(signal).catch((error: unknown) => {
        this.#writeError = error
        throw error
      })
    }

    if (this.#missing.count === 0) {
      this.#retry.attempts = 0
      return whileActive(offlineLimits.retry.mostMs)
    }

    // Every missing file has failed. Wait for the time of the retry, and then make them all due again.
    if (!this.#missing.hasDue) {
      if (clock.monotonicMs() < this.#retry.atMs) return whileActive(this.#retry.atMs - clock.monotonicMs())
      this.#retry.attempts++
      await this.scan()
    }

    await this.#fetchSome(signal)
    const nextAttempt = this.#retry.attempts + 1
    this.#retry.atMs = clock.monotonicMs() + backOffMs(nextAttempt, offlineLimits.retry)
    return { next: 'now' }
  }

  /** Brings the roots and the missing files up to date with the folder's current state. */
  async #follow(signal: AbortSignal): Promise<void> {
    const { nodes, root: stateKey, cid: stateCid, state } = this.#deps.state
    await this.#followRenames()
    const selection = new Selection(this.#only)
    const previous = this.#needsCheck ? undefined : this.#appliedState

    // Unset until the end, so that everything is checked again after a failure.
    this.#appliedState = undefined
    this.#needsCheck = false
    if (!previous) this.#missing.clear()

    const roots = previous?.roots ?? new OfflineRoots(this.#deps.store, this.#id)
    const shouldVisit = (path: string): boolean => selection.has(path)
    for await (const { path, item } of wantedBetween(nodes, previous?.top, state.top, shouldVisit)) {
      signal.throwIfAborted()
      const isSelected = selection.relation(path) === 'selected'
      if (isSelected && item && item.type !== 'folder') {
        roots.set(path, item.cid)
        this.#missing.add(path, item.sizeBytes)
      } else {
        // The path was deleted, is a directory, or is not selected.
        roots.set(path, undefined)
        this.#missing.remove(path)
      }
    }

    await roots.save(stateCid)
    this.#appliedState = { key: stateKey, top: state.top, roots }
    this.#writeError = undefined
  }

  /** Adds the new names of renamed paths to the selection. */
  async #followRenames(): Promise<void> {
    const { keeper, store } = this.#deps
    const only = this.#only ?? []
    const renamed = await keeper.renamed(only, offlineState(store.pins, this.#id))
    const unselected = new Set(renamed).difference(new Set(only))
    const added = [...unselected].slice(0, folderLimits.subpathsMax - only.length)
    if (added.length === 0) return

    const next = parseSelection([...only, ...added])!
    await keeper.keep(next)
    this.#only = next
    this.#needsCheck = true
  }

  async #fetchSome(signal: AbortSignal): Promise<void> {
    const { store } = this.#deps
    const files = this.#nextBatch()
    using lease = store.lease('files for offline use')
    await using writer = store.writer(lease)

    const lacking = await this.#checkOffComplete(files, writer, signal)
    if (lacking.length > 0) {
      await this.#fetch(lacking, lease, signal).catch((error: unknown) => {
        this.#fetchError = error
      })
    }

    // Files that are still incomplete wait for the next retry.
    const stillLacking = await this.#checkOffComplete(lacking, writer, signal)
    for (const { path } of stillLacking) this.#missing.noteFailure(path)
    await writer.flush({ signal })
  }

  async #fetch(files: readonly Missing[], lease: Lease, signal: AbortSignal): Promise<void> {
    const { fetcher, sources, room } = this.#deps
    const totalBytes = files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    using _claim = await room?.claim(totalBytes)

    const cids = files.map(({ cid }) => cid)
    const { patienceMs } = offlineLimits
    await using session = fetcher.session(cids[0]!, lease, { hints: sources(), patienceMs, signal })
    await session.fetchAll(cids, { signal, copiesReferences: true })
  }

  /** Marks the complete files as stored, and returns the others with the sizes that they lack. */
  async #checkOffComplete(files: readonly Missing[], writer: BlockWriter, signal: AbortSignal): Promise<Missing[]> {
    const incomplete: Missing[] = []
    for (const file of files) {
      // A file that cannot be checked counts as entirely missing. An empty one lacks 1 byte, since 0 means complete.
      const wholeFileBytes = Math.max(1, file.sizeBytes)
      const sizeBytes = await this.#lackingBytes(file, writer, signal).catch(() => wholeFileBytes)
      if (sizeBytes > 0) incomplete.push({ ...file, sizeBytes })
      else this.#missing.remove(file.path)
    }
    return incomplete
  }

  /** How much of a file or a part of it is not stored. At least 1 if anything is missing, even of an empty file. */
  async #lackingBytes(
    { cid, sizeBytes }: Pick<Missing, 'cid' | 'sizeBytes'>,
    writer: BlockWriter,
    signal: AbortSignal,
  ): Promise<number> {
    const { store } = this.#deps
    signal.throwIfAborted()

    // A reference does not count as stored: its bytes are only in a user's file, which may change.
    // `touch` tells whether a block is stored, and protects it from a garbage collection that began before the block's
    // root was saved.
    const isStored = !store.isReference?.(cid) && writer.touch(cid)
    if (!isStored) return Math.max(1, sizeBytes)

    const node = cid.code === codecs.raw ? undefined : unixfsOf(await store.get(cid))
    if (node?.type !== 'file') return 0

    let sum = 0
    for (const [at, link] of node.links.entries()) {
      sum += await this.#lackingBytes({ cid: link.cid, sizeBytes: node.linkSizes[at]! }, writer, signal)
    }
    return sum
  }

  #nextBatch(): Missing[] {
    return this.#missing.nextBatch().map((file) => ({ ...file, cid: this.#appliedState!.roots.get(file.path) }))
  }
}
