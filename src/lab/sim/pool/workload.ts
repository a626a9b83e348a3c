// Users of pins (pin-users.ts) and of one folder (folder-users.ts). They act at random, and keep asking for the status.
// `claims` compares each status with the disks, and ending.ts checks the settled cluster.
//
// A machine's role says how it uses the folder; see `Role` in ../peer/program.ts.
// A run with `shape.pins` tests only pins: it has no folder and no large pins.

import type { CID } from 'multiformats/cid'
import { sentenceOf } from '../../../base/errors.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import type { Judged } from '../judged.ts'
import { Dags } from '../peer/dags.ts'
import { FolderMachines } from '../peer/machines.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Shape, Stage } from '../peer/stage.ts'
import type { Workload } from '../peer/users.ts'
import type { Dag } from '../pins/content.ts'
import { fork, pick } from '../random.ts'
import { Claims } from './claims.ts'
import { FolderUsers, type Text } from './folder-users.ts'
import { type PinnedDag, PinUsers } from './pin-users.ts'

export type Pinned = PinnedDag

export const poolFolder = { name: 'shared', root: '/shared' }
const askAfterMostMs = 4_000

export class PoolWorkload implements Workload {
  readonly stage: Stage
  readonly machines: FolderMachines
  readonly dags: Dags
  readonly claims: Claims
  readonly pinned: Pinned[] = []
  readonly texts: Text[] = []
  /** Targets of `folders.move`, as `machine path`. The machine may never have had their content. */
  readonly movedBlindly = new Set<string>()
  /** The pins that still exist. Set by ending.ts. */
  kept: { dag: Pinned; wanted: number }[] = []
  /** The roots of the current files and pins that still have all their blocks. Set by ending.ts. */
  readable: CID[] = []
  readonly #keepMs: number
  readonly #folderUsers: FolderUsers
  readonly #pinUsers: PinUsers

  constructor(stage: Stage, { roles, keepMs }: NonNullable<Shape['pool']>) {
    this.stage = stage
    this.machines = new FolderMachines(fork(stage.random), { folder: poolFolder, roles })
    this.dags = Dags.onDisks(stage.cluster.peers)
    this.claims = new Claims({ ...stage, dags: this.dags })
    this.#keepMs = keepMs

    const { machines, dags, claims, pinned, texts, movedBlindly } = this
    const checkStatusSoon = (peer: Peer, dag?: Dag) => this.#checkStatusSoon(peer, dag)
    this.#folderUsers = new FolderUsers({ stage, machines, dags, texts, movedBlindly, checkStatusSoon })
    this.#pinUsers = new PinUsers({ stage, machines, dags, claims, pinned, checkStatusSoon })
  }

  async prepare(first: Peer): Promise<void> {
    if (this.stage.shape.pins) return
    await programOf(first).share(poolFolder, this.machines.get(first.name).role, this.#keepMs)
  }

  observe(members: readonly Peer[]): void {
    this.machines.open(members)
  }

  step(allAwake: readonly Peer[]): void {
    const { random, storage } = this.stage
    const awake = allAwake.filter((peer) => !storage.has(peer))
    if (awake.length === 0) return

    this.#act(pick(random, awake))

    const askedPeer = pick(random, awake)
    const isAboutPin = random.unit() < 0.5 && this.pinned.length > 0
    const dag = isAboutPin ? pick(random, this.pinned) : undefined
    this.#checkStatus(askedPeer, dag)
  }

  /** Starts one random action. A run with only pins has no edits, and reads and pins more instead. */
  #act(peer: Peer): void {
    const { random, ledger, users, shape } = this.stage
    const roll = random.unit()
    const hasOnlyPins = Boolean(shape.pins)
    const mayScrub = !shape.pins?.isUnread

    // The thresholds are cumulative: each action gets the rolls that the lines above it have left.
    if (hasOnlyPins && roll < 0.4) this.#pinUsers.read(peer)
    else if (!hasOnlyPins && roll < 0.65) this.edit(peer)
    else if (roll < 0.85) this.#pinUsers.act(peer)
    else if (roll < 0.88) this.#folderUsers.changeRole(peer)
    else if (roll < 0.92 && mayScrub) void users.run(peer, 'verifies', (program) => ledger.scrub(peer, program))
    else void users.run(peer, 'collects', (program) => program.peer.gc())
  }

  async checkReadable(judged: Judged): Promise<void> {
    const { random, ledger } = this.stage
    const reads = this.readable.map(async (root) => {
      const peer = pick(random, ledger.members())
      const reading = programOf(peer).call((local, options) => Array.fromAsync(local.exportCar(`${root}`, options)))
      const failure = await reading.then(() => undefined, sentenceOf)

      const sentence = `${peer.name} cannot read ${this.dags.nameOf(root)}: ${failure}`
      judged.check('what exists can be read', !failure, sentence)
    })
    await Promise.all(reads)
  }

  /** Makes one random change to the folder, unless the machine is only a holder. */
  edit(peer: Peer): void {
    this.#folderUsers.edit(peer)
  }

  /** Adds many small pins at once, so that they are stored and replicated in batches. */
  burst(peer: Peer): void {
    this.#pinUsers.burst(peer)
  }

  /** Requests the status soon after a change, when the reported number of copies is most likely to be wrong. */
  #checkStatusSoon(peer: Peer, dag: Dag | undefined): void {
    const delayMs = askAfterMostMs * this.stage.random.unit() ** 2
    this.stage.cluster.time.schedule(delayMs, () => this.#checkStatus(peer, dag))
  }

  #checkStatus(peer: Peer, dag: Dag | undefined): void {
    const { ledger, random } = this.stage
    const { claims } = this
    const program = peer.run?.program
    if (!program || !ledger.members().includes(peer)) return

    const folder = program.folderOf(poolFolder)
    if (dag) {
      void claims.ofPin(peer, dag).catch(mayFailUnderFaults)
      return
    }

    if (!folder) return
    if (random.unit() < 0.35) void claims.ofVerdict(peer, folder).catch(mayFailUnderFaults)
    else void claims.ofFolder(peer, folder).catch(mayFailUnderFaults)
  }
}
