// Observes the `pins` preset after every step. Checks that coordinators that are cut off from the majority record no
// new holders and that no member reserves more than its capacity, and counts fetched and needed bytes.

import { type Pin, pinOf, pinPrefix } from '../../../content/pins/pin.ts'
import type { FetchSession } from '../../../core/ports.ts'
import type { Ports } from '../../../peer/node/assemble.ts'
import { graceMs, type Peer, type PeerProgram, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { Pinned, PoolWorkload } from '../pool/workload.ts'
import { type Moved, neededBytesOf } from './moves.ts'

/** Members that reach one another, and are at most half of the cluster. */
interface Minority {
  /** The time by which these members must have detected that they are cut off. */
  knownAtMs: number
  /** The holders that these members' pin records list, as `holder of CID`. */
  recorded: Set<string>
}

const isolation = 'an isolated peer names no new holders'
/** Time to detect a partition. A member that has just started or woken distrusts its measurements, and needs longer. */
const noticeMs = 20_000
const noticeAfterStartMs = 60_000

/** By CID, the pins whose records a member owns. */
export function pinsKnownTo(peer: Peer): Map<string, Pin> {
  const records = [...programOf(peer).components.records.local()]
  const pins = records.flatMap((record) => (record.key.startsWith(pinPrefix) && !record.standIn && pinOf(record)) || [])
  return new Map(pins.map((pin) => [pin.cid, pin]))
}

export class PinsWatch {
  readonly #stage: Stage
  readonly #pool: PoolWorkload
  readonly #sessions: FetchSession[] = []
  /** By pin, the members that have all its blocks now, and how often a member has obtained them by replication. */
  readonly #copies = new Map<Pinned, { complete: Set<Peer>; gains: number }>()
  readonly #awaySinceMs = new Map<Peer, number>()
  #upSinceMs = new Map<PeerProgram, number>()
  #minorities = new Map<string, Minority>()
  /** By CID, every member that a record has listed as a holder. */
  readonly #listed = new Map<string, Set<string>>()
  /** Lists a member once for each absence longer than the grace period. */
  readonly #absences: Peer[] = []
  /** The blocks on the disks after the previous step, as `MEMBER CID`. */
  #stored = new Set<string>()
  /** The total bytes replicated so far. */
  #arrivedBytes = 0
  #founders: Peer[] | undefined

  constructor(stage: Stage, pool: PoolWorkload) {
    this.#stage = stage
    this.#pool = pool
    stage.judged.add(isolation, 0)
  }

  /** Records a member's fetch sessions. Those without a lease, such as audits, store nothing and are ignored. */
  readonly spoil: NonNullable<Ports['spoil']> = (real) => {
    const session: typeof real.fetcher.session = (root, lease, options) => {
      const opened = real.fetcher.session(root, lease, options)
      if (lease) this.#sessions.push(opened)
      return opened
    }
    return { ...real, fetcher: { session } }
  }

  observe(running: readonly Peer[]): void {
    const { judged, ledger } = this.#stage
    this.#founders ??= ledger.members()
    for (const peer of running) {
      const { heldBytes, reservedBytes, capacity } = programOf(peer).components.pins.summary()
      const what = `${peer.name} has stored and reserved more than its capacity of ${capacity} bytes`
      judged.check('nobody promises more than it has', heldBytes + reservedBytes <= capacity, what)
      for (const [cid, { holders }] of pinsKnownTo(peer))
        this.#listed.set(cid, new Set([...(this.#listed.get(cid) ?? []), ...holders]))
    }
    for (const dag of this.#pool.pinned) {
      const { complete: before, gains } = this.#copies.get(dag) ?? { complete: new Set<Peer>(), gains: 0 }
      const complete = new Set(
        ledger.members().filter(({ disk }) => dag.blocks.every(({ cid }) => disk.blocks.holds(cid))),
      )
      const gained = [...complete.difference(before)].filter((peer) => !dag.requests.some((one) => one.peer === peer))
      this.#copies.set(dag, { complete, gains: gains + gained.length })
    }
    this.#countArrivals()
    this.#checkPartitions(running.filter(({ run }) => !run!.clock.asleep))
  }

  get moved(): Moved {
    const { ledger, cluster } = this.#stage
    const countIn = (peers: readonly Peer[], peer: Peer): number => peers.filter((one) => one === peer).length
    let needed = 0
    for (const [{ root, requests, blocks, sizeBytes }, { gains }] of this.#copies) {
      const listed = [...(this.#listed.get(`${root}`) ?? [])].flatMap((id) =>
        cluster.peers.filter(({ peer }) => peer === id),
      )
      const holders = listed.map((peer) => ({
        hasAdded: requests.some((request) => request.peer === peer && request.copies > 0),
        isNewcomer: !this.#founders?.includes(peer),
        losses: Math.max(...blocks.map(({ cid }) => countIn(ledger.losersOf(cid), peer))),
        absences: countIn(this.#absences, peer),
      }))
      needed += neededBytesOf({
        sizeBytes,
        holders,
        gains,
        copies: Math.max(0, ...requests.map(({ copies }) => copies)),
      })
    }
    // Cap the total at the bytes that arrived, because a block that several pins share has to arrive only once.
    needed = Math.min(needed, this.#arrivedBytes)
    return { bytes: this.#sessions.reduce((sum, session) => sum + session.report().bytes, 0), needed }
  }

  #countArrivals(): void {
    const { ledger } = this.#stage
    const before = this.#stored
    const arrived = new Map<string, number>()
    this.#stored = new Set()
    for (const peer of ledger.members())
      for (const { blocks, requests } of this.#pool.pinned) {
        const hasAdded = requests.some((request) => request.peer === peer && request.copies > 0)
        for (const { cid, bytes } of blocks.filter((block) => peer.disk.blocks.holds(block.cid))) {
          const key = `${peer.name} ${cid}`
          this.#stored.add(key)
          if (!before.has(key) && (!hasAdded || ledger.losersOf(cid).includes(peer))) arrived.set(key, bytes.byteLength)
        }
      }
    for (const sizeBytes of arrived.values()) this.#arrivedBytes += sizeBytes
  }

  #checkPartitions(awake: Peer[]): void {
    const { cluster, ledger, judged } = this.#stage
    const before = this.#minorities
    const { nowMs } = cluster.time
    const sides = sidesOf(this.#stage, awake)
    const members = ledger.members()
    const majority = sides.find(({ length }) => 2 * length > members.length) ?? []
    for (const peer of members) {
      const sinceMs = this.#awaySinceMs.get(peer) ?? nowMs
      // Count the absence a little early, since the other members measure from their last contact with the peer.
      const isReplaced = nowMs - sinceMs >= graceMs - 5_000
      if (isReplaced) this.#absences.push(peer)
      if (majority.includes(peer)) this.#awaySinceMs.delete(peer)
      else this.#awaySinceMs.set(peer, isReplaced ? Number.POSITIVE_INFINITY : sinceMs)
    }
    this.#upSinceMs = new Map(awake.map(programOf).map((program) => [program, this.#upSinceMs.get(program) ?? nowMs]))
    this.#minorities = new Map()
    for (const side of sides) {
      if (side.some((peer) => 2 * side.length > programOf(peer).components.members.view().members.length)) continue
      const name = side.map((peer) => peer.name).join(' ')
      const upMs = nowMs - Math.max(...side.map((peer) => this.#upSinceMs.get(programOf(peer))!))
      const pins = side.flatMap((peer) => [...pinsKnownTo(peer).values()])
      const recorded = new Set(
        pins.flatMap(({ cid, holders }) => holders.map((holder) => `${holder} as a holder of ${cid}`)),
      )
      const known = upMs === 0 ? undefined : before.get(name)
      const [added] = recorded.difference(known?.recorded ?? recorded)
      if (known && nowMs > known.knownAtMs) judged.check(isolation, !added, `${name} recorded ${added} while isolated`)
      const knownAtMs = known?.knownAtMs ?? nowMs + (upMs < noticeAfterStartMs ? noticeAfterStartMs : noticeMs)
      this.#minorities.set(name, { knownAtMs, recorded })
    }
  }
}

/** Groups peers into connected components. A link counts if it works in either direction. */
function sidesOf({ cluster: { fabric } }: Stage, peers: Peer[]): Peer[][] {
  const left = new Set(peers)
  return peers.flatMap((first) => {
    const side = left.delete(first) ? [first] : []
    for (const { machine } of side)
      for (const other of left)
        if ((fabric.reaches(machine, other.machine) || fabric.reaches(other.machine, machine)) && left.delete(other))
          side.push(other)
    return side.length > 0 ? [side] : []
  })
}
