// Roles and a private folder under fault injection. Rights change while users edit, and disks and messages are searched for what
// must not be there. Then all is healed, and the cluster must come to rest with one ledger and one state of the folder.
import type { CID } from 'multiformats/cid'
import { seededRandom } from '../../base/random.ts'
import { reveal } from '../../core/sealed.ts'
import type { Components } from '../../node/assemble.ts'
import type { MachinePorts } from '../cluster.ts'
import { Faults } from '../faults.ts'
import type { Finding } from '../history.ts'
import { leafMostBytes } from '../pins/content.ts'
import { lineOf, PoolHistory, type PoolOperation } from '../pool/history.ts'
import { Machines } from '../pool/machines.ts'
import type { PoolResult } from '../pool/run.ts'
import { fork, pick } from '../random.ts'
import { Model, type ModelDeps, type RunOptions, runModel } from '../run.ts'
import { Ending } from './ending.ts'
import { type RightsBug, tamperings } from './injected-bugs.ts'
import { type Peer, RightsProgram } from './peer.ts'
import { Witness } from './witness.ts'
import { RightsWorkload, type WorkloadDeps } from './workload.ts'

const storageMachines = 2
/** Two admins and a member, besides the storage machines. */
export const peersMin = 3 + storageMachines
const settings = { copies: 3, graceMs: 40_000, trashMs: 60_000, groupBytes: leafMostBytes }
const callLimitMs = 180_000
/** While the cluster settles, each round skips long enough for all hourly work to become due, and then runs. */
const round = { skipMs: 65 * 60_000, runMs: 22_000, most: 10 }
/** A machine at rest causes fewer than a tenth of this. */
const eventsPerSecondMax = 200

export function runRights({
  bug,
  peers,
  ...options
}: RunOptions & { bug?: RightsBug | undefined }): Promise<PoolResult> {
  const random = seededRandom(options.seed ^ 0x7157)
  const machines = new Machines(fork(random), ['whole', 'whole', 'whole', 'lean', 'bare'])
  let model: RightsModel
  return runModel(
    {
      start: (ports) => model.start(ports, bug),
      cluster: { zones: pick(random, [1, 2, 3]) },
      history: (nowMs) => new PoolHistory(nowMs),
      model: (deps) => {
        model = new RightsModel(deps, machines)
        return model
      },
    },
    { ...options, peers: peers - storageMachines },
  )
}

class RightsModel extends Model<RightsProgram, PoolOperation> {
  readonly stepMs: number
  readonly clients: RightsWorkload
  readonly faults: Faults<RightsProgram>
  protected override readonly faultEverySteps = 9
  readonly #deps: WorkloadDeps
  readonly #opening = new Set<RightsProgram>()
  readonly #admissions = new Map<Peer, Uint8Array[]>()
  #isWorking = false

