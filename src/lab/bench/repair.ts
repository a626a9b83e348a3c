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
/** The repair rate that means no limit. */
const unlimitedRate = 0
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

/**
 * The figures in the order in which they are printed, so a label may refer to the one above it. `figureBeside` adds a
 * baseline for comparison, which is stored as `ceiling`.
 */
function emptyFigures({ pins, pinnedBytes, sizeBytes, budget }: RepairOptions) {
  const size = formatSize(sizeBytes)
  const getText = `get of ${size} from one peer while others repair at ${formatSize(budget)}/s`
  return {
    repairRate: figureBeside('repair, durable', 'MB/s', `fetch of ${size} from one peer, durable`),
    timeFromFirstAssignment: figure(
      `until ${pins} pins of ${formatSize(pinnedBytes)} have ${copies} copies again, from the first given away`,
      's',
    ),
    timeFromKill: figure('the same from the kill', 's'),
    copiedSize: figureBeside('copied for that', 'MB', 'what the killed member held'),
    senderReadTime: figureBeside(`${getText}, by one that serves them`, 's', 'without'),
    senderSlowdown: figure('speed that it loses', '%'),
    repairerReadTime: figureBeside(`${getText}, by one that repairs`, 's', 'without'),
    repairerSlowdown: figure('speed that it loses', '%'),
  }
}

type Figures = ReturnType<typeof emptyFigures>

async function measureRepair(cluster: RepairCluster, options: RepairOptions, figures: Figures): Promise<void> {
  const { sizeBytes, pins, say } = options

  // The baseline: `a` adds unpinned files, and `d` fetches them.
  const { cids = [] } = await cluster.ask('a', { do: 'serve', files: readCount, sizeBytes })
  const fetchSeconds: number[] = []
  for (const cid of cids) fetchSeconds.push((await cluster.ask('d', { do: 'fetch', cid })).seconds!)

  say('killing one member, to time the repair of its copies')
  const before = await cluster.counters()
  const killedCounters = requireHolder(before, 'c')
  before.delete('c')
  const killedMs = systemClock.monotonicMs()
  cluster.kill('c')

  const startedMs = await cluster.until('the first pin is assigned to another member', (counters) =>
    [...counters].some(([name, { pins }]) => pins > before.get(name)!.pins),
  )
  const endedMs = await cluster.until('every pin is held again', (counters) => isReplicated(counters, pins))

  const after = await cluster.counters()
  await cluster.confirm(pins)

  describeRepair(before, after, say)

  const copiedBytes = totalReceivedBytes(after) - totalReceivedBytes(before)
  const seconds = (endedMs - startedMs) / 1_000
  figures.repairRate.values.push(copiedBytes / 1e6 / seconds)
  figures.repairRate.ceiling.values.push(sizeBytes / 1e6 / median(fetchSeconds))
  figures.timeFromFirstAssignment.values.push(seconds)
  figures.timeFromKill.values.push((endedMs - killedMs) / 1_000)
  figures.copiedSize.values.push(copiedBytes / 1e6)
  figures.copiedSize.ceiling.values.push(killedCounters.heldBytes / 1e6)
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

  // Every read needs a new file. There are two passes: one without a repair, and one during it.
  const readers = ['b', 'd'] as const
  const filesPerPass = readers.length * readCount
  const { cids = [] } = await cluster.ask('a', { do: 'serve', files: 2 * filesPerPass, sizeBytes })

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
  const before = await cluster.counters()
  requireHolder(before, 'e')
  cluster.kill('e')
  await cluster.until(
    'the first pin is assigned to another member',
    (counters) => counters.get('d')!.pins > before.get('d')!.pins,
  )

  const duringRepair = await readAll()
  if (isReplicated(await cluster.counters(), options.pins))
    throw new Error('the repair finished before the reads did; pin more data, or use a smaller --budget')

  addSlowdowns(figures, withoutRepair, duringRepair)
}

/** The seconds that each read took, by reader. */
type ReadTimes = Record<'b' | 'd', number[]>

function addSlowdowns(figures: Figures, withoutRepair: ReadTimes, duringRepair: ReadTimes): void {
  // `b` only serves copies during this repair, while `d` takes over the pins.
  const comparisons = [
    { name: 'b', times: figures.senderReadTime, loss: figures.senderSlowdown },
    { name: 'd', times: figures.repairerReadTime, loss: figures.repairerSlowdown },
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
    // "Driver" is another word for the coordinator.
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
    const invite = await this.#open(first, unlimitedRate)
    await Promise.all(others.map((name) => this.#open(name, unlimitedRate, { line: invite })))
    await this.#waitUntilAllAlive()

    // A sixth peer joins, waits until it sees all members (`gather`), adds the pins and leaves again (`give`).
    say(`adding ${pins} pins, ${formatSize(pinnedBytes)} in total`)
    using giver: MemberRole = new Role('repair-role', this.#signal)
    const settings = { zone: 'elsewhere', capacity: 0, bytesPerSecond: unlimitedRate, graceMs: this.#graceMs }
    await giver.ask({ do: 'open', home: join(this.directory, 'giver'), line: invite, ...settings })
    await giver.ask({ do: 'gather', alive: names.length + 1 })
    await giver.ask({ do: 'give', pins, pinBytes: Math.ceil(pinnedBytes / pins), copies })

    await this.#waitUntilAllAlive()
    await this.until('every pin is held', (counters) => isReplicated(counters, pins))
    await this.confirm(pins)
  }

  /** Reopens each peer in turn, because the repair rate is a startup setting. */
  async reopen(bytesPerSecond: number): Promise<void> {
    for (const name of this.#roles.keys()) {
      await this.#open(name, bytesPerSecond)
      await this.#waitUntilAllAlive()
    }
  }

  async ask(name: Name, command: RepairCommand): Promise<RepairAnswer> {
    return await this.#roles.get(name)!.ask(command)
  }

  kill(name: Name): void {
    this.#roles.get(name)![Symbol.dispose]()
    this.#roles.delete(name)
  }

  async counters(): Promise<Map<Name, ReplicaCounters>> {
    const all = [...this.#roles].map(async ([name, role]) => [name, (await role.ask({ do: 'look' })).look!] as const)
    return new Map(await Promise.all(all))
  }

  /** Polls the members until `holds` is true, and returns the monotonic time of that moment. */
  async until(what: string, holds: (counters: ReadonlyMap<Name, ReplicaCounters>) => boolean): Promise<number> {
    const until = async (signal: AbortSignal) => {
      while (!holds(await this.counters())) await sleep(systemClock, pollMs, signal)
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

  /** Opens a member's peer, which joins with the invite `line` if one is given. Returns an invite from that member. */
  async #open(name: Name, bytesPerSecond: number, invited: { line?: string } = {}): Promise<string> {
    const place = { home: join(this.directory, name), zone: zoneByName[name], capacity, bytesPerSecond }
    const { line } = await this.ask(name, { do: 'open', graceMs: this.#graceMs, ...place, ...invited })
    return line!
  }

  async #waitUntilAllAlive(): Promise<void> {
    for (const role of this.#roles.values()) await role.ask({ do: 'gather', alive: this.#roles.size })
  }
}
