// A cluster in one process: machines with disks, the programs that run on them, and ways to crash, suspend and
// partition them. Identities, clock skew and all delays derive from one seed. The caller supplies the programs, which
// reach their environment only through `MachinePorts`.
import { base58btc } from 'multiformats/bases/base58'
import { countingLog } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { type Random, seededRandom } from '../../base/random.ts'
import { openMemoryStore } from '../../content/store/memory.ts'
import type { UserFile } from '../../content/store/memory-disk.ts'
import type { Store } from '../../content/store/open.ts'
import { sha256 } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Admission, Broadcast, LinksOf, Network, Signer, Table } from '../../core/ports.ts'
import { StoredSecrets } from '../../peer/node/stored-secrets.ts'
import { SimulatedGossip } from './broadcast.ts'
import { PeerClock, SimulatedTime } from './clock.ts'
import type { Machine } from './connection.ts'
import { type MountedDisk, SimulatedDisk } from './disk.ts'
import { Fabric } from './fabric.ts'
import { SimulatedNetwork } from './network.ts'
import { simulatedAdmission, simulatedSigner } from './proofs.ts'
import { fork } from './random.ts'

/** The simulated environment of one run of a program. */
export interface MachinePorts {
  /** The peer's short name in a history, such as `p1`. */
  name: string
  network: Network
  broadcast: Broadcast
  signer: Signer
  admission: Admission
  clock: PeerClock
  random: Random
  log: Log
  table(name: string): Table
  /** Opens the store of the machine. */
  openStore(linksOf: LinksOf, userFile?: UserFile): Promise<Store>
  isDiskFull(): boolean
  /** True while the machine has no network at all. */
  isUnplugged?(): boolean
  /** Reports the disk's size and free space. Default: a large disk that is empty unless `isDiskFull`. */
  space?: (() => { freeBytes: number; totalBytes: number } | undefined) | undefined
  /** Calls back if this run ends in a power cut. */
  onPowerLoss(listener: () => void): void
  zone: string
  capacity: number
  /** The short name of another peer. */
  nameOf(peer: PeerId): string
  /** Addresses of the peers that invited this one, with `/p2p/` suffixes. */
  invitedBy: string[]
  /** The machine's cluster secrets. Set only in simulations that rotate the secret. */
  secrets: StoredSecrets | undefined
}

export type StartProgram<P extends AsyncDisposable> = (ports: MachinePorts) => Promise<P>

/** One run of a machine's program, from its start until it stops or crashes. */
interface Run<P> {
  clock: PeerClock
  network: SimulatedNetwork
  disk: MountedDisk
  /** The running program; undefined until its startup has finished. */
  program: P | undefined
  onPowerLoss: (() => void)[]
}

export interface SimulatedPeer<P> {
  readonly name: string
  readonly peer: PeerId
  readonly machine: Machine
  readonly disk: SimulatedDisk
  readonly capacity: number
  /** The addresses that the peer knows for other peers. They survive restarts. */
  readonly book: Map<PeerId, string[]>
  invitedBy: string[]
  skewMs: number
  /** See `PeerClock.eventMs`. */
  eventMs: number
  run: Run<P> | undefined
}

export interface ClusterDeps<P extends AsyncDisposable> {
  start: StartProgram<P>
  log: (peer: string) => Log
}

export interface ClusterOptions {
  seed: number
  zones: number
  /** The fraction of TCP segments and gossip messages that are lost. */
  loss?: number
  /** True if disks acknowledge before they sync. */
  disksLie?: boolean | undefined
  /** True if members rotate the cluster secret. */
  rotates?: boolean
  /** Returns the capacity of the next machine in bytes. Default: 100 GB. */
  capacityOf?: () => number
}

const secret = 'one for all'
/** Faults of a disk that acknowledges writes half a second before they are durable. */
const earlyAckFaults = { acknowledgesEarly: true, slowness: 250 }
const startLimitMs = 120_000

export class Cluster<P extends AsyncDisposable> {
  readonly time = new SimulatedTime()
  readonly random: Random
  readonly fabric: Fabric
  readonly peers: SimulatedPeer<P>[] = []
  skippedMs = 0
  /** Machines whose wall clock `skew` has shifted. */
  readonly skewed = new Set<SimulatedPeer<P>>()
  readonly #gossip: SimulatedGossip
  readonly #deps: ClusterDeps<P>
  readonly #zones: number
  readonly #disksLie: boolean
  readonly #capacityOf: () => number
  /** The initial cluster secret, as an invite contains it. Undefined in runs without rotation. */
  readonly #invitedSecret: Uint8Array | undefined

