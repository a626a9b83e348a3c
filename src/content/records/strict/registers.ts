// A voter's side of strict operations: one CASPaxos register per key, whose value is the key's whole set of siblings.
// Registers are stored apart from the replica, which receives a register's value only once it is chosen, or in a
// recovery (salvage.ts). A register has the highest *promised* ballot, and the *accepted* pair of a ballot and a value.
// The *layout* is the agreed list of voters, and a *transition* moves the registers to the next list.
// A *stamp* identifies one layout, and a *lineage* an unbroken chain of them, which a recovery starts afresh.
import { TurnsByKey } from '../../../base/turns.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Membership, Table, TableOperation } from '../../../core/ports.ts'
import { message, row, type TypeOf } from '../../../core/shapes.ts'
import type { PartitionCoverage } from '../coverage.ts'
import { decodeSet } from '../encoding.ts'
import { recordLimits } from '../limits.ts'
import { type AcceptedSet, type Answer, acceptedSet, bounds, type Request } from '../messages.ts'
import type { Replica } from '../replica.ts'
import type { Rings } from '../rings.ts'
import { kinds, partsOfRow, rowOf, rowsOf } from '../rows.ts'
import type { Verifier } from '../verifier.ts'
import { emptySet, includes, type SiblingSet } from '../version.ts'
import { strictWrites } from './change.ts'
import {
  type Ballot,
  ballot,
  compareBallots,
  isVoter,
  type Layout,
  lineage,
  noBallot,
  ownersOf,
  type Voters,
} from './layout.ts'
import { type LayoutStore, notVoter } from './layout-store.ts'

const registerShape = row('register', { lineage, promised: ballot, accepted: acceptedSet })
type Register = TypeOf<typeof registerShape>
const registerCodec = message(registerShape, bounds)

const rowOfKey = (key: string): string => rowOf(kinds.register, partitionOf(key), key)
const putOf = (key: string, value: Register): TableOperation => ({
  put: rowOfKey(key),
  value: registerCodec.encode(value),
})
const roundOf = ([, round]: Ballot): number => round

interface RegistersDeps {
  membership: Membership
  table: Table
  layouts: LayoutStore
  replica: Replica
  rings: Rings
  coverage: PartitionCoverage
  verifier: Verifier
}

/** The ballot of the next round. Accepting a ballot also promises its successor, which saves a prepare round. */
export function successor([layout, round, proposal]: Ballot): Ballot {
  return [layout, round + 1, proposal]
}

/**
 * True if a register's ballot stands for a vote in this layout. A transition also copies values that were never chosen,
 * and a copy's ballot has an earlier layout or round 0.
 */
export function wasVotedIn(layout: Layout, [layoutNumber, round]: Ballot): boolean {
  return layoutNumber === layout.number && round > 0
}

/** Decodes a set and checks its signatures. Throws RECORD_INVALID. */
export function verifiedSet(verifier: Verifier, key: string, bytes: Uint8Array): SiblingSet {
  const set = decodeSet(key, bytes)
  for (const { write } of set.siblings) verifier.check(write)
  return set
}

/** Returns a test for the partitions that `peer` has to copy: it votes on them now, and their voters have changed. */
function partitionsTakenOverBy(peer: PeerId, previous: Voters, voters: Voters): (partition: number) => boolean {
  const unchangedVoters = voters.filter((voter) => isVoter(previous, voter.peer, voter.id))
  const unchanged = new Set(unchangedVoters.map((voter) => voter.peer))

  return (partition) => {
    const before = ownersOf(previous, partition)
    const now = ownersOf(voters, partition)
    const hasSameVoters =
      before.length === now.length && before.every((owner) => unchanged.has(owner) && now.includes(owner))
    return now.includes(peer) && !hasSameVoters
  }
}

export class Registers {
  readonly #deps: RegistersDeps
  readonly #turns = new TurnsByKey<string>()

  constructor(deps: RegistersDeps) {
    this.#deps = deps
  }

