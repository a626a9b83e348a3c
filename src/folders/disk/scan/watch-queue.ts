// Collects the paths that the watcher reports, for the scanner to check, and defines the delay after a file event (the
// debounce). If watching is unavailable (too many directories, a network disk) or events are lost, full scans are used
// instead.
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import { folderLimits } from '../../limits.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { UserFiles } from '../fs/user-files.ts'
import type { Watcher } from '../fs/watch-tree.ts'
import { diskLimits } from '../limits.ts'
import type { EntryEvents } from './entry-events.ts'

/** The delays between a file event and the reading of that file. */
export const debounce = {
  /** While several files are being pulled, the scanner wakes this late, to check those writes' events together. */
  whilePullingMs: 1_000,
  /**
   * The scanner reads a file once it has been unchanged for this long, which exceeds a tick of most disks' clocks. It
   * must be at least `diskLimits.racyMarginMs`, or a write could go unnoticed.
   */
  unchangedMs: 50,
} as const

/** The delay from an event until the scanner wakes. */
export function wakeDelayMs(filesBeingPulled: number): number {
  return filesBeingPulled <= 1 ? 0 : debounce.whilePullingMs
}

/**
 * True if the scanner must wait for `debounce.unchangedMs` and inspect a path again: it has only just changed, or it is
 * missing, and its disk may be in the middle of an unmount.
 */
export function needsDebounce({ diskStat, volume }: Inspected, statAtMs: number): boolean {
  if (!diskStat) return true

  const latestChangeMs = diskStat.changedMs + volume.timeStepMs
  return latestChangeMs > statAtMs - debounce.unchangedMs
}

interface WatchQueueDeps {
  files: Pick<UserFiles, 'watch'>
  entryEvents: Pick<EntryEvents, 'note'>
  log: Log
  clock: Clock
}

export class WatchQueue {
  /** The number of events since the folder was opened. */
  events = 0
  readonly #deps: WatchQueueDeps
  readonly #root: string
  readonly #wake: () => void
  #watcher: Watcher | undefined
  #paths = new Set<string>()
  #pathsMax: number = folderLimits.changedPathsMax
  /** A change may be missing from the queue, so a full scan is needed. */
  #hasMissed = false
  /** The queue was full, and has dropped a path. */
  #hasOverflowed = false
  /** Why watching last failed. The same reason is logged only once. */
  #lastFailure: string | undefined
  /** When to retry after a failure. An attempt costs as much as watching, and takes watches from other programs. */
  #retryAtMs = Number.NEGATIVE_INFINITY

  /** `wake` is called when there is something to scan. */
  constructor(deps: WatchQueueDeps, root: string, wake: () => void) {
    this.#deps = deps
    this.#root = root
    this.#wake = wake
  }

  get isOn(): boolean {
    return this.#watcher !== undefined
  }

  /** True until every existing directory is watched. */
  get isStarting(): boolean {
    return this.#watcher?.isStarting === true
  }

  /** Starts watching, unless that failed recently. From then on, each change shows in `take` or `takeMissed`. */
  start(): void {
    if (this.#watcher || this.#deps.clock.monotonicMs() < this.#retryAtMs) return

    try {
      this.#watcher = this.#deps.files.watch(
        this.#root,
        (path, changesEntry = false) => {
          if (path === undefined || !isTemporary(path)) this.#deps.entryEvents.note(path, changesEntry)
          this.suspect(path)
        },
        (error) => this.#fail(error),
      )
      this.#hasMissed = true
    } catch (error) {
      this.#fail(error)
    }
  }

  /** Queues a path that may have changed; undefined requests a full scan. */
  suspect(path: string | undefined): void {
    if (path !== undefined && isTemporary(path)) return

    this.events++

    const isFull = this.#paths.size >= this.#pathsMax
    if (isFull) this.#hasOverflowed = true
    if (path === undefined || isFull) this.#hasMissed = true
    else this.#paths.add(path)

    this.#wake()
  }

  /** Scales the queue's limit to the folder. A full scan is cheaper only when much of the folder is queued. */
  fitTo(fileCount: number): void {
    const scaled = Math.min(fileCount / 2, diskLimits.originsKept)
    this.#pathsMax = Math.max(folderLimits.changedPathsMax, scaled)
  }

  /** The queued paths, which stay queued. */
  get paths(): ReadonlySet<string> {
    return this.#paths
  }

  /** Returns and clears the queued paths. */
  take(): ReadonlySet<string> {
    const paths = this.#paths
    this.#paths = new Set()
    this.#hasOverflowed = false
    return paths
  }

  /** True if a full scan is needed. Resets the flag. */
  takeMissed(): boolean {
    const hasMissed = this.#hasMissed
    this.#hasMissed = false

    // Leave an overflowed queue to the full scan: it may have only the old or only the new path of a rename.
    if (this.#hasOverflowed) this.#paths.clear()
    this.#hasOverflowed = false

    return hasMissed
  }

  stop(): void {
    this.#watcher?.close()
    this.#watcher = undefined
    this.#deps.entryEvents.note(undefined, false)
  }

  #fail(error: unknown): void {
    this.stop()
    this.#retryAtMs = this.#deps.clock.monotonicMs() + diskLimits.watchAgainMs

    const why = sentenceOf(error)
    if (why !== this.#lastFailure)
      this.#deps.log.warn(`cannot watch ${this.#root} for changes, so it is scanned periodically instead: ${why}`)
    this.#lastFailure = why
  }
}
