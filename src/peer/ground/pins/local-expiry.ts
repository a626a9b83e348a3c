// Ends the local pins whose time has come, unless a name points to them. There is no trash that could undo the effect of
// a wrong clock. So the content of an ended pin stays under a root of its own until its time has demonstrably passed,
// which on a machine that has run all the while is at once. Those roots are named `expired/ADDED/END/CID`.

import type { CID } from 'multiformats/cid'
import { chunksOf } from '../../../base/parallel.ts'
import { dayMs } from '../../../base/quantities.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import { expiryTagOf } from '../../../content/pins/name-tags.ts'
import { requireConclusive } from '../../../core/inconclusive.ts'
import { limits } from '../../../core/limits.ts'
import type { Expiry } from '../../../core/roots.ts'
import { expiredRootPrefix } from '../../home/tables.ts'
import { nameLookup } from '../../node/named-content.ts'
import { removeLocalRoot } from './local-pins.ts'
import { clusterPins, type PinningDeps } from './pinning-deps.ts'

/** The longest wait while a pin has an expiry, because timers do not notice that the clock was set. */
const checkEveryMs = 600_000
/** The shortest wait before a pin that could not end is checked again. */
const retryLeastMs = 5_000

type Components = NonNullable<PinningDeps['components']>

interface Lifetime {
  addedMs: number
  atMs: number
}

/** The first of the names that point to a pin for which its expiry waits. A name that came with the expiry is none. */
export function awaitedName({ tag }: Expiry, names: readonly string[]): string | undefined {
  return names.find((name) => tag !== expiryTagOf(name))
}

export class LocalExpiry extends WakeableWorker {
  readonly name = 'ending expired pins'
  readonly #deps: { pinning: () => PinningDeps; collectSoon: () => void }

  constructor(deps: { pinning: () => PinningDeps; collectSoon: () => void }) {
    super()
    this.#deps = deps
  }

  status(): string {
    return 'ends the pins outside a cluster when their time has come'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const pinning = this.#deps.pinning()
    const { components } = pinning
    // The peer is changing its network.
    if (!components) return { next: 'later', delayMs: retryLeastMs }

    // A member gives these pins to its cluster, together with their expiry.
    const untilDueMs = clusterPins(pinning) ? Number.POSITIVE_INFINITY : await this.#endDue(pinning, components, signal)
    const untilProvenMs = await this.#releaseProven(pinning, components)

    const delayMs = Math.min(untilDueMs, untilProvenMs)
    if (delayMs === Number.POSITIVE_INFINITY) return whileActive(dayMs)

    return { next: 'later', delayMs: Math.min(delayMs, checkEveryMs) }
  }

  /** Returns the time until a pin is due. */
  async #endDue(pinning: PinningDeps, components: Components, signal: AbortSignal): Promise<number> {
    const { store, clock } = pinning
    const nowMs = clock.nowMs()
    const due: CID[] = []
    let delayMs = Number.POSITIVE_INFINITY

    for (const { cid, atMs } of store.pins.expiries.inOrder()) {
      if (atMs > nowMs) {
        delayMs = atMs - nowMs
        break
      }
      due.push(cid)
    }

    for (const batch of chunksOf(due, limits.rowsPerSlice)) {
      const namesAt = requireConclusive(await nameLookup(components)(batch, { signal }))
      const delays = await Promise.all(batch.map((cid) => this.#end(pinning, components, cid, namesAt(cid))))
      delayMs = Math.min(delayMs, ...delays)
    }

    return delayMs
  }

  /** Returns the time until the pin is due again, which is infinite if it has ended. */
  async #end(pinning: PinningDeps, components: Components, cid: CID, names: readonly string[]): Promise<number> {
    const { store, clock } = pinning
    const pin = store.pins.get(cid)
    const expiry = store.pins.expiries.of(cid)
    if (!pin || !expiry) return Number.POSITIVE_INFINITY

    // It may have been pinned again during the lookup of the names.
    const overdueMs = clock.nowMs() - expiry.atMs
    if (overdueMs < 0) return -overdueMs
    if (awaitedName(expiry, names) !== undefined) return Math.max(retryLeastMs, overdueMs)

    const { addedMs } = pin
    const isProven = untilProvenMs(components, { addedMs, atMs: expiry.atMs }) <= 0
    const edits = isProven ? [] : [{ name: `${expiredRootPrefix}${addedMs}/${expiry.atMs}/${cid}`, root: cid }]
    await removeLocalRoot(pinning, pin.cid, { ifExpiresMs: expiry.atMs, edits })

    if (isProven) this.#deps.collectSoon()
    return Number.POSITIVE_INFINITY
  }

  /** Returns the time until the next of these roots may be released. */
  async #releaseProven({ store }: PinningDeps, components: Components): Promise<number> {
    const proven: string[] = []
    let delayMs = Number.POSITIVE_INFINITY

    for (const name of store.pins.names(expiredRootPrefix)) {
      const [, addedMs, atMs] = name.split('/').map(Number)
      const leftMs = untilProvenMs(components, { addedMs: addedMs!, atMs: atMs! })
      if (leftMs <= 0) proven.push(name)
      else delayMs = Math.min(delayMs, Math.max(leftMs, retryLeastMs))
    }

    if (proven.length > 0) {
      await store.pins.release(proven, { kind: 'expired' })
      this.#deps.collectSoon()
    }
    return delayMs
  }
}

/** How much longer the peer has to run until a pin's lifetime has passed, whatever the clock shows. */
function untilProvenMs({ pins }: Components, { addedMs, atMs }: Lifetime): number {
  const lifetimeMs = Math.max(0, atMs - addedMs)
  return Math.min(lifetimeMs, addedMs - pins.passed.expiredBeforeMs(lifetimeMs))
}
