// Finds the local copies that no other member can prove at this moment. A coordinator's report is not enough: the holder
// may have come back from a restart without its disk.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { chunksOf, eachOf } from '../../base/parallel.ts'
import type { PeerId } from '../../core/peer.ts'
import { askCoordinators } from './coordinator/reports.ts'
import { pinLimits } from './limits.ts'
import type { CoordinatorReport } from './messages.ts'
import type { Parts } from './parts.ts'
import { decodePinOf, isWanted, type Pin, setOfKey } from './pin.ts'
import { askForProof, pickOf, randomSample } from './proof.ts'
import { holdersOf, isAwaitingCopy } from './verdict.ts'

export interface OnlyHereOptions extends Abortable {
  /** Repeats `isDone` for as long as the caller will wait for copies that are on their way. */
  patience: (isDone: () => Promise<boolean>) => Promise<boolean>
}

/** See `Pins.countOnlyHere`. */
export async function countOnlyHere(parts: Parts, { patience, signal }: OnlyHereOptions): Promise<number> {
  const { holdings, self, random } = parts
  const local = new Map(holdings.ownKeys().map((key) => [key, holdings.ownPin(key)!]))
  for (const { key, pin, wasHeld } of holdings.all()) if (wasHeld) local.set(key, pin)

  const silent = new Set<PeerId>()
  const isProven = async (pin: Pin, holders: readonly PeerId[]): Promise<boolean> => {
    for (const peer of holders) {
      if (peer === self || silent.has(peer)) continue

      const sample = await randomSample(parts, CID.parse(pin.cid), [peer], signal, pickOf(pin, random))
      const verdict = await askForProof(parts, peer, [sample], signal)
      if (verdict === 'proven') return true
      if (verdict === 'silent') silent.add(peer)
    }
    return false
  }

  const awaited = new Set(local.keys())
  const unproven: string[] = []
  const audit = async (key: string, report: CoordinatorReport | undefined): Promise<void> => {
    const pin = report ? decodePinOf(key, report.pin) : local.get(key)!
    const hasContent = isWanted(pin) && !pin.set && pin.group?.blocks !== 0
    if (hasContent && isAwaitingCopy({ report }, self)) return

    // A failed audit is final: another sample might pass by chance.
    awaited.delete(key)
    if (hasContent && !(await isProven(pin, holdersOf({ report })))) unproven.push(key)
  }

  await patience(async () => {
    for (const keys of chunksOf([...awaited], pinLimits.perMessage)) {
      const reports = await askCoordinators(parts, keys, { signal })
      await eachOf(keys, pinLimits.writesInFlight, (key) => audit(key, reports.get(key)))
    }
    return awaited.size === 0
  })

  return new Set([...unproven, ...awaited].map((key) => (local.get(key)!.group ? setOfKey(key) : key))).size
}
