// Works through the queued public copies, several at a time: it completes those that are published, and releases the
// others. Copies that have met an obstacle are tried again in turn, a few at a time however many there are.
import * as commands from '../../../advice/commands.ts'
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { handledElsewhere, isLocalFailure } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import type { Setback } from '../../../base/setbacks.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import { type CopyRow, type CopyTable, type Obstacle, rootOf } from './copy-table.ts'
import type { ServedCopies } from './served-copy.ts'

export const untilWoken: StepResult = { next: 'later', delayMs: Number.POSITIVE_INFINITY }

/** Concurrent attempts. There are several, so that they share commits and an unavailable DAG does not delay the rest. */
const attemptsMax = 16
/** The pause after a step, in which results and changes gather for one commit. */
const restMs = 20
const retryPauses = { firstMs: 1_000, mostMs: 60_000 }

interface CopyWorkerDeps {
  table: CopyTable
  copies: Pick<ServedCopies, 'complete' | 'hide' | 'release'>
  clock: Clock
  log: Log
}

interface Attempt {
  isPublished: boolean
  /** The copy has been queued again meanwhile, so the result is not recorded. */
  isOutdated: boolean
  controller: AbortController
}

export class CopyWorker extends WakeableWorker implements AsyncDisposable {
  readonly name = 'storing published content'
  readonly #deps: CopyWorkerDeps
  readonly #attempts = new Map<string, Attempt & { ended: Promise<void> }>()
  /** For each kind of obstacle, the last copy that was tried again. */
  readonly #lastRetried = new Map<Obstacle['kind'], string | undefined>()
  #retriesInVain = 0
  #retriedMs = Number.NEGATIVE_INFINITY

  constructor(deps: CopyWorkerDeps) {
    super()
    this.#deps = deps
    deps.table.onQueued = (id) => this.#noteQueued(id)
  }

  status(): string {
    return `copies in progress: ${this.#attempts.size}`
  }

  restMs(): number {
    return restMs
  }

  setbacks(): Setback[] {
    return this.#deps.table.obstacles().flatMap((obstacle) => setbackOf(obstacle) ?? [])
  }

  async step(): Promise<StepResult> {
    const { table } = this.#deps
    await table.flush()

    for (const id of table.queued(2 * attemptsMax)) {
      const row = table.get(id)
      const mayBegin = this.#attempts.size < attemptsMax && !this.#attempts.has(id)
      if (row?.isQueued && mayBegin) this.#begin(id, row)
    }

    return this.#retryIfDue()
  }

  /** Stop the worker first. */
  async [Symbol.asyncDispose](): Promise<void> {
    const attempts = [...this.#attempts.values()]
    for (const { controller } of attempts) controller.abort(new Error('published content is no longer served here'))
    await Promise.all(attempts.map(({ ended }) => ended))
  }

  #noteQueued(id: string): void {
    const { table, copies } = this.#deps
    const row = table.get(id)
    // `release` hides the copy again, and reports a failure.
    if (row && !row.isPublished) copies.hide(rootOf(row)).catch(handledElsewhere)

    this.wake()
    const attempt = this.#attempts.get(id)
    if (!attempt) return

    attempt.isOutdated = true
    if (attempt.isPublished !== table.isPublished(id)) attempt.controller.abort(new Error(`${id} has changed`))
  }

  #begin(id: string, row: CopyRow): void {
    const { copies, table, log } = this.#deps
    const controller = new AbortController()
    const { signal } = controller

    const finish = (obstacle: Obstacle | undefined): void => {
      const { isOutdated } = this.#attempts.get(id)!
      this.#attempts.delete(id)
      this.wake()
      if (isOutdated || signal.aborted) return

      table.finish(id, obstacle)
      if (obstacle) log.debug(`${this.name}: ${row.cid}: ${obstacle.why}`)
      // What helped this copy may help the others.
      else if (row.obstacle) this.#retriesInVain = 0
    }

    const work = row.isPublished ? copies.complete(rootOf(row), signal) : copies.release(rootOf(row), signal)
    const ended = work.catch(obstacleOf).then(finish)
    this.#attempts.set(id, { isPublished: row.isPublished, isOutdated: false, controller, ended })
  }

  #retryIfDue(): StepResult {
    const { table, clock } = this.#deps
    const kinds = table.obstacles().map(({ kind }) => kind)
    if (kinds.length === 0) {
      this.#retriesInVain = 0
      return untilWoken
    }

    const delayMs = this.#retriedMs + backOffMs(this.#retriesInVain, retryPauses) - clock.monotonicMs()
    if (delayMs > 0) return whileActive(delayMs, { unless: kinds.some((kind) => kind !== 'needed') })

    for (const kind of kinds) {
      const ids = table.obstructed(kind, { after: this.#lastRetried.get(kind), limit: attemptsMax })
      // After the last ones, begin again with the first.
      this.#lastRetried.set(kind, ids.at(attemptsMax - 1))
      for (const id of ids) if (!table.get(id)?.isQueued) table.recheck(id)
    }

    this.#retriedMs = clock.monotonicMs()
    this.#retriesInVain++
    return { next: 'now' }
  }
}

function obstacleOf(error: unknown): Obstacle {
  const why = sentenceOf(error)
  if (codeOf(error) === 'NO_ROOM' || codeOf(error) === 'DISK_FULL') return { kind: 'room', why }
  return { kind: isLocalFailure(error) ? 'local' : 'network', why }
}

function setbackOf({ kind, why, cid }: Obstacle & { cid: string }): Setback | undefined {
  if (kind === 'needed') return undefined

  const subject = `public-copies/${kind}`
  if (kind === 'room')
    return {
      subject,
      what: `this member does not serve all published content, such as ${cid}: ${why}`,
      mend: `free some disk space, raise '${commands.config('capacity')}', or end publications with '${commands.unpublish('CID')}'`,
      summary: 'there is no room for all published content',
      cause: 'local',
    }

  return {
    subject,
    what: `the copy of the published content ${cid} cannot be updated: ${why}`,
    mend: `it is retried automatically; '${commands.publishList()}' shows what is not served`,
    summary: 'a copy of published content cannot be updated',
    cause: kind,
  }
}
