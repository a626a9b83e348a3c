// The requests of the Pinning Service API on this machine. Each is stored before it is acknowledged; a few at a time
// are fetched and pinned in the background, with retries. An access key sees its own requests; the API token sees all.
//
// A request starts as `queued`, and becomes `kept` once its content is pinned, or `failed`. Removing or replacing it
// makes it `removed`. It is deleted once its content has been released.
import * as commands from '../../advice/commands.ts'
import { backOffMs } from '../../base/backoff.ts'
import { sentenceOf } from '../../base/errors.ts'
import { eachOf } from '../../base/parallel.ts'
import { Turns } from '../../base/turns.ts'
import { requireKnownHash } from '../../core/block.ts'
import type { Table } from '../../core/ports.ts'
import { refuseOnStorage } from '../ground/role-guard.ts'
import { describeError, NodeError } from '../home/errors.ts'
import { type Caller, type RpcDeps, requestsTable } from './deps.ts'
import { requestLimits, rpcLimits } from './limits.ts'
import { type RpcContext, resolveIpfsPath } from './paths.ts'
import { keepRequested, releaseRequested, verdictOfKept } from './request-pinning.ts'
import { contentKey, type RequestedPin, type ServiceRequest, type Verdict } from './request-record.ts'

export type RequestStatus = Verdict & { request: ServiceRequest }

interface Entry {
  request: ServiceRequest
  /** The `contentKey` of the request's CID. */
  readonly content: string
  /** The monotonic time of the next attempt. */
  dueMs: number
  /** Caches a 'pinned' verdict for listings. */
  pinned?: { verdict: Verdict; untilMs: number } | undefined
}

/** The HTTP status of errors that say that the content itself cannot be pinned. */
const unprocessableStatus = 422

export class PinRequests {
  readonly #deps: RpcDeps
  readonly #table: Table
  readonly #entries = new Map<string, Entry>()
  /** The attempts in progress, by request ID. Each either fetches content or releases it. */
  readonly #running = new Map<string, { stop: AbortController; done: Promise<void>; isFetch: boolean }>()
  /** Runs the changes of requests one at a time. */
  readonly #changes = new Turns()
  #lastCreatedMs = 0
  #cancelTimer = (): void => {}
  #isStopped = false

  constructor(deps: RpcDeps) {
    this.#deps = deps
    this.#table = deps.store.table(requestsTable)

    const stored = Array.from(
      this.#table.range({}),
      ([, row]) => JSON.parse(Buffer.from(row).toString()) as ServiceRequest,
    )
    for (const request of stored.sort((a, b) => a.createdMs - b.createdMs)) this.#remember(request)
    this.#schedule()
  }

