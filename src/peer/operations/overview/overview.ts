// The overview operations: activity, space usage, search, settings and risk. Most results are derived from existing
// data; a worker records the rest, which is machine events and samples of disk usage.

import type { PeerOverview } from '../../../api/operations.ts'
import type { Happening, Match, SpaceSample } from '../../../api/overview.ts'
import type { PinInfo } from '../../../api/pins.ts'
import type { RiskReport } from '../../../api/risk.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { type StepResult, type Worker, whileActive } from '../../../base/worker.ts'
import { blockSpace } from '../../../content/store/disk-space.ts'
import type { Store } from '../../../content/store/open.ts'
import { untilGap } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import { changesIn } from '../../../folders/map/history.ts'
import { type RiskQuestion, riskReport } from '../../health/risk/risk.ts'
import { zoneNamed } from '../../health/risk/subject.ts'
import { type Config, readSettings } from '../../home/config.ts'
import { withDiskDefaults } from '../../home/config-disks.ts'
import type { Home } from '../../home/home.ts'
import type { Mounts } from '../../mounts/mounts.ts'
import { learnMachines } from '../../node/catch-up.ts'
import type { Online } from '../../node/online.ts'
import type { Operations } from '../in-flight.ts'
import { operationLimits, operationTimes } from '../limits.ts'
import { isStorageHome } from '../role-guard.ts'
import { copyHappenings, type Subject } from './copy-events.ts'
import { namedSubjects, unnamedSubject } from './copy-subjects.ts'
import { FirstRun } from './first-run.ts'
import { inFolder, type Kept, keptOf, ofMachine, pinAddedEntries, pinRemovedEntry } from './happenings.ts'
import { MachineLog } from './machine-log.ts'
import { finder, matchesInFolder } from './search.ts'
import { describeSettings } from './settings.ts'
import { type Sample, SpaceLog } from './space-log.ts'

export interface OverviewDeps extends Pick<RiskQuestion, 'safety'> {
  home: Home
  mounts: () => Mounts
  store: Pick<Store, 'table' | 'stats' | 'get' | 'lease' | 'hasLostCatalog' | 'disks' | 'pins' | 'unpinned'>
  clock: Clock
  operations: Operations
  /** The settings in force. */
  config: () => Config
  fromEnvironment?: Partial<Config> | undefined
  /** Undefined while the peer is offline. */
  online: () => Online | undefined
  /** Throws NO_PEER. */
  needOnline: () => Online
  pins: (options: Abortable & { removed?: boolean }) => AsyncIterable<PinInfo>
}

export class Overview implements PeerOverview, Worker {
  readonly name = 'overview'
  readonly #deps: OverviewDeps
  readonly #machines: MachineLog
  readonly #space: SpaceLog
  readonly #firstRun: FirstRun

  constructor(deps: OverviewDeps) {
    this.#deps = deps
    const table = deps.store.table('overview')
    this.#machines = new MachineLog(table, deps.clock)
    this.#space = new SpaceLog(table)
    this.#firstRun = new FirstRun(deps.store.table('setup'), () => this.#isInUse())
  }

  risk: PeerOverview['risk'] = (machine, options = {}) => {
    const { operations, clock, needOnline } = this.#deps

    return operations.run(options, async (signal) => {
      const mayBeMachineName = machine !== undefined && !zoneNamed(needOnline(), machine)
      if (mayBeMachineName) await learnMachines(needOnline(), [machine], { clock, signal })

      return await this.report({ machine, zone: options.zone, signal })
    })
  }

