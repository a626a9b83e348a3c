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
  /**
   * The caller's polling loop. It calls `isDone` until that returns true, or until the caller stops waiting for the
   * copies that other members are still fetching.
   */
  patience: (isDone: () => Promise<boolean>) => Promise<boolean>
}

/** The number of pins and folders that have a copy here which no other member can prove. */
export async function countOnlyHere(parts: Parts, { patience, signal }: OnlyHereOptions): Promise<number> {
  const census = new CopyCensus(parts, signal)
  await patience(() => census.checkRound())
  return census.countUnproven()
}

class CopyCensus {
  readonly #parts: Parts
  readonly #signal: AbortSignal | undefined
  /** Members that did not answer a request for proof. They are not asked again. */
  readonly #silentPeers = new Set<PeerId>()
  /** The keys of copies that another member is still fetching. */
  readonly #awaitedKeys = new Set<string>()
  /** The keys of copies that no other member has proven. This is final, since another sample might pass by chance. */
  readonly #unprovenKeys: string[] = []
  /** The keys of all local copies, in batches. Undefined after the first round. */
  #uncheckedKeys: Iterable<string[]> | undefined

  constructor(parts: Parts, signal: AbortSignal | undefined) {
    this.#parts = parts
    this.#signal = signal
    this.#uncheckedKeys = keysHere(parts.holdings, (key) => this.#localPin(key) !== undefined)
  }

  /** The first round checks every local copy, and later ones the awaited copies. True if none is awaited any more. */
  async checkRound(): Promise<boolean> {
    const batches = this.#uncheckedKeys ?? chunksOf([...this.#awaitedKeys], pinLimits.perMessage)
    for (const keys of batches) {
      const reports = await askCoordinators(this.#parts, keys, { signal: this.#signal })
      await eachOf(keys, pinLimits.writesInFlight, (key) => this.#check(key, reports.get(key)))
    }

    this.#uncheckedKeys = undefined
    return this.#awaitedKeys.size === 0
  }

  /** Includes the awaited copies. The groups of one pin or folder count as one. */
  countUnproven(): number {
    const keys = [...this.#unprovenKeys, ...this.#awaitedKeys]
    const pinsAndSets = keys.map((key) => (isGroupKey(key) ? setOfKey(key) : key))
    return new Set(pinsAndSets).size
  }

  async #check(key: string, report: CoordinatorReport | undefined): Promise<void> {
    const pin = report ? decodePinOf(key, report.pin) : this.#localPin(key)
    const needsProof = pin !== undefined && needsOtherCopy(pin)
    if (needsProof && isAwaitingCopy({ report }, this.#parts.self)) {
      this.#awaitedKeys.add(key)
      return
    }

    this.#awaitedKeys.delete(key)
    if (!needsProof) return

    const isProven = await this.#isProvenByAny(pin, holdersOf({ report }))
    if (!isProven) this.#unprovenKeys.push(key)
  }

  async #isProvenByAny(pin: Pin, holders: readonly PeerId[]): Promise<boolean> {
    const { self, random } = this.#parts

    for (const peer of holders) {
      if (peer === self || this.#silentPeers.has(peer)) continue

      const root = CID.parse(pin.cid)
      // The sample of a group is picked from its list of blocks. For other pins this is undefined.
      const pickFromGroup = pickOf(pin, random)
      const samples = await randomSamples(this.#parts, root, [peer], this.#signal, pickFromGroup)
      const verdict = await askForProof(this.#parts, peer, samples, this.#signal)
      if (verdict === 'proven') return true
      if (verdict === 'silent') this.#silentPeers.add(peer)
    }
    return false
  }

  /** The pin of the replica that is stored for the cluster, if that was ever complete, or else the pin made here. */
  #localPin(key: string): Pin | undefined {
    const { replica, own } = this.#parts.holdings.peek(key)
    return replica?.wasHeld ? replica.pin : own
  }
}

/** False for a pin that was removed, or has no blocks of its own. */
function needsOtherCopy(pin: Pin): boolean {
  if (!isWanted(pin)) return false
  // The blocks of a large pin are in its set of groups, and each group is checked under its own key.
  if (pin.set) return false

  const isEmptyGroup = pin.group?.blocks === 0
  return !isEmptyGroup
}

/** The keys of the local copies in batches: first those in memory, then those that are only in the table. */
function* keysHere(holdings: Parts['holdings'], isIncluded: (key: string) => boolean): Generator<string[]> {
  const inMemory = new Set([...holdings.ownKeys(), ...Array.from(holdings.all(), ({ key }) => key)])

  yield* chunksOf([...inMemory].filter(isIncluded), pinLimits.perMessage)
  for (const keys of holdings.storedKeys()) yield keys.filter((key) => !inMemory.has(key) && isIncluded(key))
}