  /**
   * Throws REQUEST_INVALID for content that cannot be pinned, REF_NOT_FOUND, and REQUESTS_FULL if there are too many
   * requests.
   */
  async add(context: RpcContext, pin: RequestedPin, replacedId?: string): Promise<RequestStatus> {
    requireKnownHash((await resolveIpfsPath(context, pin.cid)).root)

    const { clock, random } = this.#deps
    return await this.#changes.run(async () => {
      const replacedRequest =
        replacedId === undefined ? undefined : this.#needVisibleEntry(context.caller, replacedId).request
      this.#requireRoom(pin, replacedRequest)
      const request: ServiceRequest = {
        id: Buffer.from(random.bytes(8)).toString('hex'),
        keyId: replacedRequest ? replacedRequest.keyId : context.caller.keyId,
        isRemote: context.caller.isRemote,
        createdMs: Math.max(Math.round(clock.nowMs()), this.#lastCreatedMs + 1),
        pin,
        stage: 'queued',
        failures: 0,
      }

      const changed = [request]
      if (replacedRequest) changed.push({ ...replacedRequest, stage: 'removed', failures: 0, successor: request.id })
      await this.#write(changed)

      return { request, status: 'queued' }
    })
  }

  /** Throws REF_NOT_FOUND. */
  remove({ caller }: RpcContext, id: string): Promise<void> {
    return this.#changes.run(() => {
      const { request } = this.#needVisibleEntry(caller, id)
      return this.#write([{ ...request, stage: 'removed', failures: 0 }])
    })
  }

  /** Throws REF_NOT_FOUND. */
  async get({ caller, signal }: RpcContext, id: string): Promise<RequestStatus> {
    return await this.#statusOf(this.#needVisibleEntry(caller, id), signal)
  }

  /** The requests that match, newest first. */
  async list(
    { caller, signal }: RpcContext,
    matches: (request: ServiceRequest, content: string) => boolean,
  ): Promise<RequestStatus[]> {
    refuseOnStorage(this.#deps.needOnline())

    const found: RequestStatus[] = []
    const entries = [...this.#entries.values()].filter(
      ({ request, content }) => isVisible(request, caller) && matches(request, content),
    )

    await eachOf(entries, rpcLimits.atOnce, async (entry) => {
      const { request, pinned } = entry
      const isFresh = pinned !== undefined && this.#deps.clock.monotonicMs() < pinned.untilMs
      found.push(isFresh ? { ...pinned.verdict, request } : await this.#statusOf(entry, signal))
    })

    return found.sort((a, b) => b.request.createdMs - a.request.createdMs)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#cancelTimer()
    for (const { stop } of this.#running.values()) stop.abort(new NodeError('STOPPING', 'the peer is stopping'))
    await Promise.all(Array.from(this.#running.values(), ({ done }) => done))
  }

  #needVisibleEntry(caller: Caller, id: string): Entry {
    const entry = this.#entries.get(id)
    if (entry && isVisible(entry.request, caller)) return entry
    throw new NodeError('REF_NOT_FOUND', 'there is no pin request with this ID')
  }

  #requireRoom({ cid }: RequestedPin, replacedRequest: ServiceRequest | undefined): void {
    const { requestsMax, perCidMax } = requestLimits
    const content = contentKey(cid)
    const entriesWithCid = [...this.#entries.values()].filter((entry) => entry.content === content)

    // Allow one extra request when replacing: the old one stays for a while, and must not block its replacement.
    const slack = replacedRequest ? 1 : 0
    if (this.#entries.size >= requestsMax + slack)
      throw new NodeError('REQUESTS_FULL', `this machine keeps at most ${requestsMax} pin requests; remove some first`)
    if (entriesWithCid.length >= perCidMax + slack)
      throw new NodeError('REQUESTS_FULL', `one CID can have at most ${perCidMax} pin requests`)
  }

  async #statusOf(entry: Entry, signal: AbortSignal): Promise<RequestStatus> {
    const { request } = entry
    if (request.stage === 'failed') return { request, status: 'failed', details: request.why }
    if (request.stage !== 'kept')
      return { request, status: this.#running.has(request.id) ? 'pinning' : 'queued', details: request.why }

    const verdict = await this.#deps.operations.run({ signal }, (signal) =>
      verdictOfKept(this.#deps, request, signal).catch((error: unknown): Verdict => {
        signal.throwIfAborted()
        return { status: 'pinning', details: sentenceOf(error) }
      }),
    )

    const untilMs = this.#deps.clock.monotonicMs() + requestLimits.verdictMs
    entry.pinned = verdict.status === 'pinned' ? { verdict, untilMs } : undefined
    return { ...verdict, request }
  }

  #remember(request: ServiceRequest): void {
    this.#entries.set(request.id, { request, content: contentKey(request.pin.cid), dueMs: 0 })
    this.#lastCreatedMs = Math.max(this.#lastCreatedMs, request.createdMs)
  }

  async #write(requests: ServiceRequest[]): Promise<void> {
    await this.#table.write(
      requests.map((request) => ({ put: request.id, value: Buffer.from(JSON.stringify(request)) })),
    )

    for (const request of requests) {
      this.#remember(request)
      if (request.stage === 'removed') this.#running.get(request.id)?.stop.abort(new Error('the request was removed'))
    }

    this.#schedule()
  }

  /** Starts what is due, oldest first. Removals do not wait behind fetches. */
  #schedule(): void {
    this.#cancelTimer()
    if (this.#isStopped) return

    const { clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const runningCounts = this.#runningCountsByStage()
    let nextMs = Number.POSITIVE_INFINITY

    for (const { request, dueMs } of this.#entries.values()) {
      const { id, stage } = request
      if (stage === 'kept' || stage === 'failed') continue
      if (this.#running.has(id) || this.#awaitsSuccessor(request)) continue

      if (dueMs > nowMs) {
        nextMs = Math.min(nextMs, dueMs)
      } else if (runningCounts[stage] < requestLimits.fetchesAtOnce) {
        this.#start(request)
        runningCounts[stage]++
      }
    }

    if (Number.isFinite(nextMs)) this.#cancelTimer = clock.timer(nextMs - nowMs, () => this.#schedule())
  }

  /** An attempt fetches content for a `queued` request, and releases it for a `removed` one. */
  #runningCountsByStage(): { queued: number; removed: number } {
    const counts = { queued: 0, removed: 0 }
    for (const { isFetch } of this.#running.values()) {
      if (isFetch) counts.queued++
      else counts.removed++
    }
    return counts
  }

  /** Whether a replacement is still queued, also through several replacements. Until then the old content stays. */
  #awaitsSuccessor({ successor }: ServiceRequest): boolean {
    if (successor === undefined) return false

    const replacement = this.#entries.get(successor)?.request
    if (!replacement) return false
    return replacement.stage === 'queued' || this.#awaitsSuccessor(replacement)
  }

  #start(request: ServiceRequest): void {
    const stop = new AbortController()
    const done = this.#attempt(request, stop.signal)
      .catch((error: unknown) => {
        this.#deps.log.warn(`cannot store the state of pin request ${request.id}: ${sentenceOf(error)}`)
        this.#postpone(request.id, requestLimits.attemptsMax)
      })
      .finally(() => {
        this.#running.delete(request.id)
        this.#schedule()
      })

    this.#running.set(request.id, { stop, done, isFetch: request.stage === 'queued' })
  }

  async #attempt(request: ServiceRequest, signal: AbortSignal): Promise<void> {
    const { id, stage } = request
    const work = stage === 'queued' ? keepRequested : releaseRequested
    const failure = await this.#deps.operations
      .run({ signal }, (signal) => work(this.#deps, request, signal))
      .then(() => undefined, describeError)

    await this.#changes.run(async () => {
      // Every change stores a new object, so a different one means that the request has changed during the attempt.
      const isSuperseded = this.#entries.get(id)?.request !== request
      if (isSuperseded || (failure && signal.aborted)) return

      if (failure) await this.#recordFailure(request, failure)
      else await this.#recordSuccess(request)
    })
  }

  async #recordSuccess(request: ServiceRequest): Promise<void> {
    if (request.stage === 'queued') {
      await this.#write([{ ...request, stage: 'kept', why: undefined }])
      return
    }

    // The content of a removed request has been released.
    await this.#table.write([{ delete: request.id }])
    this.#entries.delete(request.id)
  }

  /** A fetch is given up after too many attempts, or if its content cannot be pinned. A release is always retried. */
  async #recordFailure(request: ServiceRequest, failure: { http: number; message: string }): Promise<void> {
    const { id, stage } = request
    const failures = request.failures + 1
    const isHopeless = failures >= requestLimits.attemptsMax || failure.http === unprocessableStatus
    const nextStage = stage === 'queued' && isHopeless ? 'failed' : stage

    await this.#write([{ ...request, stage: nextStage, failures, why: this.#explain(request, failure) }])
    this.#postpone(id, failures)
  }

  #explain({ pin, isRemote }: ServiceRequest, { message }: { message: string }): string {
    const { settings } = this.#deps.peer
    const needsSetting = settings.network === 'private' || isRemote
    const areOriginsIgnored = needsSetting && !settings['pins.origins'] && pin.origins?.length
    const hint = areOriginsIgnored ? `; its origins are used only after '${commands.configPinsOrigins('true')}'` : ''
    return message.slice(0, requestLimits.whyCharactersMax) + hint
  }

  #postpone(id: string, failures: number): void {
    const entry = this.#entries.get(id)
    if (entry) entry.dueMs = this.#deps.clock.monotonicMs() + backOffMs(failures, requestLimits.retry)
  }
}

function isVisible({ stage, keyId }: ServiceRequest, caller: Caller): boolean {
  return stage !== 'removed' && (caller.keyId === undefined || caller.keyId === keyId)
}
