// Pinned content under fault injection: clients pin and unpin while faults strike, all is healed, some of what is left is
// unpinned while a member is away, and the checkers judge.
import { type Random, seededRandom } from '../../base/random.ts'
import type { MachinePorts, SimulatedPeer } from '../cluster.ts'
import { Faults, type Trouble } from '../faults.ts'
import { type Finding, seconds, storyOf } from '../history.ts'
import { fork, pick } from '../random.ts'
import { Model, type ModelDeps, type RunOptions, type RunResult, runModel } from '../run.ts'
import { fateOf, type MemberAtEnd, neededBytesOf, type PinEnding, pinFindingsOf, restlessOf } from './checkers.ts'
import { ContentMaker, newBytesOf, sharesOf } from './content.ts'
import { damagesOf } from './damage.ts'
import { PinHistory, type PinOperation, pinLineOf } from './history.ts'
import type { Dag, PinProgram, ShownPin } from './program.ts'
import { Witness } from './witness.ts'
import { PinWorkload } from './workload.ts'

export interface PinsResult extends RunResult<PinHistory> {
  movedBytes: number
  neededBytes: number
}

/** Bytes that may be moved for each that has to be: the most of some hundred seeds was 1.44. */
const factor = 2
const settleEveryMs = 5_000
const settleLimitMs = 10 * 60_000
/** Where there is little room a member may never be able to leave: it is not waited for longer than this. */
const stuckLimitMs = 3 * 60_000
/** While the cluster comes to rest, so much of nothing happening is left out each time. */
const skipEveryMs = 30_000
const skipMs = 15 * 60_000
const statusLimitMs = 60_000
/** What is still on its way when all looks well arrives within this, and what nobody has any more is given up. */
const afterglowMs = 90_000
/** Everybody has collected by then. */
const collectMs = 5_000
/** A capacity that fills up. */
const tightBytes = 300_000

/** A holder that is away for longer is replaced: not a crash and a restart, but what is away for a while. */
const graceMs = 40_000

/** `start` gets the grace time with which the programs are to be started. */
export async function runPins(
  start: (ports: MachinePorts, graceMs: number) => Promise<PinProgram>,
  options: RunOptions,
): Promise<PinsResult> {
  const shape = shapeOf(options.seed)
  const capacities = seededRandom(options.seed ^ 0xca9)
  const programs: PinProgram[] = []
  const result = await runModel(
    {
      start: async (ports) => {
        const program = await start(ports, graceMs)
        programs.push(program)
        return program
      },
      cluster: { zones: shape.zones, loss: shape.loss, capacityOf: () => capacityOf(shape, capacities) },
      history: (nowMs) => new PinHistory(nowMs),
      model: (deps) => new PinsModel(deps, { shape, programs, peers: options.peers }),
    },
    options,
  )
  return { ...result, movedBytes: movedBytesOf(programs), neededBytes: neededBytesOf(result.history) }
}

interface Shape {
  zones: number
  loss: number
  trouble: Trouble
  isTight: boolean
  /** Nobody reads its store again, as it takes a month: what is lost must be noticed by audits. */
  isUnread: boolean
}

function shapeOf(seed: number): Shape {
  const random = seededRandom(seed ^ 0x5eed)
  return {
    zones: 1 + Math.floor(random.unit() * 4),
    loss: random.unit() < 0.33 ? random.unit() * 0.05 : 0,
    trouble: pick(random, ['still', 'all', 'churn'] as const),
    isTight: random.unit() < 0.25,
    isUnread: random.unit() < 0.4,
  }
}

/** Now and then somebody gives nothing. */
function capacityOf({ isTight }: Shape, random: Random): number {
  const [nothing, amount] = [random.unit() < 0.05, random.unit()]
  if (nothing) return 0
  return isTight ? Math.round(tightBytes * (0.5 + amount)) : 100e9
}

interface PinsModelOptions {
  shape: Shape
  /** Everything that was ever started. */
  programs: PinProgram[]
  /** Members at the beginning. */
  peers: number
}

class PinsModel extends Model<PinProgram, PinOperation> {
  readonly stepMs = 1_500
  readonly clients: PinWorkload
  readonly faults: Faults<PinProgram>
  readonly #history: PinHistory
  readonly #options: PinsModelOptions
  readonly #witness: Witness
  /** The most that any clock was ahead. */
  #skewMostMs = 0

