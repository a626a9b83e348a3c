// Turns the changes of the list of problems into alerts, and stores what has been announced and what waits to be sent,
// so that a restart does not announce a problem again or lose queued alerts. An incident is the alert state of one
// problem. Each channel, the URL and the desktop, has an outbox that queues and sends its alerts.
//
// An incident has the ID of its problem. An alert has a random ID of its own, which the alert that resolves it repeats.
import type { AlertsTested } from '../../../api/alerts.ts'
import type { Peer } from '../../../api/operations.ts'
import type { CheckResult } from '../../../api/peer.ts'
import type { Worker } from '../../../base/worker.ts'
import { sha256 } from '../../../core/block.ts'
import type { PeerId } from '../../../core/peer.ts'
import { failedCheck } from '../../ground/check-results.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { Config } from '../../home/config.ts'
import type { MachineNames } from '../../node/machines.ts'
import type { Alert, Delivered } from '../../node/observer.ts'
import type { OnlineDeps } from '../../node/online.ts'
import { jobProblemId } from '../problems/jobs.ts'
import { alertLimits, problemLimits, soon } from '../problems/limits.ts'
import { forOutside, type Problem } from '../problems/problem.ts'
import { StoredRow } from '../problems/stored.ts'
import { type ChannelTest, testChannel } from './channel-test.ts'
import { type AlertSubject, beginAlertFor, endAlertFor, newStamp } from './compose.ts'
import { Heartbeat } from './heartbeat.ts'
import { type Incident, type Moment, nextStep, type Step } from './incidents.ts'
import { Outbox } from './outbox.ts'
import { formatOfUrl } from './requests.ts'
import { type StoredState, stateEncoding } from './stored-alerts.ts'

interface AlertsDeps extends Pick<OnlineDeps, 'store' | 'clock' | 'random' | 'log' | 'environment'> {
  config: () => Config
  names: () => MachineNames
  operations: Operations
}

/**
 * Problems of these kinds are announced without the usual hold time, because most of them have already lasted a while
 * when they are first listed.
 */
const slowKinds: readonly Problem['kind'][] = ['absent', 'isolated', 'copies', 'lost']

/** Such a problem, of any member, must not stop the heartbeats: only one that succeeds can end it. */
function isAboutHeartbeat({ id }: Problem): boolean {
  return id.endsWith(jobProblemId('alerts.heartbeat'))
}

export class Alerts {
  readonly workers: readonly Worker[]
  readonly #deps: AlertsDeps
  readonly #row: StoredRow<StoredState>
  /** The alert state of each problem, by problem ID. `alert` is the one that announced the problem. */
  readonly #incidents = new Map<string, Incident & { alert?: Alert | undefined }>()
  readonly #urlOutbox: Outbox
  readonly #desktopOutbox: Outbox
  readonly #heartbeat: Heartbeat
  /** A hash of the URL to which the open incidents have been sent; empty if no URL is set. */
  #urlHash: string
  /** True while there is no problem. Heartbeats are sent only then. */
  #isWell = false

