// Computes the owners of each partition (see walk.ts) by walking counterclockwise around the ring. Each token that the
// walk passes moves its member and its zone to the front of a list, so the lists are always in clockwise order from the
// walk's position. The cost therefore does not depend on how uneven the capacities and zones are.

import { partitionCount } from '../../core/limits.ts'

/** Members by index, with the zone (by index) and the tokens of each. */
export interface RingLayout {
  readonly zones: Uint16Array
  readonly zoneCount: number
  /** The members' indices in the order of their tokens on the ring. */
  readonly ring: Uint16Array
  /** Where in `ring` each partition starts, and at the end the length of `ring`. */
  readonly starts: Uint32Array
}

export class BackwardWalk {
  /** The result: `width` owners for each partition. */
  readonly rows: Uint16Array
  readonly #order: RingLayout
  readonly #width: number
  /** A single list, number 0, of all zones, nearest first. */
  readonly #zoneOrder: MoveToFrontLists
  /** For each zone, a list of its members, nearest first. */
  readonly #memberOrder: MoveToFrontLists
  /** The step at which each member was last passed. A higher step means nearer to the current position. */
  readonly #passedAt: Uint32Array
  #stepCount = 0
  /** The next member of each zone, nearest first. The buffer is reused for all of the thousands of rows. */
  readonly #round: Uint16Array

  constructor(order: RingLayout, width: number) {
    const memberCount = order.zones.length
    this.rows = new Uint16Array(partitionCount * width)
    this.#order = order
    this.#width = width
    this.#zoneOrder = new MoveToFrontLists({ itemCount: order.zoneCount, listCount: 1 })
    this.#memberOrder = new MoveToFrontLists({ itemCount: memberCount, listCount: order.zoneCount })
    this.#passedAt = new Uint32Array(memberCount)
    this.#round = new Uint16Array(order.zoneCount)
  }

  /** Walks from the end of a partition to its start. */
  passTokensOf(partition: number): void {
    const { zones, ring, starts } = this.#order

    for (let at = starts[partition + 1]! - 1; at >= starts[partition]!; at--) {
      const member = ring[at]!
      const zone = zones[member]!
      this.#zoneOrder.toFront(zone, 0)
      this.#memberOrder.toFront(member, zone)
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
    let size = 0
    let zone = this.#zoneOrder.first(0)
    while (this.#zoneOrder.isItem(zone) && size < this.#width) {
      this.#round[size] = this.#memberOrder.first(zone)
      size++
      zone = this.#zoneOrder.after(zone)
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
      const member = this.#memberOrder.after(this.rows[index]!)
      const isZoneUsedUp = !this.#memberOrder.isItem(member)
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
}

/**
 * Circular, doubly linked lists of the integers below `itemCount`. Each list begins and ends at its *head*, an extra
 * number above the items. An item is linked only to itself until `toFront` puts it into a list.
 */
class MoveToFrontLists {
  readonly #itemCount: number
  readonly #next: Uint16Array
  readonly #previous: Uint16Array

  constructor({ itemCount, listCount }: { itemCount: number; listCount: number }) {
    this.#itemCount = itemCount
    this.#next = Uint16Array.from({ length: itemCount + listCount }, (_, item) => item)
    this.#previous = this.#next.slice()
  }

  first(list: number): number {
    return this.#next[this.#itemCount + list]!
  }

  after(item: number): number {
    return this.#next[item]!
  }

  /** False for what `first` and `after` return at the end of a list. */
  isItem(value: number): boolean {
    return value < this.#itemCount
  }

  toFront(item: number, list: number): void {
    const head = this.#itemCount + list
    const next = this.#next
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
