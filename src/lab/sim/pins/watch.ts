// Watches the coordinators and holders of the `pins` preset after every step: who is cut off and whom they record as holders, what
// each member has promised, and how many bytes were fetched for each that had to be.
import type { FetchSession } from '../../../core/ports.ts'
import type { Ports } from '../../../peer/node/assemble.ts'
import { type Pin, pinOf, pinPrefix } from '../../../content/pins/pin.ts'
import { graceMs, type Peer, type PeerProgram, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { Pinned, PoolWorkload } from '../pool/workload.ts'
import { type Moved, neededBytesOf } from './moves.ts'

/** Members that reach one another, and are at most half of the cluster. */
interface Minority {
  /** From this time on they must know that they are cut off. */
  knownAtMs: number
  /** As `holder of CID`. */
  recorded: Set<string>
}

const isolation = 'an isolated peer names no new holders'
/** A member that has just started or woken distrusts its own measurements, and takes longer. */
const [noticeMs, noticeAfterStartMs] = [20_000, 60_000]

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
  /** By pin, who has all its blocks now, and how often a member that did not add it has come to have them. */
  readonly #copies = new Map<Pinned, { complete: Set<Peer>; gains: number }>()
  readonly #awaySinceMs = new Map<Peer, number>()
  #upSinceMs = new Map<PeerProgram, number>()
  #minorities = new Map<string, Minority>()
  /** By CID, every member that a record has listed as a holder. */
  readonly #listed = new Map<string, Set<string>>()
  /** A member is in it once for each absence beyond the grace time. */
  readonly #absences: Peer[] = []
  /** As `member block`, what was on the disks at the last look; and the size of all that has arrived there without an add. */
  #stored = new Set<string>()
  #arrivedBytes = 0
  #founders: Peer[] | undefined

  constructor(stage: Stage, pool: PoolWorkload) {
    this.#stage = stage
    this.#pool = pool
    stage.judged.add(isolation, 0)
  }

  /** Notes the fetches of a member. A session without a lease only looks at blocks, as an audit does. */
  readonly spoil: NonNullable<Ports['spoil']> = (real) => {
    const session: typeof real.fetcher.session = (root, lease, options) => {
      const opened = real.fetcher.session(root, lease, options)
      if (lease) this.#sessions.push(opened)
      return opened
    }
    return { ...real, fetcher: { session } }
  }

  look(running: readonly Peer[]): void {
    const { judged, ledger } = this.#stage
    this.#founders ??= ledger.members()
    for (const peer of running) {
      const { heldBytes, reservedBytes, capacity } = programOf(peer).components.pins.summary()
      const what = `${peer.name} holds and has promised more than ${capacity} bytes`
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
    this.#lookAtSides(running.filter(({ run }) => !run!.clock.asleep))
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
    // Pins share blocks, and each has to arrive only once.
    needed = Math.min(needed, this.#arrivedBytes)
    return { bytes: this.#sessions.reduce((sum, session) => sum + session.report().bytes, 0), needed }
  }

  #countArrivals(): void {
    const [{ ledger }, before] = [this.#stage, this.#stored]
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

  #lookAtSides(awake: Peer[]): void {
    const [{ cluster, ledger, judged }, before] = [this.#stage, this.#minorities]
    const [{ nowMs }, sides, members] = [cluster.time, sidesOf(this.#stage, awake), ledger.members()]
    const majority = sides.find(({ length }) => 2 * length > members.length) ?? []
    for (const peer of members) {
      const sinceMs = this.#awaySinceMs.get(peer) ?? nowMs
      // A little early, since the others count from when they last heard of it.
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
      const recorded = new Set(pins.flatMap(({ cid, holders }) => holders.map((holder) => `${holder} of ${cid}`)))
      const known = upMs === 0 ? undefined : before.get(name)
      const [added] = recorded.difference(known?.recorded ?? recorded)
      if (known && nowMs > known.knownAtMs) judged.check(isolation, !added, `${name}, cut off, recorded ${added}`)
      const knownAtMs = known?.knownAtMs ?? nowMs + (upMs < noticeAfterStartMs ? noticeAfterStartMs : noticeMs)
      this.#minorities.set(name, { knownAtMs, recorded })
    }
  }
}

/** Peers that reach one another, in either direction and over any number of others. */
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