  constructor(deps: AlertsDeps) {
    this.#deps = deps
    this.#row = new StoredRow(deps, 'alerts', stateEncoding)

    const { incidents = [], url = [], desktop = [], target: urlHash = '' } = this.#row.read() ?? {}
    const sinceMs = deps.clock.monotonicMs()
    for (const { id, isOpen, repeats, alert } of incidents) {
      this.#incidents.set(id, { state: isOpen ? 'open' : 'closed', sinceMs, repeats, alert })
    }
    this.#urlHash = urlHash

    const { clock, log, environment, config } = deps
    const shared = { clock, log, isCurrent: (alert: Alert) => this.#isWorthRepeating(alert), save: () => this.#save() }
    this.#urlOutbox = new Outbox({ ...shared, send: (alert, signal) => this.#post(alert, signal) }, 'url', url)
    this.#desktopOutbox = new Outbox(
      { ...shared, send: (alert, signal) => this.#notify(alert, signal) },
      'desktop',
      desktop,
    )
    this.#heartbeat = new Heartbeat({ clock, log, environment, config, isWell: () => this.#isWell })
    this.workers = [this.#urlOutbox, this.#desktopOutbox, this.#heartbeat]
  }

  /** Called when the settings may have changed. */
  wake(): void {
    this.#heartbeat.wake()
  }

  /**
   * Queues alerts for problems that have begun or ended. `isComplete` is false while `problems` may still lack some, as
   * after a start. Returns the delay after which it must be called again.
   */
  async update(
    problems: readonly Problem[],
    { isComplete, self }: { isComplete: boolean; self: PeerId | undefined },
  ): Promise<number> {
    const { clock, config } = this.#deps
    // The hold time is how long a problem must last before it is announced. `soon` caps it at `alerts.after`.
    const moment = { nowMs: clock.monotonicMs(), holdMs: soon(alertLimits.holdMs, config()), isComplete }
    const problemsById = new Map(problems.map((problem) => [problem.id, problem]))
    let isChanged = this.#followUrlChange()
    let nextMs = Number.POSITIVE_INFINITY

    for (const id of new Set([...this.#incidents.keys(), ...problemsById.keys()])) {
      const { event, dueMs } = this.#advanceIncident(id, problemsById.get(id), moment, self)
      if (event) isChanged = true
      if (dueMs !== undefined) nextMs = Math.min(nextMs, dueMs)
    }

    const wasWell = this.#isWell
    // An empty list that is incomplete does not show that the announced problems are gone.
    this.#isWell = problems.every(isAboutHeartbeat) && (isComplete || this.#openAlerts().length === 0)
    if (this.#isWell && !wasWell) this.#heartbeat.wake()

    if (isChanged) await this.#flush()
    return nextMs - clock.monotonicMs()
  }

  /** Moves an incident to its next state, and queues its alert if one is due. `problem` is unset if it is gone. */
  #advanceIncident(id: string, problem: Problem | undefined, moment: Moment, self: PeerId | undefined): Step {
    const previous = this.#incidents.get(id)
    const listedProblem = problem ? { hasWaited: slowKinds.includes(problem.kind) } : undefined
    const step = nextStep(previous, listedProblem, moment)

    // Only a listed problem can begin, and only an incident that was announced can end. So both events have an alert.
    const alert = step.event === 'begin' ? beginAlertFor(this.#deps, forOutside(problem!), self) : previous?.alert
    if (step.incident) this.#incidents.set(id, { ...step.incident, alert })
    else this.#incidents.delete(id)

    if (step.event === 'begin') this.#send(alert!)
    if (step.event === 'end') this.#send(endAlertFor(this.#deps, alert!))
    return step
  }

  /** Sends alerts for one-time events, which are never resolved. Their text already names the machine. */
  async announce(events: readonly AlertSubject[]): Promise<void> {
    this.#followUrlChange()
    for (const event of events) this.#send(beginAlertFor(this.#deps, event, undefined))
    await this.#flush()
  }

  #send(alert: Alert): void {
    const { config, log } = this.#deps
    if (alert.event === 'begin' && alert.kind !== 'joined') log.warn(alert.message)
    else log.info(alert.message)

    if (config()['alerts.url'] !== '') this.#urlOutbox.add(alert)
    if (config()['alerts.desktop']) this.#desktopOutbox.add(alert)
  }

  async #flush(): Promise<void> {
    await this.#save()
    for (const outbox of [this.#urlOutbox, this.#desktopOutbox]) outbox.wake()
  }

  /** The `doctor` checks that report failing requests to `alerts.url` and `alerts.heartbeat`. */
  checks(problems: readonly Problem[]): CheckResult[] {
    const setbacks = [...this.#urlOutbox.setbacks(), ...this.#heartbeat.setbacks()]
    const unlisted = setbacks.filter(({ subject }) => !problems.some(({ id }) => id === jobProblemId(subject)))
    return unlisted.map(({ what, mend }) => failedCheck('alerts', what, mend))
  }

  readonly test: Peer['alerts']['test'] = (options = {}) =>
    this.#deps.operations.run(options, (signal) => this.#test(signal))

  async #test(signal: AbortSignal): Promise<AlertsTested> {
    const { clock, config, environment } = this.#deps
    const { name, 'alerts.url': url, 'alerts.heartbeat': heartbeat, 'alerts.desktop': desktop } = config()
    const texts = { title: `Test alert from ${name}`, message: `Alerts from potluck on ${name} arrive here.` }
    const alert: Alert = { event: 'test', kind: 'test', ...newStamp(this.#deps), ...texts, machine: name }

    const tests: ChannelTest[] = [
      { channel: 'url', isOn: url !== '', send: (signal) => this.#post(alert, signal) },
      {
        channel: 'heartbeat',
        isOn: heartbeat !== '',
        send: (signal) => environment.alerts.heartbeat(heartbeat, { signal }),
      },
      { channel: 'desktop', isOn: desktop, send: (signal) => this.#notify(alert, signal) },
    ]
    const channels = await Promise.all(tests.map((test) => testChannel(clock, test, signal)))
    signal.throwIfAborted()

    // The URL works again, so the alerts that wait for it need not wait for their next retry.
    const doesUrlWork = channels.some(({ channel, state }) => channel === 'url' && state === 'sent')
    if (doesUrlWork) this.#urlOutbox.wake()
    return { channels }
  }

  /**
   * An alert that nobody has seen is repeated while its problem lasts. Events about recovery kits are never resolved,
   * and are repeated for as long as `status` shows them.
   */
  #isWorthRepeating({ event, id, kind, at }: Alert): boolean {
    const isRecentKitEvent = kind === 'kit' && this.#deps.clock.nowMs() - Date.parse(at) < problemLimits.noticeMs
    if (event !== 'begin') return false

    return isRecentKitEvent || this.#openAlerts().some((open) => open.id === id)
  }

  #openAlerts(): Alert[] {
    return [...this.#incidents.values()].filter(isOpen).flatMap(({ alert }) => alert ?? [])
  }

  /** If `alerts.url` has changed, queues the open incidents for the new URL and returns true. */
  #followUrlChange(): boolean {
    const url = this.#deps.config()['alerts.url']
    const urlHash = url && Buffer.from(sha256(Buffer.from(url))).toString('hex')
    if (urlHash === this.#urlHash) return false

    this.#urlHash = urlHash
    const { waiting } = this.#urlOutbox
    const unsent = this.#openAlerts().filter(({ id }) => !waiting.some((queued) => queued.id === id))
    this.#urlOutbox.reset(url === '' ? [] : [...waiting, ...unsent])
    return true
  }

  async #post(alert: Alert, signal: AbortSignal): Promise<void> {
    const { 'alerts.url': url, 'alerts.format': chosen } = this.#deps.config()
    if (url === '') return
    const format = chosen === 'auto' ? formatOfUrl(url) : chosen
    await this.#deps.environment.alerts.post(url, alert, { format, signal })
  }

  async #notify(alert: Alert, signal: AbortSignal): Promise<Delivered> {
    const { config, environment } = this.#deps
    if (!config()['alerts.desktop']) return 'unavailable'

    return await environment.alerts.notify(alert, { signal })
  }

  #save(): Promise<void> {
    const incidents = []
    for (const [id, incident] of this.#incidents) {
      const { repeats, alert } = incident
      if (alert) incidents.push({ id, isOpen: isOpen(incident), repeats, alert })
    }

    const waiting = { url: this.#urlOutbox.waiting, desktop: this.#desktopOutbox.waiting }
    return this.#row.write({ incidents, ...waiting, target: this.#urlHash } as StoredState)
  }
}

/** True if the problem was announced and is not resolved yet. `clearing`: it is gone, but not for long enough. */
const isOpen = ({ state }: Incident): boolean => state === 'open' || state === 'clearing'
