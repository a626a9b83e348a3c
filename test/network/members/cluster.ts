// Runs members on the simulated network of src/lab/sim, for tests of the whole component. Machines run, crash and
// restart with or without their disk, and communicate through the real call layer.
import { silentLog } from '../../../src/base/log.ts'
import { type Random, seededRandom } from '../../../src/base/random.ts'
import { Scope } from '../../../src/base/scope.ts'
import { runWorkers } from '../../../src/base/worker.ts'
import { type CallsDeps, type CallsOptions, openCalls } from '../../../src/core/calls/calls.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import type { AnswerCall, Broadcast, Calls } from '../../../src/core/ports.ts'
import { SimulatedGossip } from '../../../src/lab/sim/broadcast.ts'
import { PeerClock } from '../../../src/lab/sim/clock.ts'
import { simulatedAdmission, simulatedSigner } from '../../../src/lab/sim/proofs.ts'
import { type Members, openMembers } from '../../../src/network/members/members.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { newPeerId } from '../../twins/dht.ts'
import { NetworkTwin, type PeerTwin } from '../../twins/network.ts'
import { MemoryTable } from '../../twins/table.ts'

const delayMs = 5

export interface MachineOptions {
  zone?: string
  capacity?: number
  /** Undefined for a hub. */
  secret?: string | undefined
}

export class TwinCluster implements AsyncDisposable {
  readonly clock = new VirtualClock()
  readonly network = new NetworkTwin(this.clock)
  readonly gossip = new SimulatedGossip(this.network.fabric)
  readonly random: Random
  readonly machines: Machine[] = []
  /** While true, broadcasts reach nobody. */
  isMute = false

  constructor(seed: number) {
    this.random = seededRandom(seed)
  }

  machine(options: MachineOptions = {}): Machine {
    const machine = new Machine(this, newPeerId(this.random), { secret: 'secret', ...options })
    this.machines.push(machine)
    return machine
  }

  /** Machines that run and have met the first of them. */
  async start(count: number, options: (index: number) => MachineOptions = () => ({})): Promise<Machine[]> {
    const machines = Array.from({ length: count }, (_, index) => this.machine(options(index)))
    for (const machine of machines) await machine.start()
    for (const machine of machines.slice(1)) await this.clock.until(machine.meet(machines[0]!))
    await this.clock.advance(10_000)
    return machines
  }

  /** Runs until it holds, or fails; gives how long it took. */
  async until(what: string, holds: () => boolean, withinMs = 120_000): Promise<number> {
    const startMs = this.clock.monotonicMs()
    while (!holds()) {
      if (this.clock.monotonicMs() - startMs > withinMs) throw new Error(`waited too long until ${what}`)
      await this.clock.advance(50)
    }
    return this.clock.monotonicMs() - startMs
  }

  agree(): boolean {
    return new Set(this.machines.flatMap(({ runs, members }) => (runs ? members.view().epoch : []))).size === 1
  }

  /** Nothing gets from one to the other; both notice after a while. */
  cut(a: Machine, b: Machine): void {
    this.network.fabric.cut(a.network.machine, b.network.machine)
    this.network.fabric.cut(b.network.machine, a.network.machine)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const machine of this.machines) if (machine.runs) await this.clock.until(machine.stop())
  }
}

interface Run {
  network: PeerTwin
  clock: PeerClock
  members: Members
  opened: Scope
}

export class Machine {
  readonly peer: PeerId
  options: MachineOptions
  table = new MemoryTable()
  /** Answers its calls; a test may answer something else. */
  answer: AnswerCall | undefined
  runs = false
  /** Of its calls and answers, without frames. */
  sentBytes = 0
  broadcasts = 0
  extraAddresses: string[] = []
  readonly #cluster: TwinCluster
  #run: Run | undefined

  constructor(cluster: TwinCluster, peer: PeerId, options: MachineOptions) {
    this.#cluster = cluster
    this.peer = peer
    this.options = options
  }

  get members(): Members {
    return this.#run!.members
  }

  get network(): PeerTwin {
    return this.#run!.network
  }

  get clock(): PeerClock {
    return this.#run!.clock
  }

  async start(): Promise<Members> {
    const { peer, table } = this
    const { zone = 'home', capacity = 1_000_000, secret } = this.options
    const clock = new PeerClock(this.#cluster.clock.time)
    const network = this.#cluster.network.join(peer, { delayMs }, clock)
    network.addresses = () => [`/memory/${peer}`, ...this.extraAddresses].map((address) => `${address}/p2p/${peer}`)
    const deps = { network, clock, log: silentLog }
    const members = await openMembers(
      {
        ...deps,
        broadcast: this.#broadcastOn(network),
        signer: simulatedSigner(peer),
        admission: simulatedAdmission(peer, secret),
        table,
        random: seededRandom(Math.floor(this.#cluster.random.unit() * 2 ** 32)),
        openCalls: (options) => this.#openCalls(deps, options),
      },
      { zone, capacity },
    )
    const opened = new Scope()
    opened.use(members)
    runWorkers(opened, deps, members.workers)
    this.#run = { network, clock, members, opened }
    this.runs = true
    return members
  }

  async stop(): Promise<void> {
    const { network, opened } = this.#run!
    this.runs = false
    await opened.close()
    network.close()
  }

  /** The process is gone, and its lines with it. */
  crash(): void {
    this.runs = false
    this.network.kill({ isTold: true })
    this.#run!.clock.stop()
  }

  async meet(other: Machine): Promise<void> {
    await this.network.connect(other.network.info)
  }

  /** Peers in its view. */
  seen(): PeerId[] {
    return this.members.view().members.map(({ peer }) => peer)
  }

  async #openCalls(deps: CallsDeps, { protocol, answer }: CallsOptions): Promise<Calls> {
    this.answer = answer
    const calls = await openCalls(deps, {
      protocol,
      answer: async (...asked) => {
        const answered = await this.answer!(...asked)
        this.sentBytes += answered.byteLength
        return answered
      },
    })
    return {
      call: (peer, request, options) => {
        this.sentBytes += request.byteLength
        return calls.call(peer, request, options)
      },
      [Symbol.asyncDispose]: () => calls[Symbol.asyncDispose](),
    }
  }

  #broadcastOn(network: PeerTwin): Broadcast {
    const { subscribe, publish } = this.#cluster.gossip.portOf(network)
    return {
      subscribe,
      publish: async (topic, bytes) => {
        if (this.#cluster.isMute) return 0
        this.broadcasts++
        return await publish(topic, bytes)
      },
    }
  }
}