  get isEmpty(): boolean {
    const [firstRow] = rowsOf(this.#deps.table, kinds.register)
    return firstRow === undefined
  }

  hasValue(key: string): boolean {
    const layout = this.#deps.layouts.current
    return layout !== undefined && this.#load(layout, key).accepted !== null
  }

  /**
   * True if this replica is sure to have every acknowledged strict write of a key. This member must be one of exactly
   * two voters, so that no write can succeed without it. Its replica must also have caught up with the values that were
   * chosen before these two became the voters.
   */
  hasAllAcknowledged(key: string): boolean {
    const { layouts, replica, verifier } = this.#deps
    const layout = layouts.current
    if (!layout) return false

    // Other members may decide writes during a transition, under a next layout that is already in effect elsewhere, or
    // if their potluck is too old for layouts.
    if (layout.previous) return false
    if (layouts.hasVotedForNext || layouts.older().length > 0) return false

    // Exactly two members must store data, and both must be set to keep at least two copies of each record.
    const voters = layout.voters.filter(({ capacity }) => capacity > 0)
    if (voters.length !== 2 || voters.some(({ copies }) => copies < 2)) return false
    if (!this.#isVoterOf(layout.voters, partitionOf(key))) return false

    const { accepted } = this.#load(layout, key)
    if (!accepted) return true

    const [acceptedBallot, acceptedValue] = accepted
    const proposed = verifiedSet(verifier, key, acceptedValue)
    const stored = replica.read(key)?.set ?? emptySet
    if (includes(stored, proposed)) return true

    // The register may be one write ahead of the replica if that write was interrupted when the other voter went
    // offline. That is harmless: the replica lacks the write, so it was never acknowledged.
    const isAtMostOneAhead = strictWrites(proposed, layout.lineage) <= strictWrites(stored, layout.lineage) + 1
    return wasVotedIn(layout, acceptedBallot) && isAtMostOneAhead
  }

  /** The value that this member has accepted last, if it votes on the key. */
  voteOn(key: string): SiblingSet {
    const layout = this.#deps.layouts.current
    if (!layout || !this.#isVoterOf(layout.voters, partitionOf(key))) return emptySet

    const { accepted } = this.#load(layout, key)
    if (!accepted) return emptySet

    const [, value] = accepted
    return decodeSet(key, value)
  }

  promisedRound(layout: Layout, key: string): number {
    return roundOf(this.#load(layout, key).promised)
  }

  /** Reports the register and the replica's record, after promising `ballot` if one is given. */
  query({ stamp, key, ballot }: Request & { type: 'query' }): Promise<Answer> {
    const { layouts, replica, coverage } = this.#deps
    return this.#turns.run(key, async () => {
      const layout = layouts.require(stamp)
      const register = this.#load(layout, key)
      if (ballot) {
        if (compareBallots(ballot, register.promised) < 0)
          return { type: 'rejected', round: roundOf(register.promised) }
        await this.#save(key, { ...register, promised: ballot })
      }

      const isPartial = !coverage.has(partitionOf(key))
      return {
        type: 'register',
        id: layouts.id,
        accepted: register.accepted,
        set: replica.bytesOf(key) ?? null,
        isPartial,
      }
    })
  }

  accept({ stamp, key, ballot, set, isUnprepared, decidesIn }: Request & { type: 'propose' }): Promise<Answer> {
    const { layouts, replica, verifier, rings } = this.#deps
    return this.#turns.run(key, async () => {
      const layout = layouts.require(stamp)
      if (!this.#isVoterOf(layout.voters, partitionOf(key))) throw notVoter()

      const { promised } = this.#load(layout, key)
      const proposed = verifiedSet(verifier, key, set)
      // A proposer that skipped the prepare round has not seen plain writes made since its last ballot. Reject its
      // value if this replica has such a write.
      const isOutdated = isUnprepared && !includes(proposed, replica.read(key)?.set ?? emptySet)
      if (isOutdated || compareBallots(ballot, promised) < 0) return { type: 'rejected', round: roundOf(promised) }

      const next: Register = { lineage: layout.lineage, promised: successor(ballot), accepted: [ballot, set] }

      // The proposer sets `decidesIn` to the epoch of its ring if this vote completes a majority. The value is then
      // chosen, so a member that owns the key in the same ring stores it in its replica with the same write.
      const storesInReplica =
        decidesIn === rings.epoch && rings.isOwner(partitionOf(key)) && proposed.siblings.length > 0
      if (storesInReplica) {
        await replica.mergeChosen(key, proposed, putOf(key, next))
        return { type: 'chosen' }
      }

      await this.#save(key, next)
      return { type: 'done', isDone: true }
    })
  }

  /** One page of the accepted values that `peer` takes over in the current transition. */
  async page({ stamp, after }: Request & { type: 'registers' }, peer: PeerId): Promise<Answer> {
    const { layouts, membership } = this.#deps
    layouts.require(stamp)

    // Wait for votes under the previous layout that are still being committed, since they count too.
    await Promise.all([...this.#turns.keys()].map((key) => this.#turns.run(key, async () => {})))

    // Check the stamp again, since the layout may have changed during the wait.
    const layout = layouts.require(stamp)
    const { previous, voters } = layout
    if (!previous || !isVoter(previous, membership.self, layouts.id)) throw notVoter()

    return this.#pageAfter(after, layout, partitionsTakenOverBy(peer, previous, voters))
  }

  /** As many accepted values as fit into one message, from the partitions that pass `isTakenOver`. */
  #pageAfter(after: string, layout: Layout, isTakenOver: (partition: number) => boolean): Answer {
    const { table } = this.#deps
    const entries: [string, AcceptedSet][] = []
    let sizeBytes = 0
    // Appending NUL gives the first row after that of `after`, and '0' is the character after '/'.
    const from = after === '' ? `${kinds.register}/` : `${rowOfKey(after)}\0`
    for (const [rowKey, bytes] of table.range({ from, to: `${kinds.register}0` })) {
      const { partition, key } = partsOfRow(rowKey)
      if (!isTakenOver(partition)) continue
      const { accepted } = this.#load(layout, key)
      if (!accepted) continue

      sizeBytes += bytes.byteLength + Buffer.byteLength(key)
      const isFull = entries.length === recordLimits.perMessage || sizeBytes > recordLimits.bytesPerMessage
      if (isFull && entries.length > 0) return { type: 'registers', entries, more: true }
      entries.push([key, accepted])
    }

    return { type: 'registers', entries, more: false }
  }

  /**
   * Stores a value that a previous owner had accepted, unless this register has a value of the same or a higher ballot.
   */
  takeOver(stamp: string, key: string, accepted: AcceptedSet): Promise<void> {
    return this.#turns.run(key, async () => {
      const layout = this.#deps.layouts.require(stamp)
      const register = this.#load(layout, key)
      if (!accepted) return

      // A copied value must not be mistaken for a vote cast here in this layout. If its ballot belongs to this layout,
      // store it under round 0, which ranks below this layout's votes and above all earlier ones.
      const [acceptedBallot, value] = accepted
      const [layoutNumber] = acceptedBallot
      const storedBallot: Ballot = layoutNumber < layout.number ? acceptedBallot : [layout.number, 0, '']
      const [ownBallot] = register.accepted ?? [noBallot]
      if (compareBallots(storedBallot, ownBallot) <= 0) return

      // Throws if the value is invalid, or a signature is wrong.
      verifiedSet(this.#deps.verifier, key, value)
      await this.#save(key, { ...register, accepted: [storedBallot, value] })
    })
  }

  /** Deletes the registers that this member no longer votes on. */
  async prune(): Promise<void> {
    const { layouts, table } = this.#deps
    const isObsolete = (partition: number): boolean => {
      const layout = layouts.current
      return layout !== undefined && !layout.previous && !this.#isVoterOf(layout.voters, partition)
    }

    const deletions: Promise<void>[] = []
    for (const [rowKey] of rowsOf(table, kinds.register)) {
      const { partition, key } = partsOfRow(rowKey)
      if (!isObsolete(partition)) continue

      const deleteIfObsolete = async () => (isObsolete(partition) ? table.write([{ delete: rowKey }]) : undefined)
      deletions.push(this.#turns.run(key, deleteIfObsolete))
      if (deletions.length === recordLimits.perMessage) await Promise.all(deletions.splice(0))
    }
    await Promise.all(deletions)
  }

  #isVoterOf(voters: Voters, partition: number): boolean {
    const { membership, layouts } = this.#deps
    return isVoter(voters, membership.self, layouts.id) && ownersOf(voters, partition).includes(membership.self)
  }

  /** Reads a key's register. One from before a recovery counts as empty: the new lineage starts from the replicas. */
  #load({ lineage }: Layout, key: string): Register {
    const bytes = this.#deps.table.get(rowOfKey(key))
    const saved = bytes && registerCodec.decode(bytes)
    return saved?.lineage === lineage ? saved : { lineage, promised: noBallot, accepted: null }
  }

  #save(key: string, register: Register): Promise<void> {
    return this.#deps.table.write([putOf(key, register)])
  }
}
