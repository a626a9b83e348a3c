// Tracks which copies a leaving machine must still hand over. Replicas of requested pins are released by their
// coordinators; this covers own copies, the trash, and incomplete replicas. It deletes nothing.

import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import type { Context } from '../context.ts'
import type { Coordinator } from '../coordinator/coordinator.ts'
import { askCoordinators } from '../coordinator/reports.ts'
import type { PinSets } from '../groups/pin-sets.ts'
import type { Holder } from '../holder/holder.ts'
import type { Replica } from '../holder/holdings.ts'
import { pinLimits } from '../limits.ts'
import type { CoordinatorReport } from '../messages.ts'
import { cidOfKey, decodePinOf, isTrash, type Pin } from '../pin.ts'
import { allProve } from '../proof.ts'
import { reasonToDrop } from './release-proof.ts'

export type HandoverDeps = Context & { coordinator: Coordinator; pinSets: PinSets; holder: Holder }

export class Handover {
  readonly #deps: HandoverDeps
  /**
   * Keys whose content was proven on other members. The value is the own copy at the time of the proof, so that pinning
   * the content again invalidates the proof.
   */
  readonly #proven = new Map<string, Pin | undefined>()

  constructor(deps: HandoverDeps) {
    this.#deps = deps
  }

  /** The copies that would be missed if this machine left now. */
  remaining(): { keys: string[]; sizeBytes: number } {
    const { holdings } = this.#deps
    const ownKeys = holdings.ownKeys().filter((key) => !this.#isProven(key))
    const replicas = [...holdings.all()].filter((replica) => isCountedOn(replica) || !this.#isProven(replica.key))
    const ownBytes = ownKeys.reduce((sum, key) => sum + (holdings.ownPin(key)?.sizeBytes ?? 0), 0)
    return {
      keys: [...new Set([...ownKeys, ...replicas.map(({ key }) => key)])],
      sizeBytes: replicas.reduce((sum, { sizeBytes }) => sum + sizeBytes, ownBytes),
    }
  }

  reset(): void {
    this.#proven.clear()
  }

  /** Repeats all proofs, since a disk may have failed after the first. True if nothing remains. */
  async proveAgain({ signal }: Abortable): Promise<boolean> {
    this.reset()
    const trash = await this.prove({ signal })
    // Check that these pins are still in the trash: one may have been restored during the proofs, which can take
    // minutes.
    const reports = await askCoordinators(this.#deps, trash, { signal })
    for (const key of trash) if (!reportsTrash(key, reports.get(key))) this.#proven.delete(key)
    return this.remaining().keys.length === 0
  }

  /** Tries to prove the remaining copies elsewhere. Returns the keys that passed only because they are in the trash. */
  async prove({ signal }: Abortable): Promise<string[]> {
    const { holdings, log } = this.#deps
    const keys = this.remaining().keys.filter((key) => {
      const replica = holdings.get(key)
      return !this.#isProven(key) && (holdings.ownPin(key) || !replica || !isCountedOn(replica))
    })
    const reports = await askCoordinators(this.#deps, keys, { signal })
    const proveOne = async (key: string): Promise<void> => {
      const [report, own] = [reports.get(key), holdings.ownPin(key)]
      try {
        const isProven =
          report?.enough || reportsTrash(key, report)
            ? await reasonToDrop(this.#deps, key, { signal })
            : await this.#isSharedRemnant(key, report, { signal })
        if (isProven) this.#proven.set(key, own)
      } catch (error) {
        signal?.throwIfAborted()
        log.debug(`could not check whether other members hold ${key}: ${sentenceOf(error)}`)
      }
    }
    for (const batch of chunksOf(keys, pinLimits.writesInFlight)) await Promise.all(batch.map(proveOne))
    return keys.filter((key) => this.#proven.has(key) && reportsTrash(key, reports.get(key)))
  }

  #isProven(key: string): boolean {
    return this.#proven.has(key) && this.#proven.get(key) === this.#deps.holdings.ownPin(key)
  }

  /**
   * True if no machine can complete the pin, and the holders that keep trying have every block that is here. A leaving
   * machine would otherwise wait forever.
   */
  async #isSharedRemnant(key: string, report: CoordinatorReport | undefined, { signal }: Abortable): Promise<boolean> {
    const { membership, presence, holdings } = this.#deps
    const replica = holdings.get(key)
    if (!report || (replica && !this.#deps.holder.isFailing(replica))) return false
    // Keep waiting while any member is offline and has not been forgotten: it may have the missing blocks.
    if (membership.members().some((member) => member.state !== 'left' && !presence.isHere(member))) return false
    const others = report.holders.filter(({ peer }) => peer !== membership.self)
    if (others.some(({ state }) => state !== 'failing' && state !== 'full')) return false
    const staying = others.filter(({ peer }) => membership.member(peer)?.state === 'joined')
    const trying = staying.flatMap(({ peer, state }) => (state === 'failing' ? [peer] : []))
    return await allProve(this.#deps, replica?.cid ?? cidOfKey(key), trying, { whole: true, signal })
  }
}

/** True for a complete replica of a pin that is not in the trash. */
function isCountedOn({ isHeld, pin }: Replica): boolean {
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
