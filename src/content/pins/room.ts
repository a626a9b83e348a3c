// The room that this peer gives to its cluster. What is there counts once, however many pins need it, so that versions of a
// folder take little more than one of them; what is on its way is reserved for as long as it is fetched, and what has been lost
// until it has come back. What has been let go counts until it has been collected: whoever finds no room meanwhile waits for
// that.

import type { CID } from 'multiformats/cid'
import { textOf } from '../../base/bytes.ts'
import type { HeldCount, Lease } from '../../core/ports.ts'
import type { Custody } from './custody/custody.ts'
import type { Holdings } from './holder/holdings.ts'
import type { Locks } from './locks/locks.ts'
import type { PinsDeps } from './ports.ts'

type RoomDeps = Pick<PinsDeps, 'store' | 'diskFreeBytes' | 'storedBytes' | 'onLetGo'> & {
  holdings: Holdings
  custody?: Custody
  locks?: Locks
}

/** `later`: there may be room when what is on its way has come, or what was let go has gone. */
export type Verdict = 'fits' | 'later' | 'full'

/** Decides whether so many more bytes can be taken: pure. */
export function verdictOn({
  needBytes,
  capacity,
  usedBytes,
  comingBytes,
  isExact,
}: {
  needBytes: number
  capacity: number
  usedBytes: number
  comingBytes: number
  /** Nothing that counts could be collected. */
  isExact: boolean
}): Verdict {
  if (usedBytes + comingBytes + needBytes <= capacity) return 'fits'
  if (needBytes > capacity) return 'full'
  // Of what comes for others it may need much too.
  return comingBytes > 0 || !isExact ? 'later' : 'full'
}

/** Room for one pin, until it is disposed of: what has come by then counts as used. */
export interface Reservation extends Disposable {
  /** So much of it has come. False if that is more than there is room for. */
  came(bytes: number): boolean
  /** All of it has come, and is needed here. */
  keep(): void
}

export class Room {
  readonly #deps: RoomDeps
  #capacity: number
  /** Bytes that were missing of each pin that is being fetched, and how many of them are still to come. */
  readonly #reservations = new Set<{ lease: Lease; needBytes: number; leftBytes: number }>()
  /** Grows with everything that is let go. What the last process fetched in vain is still here. */
  #letGo = 1
  #collected = 0
  /** Grows whenever something may fit that did not. */
  changes = 0
  /** Of the bytes that the store has ever lost, those that have come back or never will. */
  #settledBytes: number
  /** What the store had lost when last all that is held had been looked through. */
  #lookedBytes: number
  #seenBytes = 0
  #isMending = false

  constructor(deps: RoomDeps, { capacity }: { capacity: number }) {
    this.#deps = deps
    this.#capacity = capacity
    const { store, holdings } = deps
    const countedBytes = store.heldBytes ?? 0
    // What the last process lost is not known: at most all that may be missing, as if no block were in two pins.
    const { heldBytes, brokenBytes, isRechecking } = holdings
    const mostBytes = isRechecking ? Math.max(0, heldBytes + brokenBytes - countedBytes) : brokenBytes
    this.#lookedBytes = store.lostBytes
    this.#settledBytes = store.lostBytes - mostBytes
  }

  /** Bytes that this peer gives. */
  get capacity(): number {
    return this.#capacity
  }

  set capacity(capacity: number) {
    this.#capacity = capacity
    this.changes++
  }

