// How a voter's registers (registers.ts) are stored: one table row for each key. During a change of voters, the new
// ones read these rows in pages.
import { partitionOf } from '../../../core/keyspace.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Table, TableOperation } from '../../../core/ports.ts'
import { message, row, type TypeOf } from '../../../core/shapes.ts'
import { recordLimits } from '../limits.ts'
import { type AcceptedSet, type Answer, acceptedSet, bounds } from '../messages.ts'
import { kinds, partsOfRow, rowOf } from '../rows.ts'
import { ballot, isVoter, type Layout, lineage, noBallot, ownersOf, type Voters } from './layout.ts'

const registerShape = row('register', { lineage, promised: ballot, accepted: acceptedSet })
export type Register = TypeOf<typeof registerShape>
const registerCodec = message(registerShape, bounds)

const rowOfKey = (key: string): string => rowOf(kinds.register, partitionOf(key), key)
export const putOf = (key: string, value: Register): TableOperation => ({
  put: rowOfKey(key),
  value: registerCodec.encode(value),
})

/** Reads a key's register. One from before a recovery counts as empty: the new lineage starts from the replicas. */
export function loadRegister(table: Table, { lineage }: Layout, key: string): Register {
  const bytes = table.get(rowOfKey(key))
  const saved = bytes && registerCodec.decode(bytes)
  return saved?.lineage === lineage ? saved : { lineage, promised: noBallot, accepted: null }
}

/** Returns a test for the partitions that `peer` has to copy: it votes on them now, and their voters have changed. */
export function partitionsTakenOverBy(peer: PeerId, previous: Voters, voters: Voters): (partition: number) => boolean {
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

/** The range of the rows that follow the key `after`, or of all registers if it is empty. */
function rowsAfter(after: string): { from: string; to: string } {
  // Appending NUL gives the first row after that of `after`, and '0' is the character after '/'.
  const from = after === '' ? `${kinds.register}/` : `${rowOfKey(after)}\0`
  return { from, to: `${kinds.register}0` }
}

/** As many accepted values as fit into one message, from the partitions that pass `isTakenOver`. */
export function pageAfter(
  table: Table,
  layout: Layout,
  after: string,
  isTakenOver: (partition: number) => boolean,
): Answer {
  const entries: [string, AcceptedSet][] = []
  let sizeBytes = 0

  for (const [rowKey, bytes] of table.range(rowsAfter(after))) {
    const { partition, key } = partsOfRow(rowKey)
    if (!isTakenOver(partition)) continue
    const { accepted } = loadRegister(table, layout, key)
    if (!accepted) continue

    sizeBytes += bytes.byteLength + Buffer.byteLength(key)
    const isFull = entries.length === recordLimits.perMessage || sizeBytes > recordLimits.bytesPerMessage
    if (isFull && entries.length > 0) return { type: 'registers', entries, more: true }
    entries.push([key, accepted])
  }

  return { type: 'registers', entries, more: false }
}
