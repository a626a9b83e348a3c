// Measures how fast lost copies are repaired. Five local processes in two zones hold pins that a sixth added before it
// left. One is killed, and the repair rate is compared with a plain fetch. Then the rate is limited and a second
// process is killed, to measure how much repair slows reads. Last, the benchmark times a coordinator's planning for
// very many pins.
import { join } from 'node:path'
import { withDeadline } from '../../base/abort.ts'
import { sleep, systemClock } from '../../base/clock.ts'
import { formatSize } from '../../core/units.ts'
import type { PlanningAnswer, PlanningCommand } from './planning-role.ts'
import type { RepairAnswer, RepairCommand, ReplicaCounters } from './repair-role.ts'
import { type BenchOptions, type BenchResult, type Figure, figure, figureBeside, median } from './report.ts'
import { Role } from './role.ts'

export interface RepairOptions extends BenchOptions {
  /** The number of pins. */
  pins: number
  /** The total size of the pins. */
  pinnedBytes: number
  /** Each member's repair rate limit while reads are measured, in bytes per second. */
  budget: number
  /** The number of pins in the planning measurement. */
  plannedPins: number
  /**
   * The `repair.grace` setting: a holder that is offline for longer is replaced, even if it has only stalled on a busy
   * machine.
   */
  graceMs?: number
}

type MemberRole = Role<RepairCommand, RepairAnswer>

/**
 * Each member's zone. `c` is killed first, and `a` and `b` take over its pins. Then `e` is killed, and `d` takes over
 * its pins.
 */
const zoneByName = { a: 'attic', b: 'attic', c: 'attic', d: 'cellar', e: 'cellar' } as const
type Name = keyof typeof zoneByName
const names = Object.keys(zoneByName) as Name[]

const copies = 2
const capacity = 100e9
const readCount = 3
const pollMs = 50
const repairMs = 1_800_000
const plannedMembers = [20, 500]

export async function benchRepair(options: RepairOptions): Promise<BenchResult> {
  const { directory, runs, plannedPins, graceMs = 1_000, signal, say } = options
  const figures = emptyFigures(options)

  for (let run = 0; run < runs; run++) {
    say(`run ${run + 1} of ${runs}`)
    using cluster = new RepairCluster(join(directory, `cluster-${run}`), graceMs, signal)
    await cluster.start(options)
    await measureRepair(cluster, options, figures)
    await measureReading(cluster, options, figures)
  }

  const planned = await measurePlanning({ runs, plannedPins, signal, say })
  return { bench: 'repair', figures: [...Object.values(figures), ...planned] }
}

function emptyFigures({ pins, pinnedBytes, sizeBytes, budget }: RepairOptions) {
  const size = formatSize(sizeBytes)
  const getText = `get of ${size} from one peer while others repair at ${formatSize(budget)}/s`
  return {
    rate: figureBeside('repair, durable', 'MB/s', `fetch of ${size} from one peer, durable`),
    replacing: figure(
      `until ${pins} pins of ${formatSize(pinnedBytes)} have ${copies} copies again, from the first given away`,
      's',
    ),
    killed: figure('the same from the kill', 's'),
    copied: figureBeside('copied for that', 'MB', 'what the killed member held'),
    serving: figureBeside(`${getText}, by one that serves them`, 's', 'without'),
    servingLoss: figure('speed that it loses', '%'),
    repairing: figureBeside(`${getText}, by one that repairs`, 's', 'without'),
    repairingLoss: figure('speed that it loses', '%'),
  }
}

type Figures = ReturnType<typeof emptyFigures>

async function measureRepair(cluster: RepairCluster, options: RepairOptions, figures: Figures): Promise<void> {
  const { sizeBytes, pins, say } = options
  const { cids = [] } = await cluster.ask('a', { do: 'serve', files: readCount, sizeBytes })
  const fetchSeconds: number[] = []
  for (const cid of cids) fetchSeconds.push((await cluster.ask('d', { do: 'fetch', cid })).seconds!)

  say('killing one member, to time the repair of its copies')
  const before = await cluster.look()
  const killedCounters = requireHolder(before, 'c')
  before.delete('c')
  const killedMs = systemClock.monotonicMs()
  cluster.kill('c')

  const startedMs = await cluster.until('the first pin is assigned to another member', (counters) =>
    [...counters].some(([name, { pins }]) => pins > before.get(name)!.pins),
  )
  const endedMs = await cluster.until('every pin is held again', (counters) => isReplicated(counters, pins))

  const after = await cluster.look()
  await cluster.confirm(pins)

  describeRepair(before, after, say)

  const copiedBytes = totalReceivedBytes(after) - totalReceivedBytes(before)
  const seconds = (endedMs - startedMs) / 1_000
  figures.rate.values.push(copiedBytes / 1e6 / seconds)
  figures.rate.ceiling.values.push(sizeBytes / 1e6 / median(fetchSeconds))
  figures.replacing.values.push(seconds)
  figures.killed.values.push((endedMs - killedMs) / 1_000)
  figures.copied.values.push(copiedBytes / 1e6)
  figures.copied.ceiling.values.push(killedCounters.heldBytes / 1e6)
}

