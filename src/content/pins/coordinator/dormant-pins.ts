// A coordinator keeps in memory the pins that it is working on, and a limited number of others. The rest are *dormant*:
// they exist only as records. This class reads dormant pins on demand, counts them, and draws samples for audits.
// review.ts finds those that need work.
//
// Holders are not asked about each dormant pin. Instead, a holder *attests* a whole partition (a range of key hashes)
// if its summary of its copies there matches the records (attestations.ts).
import type { Random } from '../../../base/random.ts'
import { partitionCount } from '../../../core/limits.ts'
import { viewKey } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import { ringOf } from '../../placement/ring.ts'
import { isWanted, pinOf, pinPrefix } from '../pin.ts'
import type { LocalPinRecords, PinRecord } from '../ports.ts'
import { atStartMs, kindsIn, mayBeDormant } from '../summary.ts'
import { isUndecided } from '../verdict.ts'
import { type AttestationsDeps, PartitionAttestations } from './attestations.ts'
import { countByExample, wantedKinds } from './dormant-counts.ts'
import type { ClusterState } from './situation.ts'
import { type HolderAnswer, isConfirmed, noteDecision, type TrackedPin, track } from './tracked-pin.ts'

export interface DormantDeps extends AttestationsDeps, ClusterState {
  stored: LocalPinRecords
  random: Random
  /** The coordinator's pins in memory. */
  inMemory: ReadonlyMap<string, TrackedPin>
  /** The number of owners of each record. */
  owners: () => number
}

export class DormantPins {
  readonly attestations: PartitionAttestations
  /** False as long as every pin has been in memory. */
  hasAny = false
  readonly #deps: DormantDeps
  /** Caches. Each is valid as long as the `fingerprint` of its inputs is the same. */
  #coordinated = { fingerprint: '', partitions: new Set<number>() }
  #examples = { fingerprint: '', counts: new Map<string, number>() }

  constructor(deps: DormantDeps) {
    this.#deps = deps
    this.attestations = new PartitionAttestations(deps, deps.stored.tally)
  }

  /** Pins can be dormant only if the records have an index of due times, which they lack while they are few. */
  get isPossible(): boolean {
    return this.#deps.stored.isIndexed
  }

  /**
   * Call at the start. If more than `most` pins are stored, this sets `hasAny` and returns the few that must be loaded.
   * Undefined means that all are to be loaded.
   */
  initialKeys(most: number): string[] | undefined {
    const { stored } = this.#deps
    const count = kindsIn(stored.tally).reduce((sum, { name }) => sum + stored.tally.totalOf(name).count, 0)
    this.hasAny = stored.isIndexed && count > most
    if (!this.hasAny) return undefined

    // Load the records that this machine stores in place of an offline owner.
    const keys = stored.stoodInKeys().filter((key) => key.startsWith(pinPrefix))

    // Also load the pins that are needed at every start. They have the due time `atStartMs`, which sorts first.
    for (const { key, dueMs } of stored.due(atStartMs)) {
      if (dueMs > atStartMs) break
      keys.push(key)
    }
    return keys
  }

