// Ends the idle time of the store when it is written to, or when something happens to its disks. While the store is idle this touches
// no disk: the system reports changes in its directories, and the mount table is in memory.
import type { StepResult, Worker } from '../base/worker.ts'
import type { Activities } from '../core/activities.ts'
import { times } from '../core/times.ts'
import type { DiskEvents } from '../files/system/disk-events.ts'
import type { Home } from '../home/home.ts'
import { blocksDirectory } from '../store/disks/system-host.ts'
import type { Store } from '../store/open.ts'

interface StoreWatchDeps {
  home: Pick<Home, 'path' | 'at'>
  store: Pick<Store, 'disks' | 'onLost' | 'stats' | 'garbage'>
  activities: Activities
  events: DiskEvents
}

export class StoreWatch implements Worker, Disposable {
  readonly name = 'watching the store'
  readonly #deps: StoreWatchDeps
  readonly #stops: (() => void)[]
  readonly #note = (): void => this.#deps.activities.store.note()
  #watching: Disposable | undefined
  #mounts: string | undefined
  #usage: string | undefined

  constructor(deps: StoreWatchDeps) {
    const { store, events, activities } = deps
    this.#deps = deps
    const onOverflow = (): void => activities.disks.note()
    this.#stops = [store.onLost(this.#note), store.disks.changes.add(this.#note), events.onOverflow(onOverflow)]
  }

  status(): string {
    return this.#deps.activities.store.isIdle ? 'its disks may sleep' : 'its disks are in use'
  }

  async step(): Promise<StepResult> {
    const { home, store, activities, events } = this.#deps
    const mounts = events.mounts()
    if (mounts !== this.#mounts) activities.disks.note()
    const usage = JSON.stringify([store.stats(), store.garbage()])
    if (usage !== this.#usage) this.#note()
    ;[this.#mounts, this.#usage] = [mounts, usage]
    if (!activities.store.isIdle) {
      const added = store.disks.all().slice(1)
      const places = added.flatMap(({ isReadable, place }) => (isReadable ? [place] : []))
      const directories = [home.path, ...places.map(({ path }) => path)]
      const watching = await events.watch(directories, [home.at('blocks'), ...places.map(blocksDirectory)], this.#note)
      this.#watching?.[Symbol.dispose]()
      this.#watching = watching
      if (!watching) this.#note()
    }
    return { next: 'later', delayMs: times.idleLookMs / 2, idleMs: times.idleLookMs }
  }

  [Symbol.dispose](): void {
    this.#watching?.[Symbol.dispose]()
    for (const stop of this.#stops) stop()
  }
}
