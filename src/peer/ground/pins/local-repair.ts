// Fetches the blocks that the pins of an open peer have lost, from whoever has them. Those pins are announced anyway,
// so the requests tell strangers nothing new.
import type { CID } from 'multiformats/cid'
import { type Abortable, linkedController } from '../../../base/abort.ts'
import { backOffMs } from '../../../base/backoff.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { handledElsewhere } from '../../../base/failures.ts'
import { eachOf } from '../../../base/parallel.ts'
import { dayMs } from '../../../base/quantities.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import { counted } from '../../../core/units.ts'
import { isInOpenNetwork } from '../../node/membership.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import type { DamagedPin, DamagedPins } from './damaged-pins.ts'

const retry = { firstMs: 5_000, mostMs: 600_000 }
/** A new connection brings the next attempt forward. Open peers connect all the time, so each pin waits this long. */
const pausePerPinMs = 15_000
const pinsAtOnce = 8

interface LocalRepairDeps extends Pick<OnlineDeps, 'store' | 'clock' | 'log'> {
  damagedPins: DamagedPins
  online: () => Online | undefined
}

export class LocalRepair extends WakeableWorker {
  readonly name = 'repairing pins'
  readonly #deps: LocalRepairDeps
  #failures = 0
  /** Monotonic times. */
  #attemptedAtMs = Number.NEGATIVE_INFINITY
  #dueMs = Number.NEGATIVE_INFINITY

  constructor(deps: LocalRepairDeps) {
    super()
    this.#deps = deps
    deps.store.onLost(() => this.#attemptAfter(retry.firstMs))
  }

  status(): string {
    return `${counted(this.#deps.damagedPins.known.length, 'pin lacks', 'pins lack')} a block`
  }

  /** Returns a function that unsubscribes. */
  follow({ host }: Online): () => void {
    return host.network.onPeer(({ connected }) => {
      if (connected && this.#failures > 0) this.#attemptAfter(pausePerPinMs * this.#deps.damagedPins.known.length)
    })
  }

  /** Shortens the pause after the last attempt. */
  #attemptAfter(pauseMs: number): void {
    this.#dueMs = Math.min(this.#dueMs, this.#attemptedAtMs + pauseMs)
    this.wake()
  }

  /** A burst of losses causes one check of the pins. */
  restMs(): number {
    return 1_000
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, online } = this.#deps
    if (!isOpen(online())) return whileActive(dayMs)
    if (clock.monotonicMs() < this.#dueMs) return { next: 'later', delayMs: this.#dueMs - clock.monotonicMs() }

    const damaged = await this.attempt({ signal })
    this.#failures = damaged.length === 0 ? 0 : this.#failures + 1
    if (damaged.length === 0) return whileActive(dayMs)

    const delayMs = backOffMs(this.#failures, retry)
    this.#attemptedAtMs = clock.monotonicMs()
    this.#dueMs = this.#attemptedAtMs + delayMs
    return { next: 'later', delayMs }
  }

  /** Tries to repair every pin now. Returns those that remain damaged. */
  async attempt({ signal }: Abortable): Promise<DamagedPin[]> {
    const { damagedPins, online, log } = this.#deps
    const damaged = await damagedPins.all({ signal })

    const running = online()
    if (damaged.length === 0 || !isOpen(running)) return damaged

    // A home directory that withholds a cluster's content must not ask strangers for it either.
    const { servedContent } = running.components
    const repairable = damaged.filter(({ root }) => !servedContent.isOpen || servedContent.isPublicPin(root))
    await eachOf(repairable, pinsAtOnce, ({ root }) =>
      this.#fetchWhileKept(running, root, { signal }).catch((error: unknown) => {
        signal?.throwIfAborted()
        log.debug(`could not repair ${root}: ${sentenceOf(error)}`)
      }),
    )

    return await damagedPins.all({ signal })
  }

  /** Removing the pin ends the fetch, whose lease would keep the pin's blocks from the next collection. */
  async #fetchWhileKept(online: Online, root: CID, { signal }: Abortable): Promise<void> {
    const { controller, detach } = linkedController(signal)
    const fetching = this.#fetch(online, root, { signal: controller.signal })

    const removeGuard = this.#deps.store.pins.guard((_name, released) => {
      if (!released.equals(root)) return undefined

      controller.abort(new Error('the pin was removed'))
      return fetching.catch(handledElsewhere)
    })

    try {
      await fetching
    } finally {
      removeGuard()
      detach()
    }
  }

  async #fetch({ components }: Online, root: CID, { signal }: Abortable): Promise<void> {
    using lease = this.#deps.store.lease(`repair ${root}`)
    await using session = components.exchange.session(root, lease, { background: true, signal })
    await session.fetchDag(root, { signal })
  }
}

function isOpen(online: Online | undefined): online is Online {
  return online !== undefined && isInOpenNetwork(online.components)
}
