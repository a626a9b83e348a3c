// Pins and a folder in one cluster under fault injection. Every status is compared with the bytes on the disks. In some runs
// a writer is cut off for a year. Then all is healed, and the cluster must come to rest with everything that still exists.
import { sentenceOf } from '../../base/errors.ts'
import { type Random, seededRandom } from '../../base/random.ts'
import { times } from '../../core/times.ts'
import { Faults, type Trouble } from '../faults.ts'
import { type Finding, storyOf } from '../history.ts'
import { leafMostBytes } from '../pins/content.ts'
import { fork, pick } from '../random.ts'
import { Model, type ModelDeps, type RunOptions, type RunResult, runModel } from '../run.ts'
import { Claims } from './claims.ts'
import { Dags } from './dags.ts'
import { damagesOf, dayMs } from './damage.ts'
import { Ending, type EndingDeps } from './ending.ts'
import { lineOf, PoolHistory, type PoolOperation } from './history.ts'
import { type PoolBug, poolSpoilers } from './injected-bugs.ts'
import { Ledger } from './ledger.ts'
import { Machines, type Peer } from './machines.ts'
import { PoolProgram, type Role } from './peer.ts'
import { PoolWorkload } from './workload.ts'

export type PoolResult = RunResult<PoolHistory>

/** A group holds at least the largest block. */
const groupBytes = leafMostBytes
const settings = { copies: 3, graceMs: 40_000, trashMs: 60_000, groupBytes }
const tightBytes = 250_000
const callLimitMs = 180_000
/** While the cluster settles, each round skips long enough for all hourly work to become due, and then runs. */
const round = { skipMs: 65 * 60_000, runMs: 22_000, most: 14 }
/** Shorter than the absence after which a member distrusts its records, so only the writer that is cut off is absent. */
const monthMs = 27 * dayMs

interface Shape {
  zones: number
  trouble: Trouble
  roles: readonly Role[]
  isTight: boolean
  hasLongAbsence: boolean
  keepMs: number
}

export function runPool({ bug, ...options }: RunOptions & { bug?: PoolBug | undefined }): Promise<PoolResult> {
  const random = seededRandom(options.seed ^ 0x9001)
  const shape = shapeOf(random)
  const machines = new Machines(fork(random), shape.roles)
  const spoil = bug && poolSpoilers[bug]
  let peers: readonly Peer[] = []
  return runModel(
    {
      start: (ports) => {
        const { disk } = machines.start(ports, peers.find(({ name }) => name === ports.name)!.disk.blocks)
        return PoolProgram.start(ports, { ...settings, disk, ...(spoil && { spoil }) })
      },
      cluster: { zones: shape.zones, capacityOf: () => capacityOf(shape, random) },
      history: (nowMs) => new PoolHistory(nowMs),
      model: (deps) => {
        peers = deps.cluster.peers
        return new PoolModel(deps, { shape, machines })
      },
    },
    options,
  )
}

function shapeOf(random: Random): Shape {
  const mixes: Role[][] = [
    ['whole', 'lean', 'partial', 'bare', 'holder'],
    ['whole', 'whole', 'lean', 'holder'],
    ['bare', 'bare', 'lean', 'partial', 'holder', 'holder'],
    ['bare', 'holder'],
  ]
  return {
    zones: pick(random, [1, 2, 3]),
    trouble: pick(random, ['still', 'all', 'all'] as const),
    roles: pick(random, mixes),
    isTight: random.unit() < 0.5,
    hasLongAbsence: random.unit() < 0.3,
    keepMs: pick(random, [1, 1, 30]) * dayMs,
  }
}

function capacityOf({ isTight }: Shape, random: Random): number {
  if (random.unit() < 0.05) return 0
  return isTight && random.unit() < 0.85 ? Math.round(tightBytes * (0.4 + 1.2 * random.unit())) : 100e9
}

class PoolModel extends Model<PoolProgram, PoolOperation> {
  readonly stepMs: number
  readonly clients: PoolWorkload
  readonly faults: Faults<PoolProgram>
  protected override readonly faultEverySteps = 9
  readonly #deps: EndingDeps
  readonly #shape: Shape
  readonly #opening = new Set<PoolProgram>()

  constructor(deps: ModelDeps<PoolProgram, PoolHistory>, { shape, machines }: { shape: Shape; machines: Machines }) {
    super(deps)
    const { cluster, history, random } = deps
    this.stepMs = pick(random, [400, 1_000, 2_000])
    this.#shape = shape
    const ledger = new Ledger(cluster, () => this.faults)
    const dags = new Dags((cid) => cluster.peers.find(({ disk }) => disk.blocks.holds(cid))?.disk.blocks.read(cid))
    const claims = new Claims({ ledger, dags, history, judged: this.judged })
    const common = { cluster, history, machines, ledger, dags, claims }
    const workload = new PoolWorkload({ ...common, random: fork(random) })
    this.clients = workload
    this.#deps = { ...common, random: fork(random), workload, groupBytes }
    const cutPower = (peer: Peer): void => this.faults.cutPowerInWrite(peer)
    const more = damagesOf({ ...common, random: fork(random) }, { workload, cutPower })
    this.faults = new Faults({ cluster, history, random: fork(random), clients: workload }, { ...shape, more })
  }

  viewOf(program: PoolProgram): string {
    return program.epoch
  }

  findingOf(hanging: PoolOperation): Finding {
    return { checker: 'every call ends', sentence: lineOf(hanging) }
  }

