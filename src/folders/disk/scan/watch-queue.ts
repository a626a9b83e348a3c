// Hearing of changes as they happen. The system tells where something changes; what it was is found by looking. Where it cannot tell (too
// many folders, a network disk), or loses count, everything is looked through now and then instead.
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import type { UserFiles } from '../fs/user-files.ts'
import type { Watcher } from '../fs/watch-tree.ts'

interface WatchingDeps {
  files: Pick<UserFiles, 'watch'>
  log: Log
  clock: Clock
}

export class Watching {
  /** Reported since the folder was opened. */
  events = 0
  readonly #deps: WatchingDeps
  readonly #root: string
  readonly #wake: () => void
  #watcher: Watcher | undefined
  #paths = new Set<string>()
  #hasMissed = false
  #failure: string | undefined
  /** To try costs as much as to watch, and takes from other programs what the system has for all. */
  #againAtMs = Number.NEGATIVE_INFINITY

  /** `wake` is called when there is something to look at. */
  constructor(deps: WatchingDeps, root: string, wake: () => void) {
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

  /** Once it has started nothing is missed, or `takeMissed` says so; unless it failed a while ago. */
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

  /** Somebody may have changed something there; undefined: anywhere. */
  suspect(path: string | undefined): void {
    if (path !== undefined && isTemporary(path)) return
    this.events++
    if (path === undefined || this.#paths.size >= limits.folderSuspectsMost) this.#hasMissed = true
    else this.#paths.add(path)
    this.#wake()
  }

  /** Where to look. */
  take(): ReadonlySet<string> {
    const paths = this.#paths
    this.#paths = new Set()
    return paths
  }

  /** True if the caller has to look everywhere. */
  takeMissed(): boolean {
    const hasMissed = this.#hasMissed
    this.#hasMissed = false
    // Half of a rename may be missing among so many.
    if (this.#paths.size >= limits.folderSuspectsMost) this.#paths.clear()
    return hasMissed
  }

  stop(): void {
    this.#watcher?.close()
    this.#watcher = undefined
  }

  #fail(error: unknown): void {
    this.stop()
    this.#againAtMs = this.#deps.clock.monotonicMs() + times.folderWatchAgainMs
    const why = sentenceOf(error)
    if (why !== this.#failure)
      this.#deps.log.warn(
        `the system does not tell of changes in ${this.#root}, which is looked through instead: ${why}`,
      )
    this.#failure = why
  }
}
