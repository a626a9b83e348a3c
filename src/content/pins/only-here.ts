// Finds the local copies that no other member can prove at this moment. A coordinator's report is not enough: the holder
// may have come back from a restart without its disk.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { chunksOf, eachOf } from '../../base/parallel.ts'
import type { PeerId } from '../../core/peer.ts'
import { askCoordinators } from './coordinator/reports.ts'
import { pinLimits } from './limits.ts'
import type { Parts } from './parts.ts'
import { decodePinOf, isWanted, type Pin, setOfKey } from './pin.ts'
import { askForProof, pickOf, randomSample } from './proof.ts'
import { holdersOf } from './verdict.ts'

/** See `Pins.countOnlyHere`. */
export async function countOnlyHere(parts: Parts, { signal }: Abortable): Promise<number> {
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

  const unproven = new Set<string>()
  for (const keys of chunksOf([...local.keys()], pinLimits.perMessage)) {
    const reports = await askCoordinators(parts, keys, { signal })

    await eachOf(keys, pinLimits.writesInFlight, async (key) => {
      const report = reports.get(key)
      const pin = report ? decodePinOf(key, report.pin) : local.get(key)!
      if (!isWanted(pin) || pin.set || pin.group?.blocks === 0) return

      if (!(await isProven(pin, holdersOf({ report })))) unproven.add(pin.group ? setOfKey(key) : key)
    })
  }

  return unproven.size
}
