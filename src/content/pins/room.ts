// Accounts for the capacity that this peer offers to its cluster. A block counts once however many pins need it, so
// many versions of a folder take little more space than one. Space is reserved for running fetches, and for lost blocks
// until they are repaired. Released content counts until garbage collection deletes it; a fetch that needs its space
// waits for that.
//
// The inputs come from two places. The *store* counts each block once: `store.heldBytes` is what it has for the
// cluster, and `store.lostBytes` is the running total of what it has ever lost of that. The *holdings* add up the sizes
// of whole replicas (copies of pins), so shared blocks count repeatedly: `holdings.heldBytes` for the complete ones,
// and `holdings.brokenBytes` for those that were complete and have lost blocks.
// lost-bytes.ts works out how much space stays reserved for repairs.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { textOf } from '../../base/bytes.ts'
import { isShortage } from '../../core/claims.ts'
import type { HeldCount, Lease } from '../../core/ports.ts'
import { formatSize } from '../../core/units.ts'
import type { Custody } from './custody/custody.ts'
import { PinsError } from './errors.ts'
import type { Holdings } from './holder/holdings.ts'
import type { Locks } from './locks/locks.ts'
import { LostBytes, type RunningFetch } from './lost-bytes.ts'
import type { PinsDeps } from './ports.ts'

type RoomDeps = Pick<PinsDeps, 'store' | 'claims' | 'diskFreeBytes' | 'storedBytes' | 'onReleased'> & {
  holdings: Holdings
  custody?: Custody
  locks?: Locks
}

/** `later`: there may be room once running fetches have ended, or released content has been collected. */
export type Verdict = 'fits' | 'later' | 'full'

/** Decides whether `needBytes` more bytes fit. Pure. */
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
  /** True if `usedBytes` includes no garbage. */
  isExact: boolean
}): Verdict {
  if (usedBytes + comingBytes + needBytes <= capacity) return 'fits'
  if (needBytes > capacity) return 'full'
  // The pin may share many blocks with the running fetches, and need less once they end.
  return comingBytes > 0 || !isExact ? 'later' : 'full'
}

/** Space reserved for one pin. On disposal, the bytes that have arrived count as used. */
export interface Reservation extends Disposable {
  /**
   * Reports the total bytes received. Returns false if they exceed the reservation while the used space exceeds the
   * capacity.
   */
  noteReceived(bytes: number): boolean
  /** Marks the fetch as complete, so that its blocks are not treated as garbage. */
  keep(): void
}

/** The previous process may have left blocks of unfinished fetches. That counts as one release. */
const releasesAtStart = 1

export class HolderSpace {
  readonly #deps: RoomDeps
  #capacity: number
  readonly #reservations = new Set<RunningFetch>()
  readonly #lost: LostBytes
  /** Counts how often content was released, and so became garbage. */
  #releaseCount = releasesAtStart
  /**
   * The value of `#releaseCount` when the last completed garbage collection began. If it is lower, there is garbage.
   */
  #collectedReleaseCount = 0
  /** Incremented whenever a pin that was refused may now fit. */
  changes = 0
  /** The value of `usedBytes` at the last `#recalculate`. */
  #lastUsedBytes = 0

  constructor(deps: RoomDeps, { capacity }: { capacity: number }) {
    this.#deps = deps
    this.#capacity = capacity
    this.#lost = new LostBytes(deps, this.#reservations)
  }

  /** The bytes that this peer offers to the cluster. */
  get capacity(): number {
    return this.#capacity
  }

  set capacity(capacity: number) {
    this.#capacity = capacity
    this.changes++
  }

