// Finds the owners of all partitions by walking around the ring. A partition's owners are found clockwise from its
// start, in rounds: each round takes the next unused member of every zone that has one, in ring order. As a result,
// zones fill as evenly as possible, a shorter owner list is a prefix of a longer one, and a join moves partitions only
// to the new member. Members are plain indices here; peer IDs and epochs play no part.
//
// The ring is the range of 64-bit numbers, divided into equal partitions. A member's *tokens* are its positions on it.
// Walking backwards makes this cheap: each token moves its member and its zone to the front of a list, so the lists are
// always in clockwise order. Two passes over the tokens yield all partitions, however uneven capacities and zones are.
import { partitionCount } from '../../core/limits.ts'

/** Members by index, with the zone (by index) and the tokens of each. */
export interface TokenOrder {
  readonly zones: Uint16Array
  readonly zoneCount: number
  /** The members' indices in the order of their tokens on the ring. */
  readonly ring: Uint16Array
  /** Where in `ring` each partition starts, and at the end the length of `ring`. */
  readonly starts: Uint32Array
}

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
 * Turns the token `[partition | position]` into `[position | member]`, once it is stored in 64 bits. Within a partition,
 * such keys sort by position and then by member.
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

/** A counterclockwise walk around the ring. At each position it knows the clockwise order of zones and members. */
class BackwardWalk {
  readonly rows: Uint16Array
  readonly #order: TokenOrder
  readonly #width: number
  /** One list of all zones, nearest first. */
  readonly #zoneOrder: MoveToFrontLists
  /** The head of that list: an extra item, numbered after the zones. */
  readonly #zonesHead: number
  /** For each zone, a list of its members, nearest first. The heads are extra items, numbered after the members. */
  readonly #memberOrder: MoveToFrontLists
  /** The step at which each member was last passed. A higher step means nearer to the current position. */
  readonly #passedAt: Uint32Array
  #stepCount = 0
  /** The next member of each zone, nearest first. The buffer is reused for all of the thousands of rows. */
  readonly #round: Uint16Array

  constructor(order: TokenOrder, width: number) {
    const memberCount = order.zones.length
    this.rows = new Uint16Array(partitionCount * width)
    this.#order = order
    this.#width = width
    this.#zoneOrder = new MoveToFrontLists(order.zoneCount + 1)
    this.#zonesHead = order.zoneCount
    this.#memberOrder = new MoveToFrontLists(memberCount + order.zoneCount)
    this.#passedAt = new Uint32Array(memberCount)
    this.#round = new Uint16Array(order.zoneCount)
  }

  /** Walks from the end of a partition to its start. */
  passTokensOf(partition: number): void {
    const { zones, ring, starts } = this.#order

    for (let at = starts[partition + 1]! - 1; at >= starts[partition]!; at--) {
      const member = ring[at]!
      const zone = zones[member]!
      this.#zoneOrder.toFront(zone, this.#zonesHead)
      this.#memberOrder.toFront(member, this.#headOf(zone))
      this.#stepCount++
      this.#passedAt[member] = this.#stepCount
    }
  }

  /** Writes the owners of a partition, round by round. The walk must be at the partition's start. */
  fillRow(partition: number): void {
    let at = partition * this.#width
    const end = at + this.#width

    let roundSize = this.#firstRound()
    while (at < end) {
      const takenCount = Math.min(roundSize, end - at)
      for (let index = 0; index < takenCount; index++) this.rows[at + index] = this.#round[index]!

      roundSize = this.#nextRound(at, at + takenCount)
      at += takenCount
    }
  }

  /** Fills `#round` with the nearest member of each zone, and returns their number. */
  #firstRound(): number {
    const head = this.#zonesHead

    let size = 0
    let zone = this.#zoneOrder.next[head]!
    while (zone !== head && size < this.#width) {
      this.#round[size] = this.#memberOrder.next[this.#headOf(zone)]!
      size++
      zone = this.#zoneOrder.next[zone]!
    }
    return size
  }

  /**
   * The previous round is in `rows`, from `start` up to but excluding `end`. For each of its members, this puts the
   * next member of the same zone into `#round`. Returns their number.
   */
  #nextRound(start: number, end: number): number {
    let size = 0
    for (let index = start; index < end; index++) {
      const member = this.#memberOrder.next[this.rows[index]!]!
      // After a zone's last member comes the head of its list, which is no member.
      const isZoneUsedUp = member >= this.#order.zones.length
      if (isZoneUsedUp) continue

      this.#insertIntoRound(member, size)
      size++
    }
    return size
  }

  /** One step of an insertion sort, which is fast here because rounds are short and nearly in order already. */
  #insertIntoRound(member: number, roundSize: number): void {
    const round = this.#round
    const passedAt = this.#passedAt

    let place = roundSize
    while (place > 0) {
      const previous = round[place - 1]!
      if (passedAt[previous]! >= passedAt[member]!) break

      round[place] = previous
      place--
    }
    round[place] = member
  }

  #headOf(zone: number): number {
    return this.#order.zones.length + zone
  }
}

/**
 * Makes `member` the first in a partition's list of owners. If it was not listed, it displaces the last owner of its
 * zone, or else the last of the list. So zones stay as even as before, and a shorter row is still a prefix of a longer
 * one. For example, with letters for zones, putting a3 first turns [b1, a1, c1, a2] into [a3, b1, c1, a1].
 */
export function putFirst(row: Uint16Array, member: number, zones: Uint16Array): void {
  // Shift the owners of the member's zone back by one of that zone's places, with `member` taking the first of them.
  // In the example, this gives [b1, a3, c1, a1].
  let displaced = member
  for (let at = 0; at < row.length; at++) {
    const owner = row[at]!
    if (zones[owner] !== zones[member]) continue

    row[at] = displaced
    displaced = owner
    if (owner === member) break
  }

  // Then move `member` to the front. If its zone had no owner, the last owner of the row drops out.
  const place = row.indexOf(member)
  row.copyWithin(1, 0, place === -1 ? row.length - 1 : place)
  row[0] = member
}

/**
 * Circular, doubly linked lists of small integers. A list begins and ends at its *head*, an item that stands for no
 * value, so `next[head]` is its first value. Each item is a list of its own until `toFront` puts it after a head.
 */
class MoveToFrontLists {
  readonly next: Uint16Array
  readonly #previous: Uint16Array

  constructor(size: number) {
    this.next = Uint16Array.from({ length: size }, (_, item) => item)
    this.#previous = this.next.slice()
  }

  toFront(item: number, head: number): void {
    const { next } = this
    const previous = this.#previous

    // Unlink the item, and link it in again after the head.
    next[previous[item]!] = next[item]!
    previous[next[item]!] = previous[item]!

    next[item] = next[head]!
    previous[item] = head
    previous[next[head]!] = item
    next[head] = item
  }
}
