// Collects the paths that the watcher reports, for the scanner to check. If watching is unavailable (too many directories, a network
// disk) or events are lost, full scans are used instead.
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import { folderLimits } from '../../limits.ts'
import type { UserFiles } from '../fs/user-files.ts'
import type { Watcher } from '../fs/watch-tree.ts'
import { diskLimits } from '../limits.ts'

interface WatchQueueDeps {
  files: Pick<UserFiles, 'watch'>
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
  #hasMissed = false
  #hasOverflowed = false
  #failure: string | undefined
  /** When to retry after a failure. An attempt costs as much as watching, and uses up watches that other programs need. */
  #againAtMs = Number.NEGATIVE_INFINITY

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
    if (this.#watcher || this.#deps.clock.monotonicMs() < this.#againAtMs) return
    try {
      this.#watcher = this.#deps.files.watch(
        this.#root,
        (path) => this.suspect(path),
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
    this.#hasOverflowed ||= this.#paths.size >= this.#pathsMax
    if (path === undefined || this.#paths.size >= this.#pathsMax) this.#hasMissed = true
    else this.#paths.add(path)
    this.#wake()
  }

  /** Scales the queue's limit to the folder. A full scan is cheaper only when much of the folder is queued. */
  fitTo(files: number): void {
    this.#pathsMax = Math.max(folderLimits.changedPathsMax, Math.min(files / 2, diskLimits.originsKept))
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
  }

  #fail(error: unknown): void {
    this.stop()
    this.#againAtMs = this.#deps.clock.monotonicMs() + diskLimits.watchAgainMs
    const why = sentenceOf(error)
    if (why !== this.#failure)
      this.#deps.log.warn(`cannot watch ${this.#root} for changes, so it is scanned periodically instead: ${why}`)
    this.#failure = why
  }
}
