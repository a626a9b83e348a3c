// Finds the owners of all partitions by walking around the ring. A partition's owners are found clockwise from its
// start, in rounds: each round takes the next unused member of every zone that has one, in ring order. As a result,
// zones fill as evenly as possible, a shorter owner list is a prefix of a longer one, and a join moves partitions only
// to the new member. Members are plain indices here; peer IDs and epochs play no part.
//
// The ring is the range of 64-bit numbers, divided into equal partitions. A member's *tokens* are its positions on it.
import { partitionCount } from '../../core/limits.ts'
import { BackwardWalk, type RingLayout } from './backward-walk.ts'

/** The result of `orderTokens`. */
export type TokenOrder = RingLayout

const partitionBits = BigInt(Math.log2(partitionCount))

/** Sorts the members' tokens by ring position. Ties are broken by member index. */
export function orderTokens(zones: Uint16Array, tokens: readonly BigUint64Array[]): TokenOrder {
  const starts = partitionStarts(tokens)

  // Put each token's sort key into the next free place of its partition.
  const keys = new BigUint64Array(starts[partitionCount]!)
  const nextFree = starts.slice()
  for (const [member, list] of tokens.entries()) {
    for (const token of list) {
      const partition = partitionOfToken(token)
      keys[nextFree[partition]!] = sortKeyOf(token, member)
      nextFree[partition]!++
    }
  }

  for (let partition = 0; partition < partitionCount; partition++) {
    const start = starts[partition]!
    const end = starts[partition + 1]!
    if (end - start > 1) keys.subarray(start, end).sort()
  }

  const ring = Uint16Array.from(keys, memberOfKey)
  return { zones, zoneCount: new Set(zones).size, ring, starts }
}

/** For each partition, the number of tokens before it. For example, 2, 0 and 3 tokens give [0, 2, 2, 5]. */
function partitionStarts(tokens: readonly BigUint64Array[]): Uint32Array {
  const counts = new Uint32Array(partitionCount)
  for (const list of tokens) {
    for (const token of list) counts[partitionOfToken(token)]!++
  }

  const starts = new Uint32Array(partitionCount + 1)
  for (let partition = 0; partition < partitionCount; partition++) {
    starts[partition + 1] = starts[partition]! + counts[partition]!
  }
  return starts
}

/** A token's leading bits are its partition. */
function partitionOfToken(token: bigint): number {
  return Number(token >> (64n - partitionBits))
}

/**
 * Turns the token `[partition | position]` into `[position | member]`. Storing the result in 64 bits drops the
 * partition, and a member's index fits into the bits that this frees. Within a partition, keys sort by position and
 * then by member.
 */
function sortKeyOf(token: bigint, member: number): bigint {
  return (token << partitionBits) | BigInt(member)
}

function memberOfKey(key: bigint): number {
  return Number(BigInt.asUintN(Number(partitionBits), key))
}

/**
 * The first `width` owners (indices of members) of every partition, row by row. There must be at least `width` members.
 */
export function ownerRows(order: TokenOrder, width: number): Uint16Array {
  const walk = new BackwardWalk(order, width)

  // The ring wraps around, so a first lap establishes which members follow the last partition.
  for (let partition = partitionCount - 1; partition >= 0; partition--) walk.passTokensOf(partition)
  for (let partition = partitionCount - 1; partition >= 0; partition--) {
    walk.passTokensOf(partition)
    walk.fillRow(partition)
  }

  return walk.rows
}

/**
 * Makes `member` the first in a partition's list of owners. If it was not listed, it displaces the last owner of its
 * zone, or else the last of the list. So zones stay as even as before, and a shorter row is still a prefix of a longer
 * one. For example, with letters for zones, putting a3 first turns [b1, a1, c1, a2] into [a3, b1, c1, a1].
 */
export function putFirst(row: Uint16Array, member: number, zones: Uint16Array): void {
  insertIntoZone(row, member, zones)

  // Move `member` to the front. If its zone had no owner, it is not in the row yet, and the last owner drops out.
  const place = row.indexOf(member)
  const shiftedCount = place === -1 ? row.length - 1 : place
  row.copyWithin(1, 0, shiftedCount)
  row[0] = member
}

/**
 * Gives `member` the first place that its zone has in the row, and moves each owner of that zone to the zone's next
 * place. For example, inserting a3 turns [b1, a1, c1, a2] into [b1, a3, c1, a1].
 */
function insertIntoZone(row: Uint16Array, member: number, zones: Uint16Array): void {
  let displaced = member
  for (let at = 0; at < row.length; at++) {
    const owner = row[at]!
    if (zones[owner] !== zones[member]) continue

    row[at] = displaced
    displaced = owner
    if (owner === member) return
  }
}