  /** The partitions of which this machine is the first online owner. `attestations` is told of possible changes. */
  coordinated(): ReadonlySet<number> {
    const { membership, presence, owners } = this.#deps
    const view = membership.view()
    const online = new Set(view.members.map(({ peer }) => peer).filter((peer) => presence.seesPeer(peer)))
    const fingerprint = [viewKey(view), owners(), ...online].join()
    if (fingerprint === this.#coordinated.fingerprint) return this.#coordinated.partitions

    const ring = ringOf(view)
    const partitions = new Set<number>()
    for (let partition = 0; partition < partitionCount; partition++) {
      const coordinator = ring.owners(partition, owners()).find((peer) => online.has(peer))
      if (coordinator === membership.self) partitions.add(partition)
    }

    this.#coordinated = { fingerprint, partitions }
    this.attestations.coordinate(partitions)
    return partitions
  }

  /** See `PartitionAttestations.update`. */
  updateAttestations(signal: AbortSignal): Promise<boolean> {
    // Make sure that `attestations` knows the current partitions.
    this.coordinated()
    return this.attestations.update(signal)
  }

  /** Builds a pin from its record and the attestations. It is not kept. */
  read(key: string): TrackedPin | undefined {
    return this.from(key, () => this.#deps.stored.peek(key))
  }

  /**
   * Builds a pin from any version of its record, even one that is not stored any more. `recordOf` is called only if the
   * key may be that of a dormant pin.
   */
  from(key: string, recordOf: () => PinRecord | undefined): TrackedPin | undefined {
    if (!this.hasAny || !key.startsWith(pinPrefix)) return undefined

    const record = recordOf()
    const pin = record && pinOf(record)
    if (!pin) return undefined

    const tracked = track(key, { pin, context: record.context, isSplit: record.siblings.length > 1 })
    // A dormant pin counts as settled, with no member to ask.
    const askedMembers: PeerId[] = []
    noteDecision(tracked, { settledAtMs: this.#deps.clock.monotonicMs() }, askedMembers)
    this.attestations.applyTo(tracked)
    return tracked
  }

  readAll(partition: number): TrackedPin[] {
    const { stored, inMemory } = this.#deps
    const dormantKeys = stored.keysIn(partition, pinPrefix).filter((key) => !inMemory.has(key))
    return dormantKeys.flatMap((key) => this.read(key) ?? [])
  }

  /**
   * True if the pin may become dormant: its record and the attestations are enough to rebuild what is known about it.
   */
  mayLeaveMemory(tracked: TrackedPin): boolean {
    const { stored, presence, clock } = this.#deps
    const { key, pin, isSplit, answers } = tracked
    if (isSplit || !mayBeDormant(pin) || stored.isStandInFor(key)) return false
    if (!isWanted(pin)) return true

    // A pin stays while an online holder has not confirmed it. If it left memory, that holder's attestation would be
    // reset, and the next comparison could load the pin again, over and over.
    if (this.attestations.unconfirmedHolders(tracked).some((peer) => presence.seesPeer(peer))) return false

    // Every online member must have a confirmed copy, or have refused to hold one.
    const hasRefused = (answer: HolderAnswer): boolean => answer.state === 'full' && !isUndecided(answer)
    const isAtRest = ([peer, answer]: [PeerId, HolderAnswer]): boolean =>
      !presence.seesPeer(peer) || hasRefused(answer) || isConfirmed(tracked, peer, clock.monotonicMs())
    return answers.entries().every(isAtRest)
  }

  /**
   * Summarizes the wanted dormant pins that this machine coordinates. Pins with the same state, copies, holders and
   * answers are represented by one example and their number.
   */
  examples(): [example: TrackedPin, count: number][] {
    if (!this.hasAny) return []

    const coordinated = this.coordinated()
    const fingerprint = [this.#deps.stored.tally.changes, this.attestations.changes].join()
    if (fingerprint !== this.#examples.fingerprint) {
      const { stored, inMemory } = this.#deps
      const readAll = (partition: number): TrackedPin[] => this.readAll(partition)
      const counts = countByExample({ stored, attestations: this.attestations, inMemory, coordinated, readAll })
      this.#examples = { fingerprint, counts }
    }

    const examples: [TrackedPin, number][] = []
    for (const [key, count] of this.#examples.counts) {
      const example = this.read(key)
      if (example) examples.push([example, count])
    }
    return examples
  }

  noteDormant(tracked: TrackedPin): void {
    this.hasAny = true
    this.attestations.noteDormant(tracked)
    this.noteMoved()
  }

  /** Call when a pin enters or leaves memory. */
  noteMoved(): void {
    this.#examples.fingerprint = ''
  }

  /** The keys of random coordinated pins. With `coversAll`, further ones so that every holder has at least one. */
  sample(count: number, { coversAll = false } = {}): string[] {
    if (!this.hasAny) return []

    const { stored, random } = this.#deps
    const anyOf = <T>(items: readonly T[]): T | undefined => items[Math.floor(random.unit() * items.length)]
    const coordinated = this.coordinated()
    const occupiedPartitions = wantedKinds(stored).flatMap(({ name }) => [...stored.tally.partitionsOf(name)])
    const partitions = occupiedPartitions.filter((partition) => coordinated.has(partition))
    if (partitions.length === 0) return []

    const keys = new Set<string>()
    for (let drawn = 0; drawn < count; drawn++) {
      const partition = anyOf(partitions)!
      const key = anyOf(stored.keysIn(partition, pinPrefix))
      if (key !== undefined) keys.add(key)
    }

    if (coversAll) for (const key of this.#keysCoveringAllHolders()) keys.add(key)
    return [...keys]
  }

  /** The keys of a few dormant pins, chosen so that every holder has at least one of them. */
  #keysCoveringAllHolders(): string[] {
    const keys: string[] = []
    const covered = new Set<PeerId>()
    for (const [{ key, pin }] of this.examples()) {
      if (pin.holders.every((peer) => covered.has(peer))) continue

      for (const peer of pin.holders) covered.add(peer)
      keys.push(key)
    }
    return keys
  }
}
