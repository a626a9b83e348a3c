// Compares a household's alerts with the injected failures. There must be no alert without a failure, no alert may be
// repeated during a failure, and all alerts must end when the failure is over. year.ts checks that each failure raises
// its alert.
import type { Alert } from '../../../peer/node/observer.ts'
import type { Peer } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'

export class AlertChecker {
  readonly #stage: Stage
  /** Active alerts, by machine and ID. */
  readonly #activeAlerts = new Map<string, { peer: Peer; alert: Alert }>()
  /** The joins that have been reported. They are no failures, and have no end. */
  readonly #joins = new Set<string>()
  /** The alerts raised during the current failure; undefined while there is no failure. */
  #raisedDuringFailure: Set<string> | undefined

  constructor(stage: Stage) {
    this.#stage = stage
  }

  get isQuiet(): boolean {
    return this.#activeAlerts.size === 0
  }

  receive(peer: Peer, alert: Alert): void {
    const { judged, history } = this.#stage
    const { event, id, title, message } = alert
    history.event(`${peer.name} alerts (${event}): ${message}`)

    const key = `${peer.name} ${id}`
    if (alert.kind === 'joined') {
      const join = `${peer.name} reported the join of ${alert.machine}`
      judged.check('no alert is repeated', !this.#joins.has(join), join)
      this.#joins.add(join)
      return
    }
    if (event === 'end') {
      this.#activeAlerts.delete(key)
      return
    }
    this.#activeAlerts.set(key, { peer, alert })

    const sentence = `${peer.name} raised the alert '${title}'`
    if (this.#raisedDuringFailure) {
      judged.check('no alert is repeated', !this.#raisedDuringFailure.has(sentence), sentence)
      this.#raisedDuringFailure.add(sentence)
    } else {
      judged.check('sleep raises no alert', false, sentence)
    }
  }

  failureBegins(): void {
    this.#raisedDuringFailure = new Set()
  }

  has(peer: Peer, kind: Alert['kind']): boolean {
    return this.#activeAlerts.values().some((active) => active.peer === peer && active.alert.kind === kind)
  }

  failureEnds(): void {
    const [active] = this.#activeAlerts.values()
    this.#stage.judged.check(
      'alerts end',
      !active,
      `${active?.peer.name} still has the alert '${active?.alert.message}'`,
    )
    this.#raisedDuringFailure = undefined
  }
}
