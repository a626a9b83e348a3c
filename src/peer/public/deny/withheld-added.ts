// Finds out whether takedowns withhold what an open peer has added, which is public otherwise.
import type { CID } from 'multiformats/cid'
import type { Added } from '../../../api/content.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import { DenyGuard } from '../../node/deny/guard.ts'
import { DenyRules } from '../../node/deny/rules.ts'
import type { OnlineDeps } from '../../node/online.ts'

type Ports = Pick<OnlineDeps, 'store' | 'readable' | 'clock' | 'log'>

export class WithheldAdded {
  readonly #ports: Ports
  readonly #reading: Pick<Reading, 'takedowns'>
  /** The rules cannot change while the peer is offline, and a list takes long to read. */
  #offlineGuard: Promise<DenyGuard> | undefined

  constructor(ports: Ports, reading: Pick<Reading, 'takedowns'>) {
    this.#ports = ports
    this.#reading = reading
  }

  async of(root: CID, options: Abortable): Promise<Added['withheld']> {
    const guard = await this.#guard(options)
    if (guard.refuses(root)) return 'all'

    try {
      await guard.requireTree(root, [], options)
      return undefined
    } catch (error) {
      if (codeOf(error) !== 'CONTENT_DENIED') throw error
      return 'part'
    }
  }

  async #guard(options: Abortable): Promise<DenyGuard> {
    const takedowns = await this.#reading.takedowns(options)
    if (takedowns) {
      this.#offlineGuard = undefined
      return takedowns.guard
    }

    this.#offlineGuard ??= storedGuard(this.#ports)
    return await this.#offlineGuard
  }
}

async function storedGuard({ store, readable, clock, log }: Ports): Promise<DenyGuard> {
  const rules = new DenyRules({ store, clock, log })
  await rules.load()
  return new DenyGuard({ readable, rules, clock })
}
