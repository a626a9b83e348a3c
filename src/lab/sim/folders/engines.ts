// Machines that run only a folder's sync engine: the real scanner, puller, index, state and store, each on its own
// simulated disk. There is no network. A machine merges another's state when told to, and reads missing blocks straight
// from the other stores.
import type { CID } from 'multiformats/cid'
import { type Log, lineLog, silentLog } from '../../../base/log.ts'
import { WorkerLoop } from '../../../base/worker.ts'
import { walkDag } from '../../../content/files/read/dag.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import type { Store } from '../../../content/store/open.ts'
import { Block } from '../../../core/block.ts'
import type { Fetcher, FetchSession } from '../../../core/ports.ts'
import { StateLookup } from '../../../folders/state/lookup.ts'
import { SharedState } from '../../../folders/state/state.ts'
import type { FolderDisk } from '../../../folders/types.ts'
import { PeerClock, type SimulatedTime } from '../clock.ts'
import { Cluster, type MachinePorts, type SimulatedPeer } from '../cluster.ts'
import { seconds } from '../history.ts'
import type { PersonalityName } from './personalities.ts'
import { UserDisk, type Writings } from './user-disk.ts'

export interface Engine extends AsyncDisposable {
  state: SharedState
  disk: FolderDisk
}

export interface EngineMachine {
  peer: SimulatedPeer<Engine>
  disk: UserDisk
  /** The machine's sync engine; undefined while it is not running. */
  readonly folder: Engine | undefined
}

export interface EnginesOptions {
  seed: number
  /** One file system for each machine. Undefined picks a random one, which may also lose events and ignore syncs. */
  personalities: readonly (PersonalityName | undefined)[]
  isVerbose?: boolean | undefined
}

const callLimitMs = 600_000

export class Engines {
  readonly cluster: Cluster<Engine>
  readonly machines: EngineMachine[]
  readonly log: string[] = []
  /** Set by `start` for `#open`, which the cluster calls: the state of the machine that the starting one joins. */
  #stateToJoin: CID | undefined

  constructor({ seed, personalities, isVerbose }: EnginesOptions) {
    const logFor = (name: string): Log => (isVerbose ? this.#verboseLog(name) : silentLog)
    this.cluster = new Cluster({ start: (ports) => this.#open(ports), log: logFor }, { seed, zones: 1 })

    const writings: Writings = new Map()
    const ports = { clock: new PeerClock(this.time), random: this.cluster.random, log: silentLog }
    this.machines = personalities.map((personality) => ({
      peer: this.cluster.add(),
      // A plain disk loses no events and honors syncs.
      disk: new UserDisk(ports, writings, { personality, isPlain: personality !== undefined }),
      get folder() {
        return this.peer.run?.program
      },
    }))
  }

  get time(): SimulatedTime {
    return this.cluster.time
  }

  call<T>(work: Promise<T>): Promise<T> {
    return this.time.until(work, callLimitMs)
  }

  /** Starts a machine. With `joins`, it merges that machine's state before it opens its own directory. */
  async start({ peer }: EngineMachine, { joins }: { joins?: EngineMachine } = {}): Promise<void> {
    this.#stateToJoin = joins?.folder?.state.cid
    await this.call(this.cluster.start(peer))
  }

  stop({ peer }: EngineMachine): Promise<void> {
    return this.call(this.cluster.stop(peer))
  }

  /** Merges the state of `from` into `into`. Does nothing unless both are running. */
  async merge(into: EngineMachine, from: EngineMachine): Promise<void> {
    const state = into.folder?.state
    const other = from.folder?.state.cid
    if (state && other && !other.equals(state.cid)) await this.call(state.join(other))
  }

  /** Every machine merges the state of every other. */
  async exchange(): Promise<void> {
    for (const into of this.machines) {
      for (const from of this.machines) await this.merge(into, from)
    }
  }

  /** Reads a block from any machine's store. */
  bytesOf(cid: CID): Uint8Array | undefined {
    for (const { peer } of this.machines) {
      const bytes = peer.disk.blocks.read(cid)
      if (bytes) return bytes
    }
    return undefined
  }

  /** A log that appends its lines to `this.log`, with the simulated time and the machine's name. */
  #verboseLog(name: string): Log {
    return lineLog('debug', (line) => this.log.push(`${seconds(this.time.nowMs)} ${name} ${line}`))
  }

  async #open(ports: MachinePorts): Promise<Engine> {
    const { name, clock, log } = ports
    const user = this.machines.find(({ peer }) => peer.name === name)!.disk
    user.attach(ports)

    const store = await ports.openStore(linksOf, (path) => user.bytesAt(path))
    // A writer ID is the machine's name, `~` and a part that is normally random.
    const writer = `${name}~1`
    const deps = { store, clock, log, fetcher: this.#fetcherFor(store), sources: () => [], isSafe: async () => true }
    const state = await SharedState.open(deps, { id: 'folder', writer })
    if (this.#stateToJoin) await state.join(this.#stateToJoin)

    const disk = await user.open(
      { state, store, table: store.table('folders') },
      {
        writer,
        path: user.root,
        mode: 'both',
        shared: new StateLookup(state, 'folder', { isComplete: true }),
        // Trust the machine's clock for the age of things.
        passed: { expiredBeforeMs: (periodMs) => clock.nowMs() - periodMs },
      },
    )

    const loops = disk.workers.map((worker) => new WorkerLoop({ worker, clock, log }))
    for (const loop of loops) loop.start()
    const stop = async (): Promise<void> => {
      await Promise.all(loops.map((loop) => loop.stop()))
      await disk[Symbol.asyncDispose]()
    }
    return { state, disk, [Symbol.asyncDispose]: stop }
  }

  #fetcherFor(store: Store): Fetcher {
    const read = async (cid: CID): Promise<Block> => {
      const bytes = this.bytesOf(cid)
      return bytes ? Block.of(cid.code, new Uint8Array(bytes)) : await store.get(cid)
    }

    const keep = async (blocks: AsyncIterable<Block> | Block[]): Promise<void> => {
      using lease = store.lease('fetch')
      await using writer = store.writer(lease)
      for await (const block of blocks) await writer.put(block)
      await writer.flush()
    }

    const session: Pick<FetchSession, 'get' | 'fetchAll' | typeof Symbol.asyncDispose> = {
      get: async (cid) => {
        const block = await read(cid)
        return await keep([block]).then(() => store.get(cid))
      },
      fetchAll: (cids) => keep(walkDag({ get: read }, [...cids])),
      [Symbol.asyncDispose]: async () => {},
    }
    return { session: () => session as FetchSession }
  }
}
