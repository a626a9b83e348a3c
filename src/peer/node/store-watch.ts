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
  store: Pick<Store, 'disks' | 'onLost' | 'usage' | 'garbage' | 'pins'>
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
    const { home, store, activities, events, folderPaths } = this.#deps
    // The first disk is the home directory's.
    const addedDisks = store.disks.all().slice(1)

    const paths = [home.path, ...addedDisks.map(({ place }) => place.path), ...folderPaths()]
    this.#noteLayout(await abortable(events.places(paths), signal))
    this.#noteUsage()

    if (activities.store.isIdle) {
      this.#scheduleIdleRead()
    } else {
      // Renew the watch, since the disks of an active store may have changed.
      const places = addedDisks.filter(({ isReadable }) => isReadable).map(({ place }) => place)
      const directories = [home.path, ...places.map(({ path }) => path)]
      const blockDirectories = [home.at('blocks'), ...places.map(blocksDirectory)]
      this.#replaceWatch(await events.watch(directories, blockDirectories, this.#noteActivity))
    }

    return { next: 'later', delayMs: times.idleCheckMs / 2, idleMs: times.idleCheckMs }
  }

  /** The layout is a text that changes when a watched path is moved, or its disk is mounted or unmounted. */
  #noteLayout(layout: string): void {
    if (layout !== this.#lastLayout) this.#deps.activities.disks.note()
    this.#lastLayout = layout
  }

  /** The store counts as active if its figures have changed since the last step. */
  #noteUsage(): void {
    const { store } = this.#deps
    const usage = JSON.stringify([store.usage(), store.garbage(), store.pins.changes])

    if (usage !== this.#lastUsage) this.#noteActivity()
    this.#lastUsage = usage
  }

  /** Leaves a read of the database open, because beginning and ending reads would keep the disk spinning. */
  #scheduleIdleRead(): void {
    const { store, clock } = this.#deps
    const readAnyRow = (): unknown => store.pins.kept('idle')
    this.#cancelIdleTimer = clock.timer(nodeTimes.idleReaderMs, () => leavingReaderOpen(readAnyRow))
  }

  #replaceWatch(watching: Disposable | undefined): void {
    this.#watching?.[Symbol.dispose]()
    this.#watching = watching

    // Without a watch, changes would go unnoticed, so the store must not become idle.
    if (!watching) this.#noteActivity()
  }

  [Symbol.dispose](): void {
    this.#watching?.[Symbol.dispose]()
    this.#cancelIdleTimer?.()
    for (const stop of this.#stops) stop()
  }
}
