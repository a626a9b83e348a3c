// Tracks which copies a leaving machine must still hand over. It deletes nothing.
//
// A complete replica of a wanted pin is handed over when the pin's coordinator releases it. This file deals with the
// rest: own copies (of what was pinned here), replicas of pins in the trash, and incomplete replicas. Such a copy is
// *proven* once a check shows that the cluster can do without it, usually because other members pass an audit.
//
// *Dormant* copies are on disk only. They are loaded in slices, and stay in memory until they are proven.

import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { Turns } from '../../../base/turns.ts'
import type { Context } from '../context.ts'
import type { Coordinator } from '../coordinator/coordinator.ts'
import { askCoordinators } from '../coordinator/reports.ts'
import type { PinSets } from '../groups/pin-sets.ts'
import type { Replica } from '../holder/copy-index.ts'
import { copyKinds } from '../holder/copy-rows.ts'
import type { Holder } from '../holder/holder.ts'
import { pinLimits } from '../limits.ts'
import type { CoordinatorReport } from '../messages.ts'
import { cidOfKey, decodePinOf, isTrash, type Pin } from '../pin.ts'
import { allProve } from '../proof.ts'
import { reasonToDrop } from './release-proof.ts'

export type HandoverDeps = Context & { coordinator: Coordinator; pinSets: PinSets; holder: Holder }

interface DormantPass {
  slices: Iterator<string[]>
  isDone: boolean
}

export class Handover {
  readonly #deps: HandoverDeps
  /**
   * Keys whose content was proven on other members. The value is the own copy at the time of the proof, so that pinning
   * the content again invalidates the proof.
   */
  readonly #proven = new Map<string, Pin | undefined>()
  /** Runs one proof at a time, since two would each get only some of the slices of `#pass`. */
  readonly #turns = new Turns()
  /** The pass over the dormant copies. Undefined until this machine is leaving. */
  #pass: DormantPass | undefined

