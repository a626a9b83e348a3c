// Writes a record for each local pin that has none, as after an import without a running peer. The table row
// `registeredRow` has the time at which all local pins last had a record. Pinning locally deletes that row.
import { decode, encode } from '@ipld/dag-cbor'
import type { CID } from 'multiformats/cid'
import { Breaks } from '../../../base/breaks.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { pinTimes } from '../limits.ts'
import { pinKey, registeredRow } from '../pin.ts'
import type { HandoverDeps } from './handover.ts'

export interface RegistrarDeps extends Pick<HandoverDeps, 'holdings' | 'roots' | 'table' | 'clock' | 'log'> {
  /** Writes a record for a root that this peer keeps. */
  register: (root: CID, signal: AbortSignal) => Promise<void>
}

export class Registrar {
  /** The number of pins whose record the last pass could not write. */
  unregisteredCount = 0
  readonly #deps: RegistrarDeps

  constructor(deps: RegistrarDeps) {
    this.#deps = deps
  }

  async registerAll(signal: AbortSignal): Promise<void> {
    const { holdings, roots, table, clock, register, log } = this.#deps

    // With more copies than fit in memory, skip the pass over all pins if a recent one was complete.
    const lastPass = table.get(registeredRow)
    const isRecent = lastPass && Math.abs(clock.nowMs() - Number(decode(lastPass))) < pinTimes.reviewEveryMs
    if (holdings.hasDormant && isRecent) return

    const breaks = new Breaks(clock)
    this.unregisteredCount = 0
    for (const cid of roots.list()) {
      await breaks.due({ signal })
      if (!holdings.isUnregistered(pinKey(cid))) continue
      try {
        await register(cid, signal)
      } catch (error) {
        signal.throwIfAborted()
        this.unregisteredCount++
        log.debug(`the local pin ${cid} was not recorded: ${sentenceOf(error)}`)
      }
    }

    if (this.unregisteredCount > 0) return

    const value = encode(Math.max(0, Math.round(clock.nowMs())))
    await table.write([{ put: registeredRow, value }], { isDeferred: true })
  }
}
