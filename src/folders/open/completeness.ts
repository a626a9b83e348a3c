// Tracks whether a folder's file list is whole. It is not until the machine that shared the folder has scanned it once,
// and that list has arrived here. Before then a file can be read, but a directory or a missing path proves nothing.
import * as folderAdvice from '../../advice/folders.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { advise } from '../../base/suggestions.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Table } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { FoldersError } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import type { Head } from '../registry/records.ts'
import type { SharedState } from '../state/state.ts'
import type { FolderDisk } from '../types.ts'
import type { Arrival } from './arrival.ts'

/** The row that exists from `folder share` until the end of the first scan, which a restart may interrupt. */
export const firstScanKey = (id: string): string => `first-scan/${id}`

/** How long the first scan is prolonged for files that are still being written. */
const busyFilesWaitMs = folderLimits.firstScanMs / 2

interface Deps {
  table: Table
  clock: Clock
}

interface Folder {
  readonly options: { id: string; name: string; path: string | undefined; isPaused?: boolean | undefined }
  readonly state: SharedState
  readonly disk: FolderDisk
  readonly arrival: Arrival
  readonly isPrivate: boolean
  readonly access: 'write' | 'read' | 'none'
  readonly replication: { untilFetchable(signal: AbortSignal): Promise<void> }
  /** The announcement of another machine whose first scan has not arrived in full. */
  readonly firstScanner: Head | undefined
  isAway(peer: PeerId): boolean
  publish(): Promise<void>
  /** The machines that shared the folder, and whose first file list has not arrived yet. */
  awaitedAuthors(signal: AbortSignal): Promise<PeerId[]>
  catchUp(signal: AbortSignal): Promise<void>
}

/** A reason why the list may lack files. */
interface Gap {
  why: string
  /** False if the list cannot grow until somebody acts, so that waiting is pointless. */
  isWorthWaiting: boolean
}

export class Completeness extends WakeableWorker {
  readonly name: string
  readonly #deps: Deps
  readonly #folder: Folder
  readonly #openedMs: number
  /** `scanned`: this machine's first scan has ended, but others may not be able to fetch its result yet. */
  #stage: 'scanning' | 'scanned' | 'done'
  /** The monotonic time at which the scan was first seen to have visited every file. */
  #visitedMs: number | undefined

  constructor(deps: Deps, folder: Folder) {
    super()
    const { id, name, path } = folder.options
    this.name = `first scan of folder ${name}`
    this.#deps = deps
    this.#folder = folder
    this.#openedMs = deps.clock.monotonicMs()
    this.#stage = path !== undefined && deps.table.get(firstScanKey(id)) ? 'scanning' : 'done'
  }

  /** True while the state that other machines can fetch from this one lacks part of the first scan. */
  get isFirstScan(): boolean {
    // A plain folder's state can be fetched as soon as the scan ends. A private one must first be added to its groups,
    // which `step` waits for.
    return this.#folder.isPrivate ? this.#stage !== 'done' : this.#isScanning()
  }

  /** Why files may be missing from the list now. Undefined if it is whole. */
  async why(signal: AbortSignal): Promise<string | undefined> {
    const gap = await this.#findGap(signal)
    return gap?.why
  }

  /**
   * Waits briefly for the whole list, and returns a FOLDER_INCOMPLETE error if it is still not whole. `names` is a
   * path, split at its slashes. If a file is there, the rest of the list does not matter, and there is no error.
   */
  doubt(signal: AbortSignal, names: readonly string[] = []): Promise<Error | undefined> {
    return this.#waitForWholeList(this.#deps.clock.monotonicMs(), signal, names)
  }

  /** Like `doubt`, for a search that must answer promptly: it waits only just after the folder was opened. */
  promptDoubt(signal: AbortSignal): Promise<Error | undefined> {
    return this.#waitForWholeList(this.#openedMs, signal, [])
  }

