// Reclaims the space of removed keys. A tombstone, the marker that a removal leaves, is deleted once it is 30 days old
// and every owner has confirmed that it has exactly this version. The primary owner collects the confirmations and then
// asks all owners to delete it. An unreachable owner blocks the deletion, so that its older value cannot be
// resurrected.
//
// A *strict* write is one that a majority of voters agrees on. Each voter keeps the value in a *register*, apart from
// its ordinary records. A register may still hold a removed value, so the tombstones of such keys are never deleted.

import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { hashOfRecord } from './digests.ts'
import { decodeSet } from './encoding.ts'
import { recordLimits, recordTimes } from './limits.ts'
import type { Carried, KeyHash, Request } from './messages.ts'
import type { RecordsClient } from './peers.ts'
import type { Replica } from './replica.ts'
import type { Rings } from './rings.ts'
import { isStrictStore } from './strict/change.ts'
import type { Registers } from './strict/registers.ts'
import { expect } from './sync.ts'

export interface TombstoneDeps {
  membership: Membership
  rings: Rings
  replica: Replica
  registers: Registers
  peers: RecordsClient
  clock: Clock
  log: Log
}

export class TombstoneCollector implements Worker {
  readonly name = 'tombstones'
  readonly #deps: TombstoneDeps
  #deletedCount = 0

  constructor(deps: TombstoneDeps) {
    this.#deps = deps
  }

  status(): string {
    return `deleted ${counted(this.#deletedCount, 'removed key')} for good`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { rings } = this.#deps
    const later: StepResult = whileActive(recordTimes.removalsEveryMs)

    // While records move to new owners, a former owner may still have an older value, which would come back.
    const isHandingOff = rings.earlier.length > 0
    if (isHandingOff) return later

    for (const [partition, records] of this.#expiredByPartition()) {
      if (signal.aborted) break
      try {
        await this.#delete(rings.owners(partition), records, signal)
      } catch (error) {
        this.#deps.log.debug(`removed keys of partition ${partition} could not be deleted yet: ${sentenceOf(error)}`)
      }
    }
    return later
  }

  /** The expired tombstones that this member is to delete, up to the number that one message carries. */
  #expiredByPartition(): Map<number, Carried[]> {
    const { replica, clock } = this.#deps
    const beforeMs = clock.nowMs() - times.removalsKeptMs
    const byPartition = new Map<number, Carried[]>()
    let count = 0

    for (const { partition, key, bytes } of replica.removedBefore(beforeMs)) {
      if (!this.#isPrimary(partition)) continue
      if (this.#wasWrittenStrictly(key, bytes)) continue

      const records = byPartition.get(partition) ?? []
      records.push([key, bytes])
      byPartition.set(partition, records)

      count++
      if (count === recordLimits.perMessage) break
    }
    return byPartition
  }

  #wasWrittenStrictly(key: string, bytes: Uint8Array): boolean {
    if (this.#deps.registers.hasValue(key)) return true

    // The record's version vector names the store that issued each write. Strict writes have store names of their own.
    const issuers = decodeSet(key, bytes).seen.keys()
    return issuers.some(isStrictStore)
  }

  async #delete(owners: readonly PeerId[], records: readonly Carried[], signal: AbortSignal): Promise<void> {
    const { peers, membership } = this.#deps
    const others = owners.filter((owner) => owner !== membership.self)

    // Send the tombstones to each owner, which stores them even if it lacks the key (`known: false`). With `tells`, it
    // returns its merged record wherever that differs from ours. A tombstone is confirmed if no owner's record differs.
    const put: Request = { type: 'put', records, missing: [], tells: true, known: false }
    const confirmed = new Set(records.map(([key]) => key))
    for (const owner of others) {
      const answer = expect(await peers.ask(owner, put, { signal }), 'kept')
      if (!answer.isOwner) return
      for (const [index, [key]] of records.entries()) {
        const differs = answer.news[index] !== null
        if (differs) confirmed.delete(key)
      }
    }

    const deletable = records.filter(([key]) => confirmed.has(key))
    if (deletable.length === 0) return

    const keys = deletable.map(([key, bytes]): KeyHash => [key, hashOfRecord(key, bytes)])
    for (const owner of [...others, membership.self]) await peers.ask(owner, { type: 'drop', keys }, { signal })
    this.#deletedCount += keys.length
  }

  #isPrimary(partition: number): boolean {
    return this.#deps.rings.owners(partition)[0] === this.#deps.membership.self
  }
}
