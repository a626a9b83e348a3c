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
import { isTrash, type Pin } from '../pin.ts'
import { isStuckEverywhere, reportsTrash } from './handover-reports.ts'
import { reasonToDrop } from './release-proof.ts'

export type HandoverDeps = Context & { coordinator: Coordinator; pinSets: PinSets; holder: Holder }

interface Proof {
  /** The own copy at the time of the proof, if there was one. */
  ownPin: Pin | undefined
}

interface DormantPass {
  slices: Iterator<string[]>
  isDone: boolean
}

export class Handover {
  readonly #deps: HandoverDeps
  /** By key, the copies that the cluster can do without. */
  readonly #proven = new Map<string, Proof>()
  /** Runs one proof at a time, since two would each get only some of the slices of `#pass`. */
  readonly #turns = new Turns()
  /** The pass over the dormant copies. Undefined until this machine is leaving. */
  #pass: DormantPass | undefined

  constructor(deps: HandoverDeps) {
    this.#deps = deps

    // While this machine is leaving, copies that need a proof must not become dormant.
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
    const wantedAndComplete = tally.totalOf(copyKinds.held)
    return wantedAndComplete.count > 0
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
    return this.#turns.run(() => this.#repeatAllProofs(options))
  }

  /** Tries to prove the remaining copies elsewhere. */
  async prove(options: Abortable): Promise<void> {
    await this.#turns.run(() => this.#proveRemaining(options))
  }

  async #repeatAllProofs({ signal }: Abortable): Promise<boolean> {
    this.reset()
    const { trashKeys } = await this.#proveRemaining({ signal })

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

  /** `trashKeys` are the keys that passed only because their pins are in the trash. */
  async #proveRemaining({ signal }: Abortable): Promise<{ trashKeys: string[] }> {
    this.#pass ??= { slices: this.#deps.holdings.storedKeys(), isDone: false }
    const pass = this.#pass

    // First the copies in memory.
    const keysToProve = this.#remaining().keys.filter((key) => this.#needsProof(key))
    const { trashKeys } = await this.#checkKeys(keysToProve, { signal })
    let unprovenCount = keysToProve.filter((key) => this.#needsProof(key)).length

    // Then the dormant ones. Unproven copies stay in memory, so pause the pass when there are too many.
    while (!pass.isDone && unprovenCount < pinLimits.workingMax) {
      const keys = this.#loadNextSlice(pass)
      const slice = await this.#checkKeys(keys, { signal })

      trashKeys.push(...slice.trashKeys)
      unprovenCount += keys.filter((key) => this.#needsProof(key)).length
      this.#forgetDormantProofs()
    }
    return { trashKeys }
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

  /** Tries to prove each key, and notes the successes in `#proven`. The result is as for `#proveRemaining`. */
  async #checkKeys(keys: readonly string[], { signal }: Abortable): Promise<{ trashKeys: string[] }> {
    const { holdings, log } = this.#deps
    const reports = await askCoordinators(this.#deps, keys, { signal })

    const checkKey = async (key: string): Promise<void> => {
      const report = reports.get(key)
      const own = holdings.ownPin(key)
      try {
        const hasEnoughCopies = report?.enough
        const mayDrop = hasEnoughCopies || reportsTrash(key, report)
        if (mayDrop) {
          const reason = await reasonToDrop(this.#deps, key, { signal })
          if (reason) this.#proven.set(key, { ownPin: own })
        } else if (await isStuckEverywhere(this.#deps, key, report, { signal })) {
          this.#proven.set(key, { ownPin: own })
        }
      } catch (error) {
        signal?.throwIfAborted()
        log.debug(`could not check whether other members hold ${key}: ${sentenceOf(error)}`)
      }
    }

    for (const batch of chunksOf(keys, pinLimits.writesInFlight)) await Promise.all(batch.map(checkKey))

    const trashKeys = keys.filter((key) => this.#proven.has(key) && reportsTrash(key, reports.get(key)))
    return { trashKeys }
  }

  #isProven(key: string): boolean {
    const proof = this.#proven.get(key)
    if (!proof) return false

    // The proof is void if the own copy has been released or pinned again since.
    return this.#deps.holdings.isOwn(key, proof.ownPin)
  }
}

/** True for a complete replica of a pin that is not in the trash. No proof frees it: its coordinator must. */
function isWantedAndComplete({ isHeld, pin }: Replica): boolean {
  return isHeld && !isTrash(pin)
}