  constructor(deps: ModelDeps<PinProgram, PinHistory>, options: PinsModelOptions) {
    super(deps)
    const { cluster, history, random } = deps
    this.#history = history
    this.#options = options
    const content = new ContentMaker(fork(random))
    const isGone = (peer: SimulatedPeer<PinProgram>) => this.faults.gone.has(peer)
    const isLeaving = (peer: SimulatedPeer<PinProgram>) => this.faults.leaving.has(peer)
    const isLost = ({ name }: SimulatedPeer<PinProgram>) => this.faults.wiped.has(name)
    const witness = new Witness({ cluster, history, isGone, isLeaving, isLost, judged: this.judged }, { graceMs })
    this.#witness = witness
    const { trouble, isUnread } = options.shape
    this.clients = new PinWorkload({ cluster, history, random: fork(random), content, witness, isUnread })
    const { dags } = this.clients
    const harm = { cluster, history, random: fork(random), witness, dags, isUnread, faults: () => this.faults }
    const more = damagesOf(harm)
    this.faults = new Faults({ cluster, history, random: fork(random), clients: this.clients }, { trouble, more })
  }

  viewOf(program: PinProgram): string {
    return program.inspect().epoch
  }

  findingOf(hanging: PinOperation): Finding {
    return { checker: 'every call ends', sentence: pinLineOf(hanging), key: hanging.dag }
  }

