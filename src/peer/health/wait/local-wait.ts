// `wait` on a hub or an open peer. They have no folders and no copies, so their only work is to fetch and repair pins.
import type { Settled, WaitOptions, WaitReason } from '../../../api/wait.ts'
import { repairAdvice } from '../../ground/pins/damaged-pins.ts'
import { Checks, unsettled } from './checks.ts'
import type { WaitDeps } from './deps.ts'
import { backgroundReasons } from './pins.ts'

export class LocalWait {
  readonly #deps: WaitDeps
  readonly #signal: AbortSignal
  readonly #checks: Checks

  constructor(deps: WaitDeps, signal: AbortSignal, onProgress: WaitOptions['onProgress']) {
    this.#deps = deps
    this.#signal = signal
    this.#checks = new Checks(deps, deps.needOnline(), signal, onProgress)
  }

  get reasons(): WaitReason[] {
    const { known } = this.#deps.pinning().damagedPins
    const lost = known.map(({ root }): WaitReason => ({ kind: 'lost', pin: root.toString(), why: repairAdvice(root) }))
    return [...lost, ...this.#checks.found]
  }

  /** Throws UNSETTLED. */
  async run(): Promise<Settled> {
    const damaged = await this.#deps.localRepair.attempt({ signal: this.#signal })
    if (damaged.length === 0) await this.#checks.poll(() => backgroundReasons(this.#deps))
    if (damaged.length > 0 || this.#checks.isAnyBlocked) throw unsettled('cannot finish', this.reasons)

    return { folders: [], pins: 0 }
  }
}