  constructor(deps: ModelDeps<RightsProgram, PoolHistory>, machines: Machines) {
    super(deps)
    const { cluster, history, random } = deps
    this.stepMs = pick(random, [400, 1_000, 2_000])
    const witness = new Witness({ cluster, machines, judged: this.judged })
    this.#deps = { cluster, history, machines, witness, random: fork(random) }
    this.clients = new RightsWorkload(this.#deps)
    const rot = (peer: Peer): void => this.#rot(peer)
    const more = [rot, rot, () => this.#wipeStorage(), (peer: Peer) => this.faults.cutPowerInWrite(peer)]
    this.faults = new Faults(
      { cluster, history, random: fork(random), clients: this.clients },
      { trouble: 'still', more },
    )
  }

  async start(ports: MachinePorts, bug: RightsBug | undefined): Promise<RightsProgram> {
    const { machines, witness, random } = this.#deps
    const peer = this.cluster.byName(ports.name)!
    const { disk } = machines.start(ports, peer.disk.blocks)
    witness.tap(peer)
    const tamper = (components: Components): Components => {
      const { ledger } = components
      witness.heard(peer, ledger)
      ledger.onChange(() => {
        witness.heard(peer, ledger)
        // An edit just after a change of rights is the likeliest to slip through.
        if (this.#isWorking && random.unit() < 0.12) this.cluster.time.schedule(0, () => this.clients.edit(peer))
      })
      return bug ? tamperings[bug](components) : components
    }
    return await RightsProgram.start(ports, { ...settings, disk, admittedBy: this.#admissions.get(peer), tamper })
  }

  viewOf({ components }: RightsProgram): string {
    return components.members.view().epoch
  }

  findingOf(hanging: PoolOperation): Finding {
    return { checker: 'every call ends', sentence: lineOf(hanging) }
  }

  override async prepare(): Promise<void> {
    const { cluster, history, machines, witness, random } = this.#deps
    const call = <T>(work: Promise<T>): Promise<T> => cluster.time.until(work, callLimitMs)
    const [first, ...others] = cluster.peers as [Peer, ...Peer[]]
    const program = first.run!.program!
    await call(program.sharePlain())
    await call(Promise.all((['file', 'pin', 'name'] as const).map((kind) => this.clients.addPlain(first, kind))))
    await call(program.components.ledger.found())
    for (const peer of others.slice(1)) await call(this.clients.assign(first, peer, 'member'))
    for (let count = 0; count < storageMachines; count++) {
      const peer = cluster.add()
      witness.storage.add(peer)
      await call(this.clients.assign(first, peer, 'storage'))
      this.#admissions.set(peer, program.components.ledger.statements())
      await cluster.startAll([peer])
    }
    await cluster.time.run(callLimitMs, () => this.agree())
    await call(program.share(machines.get(first.name).role))
    if (random.unit() < 0.3) this.clients.outsider = others.pop()
    for (const peer of others) await call(this.clients.setAccess(first, peer, random.unit() < 0.75 ? 'write' : 'read'))
    for (const { name, peer } of cluster.peers) history.event(`${name} (${peer}) is ${machines.get(name).role}`)
  }

  override async work(steps: number): Promise<void> {
    this.#isWorking = true
    await super.work(steps)
    this.#isWorking = false
  }

  /** Readers that have not opened the folder yet do so. */
  look(): void {
    const { witness, machines } = this.#deps
    witness.look()
    for (const { name, run } of this.members()) {
      const program = run!.program!
      if (program.levelOf() === 'none' || program.folder || this.#opening.has(program)) continue
      this.#opening.add(program)
      void program
        .open(machines.get(name).role)
        .catch(() => {})
        .finally(() => this.#opening.delete(program))
    }
  }

  async judge(): Promise<Finding[]> {
    const { history, witness } = this.#deps
    // Skipped time would end the calls that are under way.
    await this.cluster.time.run(round.runMs, () => this.clients.isIdle)
    // Garbage collection is still to come, and no healing can undo a leak.
    witness.search()
    if (witness.findings.length > 0) return witness.findings
    let ending: Ending | undefined
    let restless: string[] = []
    for (let count = 1; count <= round.most; count++) {
      restless = await this.#round()
      if (!this.faults.areAllUp || (count < round.most && (restless.length > 0 || !this.clients.isIdle))) continue
      ending = await this.cluster.time.until(Ending.judge(this.#deps), callLimitMs)
      if (ending.findings.length === 0) break
    }
    history.event('the run is judged')
    witness.search()
    for (const [checker, cases] of Object.entries(ending?.judged.counts ?? {})) this.judged.add(checker, cases)
    this.judged.add('the cluster comes to rest')
    return [
      ...witness.findings,
      ...(ending?.findings ?? []),
      ...this.unfinished(),
      ...restless.map((sentence) => ({ checker: 'the cluster comes to rest', sentence })),
    ]
  }

  /** Scrubs, skips time, runs and collects. Returns what has changed meanwhile, or has been too busy. */
  async #round(): Promise<string[]> {
    const { time, peers } = this.cluster
    const before = new Map(this.members().map((peer) => [peer, peer.run!.program!.versions]))
    await this.onAll((_, program) => program.scrub(), round.runMs)
    this.cluster.skip(round.skipMs)
    this.look()
    const { fired } = time
    await time.run(round.runMs)
    const rate = Math.round((time.fired - fired) / (round.runMs / 1000) / peers.length)
    await this.onAll((_, { store }) => store.gc(), round.runMs)
    const changes = this.members().flatMap((peer) => {
      const [changed] = peer.run!.program!.versions.symmetricDifference(before.get(peer) ?? new Set())
      return changed === undefined ? [] : [`${peer.name} still changes ${changed}`]
    })
    return rate > eventsPerSecondMax ? [...changes, `a worker spins: ${rate} events per second and machine`] : changes
  }

  /** Once in a run. The machine has to get the ledger from members that it cannot check. */
  #wipeStorage(): void {
    const { witness, history, random } = this.#deps
    const peer = pick(random, [...witness.storage])
    if (this.faults.wiped.size > 0 || !peer.run?.program) return
    history.event(`${peer.name} loses its disk`)
    this.faults.wiped.add(peer.name)
    this.#admissions.set(peer, [])
    this.cluster.wipe(peer)
    this.clients.abandon(peer)
    this.cluster.time.schedule(5_000, () => this.faults.start(peer))
  }

  /** Only blocks that two other machines hold too, so that no loss is excused. */
  #rot(peer: Peer): void {
    const { witness, history, random } = this.#deps
    witness.disks.update()
    const share = pick(random, [0.1, 1])
    const isSpare = (cid: CID): boolean =>
      this.cluster.peers.filter(
        (other) =>
          other !== peer && (other.disk.blocks.holds(cid) || witness.disks.namesOn(other, reveal(cid)).length > 0),
      ).length >= 2
    const rotten = peer.disk.blocks.held().filter((cid) => random.unit() < share && isSpare(cid))
    peer.disk.blocks.lose(rotten)
    history.event(`${peer.name} has rot in ${rotten.length} blocks`)
  }
}