  /** Bytes that are there, or will be again. While a store does not know, what all pins would take by themselves. */
  get usedBytes(): number {
    const { store, holdings } = this.#deps
    if (store.heldBytes === undefined) return holdings.heldBytes + holdings.brokenBytes
    // What was lost and has come in other ways, such as with what people read, is missing no more, and still in this sum.
    const leftBytes = Math.max(0, this.capacity - store.heldBytes)
    return store.heldBytes + Math.min(leftBytes, Math.max(0, this.#missingBytes - this.#goneBytes))
  }

  /** Bytes that were lost and have not come back. */
  get #missingBytes(): number {
    let bytes = this.#deps.store.lostBytes - this.#settledBytes
    for (const reservation of this.#reservations) bytes -= backBytes(reservation)
    return bytes
  }

  /** Those of them that no pin needs. Which do shows only when all pins have been looked through. */
  get #goneBytes(): number {
    const { store, holdings } = this.#deps
    if (this.#isMending || store.lostBytes !== this.#lookedBytes) return 0
    return Math.max(0, this.#missingBytes - holdings.brokenBytes)
  }

  /** Some of what is held may be missing: its room is kept for it. */
  set isMending(isMending: boolean) {
    this.#isMending = isMending
    if (isMending) return
    this.#lookedBytes = this.#deps.store.lostBytes
    this.#changed()
  }

  /** Bytes on their way here, at most: some may turn out to be here already. */
  get comingBytes(): number {
    let sum = 0
    for (const { leftBytes } of this.#reservations) sum += leftBytes
    return Math.min(sum, Math.max(0, this.capacity - this.usedBytes))
  }

  /** The smaller of the unused capacity and the free disk space. */
  async freeBytes(): Promise<number> {
    const { comingBytes } = this
    return Math.max(0, Math.min(this.capacity - this.usedBytes, await this.diskFreeBytes()) - comingBytes)
  }

  get storedBytes(): number | undefined {
    return this.#deps.storedBytes?.()
  }

  async diskFreeBytes(): Promise<number> {
    return (await this.#deps.diskFreeBytes?.().catch(() => undefined)) ?? Number.POSITIVE_INFINITY
  }

  verdict(needBytes: number): Verdict {
    const { capacity, usedBytes } = this
    // In full: some of what has come may not be counted yet.
    let comingBytes = 0
    for (const reservation of this.#reservations) comingBytes += reservation.needBytes
    const isExact = this.#letGo === this.#collected && this.#deps.store.heldBytes !== undefined
    const verdict = verdictOn({ needBytes, capacity, usedBytes, comingBytes, isExact })
    if (verdict === 'later' && !isExact) this.collect()
    return verdict
  }

  /** Room for so many new bytes that come under a lease. What else comes under it was here before, and its room has been kept. */
  reserve(needBytes: number, lease: Lease): Reservation {
    const reservation = { lease, needBytes, leftBytes: needBytes }
    let isKept = false
    this.#reservations.add(reservation)
    return {
      keep: () => {
        isKept = true
      },
      came: (bytes) => {
        reservation.leftBytes = Math.max(0, needBytes - bytes)
        return bytes <= needBytes || this.usedBytes <= this.capacity
      },
      [Symbol.dispose]: () => {
        this.#reservations.delete(reservation)
        // Beside what was on its way nothing else fitted, though it may have taken less than was reserved.
        if (needBytes > 0) this.changes++
        // Of what was reserved in vain what has come may be collected.
        if (!isKept && needBytes > 0) this.letGo()
        this.#settledBytes = Math.min(this.#deps.store.lostBytes, this.#settledBytes + backBytes(reservation))
        this.#changed()
      },
    }
  }

  /** Something that counts is not needed any more. */
  letGo(): void {
    this.#letGo++
  }

  /** What nothing needs any more shall go soon. */
  collect(): void {
    this.#deps.onLetGo()
  }

  /** To be called when a collection begins. */
  count(): HeldCount {
    const letGo = this.#letGo
    // What is on its way counts by its lease, and what its owner keeps here may have been refused.
    const held = new Set<string>()
    const { holdings } = this.#deps
    for (const one of holdings.all())
      if (!one.isPreferred) for (const root of holdings.rootsOf(one)) held.add(nameOf(root))
    for (const root of this.#deps.custody?.heldRoots() ?? []) held.add(nameOf(root))
    for (const root of this.#deps.locks?.heldRoots() ?? []) held.add(nameOf(root))
    return {
      isHeld: (root) => held.has(nameOf(root)),
      done: () => {
        this.#collected = letGo
        this.#changed()
      },
    }
  }

  #changed(): void {
    this.#settledBytes += this.#goneBytes
    const { usedBytes } = this
    if (usedBytes !== this.#seenBytes) this.changes++
    this.#seenBytes = usedBytes
  }
}

/** Bytes that had been lost and have come back. */
function backBytes({ lease, needBytes }: { lease: Lease; needBytes: number }): number {
  return Math.max(0, lease.newBytes - needBytes)
}

/** Both versions of a CID name the same. Quicker than text for people: there may be very many. */
function nameOf({ code, multihash }: CID): string {
  return code + textOf(multihash.bytes)
}