  /** Like `doubt`, but throws FOLDER_INCOMPLETE. */
  async require(signal: AbortSignal, names?: readonly string[]): Promise<void> {
    const doubt = await this.doubt(signal, names)
    if (doubt) throw doubt
  }

  async #waitForWholeList(sinceMs: number, signal: AbortSignal, names: readonly string[]): Promise<Error | undefined> {
    const { clock } = this.#deps
    for (;;) {
      const gap = await this.#findGap(signal)
      if (!gap || (await this.#hasFile(names))) return undefined

      const waitedMs = clock.monotonicMs() - sinceMs
      if (!gap.isWorthWaiting || waitedMs >= folderLimits.firstScanMs)
        return new FoldersError('FOLDER_INCOMPLETE', advise`${gap.why}; ${folderAdvice.awaitScan}`, { retryable: true })

      // The longer the wait has lasted, the less often it polls.
      await sleep(clock, Math.max(times.folderDiskPollMs, waitedMs / 4), signal)
      await this.#folder.catchUp(signal)
    }
  }

  status(): string {
    return this.#stage === 'done' ? 'is finished' : 'waits until all files have been read once'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    if (this.#stage === 'done') return { next: 'never' }
    // Each step of the disk's workers wakes this one.
    if (this.#isScanning()) return { next: 'later', delayMs: Number.POSITIVE_INFINITY }

    await this.#folder.replication.untilFetchable(signal)
    await this.#deps.table.write([{ delete: firstScanKey(this.#folder.options.id) }])
    this.#stage = 'done'
    await this.#folder.publish()
    return { next: 'never' }
  }

  /** Moves from `scanning` to `scanned` if the disk has finished the first scan. */
  #updateStage(): void {
    if (this.#stage !== 'scanning') return
    const { state, pending } = this.#folder.disk.status()
    if (state === 'scanning' || state === 'paused') return

    // A scan postpones the files that were written a moment ago. Wait for them, but some never stop changing.
    const nowMs = this.#deps.clock.monotonicMs()
    this.#visitedMs ??= nowMs
    if (pending && nowMs - this.#visitedMs < busyFilesWaitMs) return

    this.#stage = 'scanned'
  }

  #isScanning(): boolean {
    this.#updateStage()
    return this.#stage === 'scanning'
  }

  async #findGap(signal: AbortSignal): Promise<Gap | undefined> {
    const { options, state, disk, arrival, firstScanner, access } = this.#folder
    // After a revocation the list is final, however far it had got.
    if (access === 'none') return undefined

    const incompleteText = `the folder '${options.name}' does not list all its files yet`
    if (this.#isScanning())
      return {
        why: `${incompleteText}: its first scan has not finished`,
        isWorthWaiting: disk.status().state !== 'paused',
      }
    if (firstScanner) {
      const isWorthWaiting = !options.isPaused && !this.#folder.isAway(firstScanner.peer)
      return {
        why: `${incompleteText}: its first scan on ${firstScanner.machine} has not arrived in full`,
        isWorthWaiting,
      }
    }

    const hasList = Boolean(state.cid)
    if (hasList) return undefined

    // No list has arrived. The folder counts as empty, unless a list is still expected: because its directory here
    // waits for the shared state, or because a machine that shared it has not sent its list yet.
    const isDirectoryWaiting = options.path !== undefined && !arrival.isComplete
    if (!isDirectoryWaiting) {
      const authors = await this.#folder.awaitedAuthors(signal)
      if (authors.length === 0) return undefined
    }
    return { why: `${incompleteText}: the list has not arrived on this machine`, isWorthWaiting: !options.isPaused }
  }

  async #hasFile(names: readonly string[]): Promise<boolean> {
    if (names.length === 0) return false
    const { nodes, state } = this.#folder.state
    const shown = await nodes.shownAt(state.top, names)
    return shown !== undefined && shown.item.type !== 'folder'
  }
}
