// Coordinates reads and writes of one key on the peer that the client uses (unrelated to a pin's coordinator). Each
// operation is tried again if the ring, which assigns keys to their *owners*, changes meanwhile.
//
// *Siblings* are concurrent values of a key. A *strict* operation is linearizable. A request's `level` is the number of
// answers that it requires. Without one it is *best effort*: it aims at a quorum, but accepts fewer answers.

import { codeOf } from '../../base/errors.ts'
import { partitionOf } from '../../core/keyspace.ts'
import type { PeerId } from '../../core/peer.ts'
import { encodeSet } from './encoding.ts'
import { recordLimits } from './limits.ts'
import type { Carried } from './messages.ts'
import { type Asked, needsSeveral, planOf, tooFewOwners } from './plan.ts'
import { needOf } from './quorum.ts'
import { quorumError } from './quorum-error.ts'
import { QuorumReader } from './quorum-read.ts'
import { QuorumReplicator } from './quorum-replicate.ts'
import type { CoordinatorDeps, EarlyCopies, Outcome } from './quorum-types.ts'
import { QuorumWriter } from './quorum-write.ts'
import { emptySet, type SiblingSet, type Write } from './version.ts'

export type { Asked, EarlyCopies, Outcome }

export class QuorumCoordinator {
  readonly #deps: CoordinatorDeps
  readonly #reader: QuorumReader
  readonly #writer: QuorumWriter
  readonly #replicator: QuorumReplicator

  constructor(deps: CoordinatorDeps) {
    this.#deps = deps
    this.#reader = new QuorumReader(deps)
    this.#writer = new QuorumWriter(deps)
    this.#replicator = new QuorumReplicator(deps)
  }

  /**
   * Reads a key. `what` names the user's operation in error messages. Throws QUORUM_UNAVAILABLE if no member answers
   * a strict read, or if another read gets fewer answers than its explicit level.
   */
  async read(key: string, asked: Asked, what: 'read' | 'write' = 'read'): Promise<Outcome> {
    return await this.#retryOnRingChange(() => this.#reader.read(key, asked, what))
  }

  /** Throws QUORUM_UNAVAILABLE or TOO_MANY_SIBLINGS. A retried write keeps its ID, so it is not duplicated. */
  async write(write: Write, asked: Asked): Promise<Outcome> {
    return await this.#retryOnRingChange(() => this.#writer.write(write, asked))
  }

  /**
   * Finds the siblings that a write without a context replaces. Throws QUORUM_UNAVAILABLE.
   *
   * A write that requires several answers first reads at the same level. Its read then overlaps every earlier quorum,
   * and without enough answers it fails before storing anything that could spread later. Any other write reads with
   * best effort, unless this peer is an owner and `trustsReplica` is set.
   */
  async present(key: string, asked: Asked, { trustsReplica = false } = {}): Promise<Pick<Outcome, 'set' | 'standIns'>> {
    const { membership, rings, replica } = this.#deps
    const { level, isStrict, signal } = asked

    if (isStrict) {
      const outcome = await this.read(key, asked, 'write')
      if (outcome.isEnough) return outcome

      const plan = planOf(this.#deps, key, asked, { asksAll: false })
      throw quorumError(this.#deps, plan, outcome, asked, { what: 'write', isStored: false })
    }

    if (needsSeveral(level)) return await this.read(key, { level, isStrict, signal }, 'write')

    const skipsRead = trustsReplica && rings.isOwner(partitionOf(key), membership.self)
    if (skipsRead) return { set: replica.read(key)?.set ?? emptySet }

    return await this.read(key, { level: undefined, isStrict, signal }, 'write')
  }

  /**
   * Stores the agreed value of a strict operation at the owners. `holders` resolves to the owners that answered, once
   * no request is pending. Throws QUORUM_UNAVAILABLE.
   */
  async replicate(
    key: string,
    set: SiblingSet,
    asked: Asked,
    early?: EarlyCopies,
  ): Promise<Outcome & { holders: Promise<PeerId[]> }> {
    const record: Carried = [key, encodeSet(set)]
    return await this.#retryOnRingChange(() => this.#replicator.replicate(record, set, asked, early))
  }

  /** Throws QUORUM_UNAVAILABLE if the key has fewer owners than the level asks for. */
  requireLevel(key: string, { level = 'quorum' }: Asked): void {
    const owners = this.#deps.rings.owners(partitionOf(key)).length
    if (owners === 0 || needOf(level, owners) === undefined) throw tooFewOwners(level, owners)
  }

  async #retryOnRingChange<T>(work: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await work()
      } catch (error) {
        if (codeOf(error) !== 'RING_CHANGED' || attempt === recordLimits.plansMax) throw error
      }
    }
  }
}
