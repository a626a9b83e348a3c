// Hand-off: after a ring change, sends each partition that this peer no longer owns to all its new owners. A partition
// is deleted here only when every owner has confirmed that it stores all of its records, except that a leaving member
// does not wait for offline *sleepers* (machines that are often off). This worker also detects when the other members
// have finished their hand-off, so that earlier rings can be forgotten.
// The *ring* assigns *partitions* (ranges of key hashes) to owners.

import { backOffMs } from '../../base/backoff.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { chunksOf } from '../../base/parallel.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import type { View } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { counted } from '../../core/units.ts'
import { recordLimits, recordTimes } from './limits.ts'
import type { RecordsClient } from './peers.ts'
import type { Readiness } from './readiness.ts'
import type { Replica } from './replica.ts'
import type { Rings } from './rings.ts'
import type { Rules } from './rules.ts'
import { isAsleep } from './strict/voting.ts'
import { expect, sendPartition } from './sync.ts'

export interface HandOffDeps {
  membership: Membership
  rings: Rings
  replica: Replica
  peers: RecordsClient
  rules: Rules
  readiness: Readiness
  log: Log
}

/** The longest delay after failed requests. Short, because reads and writes ask more owners until a hand-off ends. */
const retryMostMs = 8_000

/** The delay before a retry. It grows with each step in a row in which a request to another member has failed. */
class BackOff {
  #hasStepFailed = false
  #failedSteps = 0

  beginStep(): void {
    this.#hasStepFailed = false
  }

  noteFailedRequest(): void {
    this.#hasStepFailed = true
  }

  /** Returns the delay in milliseconds. */
  endStep(): number {
    this.#failedSteps = this.#hasStepFailed ? this.#failedSteps + 1 : 0
    return backOffMs(this.#failedSteps, { firstMs: recordTimes.handOffRetryMs, mostMs: retryMostMs })
  }
}

export class HandOffWorker extends WakeableWorker {
  readonly name = 'hand-off'
  readonly #deps: HandOffDeps
  /** The other members that have finished their hand-off for a ring, and need not be asked again. */
  #finished: { view: View; copies: number; peers: Set<PeerId> } | undefined
  readonly #backOff = new BackOff()
  /** True if the last step left work to do. The next one then follows after a short delay, without being woken. */
  #isRetrying = false

  constructor(deps: HandOffDeps) {
    super()
    this.#deps = deps
  }

  status(): string {
    const remainingCount = this.toHandOver().length
    if (remainingCount > 0) return `handing over ${counted(remainingCount, 'partition')}`
    const earlierRingCount = this.#deps.rings.earlier.length
    return earlierRingCount > 0
      ? 'all partitions handed over; waiting for the other members to finish'
      : 'nothing to hand over'
  }

  /** Partitions that are held here and owned by others only. */
  toHandOver(): number[] {
    return this.#deps.replica.digests.held().filter((partition) => !this.#deps.rings.isOwner(partition))
  }

  /**
   * True if nothing is left to hand over. Otherwise it wakes the worker, because the member that asks is waiting: a
   * write that raced a ring change must not await the next poll.
   */
  confirmDrained(): boolean {
    const isDrained = this.toHandOver().length === 0
    if (!isDrained && !this.#isRetrying) this.wake()

    return isDrained
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { rings, readiness, membership } = this.#deps
    await rings.update()

    // After a long absence (`readiness.wasAway`), this peer hands over only keys that the receiver has already. If it
    // is the last owner, a new owner would then get nothing. So clear `wasAway` without waiting for the hand-off.
    const clearsWasAway = true
    if (readiness.isLastOwner) await readiness.met(clearsWasAway)

    const { epoch } = rings
    this.#backOff.beginStep()
    const keptCount = await this.#handOverAll(epoch, signal)
    if (keptCount === 'interrupted') return { next: 'now' }

    // Forget the earlier rings for which enough members have finished.
    if (rings.earlier.length > 0) await rings.settle(await this.#finishedMembers(signal), epoch)

    // Poll often while leaving: the leave waits for the hand-off, and this peer may still get new records.
    const isLeaving = membership.member(membership.self)?.state === 'leaving'
    this.#isRetrying = keptCount > 0 || rings.earlier.length > 0 || isLeaving

    const retryMs = this.#backOff.endStep()
    return { next: 'later', delayMs: this.#isRetrying ? retryMs : recordTimes.handOffPollMs }
  }

  /**
   * Hands over the partitions in batches, and returns how many had to be kept here. Stops when those are too many.
   * It is interrupted by `signal`, and if the ring no longer has `epoch`.
   */
  async #handOverAll(epoch: string, signal: AbortSignal): Promise<number | 'interrupted'> {
    let keptCount = 0

    for (const batch of chunksOf(this.toHandOver(), recordLimits.handOffInFlight)) {
      if (signal.aborted || this.#deps.rings.epoch !== epoch) return 'interrupted'

      const deleted = await Promise.all(batch.map((partition) => this.#handOver(partition, signal)))
      keptCount += deleted.filter((isDeleted) => !isDeleted).length
      if (keptCount >= recordLimits.handOffFailuresMax) break
    }

    return keptCount
  }

  /** Sends a partition to its owners. Returns true if it was then deleted here. */
  async #handOver(partition: number, signal: AbortSignal): Promise<boolean> {
    const { rings, replica, rules, membership, readiness, log } = this.#deps
    // Keep a partition that has no owner to take it.
    const owners = rings.owners(partition)
    if (owners.length === 0) return false

    const skipsSleepers = !rings.stays
    const receivers = skipsSleepers ? owners.filter((peer) => !isAsleep(membership, peer)) : owners
    const hash = replica.digests.of(partition)

    // The standard rules require a confirmation from every receiver.
    for (const owner of rules.confirmers(receivers)) {
      if (membership.member(owner)?.liveness === 'dead') return false
      try {
        // After a long absence, this peer may have keys that were removed meanwhile. With `known`, the owner accepts
        // only the keys that it has already.
        await sendPartition(this.#deps, owner, partition, { known: readiness.wasAway, signal })
      } catch (error) {
        this.#backOff.noteFailedRequest()
        log.debug(`partition ${partition} was not handed to ${owner}: ${sentenceOf(error)}`)
        return false
      }
    }

    if (rings.isOwner(partition)) return false
    return await replica.giveUp(partition, hash)
  }

  /** The members that have finished their hand-off. */
  async #finishedMembers(signal: AbortSignal): Promise<Set<PeerId>> {
    const { membership, rings, peers } = this.#deps
    const { view, copies } = rings
    if (this.#finished?.view !== view || this.#finished.copies !== copies)
      this.#finished = { view, copies, peers: new Set() }
    const done = this.#finished.peers

    const asked = new Set(rings.earlier.flatMap(({ members }) => members.map(({ peer }) => peer)))
    for (const peer of [...asked].sort()) {
      if (rings.view !== view) break
      if (peer === membership.self || done.has(peer) || membership.member(peer)?.liveness !== 'alive') continue

      try {
        const answer = await peers.ask(peer, { type: 'settled' }, { signal })
        if (expect(answer, 'done').isDone) done.add(peer)
      } catch (error) {
        this.#backOff.noteFailedRequest()
        this.#deps.log.debug(
          `${peer} did not say whether it has handed its records over to their new owners: ${sentenceOf(error)}`,
        )
      }
    }

    return this.toHandOver().length === 0 ? new Set([...done, membership.self]) : done
  }
}
