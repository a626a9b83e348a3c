// Observes the `pins` preset after every step. Checks that coordinators that are cut off from the majority record no
// new holders and that no member reserves more than its capacity, and counts fetched and needed bytes. A coordinator is
// the member that chooses a pin's holders, which keep its copies.

import { type Pin, pinOf, pinPrefix } from '../../../content/pins/pin.ts'
import type { FetchSession } from '../../../core/ports.ts'
import type { Ports } from '../../../peer/node/assemble.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { Pinned, PoolWorkload } from '../pool/workload.ts'
import { type Moved, neededBytesOf } from './moves.ts'
import { IsolationCheck, isolationChecker, LongAbsences, sidesOf } from './partitions.ts'

/** By CID, the pins whose records a member owns. */
export function pinsKnownTo(peer: Peer): Map<string, Pin> {
  const pins = new Map<string, Pin>()
  for (const record of programOf(peer).components.records.local()) {
    if (!record.key.startsWith(pinPrefix) || record.standIn) continue
    const pin = pinOf(record)
    if (pin) pins.set(pin.cid, pin)
  }
  return pins
}

function hasAdded(peer: Peer, { requests }: Pinned): boolean {
  return requests.some((request) => request.peer === peer && request.copies > 0)
}

export class PinsWatch {
  readonly #stage: Stage
  readonly #pool: PoolWorkload
  readonly #sessions: FetchSession[] = []
  /** By pin, the members that have all its blocks now, and how often a member has obtained them by replication. */
  readonly #copies = new Map<Pinned, { complete: Set<Peer>; gains: number }>()
  /** By CID, every member that a record has listed as a holder. */
  readonly #listedHolders = new Map<string, Set<string>>()
  /** The members at the first step. */
  #founders: Peer[] | undefined
  readonly #arrivals: ArrivedBytes
  readonly #absences: LongAbsences
  readonly #isolation: IsolationCheck

  constructor(stage: Stage, pool: PoolWorkload) {
    this.#stage = stage
    this.#pool = pool
    this.#arrivals = new ArrivedBytes(stage)
    this.#absences = new LongAbsences(stage)
    this.#isolation = new IsolationCheck(stage, pinsKnownTo)
    stage.judged.add(isolationChecker, 0)
  }

  /**
   * `spoil` is the hook that replaces the dependencies of a member's pins. Here it only records the fetch sessions.
   * Those without a lease, such as audits, store nothing and are ignored.
   */
  readonly spoil: NonNullable<Ports['spoil']> = (real) => {
    const session: typeof real.fetcher.session = (root, lease, options) => {
      const opened = real.fetcher.session(root, lease, options)
      if (lease) this.#sessions.push(opened)
      return opened
    }
    return { ...real, fetcher: { session } }
  }

  observe(running: readonly Peer[]): void {
    this.#founders ??= this.#stage.ledger.members()
    for (const peer of running) {
      this.#checkCapacity(peer)
      this.#noteListedHolders(peer)
    }

    for (const pinned of this.#pool.pinned) this.#countGains(pinned)
    this.#arrivals.observe(this.#pool.pinned)

    const awake = running.filter(({ run }) => !run!.clock.asleep)
    const sides = sidesOf(this.#stage, awake)
    this.#absences.observe(sides)
    this.#isolation.observe(awake, sides)
  }

  /** The bytes that the members have fetched, and the bytes that they had to fetch (see `neededBytesOf`). */
  get moved(): Moved {
    let needed = 0
    for (const [pinned, { gains }] of this.#copies) needed += this.#neededBytesOf(pinned, gains)

    const bytes = this.#sessions.reduce((sum, session) => sum + session.report().bytes, 0)
    // Cap the total at the bytes that arrived, because a block that several pins share has to arrive only once.
    return { bytes, needed: Math.min(needed, this.#arrivals.total) }
  }

  #neededBytesOf(pinned: Pinned, gains: number): number {
    const { ledger, cluster } = this.#stage
    const { root, requests, blocks, sizeBytes } = pinned
    const countIn = (peers: readonly Peer[], peer: Peer): number => peers.filter((other) => other === peer).length

    // A member has lost the pin as often as it has lost any one of its blocks.
    const lossCountOf = (peer: Peer): number =>
      Math.max(...blocks.map(({ cid }) => countIn(ledger.losersOf(cid), peer)))

    const ids = [...(this.#listedHolders.get(`${root}`) ?? [])]
    const listed = ids.flatMap((id) => cluster.peers.filter(({ peer }) => peer === id))
    const holders = listed.map((peer) => ({
      hasAdded: hasAdded(peer, pinned),
      isNewcomer: !this.#founders?.includes(peer),
      losses: lossCountOf(peer),
      absences: countIn(this.#absences.peers, peer),
    }))

    const copies = Math.max(0, ...requests.map((request) => request.copies))
    return neededBytesOf({ sizeBytes, holders, gains, copies })
  }

  #checkCapacity(peer: Peer): void {
    const { heldBytes, reservedBytes, capacity } = programOf(peer).components.pins.summary()
    const what = `${peer.name} has stored and reserved more than its capacity of ${capacity} bytes`
    this.#stage.judged.check('nobody promises more than it has', heldBytes + reservedBytes <= capacity, what)
  }

  #noteListedHolders(peer: Peer): void {
    for (const [cid, { holders }] of pinsKnownTo(peer)) {
      const earlier = this.#listedHolders.get(cid) ?? []
      this.#listedHolders.set(cid, new Set([...earlier, ...holders]))
    }
  }

  #countGains(pinned: Pinned): void {
    const { complete: before, gains } = this.#copies.get(pinned) ?? { complete: new Set<Peer>(), gains: 0 }
    const hasAllBlocks = ({ disk }: Peer): boolean => pinned.blocks.every(({ cid }) => disk.blocks.holds(cid))
    const hasRequested = (peer: Peer): boolean => pinned.requests.some((request) => request.peer === peer)

    const complete = new Set(this.#stage.ledger.members().filter(hasAllBlocks))
    const gained = [...complete.difference(before)].filter((peer) => !hasRequested(peer))
    this.#copies.set(pinned, { complete, gains: gains + gained.length })
  }
}

/** Counts the bytes that have reached members by replication, as opposed to being added by their users. */
class ArrivedBytes {
  total = 0
  readonly #stage: Stage
  /** The blocks on the disks after the previous step, as `MEMBER CID`. */
  #stored = new Set<string>()

  constructor(stage: Stage) {
    this.#stage = stage
  }

  observe(pins: readonly Pinned[]): void {
    const storedBefore = this.#stored
    this.#stored = new Set()
    for (const peer of this.#stage.ledger.members()) this.#countAt(peer, pins, storedBefore)
  }

  #countAt(peer: Peer, pins: readonly Pinned[], storedBefore: ReadonlySet<string>): void {
    // Pins may share a block, which counts only once.
    const arrivedSizes = new Map<string, number>()
    for (const pinned of pins) {
      const isAdder = hasAdded(peer, pinned)
      const heldBlocks = pinned.blocks.filter(({ cid }) => peer.disk.blocks.holds(cid))
      for (const { cid, bytes } of heldBlocks) {
        const key = `${peer.name} ${cid}`
        this.#stored.add(key)
        if (storedBefore.has(key)) continue

        // A member that has added the pin had its blocks from its user, unless it has lost them since.
        const isReplicated = !isAdder || this.#stage.ledger.losersOf(cid).includes(peer)
        if (isReplicated) arrivedSizes.set(key, bytes.byteLength)
      }
    }

    for (const sizeBytes of arrivedSizes.values()) this.total += sizeBytes
  }
}
