// Polls the checks of one call of `wait`. A check is repeated until it returns no reasons to wait, or until it is
// *blocked*: waiting longer would not help. The reasons of a blocked check are kept for the final error.
import type { WaitOptions, WaitReason } from '../../../api/wait.ts'
import { abortable } from '../../../base/abort.ts'
import { backOffMs } from '../../../base/backoff.ts'
import { sleep } from '../../../base/clock.ts'
import { NodeError, UnsettledError } from '../../home/errors.ts'
import type { Online } from '../../node/online.ts'
import { decide, type FirstSeen, failureOf } from './decide.ts'
import type { WaitDeps } from './deps.ts'
import { waitLimits } from './limits.ts'
import { reasonText } from './text.ts'

/** Returns the reasons to go on waiting; none if its work is done. It may report its progress to `onStep`. */
export type Check = (onStep: (reason: WaitReason) => void) => Promise<WaitReason[]>
type Subject = Pick<WaitReason, 'folder'>

export class Checks {
  readonly #deps: Pick<WaitDeps, 'clock' | 'needOnline'>
  readonly #online: Online
  readonly #signal: AbortSignal
  readonly #onProgress: WaitOptions['onProgress']
  /** The latest reasons of each check that is running or blocked. */
  readonly #reasonsByCheck = new Map<Check, WaitReason[]>()

  constructor(
    deps: Pick<WaitDeps, 'clock' | 'needOnline'>,
    online: Online,
    signal: AbortSignal,
    onProgress: WaitOptions['onProgress'],
  ) {
    this.#deps = deps
    this.#online = online
    this.#signal = signal
    this.#onProgress = onProgress
  }

  get found(): WaitReason[] {
    return [...this.#reasonsByCheck.values()].flat()
  }

  /** Never empty. */
  get reasons(): WaitReason[] {
    const { found } = this
    return found.length > 0 ? found : [{ kind: 'asking' }]
  }

  /** Read this only while no check is being polled: the checks that still have reasons are then the blocked ones. */
  get isAnyBlocked(): boolean {
    return this.#reasonsByCheck.size > 0
  }

  /** Repeats a check until it is done or blocked. `subject` is added to its reasons. */
  async poll(check: Check, subject: Subject = {}): Promise<void> {
    const { clock } = this.#deps
    let firstSeen: FirstSeen = new Map()

    for (let round = 1; ; round++) {
      // Show steps only in the first round. After that, the obstacle from the last round is more informative.
      const onStep = (reason: WaitReason): void => {
        if (round === 1) this.#report(check, [reason], subject)
      }
      const reasons = await abortable(check(onStep), this.#signal).catch((error: unknown) => {
        this.#signal.throwIfAborted()
        return [failureOf(error)]
      })

      if (this.#deps.needOnline() !== this.#online)
        throw new NodeError('STOPPING', 'this peer has joined or left a cluster meanwhile', { retryable: true })

      const decision = decide(reasons, firstSeen, clock.monotonicMs())
      if (decision.outcome === 'done') {
        this.#reasonsByCheck.delete(check)
        return
      }

      this.#report(check, reasons, subject)
      if (decision.outcome === 'blocked') return

      firstSeen = decision.firstSeen
      await sleep(clock, backOffMs(round, waitLimits.poll), this.#signal)
    }
  }

  /** Stores the latest reasons of a check, and reports the first reason of all as progress. */
  #report(check: Check, reasons: readonly WaitReason[], subject: Subject): void {
    const shown = reasons.slice(0, waitLimits.reasonsMax).map((reason) => ({ ...reason, ...subject }))
    this.#reasonsByCheck.set(check, shown)

    if (this.#signal.aborted) return
    this.#onProgress?.({ phase: 'waiting', done: 0, unit: 'files', note: reasonText(this.reasons[0]!) })
  }
}

export function unsettled(headline: string, all: readonly WaitReason[]): UnsettledError {
  const reasons = all.slice(0, waitLimits.reasonsMax)
  const lines = reasons.map(reasonText)
  const separator = lines.length > 1 ? '\n  ' : ' '

  return new UnsettledError(`${headline}:${separator}${lines.join(separator)}`, reasons)
}