  constructor(
    deps: ClusterDeps<P>,
    { seed, zones, loss = 0, disksLie = false, rotates = false, capacityOf = () => 100e9 }: ClusterOptions,
  ) {
    this.#capacityOf = capacityOf
    this.#deps = deps
    this.#zones = zones
    this.#disksLie = disksLie

    this.random = seededRandom(seed)
    if (rotates) this.#invitedSecret = sha256(Buffer.from(secret))
    this.fabric = new Fabric({ time: this.time, random: fork(this.random) }, { loss })
    this.#gossip = new SimulatedGossip(this.fabric)
  }

  /** A new machine with an empty disk, which is not started yet. */
  add({ capacity = this.#capacityOf(), zone }: { capacity?: number; zone?: string } = {}): SimulatedPeer<P> {
    const index = this.peers.length
    const place = zone ?? `zone-${index % this.#zones}`
    const peer = base58btc.baseEncode(publicKeyOf(this.random)) as PeerId

    const newPeer: SimulatedPeer<P> = {
      name: `p${index + 1}`,
      peer,
      machine: this.fabric.machine(`/ip4/10.0.${index >>> 8}.${index & 255}/tcp/4101`, place),
      disk: new SimulatedDisk(fork(this.random)),
      capacity,
      book: new Map(),
      invitedBy: this.running().map((other) => `${other.machine.address}/p2p/${other.peer}`),
      skewMs: this.skippedMs,
      eventMs: 0,
      run: undefined,
    }

    if (this.#disksLie) Object.assign(newPeer.disk.faults, earlyAckFaults)
    this.peers.push(newPeer)
    return newPeer
  }

  /** Peers whose program runs, asleep or not. */
  running(): SimulatedPeer<P>[] {
    return this.peers.filter(({ run }) => run?.program !== undefined)
  }

  nameOf(peer: PeerId): string {
    return this.peers.find((other) => other.peer === peer)?.name ?? peer
  }

  byName(name: string): SimulatedPeer<P> | undefined {
    return this.peers.find((peer) => peer.name === name)
  }

  /** Starts the program on the disk's durable data. Never resolves if the program crashes during startup. */
  async start(peer: SimulatedPeer<P>): Promise<P> {
    const { run, secrets } = this.#beginRun(peer)
    const program = await this.#deps.start(this.#portsOf(peer, run, secrets))

    // If the run has ended during the startup, never resolve.
    if (peer.run !== run) return await new Promise(() => {})
    run.program = program
    return program
  }

  /** Switches a machine on, mounts its disk, and attaches it to the network. */
  #beginRun(peer: SimulatedPeer<P>): { run: Run<P>; secrets: StoredSecrets | undefined } {
    if (peer.run) throw new Error(`${peer.name} is already running`)

    const { machine, book, peer: self } = peer
    machine.isOn = true
    const clock = new PeerClock(this.time, { skewMs: peer.skewMs })
    clock.eventMs = peer.eventMs
    const disk = peer.disk.mount(clock)

    const invited = this.#invitedSecret
    const secrets = invited && new StoredSecrets({ clock, table: disk.table('home') }, { self, invited })
    const network = new SimulatedNetwork(
      { fabric: this.fabric, machine, clock, book },
      { self, cluster: secret, secrets },
    )

    const run: Run<P> = { clock, network, disk, program: undefined, onPowerLoss: [] }
    peer.run = run
    this.fabric.changed()
    return { run, secrets }
  }

  #portsOf(peer: SimulatedPeer<P>, run: Run<P>, secrets: StoredSecrets | undefined): MachinePorts {
    const { clock, network, disk } = run
    const openStore: MachinePorts['openStore'] = (linksOf, userFile) =>
      openMemoryStore({
        disk: peer.disk.blocks.memory,
        linksOf,
        clock,
        commit: () => disk.commit(),
        ...(userFile && { userFile }),
        clones: false,
      })

    return {
      name: peer.name,
      network,
      broadcast: this.#gossip.portOf(network),
      signer: simulatedSigner(peer.peer),
      admission: secrets?.live ?? simulatedAdmission(peer.peer, secret),
      secrets,
      clock,
      random: fork(this.random),
      log: countingLog(this.#deps.log(peer.name), clock),
      table: (name) => disk.table(name),
      openStore,
      isDiskFull: () => peer.disk.faults.isFull,
      isUnplugged: () => this.fabric.unplugged.has(peer.machine),
      onPowerLoss: (listener) => {
        run.onPowerLoss.push(listener)
      },
      zone: peer.machine.zone,
      capacity: peer.capacity,
      nameOf: (other) => this.nameOf(other),
      invitedBy: peer.invitedBy,
    }
  }

  /** Starts the programs of these peers, and runs the simulation until all are up. */
  async startAll(peers: SimulatedPeer<P>[]): Promise<void> {
    await this.time.until(Promise.all(peers.map((peer) => this.start(peer))), startLimitMs)
  }

  /** Shuts the peer's program down cleanly. */
  async stop(peer: SimulatedPeer<P>): Promise<void> {
    const { run } = peer
    if (!run) return

    await run.program?.[Symbol.asyncDispose]()
    if (peer.run !== run) return

    run.network.close()
    this.#endRun(peer, run)
  }

  /** Kills the program immediately. With `power`, the whole machine loses power. */
  crash(peer: SimulatedPeer<P>, { power }: { power: boolean }): void {
    const { run } = peer
    if (!run) return

    run.network.kill({ isTold: !power })
    peer.machine.isOn = !power
    if (power) {
      for (const listener of run.onPowerLoss) listener()
    }

    this.#endRun(peer, run)
    this.fabric.changed()
  }

  /** Crashes the machine and empties its disk. The peer keeps its identity. */
  wipe(peer: SimulatedPeer<P>): void {
    this.crash(peer, { power: true })
    peer.disk.wipe()
  }

  #endRun(peer: SimulatedPeer<P>, run: Run<P>): void {
    peer.run = undefined
    run.clock.stop()
    peer.disk.crash()
    this.#gossip.leave(run.network)
  }

