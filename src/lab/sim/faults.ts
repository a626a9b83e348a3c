// Injects faults into a cluster while clients work: crashes, sleep, partitions, disk faults, clock skew, and members
// that join and leave. The seed determines the kind, the target and the duration. An outage ends after its duration, or
// at the latest with `heal`; only members that have left or were forgotten stay away.
import { codeOf } from '../../base/errors.ts'
import { dayMs } from '../../base/quantities.ts'
import type { Random } from '../../base/random.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Cluster, SimulatedPeer } from './cluster.ts'
import { type OperationBase, type RunHistory, seconds } from './history.ts'
import { pick } from './random.ts'

/** The operations that fault injection needs from a program. All other faults act on its machine. */
export interface Leaving extends AsyncDisposable {
  /** Hands its data off and leaves the cluster. */
  leave(): Promise<void>
  /** Drops a member that will not come back. */
  forget(peer: PeerId): Promise<void>
}
type Inflict<P extends Leaving> = (peer: SimulatedPeer<P>) => void

/** Delay before `forget` is repeated for a lost member. By then, restarted members have found each other. */
const forgetAgainMs = 15_000

export interface FaultsDeps<P extends Leaving> {
  cluster: Cluster<P>
  history: Pick<RunHistory<OperationBase>, 'event'>
  random: Random
  /** `abandon` gives up the pending operations of a peer that has stopped or crashed. */
  clients: { abandon(peer: SimulatedPeer<P>): void }
}

/**
 * The mix of faults. `still` never changes the set of members. `all` adds joins, leaves, forgotten members and lost
 * disks. `churn` has frequent joins and leaves, and otherwise only crashes.
 */
export type FaultMix = 'still' | 'all' | 'churn'

export interface FaultsOptions<P extends Leaving> {
  trouble: FaultMix
  /** Additional faults, each as likely as a built-in one. */
  more?: Inflict<P>[]
  /** The maximum number of disks and machines that a run may lose. */
  lossesMost?: number
}

/**
 * The window after the start of a write in which `cutPowerInWrite` cuts the power. It is long enough for the disk to
 * finish that write and begin the next.
 */
const writesMs = 6
const peersMost = 9
/** No member leaves or is lost if fewer than this would stay. */
const membersLeast = 3
/** The default limit on lost disks and machines. Data with three copies survives two losses. */
const lossesMost = 2

export class Faults<P extends Leaving> {
  readonly #cluster: Cluster<P>
  readonly #history: Pick<RunHistory<OperationBase>, 'event'>
  readonly #random: Random
  readonly #clients: FaultsDeps<P>['clients']
  readonly #kinds: Inflict<P>[]
  readonly #rejoinShare: number
  readonly #lossesMost: number
  /** Names of peers that lost their disk or were forgotten. Data that only they stored may be lost. */
  readonly wiped = new Set<string>()
  /** Peers that have left or are lost. They are not started again, unless one that has left rejoins. */
  readonly gone = new Set<SimulatedPeer<P>>()
  /** Machines that will never return, and that another member is told to forget. */
  readonly #lost = new Set<SimulatedPeer<P>>()
  /** The number of scheduled membership changes: members that are yet to be forgotten or to rejoin. */
  #pendingChanges = 0
  #healCount = 0
  /** Peers that are handing their data off. If a restart interrupts that, the peer is an ordinary member again. */
  readonly leaving = new Set<SimulatedPeer<P>>()
  leavesBegun = 0

  constructor({ cluster, history, random, clients }: FaultsDeps<P>, options: FaultsOptions<P>) {
    const { trouble, more = [] } = options
    this.#cluster = cluster
    this.#history = history
    this.#random = random
    this.#clients = clients
    this.#lossesMost = options.lossesMost ?? lossesMost
    this.#kinds = [...this.#kindsOf(trouble), ...more]
    this.#rejoinShare = trouble === 'churn' ? 0.9 : 0.5
  }

  /** The built-in faults of a mix. A fault that is listed twice is twice as likely. */
  #kindsOf(mix: FaultMix): Inflict<P>[] {
    const stillFaults: Inflict<P>[] = [
      (peer) => this.#crash(peer, { power: false }),
      (peer) => this.#crash(peer, { power: true }),
      () => this.#blackout(),
      (peer) => this.#stop(peer),
      (peer) => this.#sleep(peer),
      () => this.#partition({ oneWay: false }),
      () => this.#partition({ oneWay: true }),
      (peer) => this.#skew(peer),
      (peer) => this.#slow(peer),
      (peer) => this.fill(peer),
    ]
    const membershipFaults: Inflict<P>[] = [
      () => this.#join(),
      () => this.#join(),
      (peer) => this.#leave(peer),
      (peer) => this.#loseMachine(peer),
      (peer) => this.#wipe(peer),
    ]
    const churnFaults: Inflict<P>[] = [
      () => this.#join(),
      (peer) => this.#leave(peer),
      (peer) => this.#leave(peer),
      (peer) => this.#leave(peer),
      (peer) => this.#crash(peer, { power: false }),
    ]