  /** Bytes that are held or await repair. Until the store has counted them, the sum of the pins' sizes. */
  get usedBytes(): number {
    const { store, holdings } = this.#deps
    if (store.heldBytes === undefined) return holdings.heldBytes + holdings.brokenBytes

    // Cap at the capacity: a lost block that returned another way, such as by a user's read, still counts as missing.
    const unusedBytes = Math.max(0, this.capacity - store.heldBytes)
    return store.heldBytes + Math.min(unusedBytes, this.#lost.awaitedBytes)
  }

  /** Set while replicas are checked and repaired. The space of all lost blocks stays reserved meanwhile. */
  set isRepairing(isRepairing: boolean) {
    if (isRepairing) {
      this.#lost.beginCheck()
    } else {
      this.#lost.endCheck()
      this.#recalculate()
    }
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
    const unusedBytes = this.capacity - this.usedBytes
    const freeBytes = Math.min(unusedBytes, await this.diskFreeBytes())
    return Math.max(0, freeBytes - comingBytes)
  }

  get storedBytes(): number | undefined {
    return this.#deps.storedBytes?.()
  }

  /** Blocks in a grace period count as free. */
  async diskFreeBytes(): Promise<number> {
    // Without a measurement no limit applies, and the write itself fails on a full disk.
    return (await this.#deps.diskFreeBytes?.().catch(() => undefined)) ?? Number.POSITIVE_INFINITY
  }

  /** Reserves disk space, waiting for other downloads if the blocks do not fit beside them. Throws NO_ROOM. */
  async claimDisk(
    absentBytes: () => number,
    { onDiskFull, signal }: Abortable & { onDiskFull?: (neededBytes: number) => void },
  ): Promise<Disposable | undefined> {
    const answer = await this.#deps.claims?.claim('replica', { exactBytes: absentBytes }, { signal })
    if (!answer || !isShortage(answer)) return answer

    onDiskFull?.(answer.neededBytes)
    const [needed, free] = [answer.neededBytes, answer.spareBytes].map((bytes) => formatSize(bytes))
    throw new PinsError('NO_ROOM', `the copy needs ${needed} more, and the disk has ${free} free`)
  }

  verdict(needBytes: number): Verdict {
    const { capacity, usedBytes } = this

    // Count reservations in full, because `usedBytes` may not include the received blocks yet.
    let reservedBytes = 0
    for (const reservation of this.#reservations) reservedBytes += reservation.needBytes

    const isExact = this.#releaseCount === this.#collectedReleaseCount && this.#deps.store.heldBytes !== undefined
    const verdict = verdictOn({ needBytes, capacity, usedBytes, comingBytes: reservedBytes, isExact })

    if (verdict === 'later' && !isExact) this.collect()
    return verdict
  }

  /** True if only running fetches are in the way, or if this process has released content that awaits collection. */
  mayFitLater(needBytes: number): boolean {
    const hasReleased = this.#releaseCount > releasesAtStart
    const hasGarbage = hasReleased && this.#releaseCount > this.#collectedReleaseCount
    return hasGarbage || this.usedBytes + needBytes <= this.capacity
  }

  /**
   * Reserves space for new bytes under a lease. Bytes beyond `needBytes` count as repairs, whose space is already
   * reserved.
   */
  reserve(needBytes: number, lease: Lease): Reservation {
    const reservation = { lease, needBytes, leftBytes: needBytes }
    let isKept = false
    this.#reservations.add(reservation)

    return {
      keep: () => {
        isKept = true
      },
      noteReceived: (bytes) => {
        reservation.leftBytes = Math.max(0, needBytes - bytes)
        return bytes <= needBytes || this.usedBytes <= this.capacity
      },
      [Symbol.dispose]: () => {
        this.#reservations.delete(reservation)
        // Pins that were refused because of this reservation may fit now, if it used less than it reserved.
        if (needBytes > 0) this.changes++
        // The blocks of an unfinished fetch are garbage.
        if (!isKept && needBytes > 0) this.noteReleased()

        this.#lost.noteFetchEnded(reservation)
        this.#recalculate()
      },
    }
  }

  /** Records that content which counts against the capacity has been released. */
  noteReleased(): void {
    this.#releaseCount++
  }

  /** Requests a garbage collection soon. */
  collect(): void {
    this.#deps.onReleased()
  }

  /** Call when a garbage collection begins. The result tells it which roots count against the capacity. */
  count(): HeldCount {
    const releases = this.#releaseCount

    // Collect the roots of replicas, of removed content that is kept for a restore (custody), and of locked content.
    // Running fetches count through their leases instead. Copies that only this machine's user asked for do not count,
    // since this peer may have refused to hold the same content for the cluster.
    const held = new Set<string>()
    const { holdings } = this.#deps
    for (const replica of holdings.all()) {
      // A *preferred* replica is of content that this machine keeps anyway.
      if (replica.isPreferred) continue
      for (const root of holdings.rootsOf(replica)) held.add(nameOf(root))
    }
    for (const root of this.#deps.custody?.heldRoots() ?? []) held.add(nameOf(root))
    for (const root of this.#deps.locks?.heldRoots() ?? []) held.add(nameOf(root))

    return {
      isHeld: (root) => held.has(nameOf(root)) || holdings.isDormantReplica(root),
      done: () => {
        this.#collectedReleaseCount = releases
        this.#recalculate()
      },
    }
  }

  /** Writes off the missing bytes that no replica needs, and counts a change if `usedBytes` has changed. */
  #recalculate(): void {
    this.#lost.writeOffUnneeded()

    const { usedBytes } = this
    if (usedBytes !== this.#lastUsedBytes) this.changes++
    this.#lastUsedBytes = usedBytes
  }
}

/** A key that is equal for CIDv0 and CIDv1. It is faster than `toString`, which matters with very many roots. */
function nameOf({ code, multihash }: CID): string {
  return code + textOf(multihash.bytes)
}
