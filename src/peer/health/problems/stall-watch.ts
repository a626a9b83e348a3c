// Notices the stalls in which no step of a worker fails: hints that stay although their members are online, and web
// links whose hub is gone.
import * as commands from '../../../advice/commands.ts'
import type { Setback } from '../../../base/setbacks.ts'
import { type StepResult, type Worker, whileActive } from '../../../base/worker.ts'
import { counted } from '../../../core/units.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import { LinkTable } from '../../sharing/links/link-table.ts'
import { isOwnHub } from '../../sharing/links/web.ts'
import { problemLimits } from './limits.ts'

interface StallDeps extends Pick<OnlineDeps, 'store' | 'clock'> {
  online: () => Online | undefined
}

export class StallWatch implements Worker {
  readonly name = 'looking for stalled work'
  readonly #deps: StallDeps
  #setbacks: Setback[] = []
  /** The hints at the last step; 0 if a member was offline then. */
  #hintCount = 0

  constructor(deps: StallDeps) {
    this.#deps = deps
  }

  status(): string {
    return `${counted(this.#setbacks.length, 'job makes', 'jobs make')} no progress`
  }

  setbacks(): Setback[] {
    return this.#setbacks
  }

  async step(): Promise<StepResult> {
    const online = this.#deps.online()
    this.#setbacks = online ? [...this.#stalledHints(online), ...this.#strandedLinks(online)] : []

    return whileActive(problemLimits.stallLookMs, { unless: this.#hintCount > 0 })
  }

  #stalledHints({ components }: Online): Setback[] {
    const { members, records } = components
    const areAllOnline = members.members().every(({ state, liveness }) => state === 'left' || liveness === 'alive')
    const vaultHints = components.vault()?.records.status().hints ?? 0

    const before = this.#hintCount
    this.#hintCount = areAllOnline ? records.status().hints + vaultHints : 0
    if (before === 0 || this.#hintCount < before) return []

    const summary = 'writes that a member has missed are not delivered to it, although it is online'
    const what = `${summary} (${this.#hintCount} are waiting)`
    const mend = `run '${commands.doctor()}' on the other members; a full disk there can be the cause`
    return [{ subject: 'hints', what, mend, summary, cause: 'network' }]
  }

  #strandedLinks(online: Online): Setback[] {
    const { store, clock } = this.#deps
    if (online.host.network.connected().some(({ peer }) => isOwnHub(online, peer))) return []

    const links = new LinkTable(store.table('links')).all()
    const stranded = links.filter(({ web, expiresMs = Number.POSITIVE_INFINITY }) => web && expiresMs > clock.nowMs())
    if (stranded.length === 0) return []

    const what = `${counted(stranded.length, 'web link')} cannot be opened, because no hub is connected`
    const mend = `check this machine's network and the hub; '${commands.linkLs()}' lists the links`
    return [{ subject: 'web links', what, mend, summary: what, cause: 'hub' }]
  }
}
