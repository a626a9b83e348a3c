// Finds the local copies that no other member can prove at this moment. A coordinator's report is not enough: the
// holder may have come back from a restart without its disk.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { chunksOf, eachOf } from '../../base/parallel.ts'
import type { PeerId } from '../../core/peer.ts'
import { askCoordinators } from './coordinator/reports.ts'
import { pinLimits } from './limits.ts'
import type { CoordinatorReport } from './messages.ts'
import type { Parts } from './parts.ts'
import { decodePinOf, isGroupKey, isWanted, type Pin, setOfKey } from './pin.ts'
import { askForProof, pickOf, randomSamples } from './proof.ts'
import { holdersOf, isAwaitingCopy } from './verdict.ts'

export interface OnlyHereOptions extends Abortable {
  /** Repeats `isDone` for as long as the caller will wait for copies that are on their way. */
  patience: (isDone: () => Promise<boolean>) => Promise<boolean>
}

/** See `Pins.countOnlyHere`. */
export async function countOnlyHere(parts: Parts, { patience, signal }: OnlyHereOptions): Promise<number> {
  const { holdings, self, random } = parts
  const localPin = (key: string): Pin | undefined => {
    const { replica, own } = holdings.peek(key)
    return replica?.wasHeld ? replica.pin : own
  }

  const silentPeers = new Set<PeerId>()
  const isProven = async (pin: Pin, holders: readonly PeerId[]): Promise<boolean> => {
    for (const peer of holders) {
      if (peer === self || silentPeers.has(peer)) continue

      const samples = await randomSamples(parts, CID.parse(pin.cid), [peer], signal, pickOf(pin, random))
      const verdict = await askForProof(parts, peer, samples, signal)
      if (verdict === 'proven') return true
      if (verdict === 'silent') silentPeers.add(peer)
    }
    return false
  }

  // A copy is awaited while another member is still fetching it.
  const awaitedKeys = new Set<string>()
  const unprovenKeys: string[] = []
  const audit = async (key: string, report: CoordinatorReport | undefined): Promise<void> => {
    const pin = report ? decodePinOf(key, report.pin) : localPin(key)
    const hasContent = pin !== undefined && isWanted(pin) && !pin.set && pin.group?.blocks !== 0
    if (hasContent && isAwaitingCopy({ report }, self)) {
      awaitedKeys.add(key)
      return
    }

    // A failed audit is final: another sample might pass by chance.
    awaitedKeys.delete(key)
    if (hasContent && !(await isProven(pin, holdersOf({ report })))) unprovenKeys.push(key)
  }

  // The first round checks every local copy. Later rounds check only those that are still awaited.
  let unchecked: Iterable<string[]> | undefined = keysHere(holdings, (key) => localPin(key) !== undefined)
  await patience(async () => {
    for (const keys of unchecked ?? chunksOf([...awaitedKeys], pinLimits.perMessage)) {
      const reports = await askCoordinators(parts, keys, { signal })
      await eachOf(keys, pinLimits.writesInFlight, (key) => audit(key, reports.get(key)))
    }
    unchecked = undefined
    return awaitedKeys.size === 0
  })

  // The groups of one pin or folder count as one.
  const counted = [...unprovenKeys, ...awaitedKeys].map((key) => (isGroupKey(key) ? setOfKey(key) : key))
  return new Set(counted).size
}

function* keysHere(holdings: Parts['holdings'], isIncluded: (key: string) => boolean): Generator<string[]> {
  const inMemory = new Set([...holdings.ownKeys(), ...Array.from(holdings.all(), ({ key }) => key)])

  yield* chunksOf([...inMemory].filter(isIncluded), pinLimits.perMessage)
  for (const keys of holdings.storedKeys()) yield keys.filter((key) => !inMemory.has(key) && isIncluded(key))
}