    const mixes = {
      still: stillFaults,
      all: [...stillFaults, ...membershipFaults, ...membershipFaults],
      churn: churnFaults,
    }
    return mixes[mix]
  }

  /** True if every member is running and no leave, forget or rejoin is pending, so that the ring is stable. */
  get isIdle(): boolean {
    return this.leaving.size === 0 && this.areAllUp
  }

  /** Like `isIdle`, but ignores members that are still leaving. */
  get areAllUp(): boolean {
    return this.#pendingChanges === 0 && this.#members().every(({ run }) => run?.program !== undefined)
  }

  /** Injects one random fault on a random peer that is awake. */
  strike(): void {
    const running = this.#cluster.running().filter((peer) => !peer.run!.clock.asleep && !this.#lost.has(peer))
    if (running.length === 0) return

    const inflict = pick(this.#random, this.#kinds)
    inflict(pick(this.#random, running))
  }

  /** Ends partitions, sleep, and slow or full disks, and starts every remaining member. */
  heal(): void {
    this.#history.event('all temporary faults end')
    this.#healCount++
    this.#cluster.healAll()
    for (const peer of this.#cluster.peers) this.start(peer)

    // Forget every lost machine again. The member that first forgot it may have lost its own disk before the change
    // spread. `potluck members` would then still list the machine, and a user would repeat the command.
    for (const lost of this.#lost) this.#scheduleForget(lost, forgetAgainMs)
  }

  /** Cuts the power at a random moment during the store's next few writes, unless `heal` is called first. */
  cutPowerInWrite(peer: SimulatedPeer<P>): void {
    const { run } = peer
    if (!run) return

    const healCountBefore = this.#healCount
    run.disk.onNextWrite = () =>
      this.#later(this.#random.unit() * writesMs, () => {
        if (peer.run === run && this.#healCount === healCountBefore) this.#crash(peer, { power: true })
      })
  }

  #crash(peer: SimulatedPeer<P>, { power }: { power: boolean }): void {
    const awayMs = this.#drawBetween(500, 30_000)
    this.#history.event(`${peer.name} ${power ? 'loses power' : 'crashes'} for ${seconds(awayMs)} s`)
    this.#cluster.crash(peer, { power })
    this.#clients.abandon(peer)
    this.#later(awayMs, () => this.start(peer))
  }

  /** The power goes out in one zone, or everywhere. */
  #blackout(): void {
    const zones = new Set(this.#cluster.peers.map(({ machine }) => machine.zone))
    const darkZone = this.#random.unit() < 0.5 ? undefined : pick(this.#random, [...zones])
    this.#history.event(`the power goes out ${darkZone === undefined ? 'everywhere' : `in ${darkZone}`}`)

    for (const peer of this.#cluster.peers) {
      if (!peer.run || (darkZone !== undefined && peer.machine.zone !== darkZone)) continue
      this.#cluster.crash(peer, { power: true })
      this.#clients.abandon(peer)
      this.#later(this.#drawBetween(500, 15_000), () => this.start(peer))
    }
  }

  #stop(peer: SimulatedPeer<P>): void {
    const awayMs = this.#drawBetween(500, 20_000)
    this.#history.event(`${peer.name} stops for ${seconds(awayMs)} s`)

    const stopped = this.#cluster.stop(peer)
    void stopped.then(() => {
      this.#clients.abandon(peer)
      this.#later(awayMs, () => this.start(peer))
    })
  }

  #sleep(peer: SimulatedPeer<P>): void {
    const awayMs = this.#drawBetween(2_000, 60_000)
    this.#history.event(`${peer.name} sleeps for ${seconds(awayMs)} s`)
    this.#cluster.sleep(peer)
    this.#later(awayMs, () => this.#cluster.wake(peer))
  }

  #partition({ oneWay }: { oneWay: boolean }): void {
    const side = this.#cluster.peers.filter(() => this.#random.unit() < 0.4)
    if (side.length === 0) return

    const forMs = this.#drawBetween(1_000, 40_000)
    const names = side.map(({ name }) => name).join(' ')
    const effect = oneWay ? 'receive nothing from the other peers' : 'are cut off'
    this.#history.event(`${names} ${effect} for ${seconds(forMs)} s`)

    this.#cluster.partition(side, { oneWay })
    this.#later(forMs, () => {
      this.#history.event('the network partition ends')
      this.#cluster.fabric.heal()
    })
  }

  #skew(peer: SimulatedPeer<P>): void {
    const share = (this.#random.unit() - 0.5) * 2
    const mostMs = this.#random.unit() < 0.5 ? dayMs : 60_000
    const byMs = share * mostMs

    this.#history.event(`the clock of ${peer.name} is skewed by ${seconds(byMs)} s`)
    this.#cluster.skew(peer, byMs)
  }

  #slow(peer: SimulatedPeer<P>): void {
    const forMs = this.#drawBetween(1_000, 20_000)
    const { faults } = peer.disk
    faults.slowness = this.#drawBetween(20, 1_000)
    this.#history.event(
      `the disk of ${peer.name} is ${Math.round(faults.slowness)} times slower for ${seconds(forMs)} s`,
    )
    this.#later(forMs, () => {
      faults.slowness = 1
    })
  }

  fill(peer: SimulatedPeer<P>): void {
    const forMs = this.#drawBetween(1_000, 20_000)
    this.#history.event(`the disk of ${peer.name} is full for ${seconds(forMs)} s`)
    peer.disk.faults.isFull = true
    this.#later(forMs, () => {
      peer.disk.faults.isFull = false
    })
  }

  #join(): void {
    if (this.#cluster.peers.length >= peersMost) return
    const peer = this.#cluster.add()
    this.#history.event(`${peer.name} joins`)
    this.start(peer)
  }

  #leave(peer: SimulatedPeer<P>): void {
    const program = peer.run?.program
    if (!program || this.leaving.has(peer) || !this.#canSpareMember()) return

    this.#history.event(`${peer.name} leaves`)
    this.leaving.add(peer)
    this.leavesBegun++
    void this.#leaveAndStop(peer, program).catch((error: unknown) => {
      this.#history.event(`${peer.name} could not leave: ${error}`)
      this.leaving.delete(peer)
    })
  }

  async #leaveAndStop(peer: SimulatedPeer<P>, program: P): Promise<void> {
    await this.#leaveWithRetries(peer, program)
    this.#history.event(`${peer.name} has left`)
    this.leaving.delete(peer)
    this.gone.add(peer)

    // This change stays pending until the peer has rejoined, or is known to stay away.
    this.#pendingChanges++
    await this.#cluster.stop(peer)
    this.#clients.abandon(peer)

    if (this.#random.unit() < this.#rejoinShare) {
      this.#later(this.#drawBetween(500, 10_000), () => this.#rejoin(peer))
      return
    }

    this.#pendingChanges--
    // If the peer's disk was wiped earlier, also forget the peer. The wipe reset the counter of its membership claims.
    // If it left before relearning the counter, the others ignore its claim to have left as outdated. They then see it
    // as dead, and a user would forget it.
    if (this.wiped.has(peer.name)) this.#lost.add(peer)
    if (this.#lost.has(peer)) this.#scheduleForget(peer, forgetAgainMs)
  }

  /** Leaving can fail, for example on a full disk. The peer stays in `leaving` until it has left or restarts. */
  async #leaveWithRetries(peer: SimulatedPeer<P>, program: P): Promise<void> {
    try {
      return await program.leave()
    } catch (error) {
      if (peer.run?.program !== program) throw error
      this.#history.event(`${peer.name} cannot leave yet: ${error}`)
    }

    await new Promise<void>((resolve) => this.#later(this.#drawBetween(5_000, 20_000), resolve))
    await this.#leaveWithRetries(peer, program)
  }

  #canSpareMember(): boolean {
    return this.#members().length - this.leaving.size > membersLeast
  }

  #rejoin(peer: SimulatedPeer<P>): void {
    this.#pendingChanges--
    if (!this.gone.delete(peer)) return
    this.#history.event(`${peer.name} rejoins the cluster`)
    this.start(peer)
  }

  /** Destroys a machine, and has another member forget it later. */
  #loseMachine(peer: SimulatedPeer<P>): void {
    if (!this.mayLose(peer) || this.leaving.has(peer) || !this.#canSpareMember()) return

    this.#history.event(`${peer.name} is lost`)
    this.#cluster.crash(peer, { power: true })
    this.#clients.abandon(peer)

    this.#markLost(peer)
    this.#scheduleForget(peer, this.#drawBetween(2_000, 15_000))
  }

  #markLost(peer: SimulatedPeer<P>): void {
    this.gone.add(peer)
    this.wiped.add(peer.name)
    this.#lost.add(peer)
  }

  /**
   * Cuts off two members, and has the others forget them. The two keep serving clients for a while, and then lose power
   * for good. Does nothing in a small cluster, after an earlier loss, or while a member is leaving.
   */
  forgetLiving(first: SimulatedPeer<P>): void {
    const members = this.#members()
    const isUndisturbed = this.wiped.size === 0 && this.leaving.size === 0
    const isLargeEnough = members.length >= membersLeast + lossesMost
    if (!isUndisturbed || !isLargeEnough || this.gone.has(first)) return

    const others = members.filter((peer) => peer !== first)
    const side = [first, pick(this.#random, others)]
    this.#history.event(`${side.map(({ name }) => name).join(' ')} are cut off and presumed lost`)
    this.#cluster.partition(side)

    for (const peer of side) {
      this.#markLost(peer)
      this.#scheduleForget(peer, this.#drawBetween(500, 5_000))

      this.#pendingChanges++
      this.#later(this.#drawBetween(15_000, 40_000), () => {
        this.#pendingChanges--
        this.#cluster.crash(peer, { power: true })
        this.#clients.abandon(peer)
      })
    }
  }

  #scheduleForget(lost: SimulatedPeer<P>, delayMs: number): void {
    this.#pendingChanges++
    this.#later(delayMs, () => this.#tellToForget(lost))
  }

  #tellToForget(lost: SimulatedPeer<P>): void {
    const member = this.#cluster.running().find((peer) => !this.gone.has(peer) && !peer.run!.clock.asleep)
    if (!member) {
      this.#later(1_000, () => this.#tellToForget(lost))
      return
    }

    this.#history.event(`${member.name} forgets ${lost.name}`)
    const forgetting = member.run!.program!.forget(lost.peer)
    const settled = (): void => {
      this.#pendingChanges--
    }
    void forgetting.then(settled, (error) => {
      if (codeOf(error) === 'MEMBER_UNKNOWN') settled()
      else this.#later(1_000, () => this.#tellToForget(lost))
    })
  }

  /**
   * True if the run may lose this peer's disk. The last intact member with capacity is always spared, since the
   * guarantees depend on its disk when fewer than three members store data.
   */
  mayLose(peer: SimulatedPeer<P>): boolean {
    const isIntactHolder = (other: SimulatedPeer<P>) =>
      other.capacity > 0 && !this.gone.has(other) && !this.wiped.has(other.name)
    return (
      this.wiped.size < this.#lossesMost && this.#cluster.peers.some((other) => other !== peer && isIntactHolder(other))
    )
  }

  #wipe(peer: SimulatedPeer<P>): void {
    if (!this.mayLose(peer)) return

    const awayMs = this.#drawBetween(500, 10_000)
    this.#history.event(`${peer.name} loses its disk, and is back after ${seconds(awayMs)} s`)
    this.#cluster.wipe(peer)

    // The cluster's founder was never invited, so give it the other members' addresses now. With an empty home
    // directory and no invite, it would start a new cluster of one.
    if (peer.invitedBy.length === 0) {
      const others = this.#members().filter((other) => other !== peer)
      peer.invitedBy = others.map((other) => `${other.machine.address}/p2p/${other.peer}`)
    }

    this.#clients.abandon(peer)
    this.wiped.add(peer.name)
    this.#later(awayMs, () => this.start(peer))
  }

  /** Starts a stopped peer, unless it has left or was forgotten. */
  start(peer: SimulatedPeer<P>): void {
    if (peer.run || this.gone.has(peer)) return

    this.leaving.delete(peer)
    this.#history.event(`${peer.name} starts`)
    void this.#cluster.start(peer).catch((error: unknown) => {
      this.#history.event(`${peer.name} could not start: ${error}`)
      this.#cluster.crash(peer, { power: false })
      this.#later(1_000, () => this.start(peer))
    })
  }

  #members(): SimulatedPeer<P>[] {
    return this.#cluster.peers.filter((peer) => !this.gone.has(peer))
  }

  #later(delayMs: number, act: () => void): void {
    this.#cluster.time.schedule(delayMs, act)
  }

  /** A random duration in the range, biased towards the lower end. */
  #drawBetween(leastMs: number, mostMs: number): number {
    return leastMs + this.#random.unit() ** 2 * (mostMs - leastMs)
  }
}