  async judge(): Promise<Finding[]> {
    await this.#settle()
    await this.#endSome()
    await this.#settle()
    const ending = this.#ending(await this.#statuses())
    // Where there is little room, nobody may be able to take over what a member holds that leaves.
    return [
      ...this.unfinished({ mayStay: this.#options.shape.isTight }),
      ...pinFindingsOf(this.#history, ending, this.judged),
    ]
  }

  look(): void {
    for (const { name } of this.cluster.peers.slice(this.#options.peers)) this.#history.joined.add(name)
    for (const { skewMs } of this.cluster.peers) this.#skewMostMs = Math.max(this.#skewMostMs, skewMs)
    this.#witness.look()
  }

  /** Waits until nothing is left to do. Peers scrub and collect meanwhile, as they do by themselves. */
  async #settle(): Promise<void> {
    const { time } = this.cluster
    const startMs = time.nowMs
    const untilMs = startMs + settleLimitMs
    const mayBeStuck = () => this.#options.shape.isTight && time.nowMs - startMs >= stuckLimitMs
    // Whoever had no room is asked again now and then, so that something may move after all looked well.
    do {
      await this.#quieten(untilMs, mayBeStuck)
      await time.run(afterglowMs)
      // What was let go of in the last moment is collected too.
      for (const { run } of this.members()) void this.#upkeep(run!.program!).catch(() => {})
      await time.run(collectMs)
      this.look()
    } while (time.nowMs < untilMs && !this.#isSettled({ mayBeStuck: mayBeStuck() }))
    this.#history.event('the cluster has come to rest')
  }

  async #quieten(untilMs: number, mayBeStuck: () => boolean): Promise<void> {
    const { time } = this.cluster
    let skipAtMs = time.nowMs + skipEveryMs
    for (const { run } of this.members()) void this.#upkeep(run!.program!).catch(() => {})
    while (time.nowMs < untilMs) {
      if (time.nowMs >= skipAtMs) {
        skipAtMs = time.nowMs + skipEveryMs
        for (const { run } of this.members()) run!.program!.skip(skipMs)
        for (const { run } of this.members()) void this.#upkeep(run!.program!).catch(() => {})
      }
      for (const end = time.nowMs + settleEveryMs; time.nowMs < end; ) {
        await time.run(1_000)
        this.look()
      }
      if (this.#isSettled({ mayBeStuck: mayBeStuck() })) break
    }
  }

  async #upkeep(program: PinProgram): Promise<void> {
    if (!this.#options.shape.isUnread) await program.scrub()
    await program.collect()
  }

  /** Unpins some of what is kept while a member is away, which then comes back with all that it had. */
  async #endSome(): Promise<void> {
    const { wallMs, known } = this.#ending(new Map())
    const kept = this.clients.dags.filter(
      ({ name }) => known.has(name) && fateOf(this.#history, name, wallMs).fate === 'kept',
    )
    const members = this.cluster.running()
    const away = pick(this.random, members)
    this.#history.event(`${away.name} is away while some of the pins end`)
    this.cluster.crash(away, { power: true })
    for (const dag of kept) {
      if (this.random.unit() < 0.5) continue
      const peer = pick(this.random, members)
      if (peer !== away) void this.clients.unpin(peer, dag, true)
    }
    await this.cluster.time.run(10_000, () => this.clients.isIdle)
    await this.cluster.time.run(this.random.unit() * 2 * graceMs)
    this.faults.start(away)
  }

  /** `mayBeStuck`: whoever is still leaving need not have left. */
  #isSettled({ mayBeStuck }: { mayBeStuck: boolean }): boolean {
    const { isIdle, areAllUp } = this.faults
    if (!(mayBeStuck ? areAllUp : isIdle) || !this.clients.isIdle || !this.agree()) return false
    return restlessOf(this.#history, this.#ending(new Map())).length === 0
  }

  async #statuses(): Promise<PinEnding['shown']> {
    const shown = new Map<string, { peer: string; status: ShownPin | undefined }>()
    for (const dag of this.clients.dags) {
      const peer = pick(this.random, this.members())
      const status = await this.cluster.time.until(peer.run!.program!.status(dag.root), statusLimitMs)
      shown.set(dag.name, { peer: peer.name, status })
    }
    return shown
  }

  #ending(shown: PinEnding['shown']): PinEnding {
    const { dags } = this.clients
    const shares = sharesOf(dags)
    const members = this.members()
    const known = this.#witness.known()
    const wall = members.map(({ run }) => run!.clock.nowMs())
    const [earliest, latest] = [Math.min(...wall), Math.max(...wall)]
    return {
      members: members.map((peer) =>
        memberAtEnd(peer, { dags, shares, known, isLeaving: this.faults.leaving.has(peer) }),
      ),
      known,
      shown,
      whole: new Set(dags.filter((dag) => isWhole(dag, members)).map(({ name }) => name)),
      wallMs: {
        earliest,
        latest,
        earliestEver: earliest - this.#skewMostMs,
        latestEver: latest + this.#skewMostMs,
      },
      movedBytes: movedBytesOf(this.#options.programs),
      factor,
    }
  }
}

function memberAtEnd(
  { name, machine, capacity, disk, run }: SimulatedPeer<PinProgram>,
  {
    dags,
    shares,
    known,
    isLeaving,
  }: {
    dags: readonly Dag[]
    shares: ReadonlyMap<string, number>
    known: PinEnding['known']
    isLeaving: boolean
  },
): MemberAtEnd {
  const { blocks } = disk
  const { heldBytes, reservedBytes } = run!.program!.inspect()
  const named = dags.filter((dag) => known.get(dag.name)?.holders.includes(name))
  const held = new Map(
    named.flatMap((dag) => dag.blocks.map(({ cid, bytes }) => [cid.toString(), bytes.byteLength] as const)),
  )
  // Of what is lost everywhere nobody knows how much is left, and of what is in the trash as much as there is room for.
  const isInTrash = ({ name: dag, root }: Dag) =>
    known.get(dag)?.isTrash && (known.get(dag)?.holders.includes(name) || blocks.isPinned(root))
  const isWhole = !dags.some(isInTrash) && named.every((dag) => dag.blocks.every(({ cid }) => blocks.holds(cid)))
  const those = (test: (dag: Dag) => boolean) => new Set(dags.filter(test).map((dag) => dag.name))
  return {
    name,
    zone: machine.zone,
    capacity,
    isLeaving,
    usedBytes: heldBytes + reservedBytes,
    heldBytes: isWhole ? [...held.values()].reduce((sum, bytes) => sum + bytes, 0) : undefined,
    missingBytes: newBytesOf(dags, { named, has: (cid) => blocks.holds(cid) }),
    full: those((dag) => dag.blocks.every(({ cid }) => blocks.holds(cid))),
    pinned: those(({ root }) => blocks.isPinned(root)),
    traces: those((dag) => dag.blocks.some(({ cid }) => shares.get(cid.toString()) === 1 && blocks.lists(cid))),
  }
}

function isWhole({ blocks }: Dag, members: readonly SimulatedPeer<PinProgram>[]): boolean {
  return blocks.every(({ cid }) => members.some(({ disk }) => disk.blocks.holds(cid)))
}

function movedBytesOf(programs: readonly PinProgram[]): number {
  return programs.reduce((sum, program) => sum + program.movedBytes(), 0)
}

export function pinsStoryOf({ findings, history }: PinsResult): string[] {
  const dags = new Set(findings.flatMap(({ key }) => key ?? []))
  const operations = history.operations.filter(({ dag }) => dags.has(dag))
  const holdings = history.holdings.filter(({ dag }) => dags.has(dag))
  return storyOf(findings, history.events, [
    ...operations.map((operation) => ({ atMs: operation.startMs, line: pinLineOf(operation) })),
    ...holdings.map(({ atMs, dag, peer, change }) => ({
      atMs,
      line: `      ${seconds(atMs)} ${peer}: ${dag} ${change}`,
    })),
  ])
}