  constructor(deps: HandoverDeps) {
    this.#deps = deps
    deps.holdings.residency.keepWhile((key) => this.#pass !== undefined && this.#needsProof(key))
  }

  /** True if no copy would be missed if this machine left now. */
  isDone(): boolean {
    return !this.#hasDormantLeft() && this.#remaining().keys.length === 0
  }

  #hasDormantLeft(): boolean {
    const { holdings } = this.#deps
    const { tally } = holdings.rows
    if (!holdings.hasDormant) return false

    // Until the pass has ended, any stored copy may still need a proof.
    if (!this.#pass?.isDone) return tally.size > 0

    // After it, only the complete replicas of wanted pins are left, which their coordinators must release.
    return tally.totalOf(copyKinds.held).count > 0
  }

  remainingBytes(): number {
    return this.isDone() ? 0 : this.#remaining().sizeBytes + this.#deps.holdings.dormantBytes
  }

  /** The copies in memory that would be missed. */
  #remaining(): { keys: string[]; sizeBytes: number } {
    const { holdings } = this.#deps
    const ownKeys = holdings.ownKeys().filter((key) => !this.#isProven(key))
    const replicas = [...holdings.all()].filter(
      (replica) => isWantedAndComplete(replica) || !this.#isProven(replica.key),
    )

    const ownBytes = ownKeys.reduce((sum, key) => sum + (holdings.ownPin(key)?.sizeBytes ?? 0), 0)
    return {
      keys: [...new Set([...ownKeys, ...replicas.map(({ key }) => key)])],
      sizeBytes: replicas.reduce((sum, { sizeBytes }) => sum + sizeBytes, ownBytes),
    }
  }

  reset(): void {
    this.#proven.clear()
    this.#pass = undefined
  }

  /** Repeats all proofs, since a disk may have failed after the first. True if nothing remains. */
  proveAgain(options: Abortable): Promise<boolean> {
    return this.#turns.run(() => this.#proveAgain(options))
  }

  /** Tries to prove the remaining copies elsewhere. */
  async prove(options: Abortable): Promise<void> {
    await this.#turns.run(() => this.#prove(options))
  }

  async #proveAgain({ signal }: Abortable): Promise<boolean> {
    this.reset()
    const trashKeys = await this.#prove({ signal })

    // Check that these pins are still in the trash: one may have been restored during the proofs, which can take
    // minutes.
    for (const keys of chunksOf(trashKeys, pinLimits.perMessage)) {
      const reports = await askCoordinators(this.#deps, keys, { signal })
      for (const key of keys) {
        if (reportsTrash(key, reports.get(key))) continue

        this.#proven.delete(key)
        this.#deps.holdings.load(key)
      }
    }

    return this.isDone()
  }

  /** Returns the keys that passed only because they are in the trash. */
  async #prove({ signal }: Abortable): Promise<string[]> {
    this.#pass ??= { slices: this.#deps.holdings.storedKeys(), isDone: false }
    const pass = this.#pass

    // First the copies in memory.
    const keysToProve = this.#remaining().keys.filter((key) => this.#needsProof(key))
    const trashKeys = await this.#proveAll(keysToProve, { signal })
    let unprovenCount = keysToProve.filter((key) => this.#needsProof(key)).length

    // Then the dormant ones. Unproven copies stay in memory, so pause the pass when there are too many.
    while (!pass.isDone && unprovenCount < pinLimits.workingMax) {
      const keys = this.#loadNextSlice(pass)
      const provenTrash = await this.#proveAll(keys, { signal })

      trashKeys.push(...provenTrash)
      unprovenCount += keys.filter((key) => this.#needsProof(key)).length
      this.#forgetDormantProofs()
    }
    return trashKeys
  }

  /** Loads the dormant copies of the next slice that need a proof, and returns their keys. */
  #loadNextSlice(pass: DormantPass): string[] {
    const { holdings } = this.#deps
    const slice = pass.slices.next()
    if (slice.done) {
      pass.isDone = true
      return []
    }

    const keys = slice.value.filter((key) => holdings.isDormant(key) && this.#needsProof(key))
    for (const key of keys) holdings.load(key)
    return keys
  }

  /** Saves memory: the pass does not return to a proven copy that has become dormant again. */
  #forgetDormantProofs(): void {
    for (const key of this.#proven.keys()) {
      if (this.#deps.holdings.isDormant(key)) this.#proven.delete(key)
    }
  }

  #needsProof(key: string): boolean {
    const { replica, own } = this.#deps.holdings.peek(key)
    if (this.#isProven(key)) return false

    return own !== undefined || (replica !== undefined && !isWantedAndComplete(replica))
  }

  /** Tries to prove each key. Returns those of the proven keys whose pins are in the trash. */
  async #proveAll(keys: readonly string[], { signal }: Abortable): Promise<string[]> {
    const { holdings, log } = this.#deps
    const reports = await askCoordinators(this.#deps, keys, { signal })

    const proveOne = async (key: string): Promise<void> => {
      const report = reports.get(key)
      const own = holdings.ownPin(key)
      try {
        const mayDrop = report?.enough || reportsTrash(key, report)
        if (mayDrop) {
          const reason = await reasonToDrop(this.#deps, key, { signal })
          if (reason) this.#proven.set(key, own)
        } else if (await this.#isStuckEverywhere(key, report, { signal })) {
          this.#proven.set(key, own)
        }
      } catch (error) {
        signal?.throwIfAborted()
        log.debug(`could not check whether other members hold ${key}: ${sentenceOf(error)}`)
      }
    }

    for (const batch of chunksOf(keys, pinLimits.writesInFlight)) await Promise.all(batch.map(proveOne))
    return keys.filter((key) => this.#proven.has(key) && reportsTrash(key, reports.get(key)))
  }

  #isProven(key: string): boolean {
    if (!this.#proven.has(key)) return false

    // The proof is void if the own copy has been released or pinned again since.
    const ownAtProof = this.#proven.get(key)
    return this.#deps.holdings.isOwn(key, ownAtProof)
  }

  /**
   * True if no machine can complete the pin, and the holders that keep trying have every block that is here. A leaving
   * machine would otherwise wait forever.
   */
  async #isStuckEverywhere(
    key: string,
    report: CoordinatorReport | undefined,
    { signal }: Abortable,
  ): Promise<boolean> {
    const { membership, presence, holdings } = this.#deps
    const replica = holdings.get(key)
    if (!report || (replica && !this.#deps.holder.isFailing(replica))) return false

    // Keep waiting while any member is offline and has not been forgotten: it may have the missing blocks.
    if (membership.members().some((member) => member.state !== 'left' && !presence.isHere(member))) return false

    const others = report.holders.filter(({ peer }) => peer !== membership.self)
    const areAllStuck = others.every(({ state }) => state === 'failing' || state === 'full')
    if (!areAllStuck) return false

    const staying = others.filter(({ peer }) => membership.member(peer)?.state === 'joined')
    const trying = staying.filter(({ state }) => state === 'failing').map(({ peer }) => peer)
    return await allProve(this.#deps, replica?.cid ?? cidOfKey(key), trying, { whole: true, signal })
  }
}

/** True for a complete replica of a pin that is not in the trash. No proof frees it: its coordinator must. */
function isWantedAndComplete({ isHeld, pin }: Replica): boolean {
  return isHeld && !isTrash(pin)
}

/** True if the report shows the pin in the trash. False if the report is missing or cannot be decoded. */
function reportsTrash(key: string, report: CoordinatorReport | undefined): boolean {
  try {
    return report !== undefined && isTrash(decodePinOf(key, report.pin))
  } catch {
    return false
  }
}
