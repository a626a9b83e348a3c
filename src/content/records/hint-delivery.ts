// Delivers *hints*, which note that an owner has missed a write. Once the owner is alive again, it is sent the current
// version of every record that it missed. A hint is deleted after the owner confirms that it stores the record. It is
// redirected to the key's other owners if its member no longer owns the key, or is an offline *sleeper* (a machine that
// is often off) while this peer is leaving. Delivering a hint twice is harmless.

import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { partitionOf } from '../../core/keyspace.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { recordLimits, recordTimes } from './limits.ts'
import type { Request } from './messages.ts'
import type { RecordsClient } from './peers.ts'
import type { Replica } from './replica.ts'
import type { Rings } from './rings.ts'
import { isAsleep } from './strict/voting.ts'
import { batches, expect } from './sync.ts'

export interface HintsDeps {
  membership: Membership
  rings: Rings
  replica: Replica
  peers: RecordsClient
  log: Log
}

export class HintDelivery extends WakeableWorker {
  readonly name = 'hints'
  readonly #deps: HintsDeps
  #delivering: PeerId | undefined

  constructor(deps: HintsDeps) {
    super()
    this.#deps = deps
  }

  status(): string {
    const { hints } = this.#deps.replica
    if (hints.size === 0) return 'no missed records to deliver'

    const updates = counted(hints.size, 'record update was', 'record updates were')
    const members = counted(hints.owners().length, 'member')
    const doing = this.#delivering ? `delivering to ${this.#delivering}` : 'waiting for them to come back'
    return `${updates} missed by ${members}; ${doing}`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { replica } = this.#deps
    let hasMore = false

    for (const owner of replica.hints.owners()) {
      if (signal.aborted) break
      if (this.#mustWaitFor(owner)) continue

      this.#delivering = owner
      try {
        if (await this.#deliver(owner, signal)) hasMore = true
      } catch (error) {
        this.#deps.log.debug(`hints for ${owner} were not delivered: ${sentenceOf(error)}`)
      }
      this.#delivering = undefined
    }

    if (hasMore && !this.#isOnlyMember()) return { next: 'now' }
    return { next: 'later', delayMs: recordTimes.hintsPollMs, idleMs: times.idlePollMs }
  }

  /** Delivers one batch. Returns true if more hints may remain. */
  async #deliver(owner: PeerId, signal: AbortSignal): Promise<boolean> {
    const { replica, peers } = this.#deps
    const keys = replica.hints.keysOf(owner, recordLimits.perMessage)
    const isDeliverable = (key: string): boolean => this.#isOwnedBy(key, owner) && !this.#isBypassed(owner)
    const deliverable = keys.filter(isDeliverable)

    // Here and below, the changes of a batch start together, so that they share their commits.
    const misdirected = keys.filter((key) => !isDeliverable(key))
    await Promise.all(misdirected.map((key) => this.#redirect(key, owner)))

    for (const records of batches(deliverable, (key) => replica.bytesOf(key))) {
      const request: Request = {
        type: 'put',
        records,
        // The owner need not store hints for anybody else.
        missing: [],
        // It answers, in `news`, with its merged value wherever that differs from the one sent.
        tells: true,
        // It also stores keys that it does not have yet.
        known: false,
      }
      const answer = expect(await peers.ask(owner, request, { signal }), 'kept')
      if (!answer.isOwner) return false

      // `delivered` deletes the hint, unless the record has changed here since it was sent.
      await Promise.all(
        records.map(([key, sentBytes], at) => replica.delivered(key, owner, sentBytes, answer.news[at] ?? undefined)),
      )
    }

    return keys.length === recordLimits.perMessage
  }

  /** Replaces a hint with hints for the key's current owners. */
  async #redirect(key: string, owner: PeerId): Promise<void> {
    const { replica, rings, membership } = this.#deps
    const bytes = replica.bytesOf(key)
    if (!bytes) return

    const partition = partitionOf(key)
    const otherOwners = rings.owners(partition).filter((peer) => peer !== membership.self && !this.#isBypassed(peer))
    // If this peer owns the key itself, no hints are needed: the other owners get its copy through anti-entropy.
    const isSelfOwner = rings.isOwner(partition)
    const ownersToHint = isSelfOwner ? [] : otherOwners

    // Merging the record with itself stores the new hints. `delivered` then deletes the old one.
    await replica.merge(key, bytes, ownersToHint)
    await replica.delivered(key, owner, bytes, undefined)
  }

  #isOnlyMember(): boolean {
    return this.#deps.membership.members().length <= 1
  }

  #isOwnedBy(key: string, owner: PeerId): boolean {
    return this.#deps.rings.isOwner(partitionOf(key), owner)
  }

  /** A peer that is leaving cannot wait for an offline sleeper, so it gives that owner's hints to the other owners. */
  #isBypassed(owner: PeerId): boolean {
    const isLeaving = !this.#deps.rings.stays
    return isLeaving && isAsleep(this.#deps.membership, owner)
  }

  /** True if the owner is offline, and its hints are kept until it returns. */
  #mustWaitFor(owner: PeerId): boolean {
    if (this.#isBypassed(owner)) return false
    const member = this.#deps.membership.member(owner)
    // A forgotten member is not waited for: its hints are redirected, which works without it.
    return member !== undefined && member.state === 'joined' && member.liveness === 'dead'
  }
}