type CountersByMember = ReadonlyMap<Name, ReplicaCounters>

function describeRepair(before: CountersByMember, after: CountersByMember, say: RepairOptions['say']): void {
  const changes = Array.from(after, ([name, { pins }]) => `${name} ${before.get(name)!.pins} to ${pins}`)
  say(`pins held by each member, before and after the repair: ${changes.join(', ')}`)

  for (const [name, { bytesReceived }] of after) {
    const newBytes = bytesReceived - before.get(name)!.bytesReceived
    say(`${name} received ${formatSize(newBytes)}`)
  }
}

async function measureReading(cluster: RepairCluster, options: RepairOptions, figures: Figures): Promise<void> {
  const { sizeBytes, budget, say } = options
  say(`limiting each member's repair rate to ${formatSize(budget)}/s`)
  await cluster.reopen(budget)
  const readers = ['b', 'd'] as const
  const { cids = [] } = await cluster.ask('a', { do: 'serve', files: 2 * readers.length * readCount, sizeBytes })

  const readAll = async () => {
    const seconds: ReadTimes = { b: [], d: [] }
    for (let read = 0; read < readCount; read++) {
      for (const name of readers) {
        const cid = cids.pop()!
        const output = join(cluster.directory, cid)
        seconds[name].push((await cluster.ask(name, { do: 'get', cid, output })).seconds!)
      }
    }
    return seconds
  }

  const withoutRepair = await readAll()

  say('killing a second member, to time reads during the repair')
  const before = await cluster.look()
  requireHolder(before, 'e')
  cluster.kill('e')
  await cluster.until(
    'the first pin is assigned to another member',
    (counters) => counters.get('d')!.pins > before.get('d')!.pins,
  )

  const duringRepair = await readAll()
  if (isReplicated(await cluster.look(), options.pins))
    throw new Error('the repair finished before the reads did; pin more data, or use a smaller --budget')

  addSlowdowns(figures, withoutRepair, duringRepair)
}

/** The seconds that each read took, by reader. */
type ReadTimes = Record<'b' | 'd', number[]>

function addSlowdowns(figures: Figures, withoutRepair: ReadTimes, duringRepair: ReadTimes): void {
  // `b` only serves copies during this repair, while `d` takes over the pins.
  const comparisons = [
    { name: 'b', times: figures.serving, loss: figures.servingLoss },
    { name: 'd', times: figures.repairing, loss: figures.repairingLoss },
  ] as const

  for (const { name, times, loss } of comparisons) {
    times.values.push(...duringRepair[name])
    times.ceiling.values.push(...withoutRepair[name])
    const relativeSpeed = median(withoutRepair[name]) / median(duringRepair[name])
    loss.values.push(100 * (1 - relativeSpeed))
  }
}

function requireHolder(counters: ReadonlyMap<Name, ReplicaCounters>, name: Name): ReplicaCounters {
  const holder = counters.get(name)!
  if (holder.pins === 0) throw new Error('the member that the benchmark would kill holds no pins; use a higher --pins')
  return holder
}

function totalReceivedBytes(counters: ReadonlyMap<Name, ReplicaCounters>): number {
  return [...counters.values()].reduce((sum, { bytesReceived }) => sum + bytesReceived, 0)
}

/** True when the members hold enough copies in total, and none reports reserved space or an under-replicated pin. */
function isReplicated(counters: ReadonlyMap<Name, ReplicaCounters>, pins: number): boolean {
  const all = [...counters.values()]
  const held = all.reduce((sum, member) => sum + member.pins, 0)
  const isSettled = all.every(({ reservedBytes, underReplicated }) => reservedBytes + underReplicated === 0)
  return held >= pins * copies && isSettled
}