  sleep(peer: SimulatedPeer<P>): void {
    peer.run?.clock.sleep()
    this.fabric.changed()
  }

  wake(peer: SimulatedPeer<P>): void {
    peer.run?.clock.wake()
    this.fabric.changed()
  }

  /** Sets the processor time that a machine needs for each timer and message. It survives restarts. */
  slowDown(peer: SimulatedPeer<P>, eventMs: number): void {
    peer.eventMs = eventMs
    if (peer.run) peer.run.clock.eventMs = eventMs
  }

  /** Shifts a machine's wall clock. The offset survives restarts. */
  skew(peer: SimulatedPeer<P>, byMs: number): void {
    this.skewed.add(peer)
    peer.skewMs += byMs
    peer.run?.clock.jump(byMs)
  }

  /** Advances the clocks of all machines, running or not, without simulating the time between. See `PeerClock.skip`. */
  skip(byMs: number): void {
    this.skippedMs += byMs
    for (const peer of this.peers) {
      peer.skewMs += byMs
      peer.run?.clock.skip(byMs)
    }
  }

  /** Cuts all links between `side` and the other peers. With `oneWay`, only traffic towards `side` is cut. */
  partition(side: SimulatedPeer<P>[], { oneWay = false }: { oneWay?: boolean } = {}): void {
    for (const inside of side) {
      for (const outside of this.peers) {
        if (side.includes(outside)) continue
        this.fabric.cut(outside.machine, inside.machine)
        if (!oneWay) this.fabric.cut(inside.machine, outside.machine)
      }
    }
  }

  /**
   * Ends partitions, makes disks and processors normal again, and wakes all machines. Does not restart stopped programs
   * or reconnect unplugged machines.
   */
  healAll(): void {
    this.fabric.heal()
    for (const peer of this.peers) {
      peer.disk.faults.slowness = this.#disksLie ? earlyAckFaults.slowness : 1
      peer.disk.faults.isFull = false
      this.slowDown(peer, 0)
      this.wake(peer)
    }
  }
}

/** Random bytes in the format of a real PeerId: the identity multihash of an Ed25519 public key. */
function publicKeyOf(random: Random): Uint8Array {
  return Uint8Array.of(0x00, 0x24, 0x08, 0x01, 0x12, 0x20, ...random.bytes(32))
}
