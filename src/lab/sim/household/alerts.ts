// Compares a household's alerts with the injected failures. There must be no alert without a failure, no alert may be
// repeated during a failure, and all alerts must end when the failure is over. year.ts checks that each failure raises
// its alert.
import type { Alert } from '../../../peer/node/observer.ts'
import type { Peer } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'

export class AlertChecker {
  readonly #stage: Stage
  /** Active alerts, by machine and ID. */
  readonly #open = new Map<string, { peer: Peer; alert: Alert }>()
  /** The alerts raised during the current failure; undefined while there is no failure. */
  #begun: Set<string> | undefined

  constructor(stage: Stage) {
    this.#stage = stage
  }

  get isQuiet(): boolean {
    return this.#open.size === 0
  }

  receive(peer: Peer, alert: Alert): void {
    const { judged, history } = this.#stage
    const { event, id, title, message } = alert
    history.event(`${peer.name} alerts (${event}): ${message}`)
    if (event === 'end') return void this.#open.delete(`${peer.name} ${id}`)
    this.#open.set(`${peer.name} ${id}`, { peer, alert })
    const said = `${peer.name} raised the alert '${title}'`
    if (!this.#begun) return void judged.check('sleep raises no alert', false, said)
    judged.check('no alert is repeated', !this.#begun.has(said), said)
    this.#begun.add(said)
  }

  failureBegins(): void {
    this.#begun = new Set()
  }

  has(peer: Peer, kind: Alert['kind']): boolean {
    return this.#open.values().some((one) => one.peer === peer && one.alert.kind === kind)
  }

  failureEnds(): void {
    const [open] = this.#open.values()
    this.#stage.judged.check('alerts end', !open, `${open?.peer.name} still has the alert '${open?.alert.message}'`)
    this.#begun = undefined
  }
}
