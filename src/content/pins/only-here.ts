// Finds the local copies that no other member can prove at this moment. A coordinator's report is not enough: the
// holder may have come back from a restart without its disk.

import type { Abortable } from '../../base/abort.ts'
import { chunksOf } from '../../base/parallel.ts'
import { askCoordinators } from './coordinator/reports.ts'
import type { FreshProofs, ProofRequest } from './fresh-proofs.ts'
import { pinLimits } from './limits.ts'
import type { Parts } from './parts.ts'
import { decodePinOf, isGroupKey, isWanted, type Pin, setOfKey } from './pin.ts'
import { holdersOf, isAwaitingCopy } from './verdict.ts'

export interface OnlyHereOptions extends Abortable {
  /**
   * The caller's polling loop. It calls `isDone` until that returns true, or until the caller stops waiting for the
   * copies that other members are still fetching.
   */
  patience: (isDone: () => Promise<boolean>) => Promise<boolean>
  /** The proofs that the caller has collected already, to which the others are added. */
  proofs: FreshProofs
}

/** The number of pins and folders that have a copy here which no other member can prove. */
export async function countOnlyHere(parts: Parts, options: OnlyHereOptions): Promise<number> {
  const census = new CopyCensus(parts, options)
  await options.patience(() => census.checkRound())
  return census.countUnproven()
}

class CopyCensus {
  readonly #parts: Parts
  readonly #options: OnlyHereOptions
  /** The keys of copies that another member is still fetching. */
  readonly #awaitedKeys = new Set<string>()
  /** The keys of copies that no other member has proven. This is final, since another sample might pass by chance. */
  readonly #unprovenKeys: string[] = []
  /** The keys of all local copies, in batches. Undefined after the first round. */
  #uncheckedKeys: Iterable<string[]> | undefined

  constructor(parts: Parts, options: OnlyHereOptions) {
    this.#parts = parts
    this.#options = options
    this.#uncheckedKeys = keysHere(parts.holdings, (key) => this.#localPin(key) !== undefined)
  }

  /** The first round checks every local copy, and later ones the awaited copies. True if none is awaited any more. */
  async checkRound(): Promise<boolean> {
    const batches = this.#uncheckedKeys ?? chunksOf([...this.#awaitedKeys], pinLimits.perMessage)
    for (const keys of batches) await this.#check(keys)

    this.#uncheckedKeys = undefined
    return this.#awaitedKeys.size === 0
  }

  /** Includes the awaited copies. The groups of one pin or folder count as one. */
  countUnproven(): number {
    const keys = [...this.#unprovenKeys, ...this.#awaitedKeys]
    const pinsAndSets = keys.map((key) => (isGroupKey(key) ? setOfKey(key) : key))
    return new Set(pinsAndSets).size
  }

  async #check(keys: readonly string[]): Promise<void> {
    const { self } = this.#parts
    const { proofs, signal } = this.#options
    const reports = await askCoordinators(this.#parts, keys, { signal })

    const requests = new Map<string, ProofRequest>()
    for (const key of keys) {
      const report = reports.get(key)
      const pin = report ? decodePinOf(key, report.pin) : this.#localPin(key)
      this.#awaitedKeys.delete(key)
      if (!pin || !needsOtherCopy(pin)) continue

      if (isAwaitingCopy({ report }, self)) this.#awaitedKeys.add(key)
      else requests.set(key, { pin, holders: holdersOf({ report }).filter((peer) => peer !== self) })
    }

    await proofs.collect(this.#parts, [...requests.values()], { signal })
    for (const [key, request] of requests) {
      if (!proofs.isProven(request)) this.#unprovenKeys.push(key)
    }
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