  /** Answers another machine that asks whether the loss of a zone would lose data. */
  isExposed(zone: string, options: Abortable): Promise<boolean> {
    return this.#deps.operations.run(options, async (signal) => {
      const { findings, self } = await this.report({ machine: undefined, zone, isOwnPart: true, signal })

      // If this machine does not consider itself in the zone, it has not scanned its disks, and cannot rule out a loss.
      // Findings about readers are ignored, because the asking machine knows the readers itself.
      return !self || findings.some(({ kind, severity }) => severity !== 'access' && kind !== 'soleReader')
    })
  }

  /** The risk report for a caller that is already running as an operation. */
  report(question: Omit<RiskQuestion, 'copies' | 'store' | 'clock' | 'mounts' | 'safety'>): Promise<RiskReport> {
    const { clock, config, needOnline, store } = this.#deps
    return riskReport(needOnline(), {
      ...question,
      mounts: this.#deps.mounts(),
      safety: this.#deps.safety,
      copies: config().copies,
      store,
      clock,
    })
  }

  setup: PeerOverview['setup'] = ({ step, ...options } = {}) =>
    this.#deps.operations.run(options, async () => {
      if (step !== undefined) await this.#firstRun.set(step)
      return { step: this.#firstRun.step }
    })

  activity: PeerOverview['activity'] = ({ most = 100, verbose = false, ...options } = {}) =>
    this.#deps.operations.stream(options, (signal) =>
      failingAtEnd(options, (onGap) => this.#happenings({ most, isVerbose: verbose, onGap, signal })),
    )

  search: PeerOverview['search'] = (words, { most = 200, ...options } = {}) =>
    this.#deps.operations.stream(options, (signal) => {
      const matches = failingAtEnd(options, (onGap) => this.#matches(finder(words), { onGap, signal }))
      return takeFirst(most, matches)
    })

  space: PeerOverview['space'] = (options = {}) => this.#deps.operations.stream(options, () => this.#spaceHistory())

  settings: PeerOverview['settings'] = (options = {}) => {
    const { home, store, config, fromEnvironment, operations } = this.#deps

    return operations.stream(options, async function* () {
      const inForce = config()
      const stored = withDiskDefaults(await readSettings(home), store.disks)
      yield* describeSettings(inForce, stored, fromEnvironment)
    })
  }

  /** Samples of the store's disk usage, oldest first. */
  get spaceSamples(): readonly Sample[] {
    return this.#space.samples
  }

  status(): string {
    return 'notes when machines come and go, and how full this peer is'
  }

  async step(): Promise<StepResult> {
    const members = this.#deps.online()?.components.members
    if (members?.standing === 'member') await this.#machines.observe(members.members())

    if (this.#space.isDue(this.#deps.clock.nowMs())) await this.#space.note(await this.#sample())
    await this.#firstRun.noteUse()

    return whileActive(operationTimes.overviewPollMs)
  }

  /** True if this peer has content or other members, or has a setup that the first-run guide does not cover. */
  #isInUse(): boolean {
    const { config, store, online } = this.#deps
    const { components, folders } = online() ?? {}

    const hasPeers = config().bootstrap.length > 0 || (components?.members.members().length ?? 0) > 1
    const hasNames = Iterator.from(components?.records.local() ?? []).some(({ key }) => key.startsWith('name/'))
    const hasFolders = Boolean(folders?.all().length)
    const hasContent = store.stats().pins > 0 || hasFolders || hasNames || store.hasLostCatalog
    const isNonMember = components !== undefined && components.members.standing !== 'member'

    return hasPeers || hasContent || isNonMember
  }

  async #sample() {
    const { clock, home, store } = this.#deps
    const { freeBytes } = await blockSpace({ home, store })
    return { atMs: Math.max(0, Math.round(clock.nowMs())), usedBytes: store.stats().bytes, freeBytes }
  }

  /** The stored samples, and then the current usage. */
  async *#spaceHistory(): AsyncGenerator<SpaceSample> {
    const current = await this.#sample()
    const quotaBytes = Math.max(0, this.#deps.config().capacity - current.usedBytes)

    yield* this.#space.samples.map(shownSample)
    yield { ...shownSample(current), available: Math.min(quotaBytes, current.freeBytes) }
  }

  async *#happenings({ most, isVerbose, onGap, signal }: ActivityQuery): AsyncGenerator<Happening> {
    const online = this.#deps.online()
    const nameOf = (peer: PeerId) => online?.machines.names.get(peer) ?? peer
    const copyEvents = (subjectOf: (id: string) => Subject): Happening[] =>
      copyHappenings(this.#deps.store.pins.log.entries(), { self: online?.components.members.self, nameOf, subjectOf })

    if (await isStorageHome(this.#deps)) {
      if (isVerbose) yield* copyEvents(unnamedSubject).slice(0, most)
      return
    }

    const ofMachines = this.#machines.events.map((event) => ofMachine(event, nameOf))
    const ofFolders = await folderHappenings(online)
    const { ofPins, pinLabels } = await this.#pinHappenings(online, nameOf, { isVerbose, onGap, signal })
    const ofCopies = isVerbose ? copyEvents(await namedSubjects(online?.folders, pinLabels, { signal })) : []

    const happenings = [...ofMachines, ...ofFolders, ...ofPins, ...ofCopies]
    yield* happenings.sort(newestFirst).slice(0, most)
  }

  /** The additions and removals of pins. With `isVerbose`, also all their labels, to name them in other events. */
  async #pinHappenings(
    online: Online | undefined,
    nameOf: (peer: PeerId) => string,
    { isVerbose, onGap, signal }: Omit<ActivityQuery, 'most'>,
  ) {
    // Skip the pins of open folders, whose changes are listed file by file.
    const folderNames = new Set(online?.folders?.all().map(({ options }) => options.name))
    const isOfFolder = ({ label }: PinInfo) => folderNames.has(label ?? '')
    const pinLabels: Pick<PinInfo, 'cid' | 'label'>[] = []

    // `untilGap` ends a listing at the first part that cannot be read, and reports that to `onGap`.
    const addedPins: Kept[] = []
    for await (const pin of untilGap(this.#deps.pins({ signal }), onGap)) {
      const addedPin = !isOfFolder(pin) && keptOf(pin)
      if (addedPin) addedPins.push(addedPin)
      if (isVerbose) pinLabels.push({ cid: pin.cid, label: pin.label })
    }
    const ofPins: Happening[] = [...pinAddedEntries(addedPins, nameOf)]

    for await (const pin of untilGap(this.#deps.pins({ signal, removed: true }), onGap)) {
      const removal = !isOfFolder(pin) && pinRemovedEntry(pin)
      if (removal) ofPins.push(removal)
      if (isVerbose) pinLabels.push({ cid: pin.cid, label: pin.label })
    }

    return { ofPins, pinLabels }
  }

  async *#matches(matches: (text: string) => boolean, { onGap, signal }: Gathering): AsyncGenerator<Match> {
    const online = this.#deps.online()

    for (const { options, state, completeness } of online?.folders?.all() ?? []) {
      const incompleteError = await completeness.promptDoubt(signal)
      if (incompleteError) onGap(incompleteError)

      const { name } = options
      const root = state.state.top?.unixfsRoot
      const size = state.state.top?.bytes ?? null
      if (matches(name)) yield { kind: 'folder', name, ref: name, folder: name, path: '', size }
      if (root) yield* matchesInFolder(state.reader, { name, root }, matches, { signal })
    }

    if (online?.components.members.standing === 'member') {
      const names = online.components.names.list('', { r: 'one', partial: false, signal })
      for await (const { name } of untilGap(names, onGap)) {
        if (matches(name)) yield { kind: 'name', name, ref: name, size: null }
      }
    }

    for await (const { cid, label, size } of untilGap(this.#deps.pins({ signal }), onGap)) {
      if (label !== undefined && matches(label)) yield { kind: 'content', name: label, ref: cid, size }
    }
  }
}

/** The latest changes in the folders that are open here. */
async function folderHappenings(online: Online | undefined): Promise<Happening[]> {
  const most = operationLimits.activityChangesRead
  const happenings: Happening[] = []

  for (const { options, state } of online?.folders?.all() ?? []) {
    const changes = await changesIn(state.nodes, state.state.top, { most })
    happenings.push(...inFolder(options.name, changes, { isAll: changes.length < most }))
  }

  return happenings
}

function newestFirst(a: Happening, b: Happening): number {
  if (a.at === b.at) return 0
  return a.at < b.at ? 1 : -1
}

interface Gathering {
  /** Called with the reason why one source may be incomplete. */
  onGap: (error: unknown) => void
  signal: AbortSignal
}

type ActivityQuery = Gathering & { most: number; isVerbose: boolean }

/** Yields what all sources have. Then throws if one of them may be incomplete, unless `partial` is set. */
async function* failingAtEnd<T>(
  { partial }: { partial?: boolean | undefined },
  gather: (onGap: Gathering['onGap']) => AsyncIterable<T>,
): AsyncGenerator<T> {
  const gaps: unknown[] = []
  yield* gather((gap) => gaps.push(gap))
  if (gaps.length > 0 && !partial) throw gaps[0]
}

function shownSample({ atMs, usedBytes, freeBytes }: Sample): SpaceSample {
  return { at: new Date(atMs).toISOString(), used: usedBytes, free: freeBytes }
}

async function* takeFirst<T>(most: number, all: AsyncIterable<T>): AsyncGenerator<T> {
  let count = 0

  for await (const item of all) {
    yield item

    count++
    if (count >= most) return
  }
}