  override async prepare(): Promise<void> {
    const { history, machines } = this.#deps
    const { name, run } = this.cluster.peers[0]!
    await this.cluster.time.until(run!.program!.open(machines.get(name).role, this.#shape), callLimitMs)
    for (const { name, machine, capacity, peer } of this.cluster.peers)
      history.event(`${name} (${peer}) is ${machines.get(name).role}, in ${machine.zone}, and gives ${capacity} bytes`)
  }

  /** Whoever uses the folder and has not opened it yet does so. */
  look(): void {
    const { ledger, machines } = this.#deps
    ledger.update()
    for (const { name, run } of this.members()) {
      const [program, { role }] = [run!.program!, machines.get(name)]
      if (role === 'holder' || program.folder || this.#opening.has(program)) continue
      this.#opening.add(program)
      void program
        .open(role)
        .catch(() => {})
        .finally(() => this.#opening.delete(program))
    }
  }

  override async work(steps: number): Promise<void> {
    if (!this.#shape.hasLongAbsence) return await super.work(steps)
    const { history, machines } = this.#deps
    const { fabric } = this.cluster
    const third = Math.ceil(steps / 3)
    await super.work(third)
    const writers = this.members().filter(
      ({ name, run }) => machines.get(name).role !== 'holder' && run!.program!.folder,
    )
    if (writers.length > 0) {
      const writer = pick(this.random, writers)
      history.event(`${writer.name} is cut off for a year`)
      fabric.unplugged.add(writer.machine)
      fabric.changed()
      await this.#passYear(writer, third)
      history.event(`${writer.name} is back after a year`)
      fabric.unplugged.clear()
      fabric.changed()
      this.judged.add('years of absence')
    }
    await super.work(Math.max(0, steps - 2 * third))
  }

  /** Both sides keep writing. */
  async #passYear(writer: Peer, steps: number): Promise<void> {
    const months = Math.ceil((365 * dayMs) / monthMs)
    for (let month = 0; month < months; month++) {
      if (this.members().includes(writer) && this.random.unit() < 0.6) this.clients.edit(writer)
      await super.work(Math.floor((steps * (month + 1)) / months) - Math.floor((steps * month) / months))
      // The others need a while to notice that it is gone.
      await this.cluster.time.run(month === 0 ? round.runMs : 1_500)
      this.cluster.skip(monthMs)
    }
    await this.cluster.time.run(round.runMs)
  }

  async judge(): Promise<Finding[]> {
    const { claims, history, ledger } = this.#deps
    let ending: Ending | undefined
    let restless: string[] = []
    for (let count = 1; count <= round.most; count++) {
      // Groups of an interrupted add or a lost writer are given up after days. Versions expire too, so most runs end earlier.
      restless = await this.#round(count === round.most / 2 ? times.folderAwayMs + dayMs : round.skipMs)
      const isLast = count === round.most
      if (!this.faults.areAllUp || (!isLast && (restless.length > 0 || !this.#isCalm() || !ledger.isAllNoticeable)))
        continue
      ending = await this.cluster.time.until(Ending.judge(this.#deps), callLimitMs)
      if (ending.findings.length === 0) break
    }
    history.event('the run is judged')
    for (const [checker, cases] of Object.entries(ending?.judged.counts ?? {})) this.judged.add(checker, cases)
    this.judged.add('the cluster comes to rest')
    return [
      ...claims.findings,
      ...(ending?.findings ?? []),
      ...this.unfinished({ mayStay: true }),
      ...restless.map((sentence) => ({ checker: 'the cluster comes to rest', sentence })),
      ...(ending ? await this.#unreadable(ending) : []),
    ]
  }

  #isCalm(): boolean {
    return this.clients.isIdle && this.agree()
  }

  /** Scrubs, skips time, runs and collects. Returns what has changed meanwhile. */
  async #round(skipMs: number): Promise<string[]> {
    const { ledger, dags } = this.#deps
    const { time } = this.cluster
    // A full member that is asked again fetches manifests and nodes to size them, so only leaves count.
    const stateOf = ({ disk, run }: Peer): Set<string> => {
      const content = disk.blocks.held().flatMap((cid) => (dags.isLeaf(cid) ? [dags.nameOf(cid)] : []))
      return new Set([...content, ...run!.program!.recordVersions])
    }
    const before = new Map(this.members().map((peer) => [peer, stateOf(peer)]))
    await this.onAll((peer, program) => ledger.scrub(peer, program), round.runMs)
    this.cluster.skip(skipMs)
    this.look()
    await time.run(round.runMs)
    await this.onAll((_, program) => program.collect(), round.runMs)
    return this.members().flatMap((peer) => {
      const [changed] = stateOf(peer).symmetricDifference(before.get(peer) ?? new Set())
      return changed === undefined ? [] : [`${peer.name} still changes ${changed}`]
    })
  }

  async #unreadable({ readable }: Ending): Promise<Finding[]> {
    const checker = 'what exists can be read'
    this.judged.add(checker, readable.length)
    const reads = readable.map(async (root): Promise<Finding[]> => {
      const { name, run } = pick(this.random, this.members())
      const failure = await run!.program!.read(root).then(() => undefined, sentenceOf)
      return failure ? [{ checker, sentence: `${name} cannot read ${this.#deps.dags.nameOf(root)}: ${failure}` }] : []
    })
    return (await this.cluster.time.until(Promise.all(reads), callLimitMs)).flat()
  }
}

export function poolStoryOf({ findings, history }: PoolResult): string[] {
  const lines = history.operations.map((operation) => ({ atMs: operation.startMs, line: lineOf(operation) }))
  return storyOf(findings, history.events, lines)
}
