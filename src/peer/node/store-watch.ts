// Marks the store as active when it is written to, or when something happens to its disks. The watch does not wake
// sleeping disks: the operating system reports changes in its directories, and answers path lookups from memory.

import { abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import type { DiskEvents } from '../../content/files/system/disk-events.ts'
import { blocksDirectory } from '../../content/store/disks/system-host.ts'
import type { Store } from '../../content/store/open.ts'
import { leavingReaderOpen } from '../../content/store/open-reader.ts'
import type { Activities } from '../../core/activities.ts'
import { times } from '../../core/times.ts'
import type { Home } from '../home/home.ts'
import { nodeTimes } from './limits.ts'

interface StoreWatchDeps {
  home: Pick<Home, 'path' | 'at'>
  store: Pick<Store, 'disks' | 'onLost' | 'stats' | 'garbage'>
  activities: Activities
  events: DiskEvents
  /** The directories of the open folders. */
  folderPaths: () => string[]
  clock: Clock
}

export class StoreWatch implements Worker, Disposable {
  readonly name = 'watching the store'
  readonly #deps: StoreWatchDeps
  readonly #stops: (() => void)[]
  readonly #noteActivity = (): void => this.#deps.activities.store.note()
  #watching: Disposable | undefined
  #cancelIdleTimer: (() => void) | undefined
  #lastLayout: string | undefined
  #lastUsage: string | undefined

  constructor(deps: StoreWatchDeps) {
    const { store, events, activities } = deps
    this.#deps = deps

    const onOverflow = (): void => activities.disks.note()
    this.#stops = [
      store.onLost(this.#noteActivity),
      store.disks.changes.add(this.#noteActivity),
      events.onOverflow(onOverflow),
    ]
  }

  status(): string {
    return this.#deps.activities.store.isIdle ? 'its disks may sleep' : 'its disks are in use'
  }

  async step(signal?: AbortSignal): Promise<StepResult> {
    const { home, store, activities, events, folderPaths, clock } = this.#deps
    // The first disk is the home directory's.
    const addedDisks = store.disks.all().slice(1)

    // The layout is a text that changes when one of these paths is moved, or its disk is mounted or unmounted.
    const paths = [home.path, ...addedDisks.map(({ place }) => place.path), ...folderPaths()]
    const layout = await abortable(events.places(paths), signal)
    if (layout !== this.#lastLayout) activities.disks.note()
    this.#lastLayout = layout

    const usage = JSON.stringify([store.stats(), store.garbage()])
    if (usage !== this.#lastUsage) this.#noteActivity()
    this.#lastUsage = usage

    // An idle store leaves a read of its database open. An active one renews the watch, since its disks may have
    // changed.
    if (activities.store.isIdle) {
      this.#cancelIdleTimer = clock.timer(nodeTimes.idleReaderMs, () => leavingReaderOpen(() => store.stats()))
    } else {
      const places = addedDisks.filter(({ isReadable }) => isReadable).map(({ place }) => place)
      const directories = [home.path, ...places.map(({ path }) => path)]
      const blockDirectories = [home.at('blocks'), ...places.map(blocksDirectory)]
      const watching = await events.watch(directories, blockDirectories, this.#noteActivity)

      this.#watching?.[Symbol.dispose]()
      this.#watching = watching
      // Without a watch, changes would go unnoticed, so the store must not become idle.
      if (!watching) this.#noteActivity()
    }

    return { next: 'later', delayMs: times.idleCheckMs / 2, idleMs: times.idleCheckMs }
  }

  [Symbol.dispose](): void {
    this.#watching?.[Symbol.dispose]()
    this.#cancelIdleTimer?.()
    for (const stop of this.#stops) stop()
  }
}