async function measurePlanning({
  runs,
  plannedPins,
  signal,
  say,
}: Pick<RepairOptions, 'runs' | 'plannedPins' | 'signal' | 'say'>): Promise<Figure[]> {
  const figures: Figure[] = []
  for (const members of plannedMembers) {
    const sizeText = `${plannedPins} pins of ${members} members`
    const planning: Figure = { what: `planning a change of ${sizeText}`, unit: 's', values: [] }
    const round: Figure = { what: `a round of a driver after it, messages and records included`, unit: 's', values: [] }
    const heap: Figure = { what: `memory of ${sizeText}`, unit: 'MB', values: [] }

    for (let run = 0; run < runs; run++) {
      say(`timing the planning of a repair for ${members} members, run ${run + 1} of ${runs}`)
      using planner = new Role<PlanningCommand, PlanningAnswer>('planning-role', signal)
      const answer = await planner.ask({ pins: plannedPins, members })
      planning.values.push(answer.planSeconds)
      round.values.push(answer.roundSeconds)
      heap.values.push(answer.heapBytes / 1e6)
    }

    figures.push(planning, round, heap)
  }
  return figures
}

/** The processes of the five members, less those that have been killed. */
class RepairCluster implements Disposable {
  readonly directory: string
  readonly #graceMs: number
  readonly #signal: AbortSignal
  readonly #roles = new Map<Name, MemberRole>()

  constructor(directory: string, graceMs: number, signal: AbortSignal) {
    this.directory = directory
    this.#graceMs = graceMs
    this.#signal = signal
  }

  async start({ pins, pinnedBytes, say }: RepairOptions): Promise<void> {
    say('starting five members')
    for (const name of names) this.#roles.set(name, new Role('repair-role', this.#signal))
    const [first, ...others] = names as [Name, ...Name[]]
    const line = await this.#open(first, 0)
    await Promise.all(others.map((name) => this.#open(name, 0, { line })))
    await this.#gather()

    say(`adding ${pins} pins, ${formatSize(pinnedBytes)} in total`)
    using giver: MemberRole = new Role('repair-role', this.#signal)
    const common = { zone: 'elsewhere', capacity: 0, bytesPerSecond: 0, graceMs: this.#graceMs }
    await giver.ask({ do: 'open', home: join(this.directory, 'giver'), line, ...common })
    await giver.ask({ do: 'gather', alive: names.length + 1 })
    await giver.ask({ do: 'give', pins, pinBytes: Math.ceil(pinnedBytes / pins), copies })

    await this.#gather()
    await this.until('every pin is held', (counters) => isReplicated(counters, pins))
    await this.confirm(pins)
  }

  /** Reopens each peer in turn, because the repair rate is a startup setting. */
  async reopen(bytesPerSecond: number): Promise<void> {
    for (const name of this.#roles.keys()) {
      await this.#open(name, bytesPerSecond)
      await this.#gather()
    }
  }

  async ask(name: Name, command: RepairCommand): Promise<RepairAnswer> {
    return await this.#roles.get(name)!.ask(command)
  }

  kill(name: Name): void {
    this.#roles.get(name)![Symbol.dispose]()
    this.#roles.delete(name)
  }

  async look(): Promise<Map<Name, ReplicaCounters>> {
    const all = [...this.#roles].map(async ([name, role]) => [name, (await role.ask({ do: 'look' })).look!] as const)
    return new Map(await Promise.all(all))
  }

  /** Polls the members until `holds` is true, and returns the monotonic time of that moment. */
  async until(what: string, holds: (counters: ReadonlyMap<Name, ReplicaCounters>) => boolean): Promise<number> {
    const until = async (signal: AbortSignal) => {
      while (!holds(await this.look())) await sleep(systemClock, pollMs, signal)
      return systemClock.monotonicMs()
    }
    return await withDeadline(systemClock, repairMs, `waiting until ${what}`, until, { signal: this.#signal })
  }

  /** Lists the pins on one member. Throws if a pin is missing or has too few copies. */
  async confirm(pins: number): Promise<void> {
    const listed = await this.ask('a', { do: 'list' })
    if (listed.pins !== pins || listed.copies! < copies)
      throw new Error(
        `expected ${pins} pins with ${copies} copies each; pins listed: ${listed.pins}, lowest number of copies: ${listed.copies}`,
      )
  }

  [Symbol.dispose](): void {
    for (const role of this.#roles.values()) role[Symbol.dispose]()
  }

  async #open(name: Name, bytesPerSecond: number, invited: { line?: string } = {}): Promise<string> {
    const place = { home: join(this.directory, name), zone: zoneByName[name], capacity, bytesPerSecond }
    const { line } = await this.ask(name, { do: 'open', graceMs: this.#graceMs, ...place, ...invited })
    return line!
  }

  async #gather(): Promise<void> {
    for (const role of this.#roles.values()) await role.ask({ do: 'gather', alive: this.#roles.size })
  }
}
