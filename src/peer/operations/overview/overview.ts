// The overview operations: activity, space usage, pins, search, settings and risk. Most results are derived from
// existing data; a worker records the rest, which is machine events and samples of disk usage.

import type { PeerOverview } from '../../../api/operations.ts'
import type { SpaceSample } from '../../../api/overview.ts'
import type { RiskReport } from '../../../api/risk.ts'
import type { Abortable } from '../../../base/abort.ts'
import { type StepResult, type Worker, whileActive } from '../../../base/worker.ts'
import { blockSpace } from '../../../content/store/disk-space.ts'
import { zoneNamed } from '../../findings/subject.ts'
import { operationTimes } from '../../ground/limits.ts'
import { usableOperations } from '../../ground/role-guard.ts'
import { type RiskQuestion, riskReport } from '../../health/risk/risk.ts'
import { type Sample, SpaceLog } from '../../health/space-log.ts'
import { readSettings } from '../../home/config.ts'
import { withDiskDefaults } from '../../home/config-disks.ts'
import { learnMachines } from '../../node/catch-up.ts'
import { kindOfPeer, leftMachines } from '../../node/membership.ts'
import { listActivity } from './activity-list.ts'
import { contentPage, pageOfCid } from './content-page.ts'
import { FirstRun } from './first-run.ts'
import { IncompleteSources, takeFirst } from './gathering.ts'
import { MachineLog } from './machine-log.ts'
import type { OverviewDeps } from './overview-deps.ts'
import { PinIndexKeeper } from './pin-feeds.ts'
import { wordMatcher } from './search.ts'
import { searchAll } from './search-all.ts'
import { describeSettings, hasEffect } from './settings.ts'

export class Overview implements PeerOverview, Worker {
  readonly name = 'overview'
  readonly #deps: OverviewDeps
  readonly #machines: MachineLog
  readonly #space: SpaceLog
  readonly #firstRun: FirstRun
  readonly #pins: PinIndexKeeper

  constructor(deps: OverviewDeps) {
    this.#deps = deps
    const table = deps.store.table('overview')
    this.#machines = new MachineLog(table, deps.clock)
    this.#space = new SpaceLog(table)
    this.#pins = new PinIndexKeeper(deps)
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
      const report = await this.report({ machine: undefined, zone, isPartOfZoneReport: true, signal })

      // If this machine does not consider itself in the zone, it has not scanned its disks, and cannot rule out a loss.
      const isThisMachineInZone = report.self
      if (!isThisMachineInZone) return true

      // Ignore findings about who can read private folders, because the asking machine knows that itself.
      const isAboutReaders = ({ kind, severity }: RiskReport['findings'][number]): boolean =>
        severity === 'access' || kind === 'soleReader'
      return !report.findings.every(isAboutReaders)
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

  usable: PeerOverview['usable'] = (options = {}) =>
    this.#deps.operations.run(options, async () => {
      const online = this.#deps.needOnline()
      return { operations: usableOperations(online), ...kindOfPeer(online.components) }
    })

  activity: PeerOverview['activity'] = ({ most = 100, verbose = false, ...options } = {}) =>
    this.#deps.operations.stream(options, (signal) => {
      const incomplete = new IncompleteSources(options)
      const query = { most, isVerbose: verbose, onIncomplete: incomplete.add, signal }
      return incomplete.throwAfter(listActivity(this.#deps, this.#machines, query))
    })

  search: PeerOverview['search'] = (words, { most = 200, ...options } = {}) =>
    this.#deps.operations.stream(options, (signal) => {
      const incomplete = new IncompleteSources(options)
      const matches = searchAll(this.#deps, wordMatcher(words), { onIncomplete: incomplete.add, signal })
      return takeFirst(most, incomplete.throwAfter(matches))
    })

  content: PeerOverview['content'] = ({ words = '', cid, after, most = 50, removed = false, ...options } = {}) =>
    this.#deps.operations.run(options, (signal) =>
      cid === undefined
        ? contentPage(this.#deps, this.#pins, { words, after, most, removed, signal })
        : pageOfCid(this.#deps, cid, signal),
    )

  space: PeerOverview['space'] = (options = {}) => this.#deps.operations.stream(options, () => this.#spaceHistory())

  settings: PeerOverview['settings'] = (options = {}) => {
    const { home, store, config, fromEnvironment, operations, online } = this.#deps

    return operations.stream(options, async function* () {
      const inForce = config()
      const stored = withDiskDefaults(await readSettings(home), store.disks)
      const components = online()?.components

      for (const setting of describeSettings(inForce, stored, fromEnvironment)) {
        const isUnused = components && !hasEffect(setting.key, kindOfPeer(components))
        yield isUnused ? { ...setting, unused: true } : setting
      }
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
    const components = this.#deps.online()?.components
    if (components?.members.standing === 'member') {
      const left = leftMachines(components).map((peer) => ({ peer, state: 'left', liveness: 'dead' }) as const)
      await this.#machines.observe([...components.members.members(), ...left])
    }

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
    return { atMs: Math.max(0, Math.round(clock.nowMs())), usedBytes: store.usage().bytes, freeBytes }
  }

  /** The stored samples, and then the current usage. */
  async *#spaceHistory(): AsyncGenerator<SpaceSample> {
    const current = await this.#sample()
    const quotaBytes = Math.max(0, this.#deps.config().capacity - current.usedBytes)

    yield* this.#space.samples.map(shownSample)
    yield { ...shownSample(current), available: Math.min(quotaBytes, current.freeBytes) }
  }
}

function shownSample({ atMs, usedBytes, freeBytes }: Sample): SpaceSample {
  return { at: new Date(atMs).toISOString(), used: usedBytes, free: freeBytes }
}
