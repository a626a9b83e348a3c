// The life cycle of this member's server for published content, which follows the settings and the machine's role, and
// of what an open peer shows at its public gateway. A peer that neither publishes nor serves runs no worker and
// registers no protocol.
import { logged } from '../../../base/failures.ts'
import type { Scope } from '../../../base/scope.ts'
import { Turns } from '../../../base/turns.ts'
import { may } from '../../../core/rights.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import type { OnlineLifecycle } from '../../node/online-lifecycle.ts'
import type { PublicNames } from '../ipns/public-names.ts'
import { pinnedContent } from './pinned-content.ts'
import type { PublicPinDeps } from './pinning.ts'
import { PublishedReading, type ShownContent } from './published-reading.ts'
import type { Question, Report } from './reports.ts'
import { hasPublicCopies } from './served-copy.ts'
import { PublicServer } from './server.ts'
import { ServingReports } from './serving-reports.ts'

/** What the listener of `public.gateway` needs from a peer. */
export interface PublicGatewaySource {
  reading: PublishedReading
  /** Reports the listener's URL to the members, until the returned function is called. */
  listensAt(url: string): () => void
  /** Why this machine can serve no published content, whatever is published. */
  whyEmpty(): string | undefined
}

export interface ServingDeps
  extends Pick<OnlineDeps, 'home' | 'store' | 'linksOf' | 'clock' | 'random' | 'log' | 'activity'>,
    Omit<PublicPinDeps, 'store'> {
  operations: Operations
  lifecycle: OnlineLifecycle
  publicNames: Pick<PublicNames, 'announceIn' | 'recordOf'>
  reading: Pick<Reading, 'dnslinks' | 'run' | 'takedowns'>
}

export class Serving {
  readonly gateway: PublicGatewaySource
  readonly reports: ServingReports
  readonly #deps: ServingDeps
  /** A server must have closed before the next one takes its port. */
  readonly #turns = new Turns()
  #server: PublicServer | undefined
  #pinned: ShownContent | undefined
  #gatewayUrl: string | undefined

  constructor(deps: ServingDeps) {
    this.#deps = deps
    this.reports = new ServingReports(deps, (question) => this.#answer(question))

    const shown = () => this.#pinned ?? this.#server
    const settled = () => this.#turns.run(async () => shown())
    this.gateway = {
      reading: new PublishedReading({ ...deps, shown, settled }),
      listensAt: (url) => {
        this.#gatewayUrl = url
        return () => {
          this.#gatewayUrl = undefined
        }
      },
      whyEmpty: () => whyNeverServing(deps.needOnline()),
    }
  }

  async start(scope: Scope): Promise<void> {
    scope.defer(() => this.#turns.run(() => this.#closeServer()))
    scope.defer(this.#deps.lifecycle.follow((online) => this.#attach(online)))
  }

  #answer({ cids, hasChanged, isUrgent }: Question): Promise<Report> {
    return this.#turns.run(async () => {
      if (hasChanged) this.#server?.readAgain(cids)
      if (isUrgent) for (const cid of cids) this.#server?.provideSoon(cid)

      return this.#server?.report(cids) ?? { kind: 'off' }
    })
  }

  /** Replaces the server whenever its settings or this machine's role change. The returned function ends that. */
  #attach(online: Online): () => void {
    const { lifecycle } = this.#deps
    const { members, ledger } = online.components
    let appliedSettings: string | undefined

    const update = (): void => {
      this.#server?.followScope()

      const { config } = lifecycle
      const isMember = members.standing === 'member'
      const isWanted = config['public.listen'].length > 0 || config['public.gateway'] !== ''
      const isServing = isWanted && isMember && may(ledger, members.self, 'writeRecords')
      const showsPins = online.components.servedContent.isOpen && config['public.gateway'] !== ''
      const addresses = [config['public.listen'], config['public.bootstrap'], config['public.announce']]
      // A text that changes exactly when the server must be replaced.
      const wantedSettings = JSON.stringify([isMember, isServing && addresses, showsPins])

      if (wantedSettings === appliedSettings) return
      appliedSettings = wantedSettings

      this.#inTurn(() => this.#replaceServer(online, { isMember, isServing, showsPins }))
    }

    const stops = [lifecycle.changes.add(update), members.onChange(update), ledger.onChange(update)]
    update()

    return () => {
      for (const stop of stops) stop()
      this.#inTurn(() => this.#closeServer())

      // Do not close it in a turn: closing waits for the answers, which are queued for their own turns.
      this.reports.close()
    }
  }

  /** A member that does not serve still gets a `PublicServer` while its store has public copies. */
  async #replaceServer(
    online: Online,
    { isMember, isServing, showsPins }: { isMember: boolean; isServing: boolean; showsPins: boolean },
  ): Promise<void> {
    const { lifecycle, store } = this.#deps
    await this.#closeServer()

    if (online !== lifecycle.online) return
    if (showsPins) this.#pinned = pinnedContent(online)
    if (!isMember) return
    if (!isServing && !hasPublicCopies(store)) return

    const serverDeps = { ...this.#deps, online, config: () => lifecycle.config, gateway: () => this.#gatewayUrl }
    this.#server = new PublicServer(serverDeps, { isServing })
    await this.reports.open(online)
  }

  #inTurn(change: () => Promise<void>): void {
    this.#turns.run(change).catch(logged(this.#deps.log, 'start or stop serving published content'))
  }

  async #closeServer(): Promise<void> {
    // `await using` disposes of it when this function ends.
    await using _server = this.#server
    this.#server = undefined
    this.#pinned = undefined
  }
}

function whyNeverServing(online: Online): string | undefined {
  if (online.components.servedContent.isOpen) return undefined

  const { members, ledger } = online.components
  if (members.standing !== 'member') return 'this machine is not a member of a cluster'

  return may(ledger, members.self, 'writeRecords') ? undefined : "a storage machine cannot read its cluster's content"
}
