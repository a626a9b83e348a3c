// `wait` on a hub or an open peer. They have no folders and no copies, so their only work is the repair of their pins.
import type { Settled, WaitReason } from '../../../api/wait.ts'
import { repairAdvice } from '../../ground/pins/damaged-pins.ts'
import { unsettled } from './checks.ts'
import type { WaitDeps } from './deps.ts'

export class LocalWait {
  readonly #deps: WaitDeps
  readonly #signal: AbortSignal

  constructor(deps: WaitDeps, signal: AbortSignal) {
    this.#deps = deps
    this.#signal = signal
  }

  get reasons(): WaitReason[] {
    const { known } = this.#deps.pinning().damagedPins
    return known.map(({ root }) => ({ kind: 'lost', pin: root.toString(), why: repairAdvice(root) }))
  }

  /** Throws UNSETTLED. */
  async run(): Promise<Settled> {
    const damaged = await this.#deps.localRepair.attempt({ signal: this.#signal })
    if (damaged.length > 0) throw unsettled('cannot finish', this.reasons)

    return { folders: [], pins: 0 }
  }
}
