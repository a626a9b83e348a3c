// Checks the added disks of a running peer every few seconds to notice that one has gone or returned, and continues an
// interrupted removal. An idle peer checks less often, or not at all if every disk works. Without added disks the
// worker sleeps.
import { type StepResult, type Worker, whileActive } from '../../../base/worker.ts'
import { storeTimes } from '../limits.ts'
import type { Store } from '../open.ts'

export class DiskMonitor implements Worker, Disposable {
  readonly name = 'watching disks'
  readonly #store: Pick<Store, 'disks' | 'diskChanges'>
  readonly #onBack: () => void
  readonly #stops: (() => void)[] = []
  #hasDiskReturned = false

  /**
   * `onBack` is called when a disk returns. It should request a garbage collection, which adopts or deletes the disk's
   * files that the catalog does not list.
   */
  constructor(store: Pick<Store, 'disks' | 'diskChanges'>, onBack: () => void) {
    this.#store = store
    this.#onBack = onBack
  }

  onWork(wake: () => void): void {
    const { changes, outages } = this.#store.disks
    const onOutage = ({ isBack }: { isBack: boolean }): void => {
      this.#hasDiskReturned ||= isBack
    }
    this.#stops.push(changes.add(wake), outages.add(onOutage))
  }

  status(): string {
    const [_home, ...added] = this.#store.disks.all()
    const working = added.filter(({ state }) => state === 'ok')
    return `${working.length} of ${added.length} added disks work`
  }

  async step(): Promise<StepResult> {
    const { disks, diskChanges } = this.#store
    if (!disks.areUsed && disks.registry.removing === undefined) return { next: 'later', delayMs: storeTimes.noDisksMs }

    await disks.check()
    await disks.followSwaps()
    await diskChanges.resume()

    if (this.#hasDiskReturned) this.#onBack()
    this.#hasDiskReturned = false

    if (disks.all().some(({ state }) => state !== 'ok'))
      return { next: 'later', delayMs: storeTimes.diskCheckMs, idleMs: storeTimes.diskRetryMs }
    return whileActive(storeTimes.diskCheckMs, { unless: disks.registry.removing !== undefined })
  }

  [Symbol.dispose](): void {
    for (const stop of this.#stops) stop()
  }
}
