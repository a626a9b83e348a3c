// The requests of the Pinning Service API on this machine. Each is stored before it is acknowledged; a few at a time
// are fetched and pinned in the background, with retries. An access key sees its own requests; the API token sees all.
//
// A request starts as `queued`, and becomes `kept` once its content is pinned, or `failed`. Removing or replacing it
// makes it `removed`. It is deleted once its content has been released.
//
// The pins of `pin add --background` (background-pins.ts) wait in the same queue, where the API does not show them.
import { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import type { PinInfo, PinOptions } from '../../api/pins.ts'
import { backOffMs } from '../../base/backoff.ts'
import { sentenceOf } from '../../base/errors.ts'
import { eachOf } from '../../base/parallel.ts'
import { Turns } from '../../base/turns.ts'
import { requireKnownHash } from '../../core/block.ts'
import type { Table } from '../../core/ports.ts'
import { NotSentError } from '../ground/pins/withheld-blocks.ts'
import { refuseOnStorage } from '../ground/role-guard.ts'
import { describeError, NodeError } from '../home/errors.ts'
import {
  backgroundPinOf,
  isFinalCode,
  keepInBackground,
  refKey,
  releaseUnfinished,
  requestsNamed,
  setbacksOf,
  unfinishedInfo,
  whyUnfinished,
} from './background-pins.ts'
import { type Caller, type RpcDeps, requestsTable } from './deps.ts'
import { requestLimits, rpcLimits } from './limits.ts'
import { type RpcContext, resolveIpfsPath } from './paths.ts'
import { earlierRootOf, keepRequested, releaseRequested, verdictOfKept } from './request-pinning.ts'
import {
  type BackgroundRequest,
  contentKey,
  isBackground,
  type RequestedPin,
  type ServiceRequest,
  type StoredRequest,
  type Verdict,
} from './request-record.ts'

export type RequestStatus = Verdict & { request: ServiceRequest }

type Failure = ReturnType<typeof describeError> & { isNotSent: boolean }

interface Entry<Request = StoredRequest> {
  request: Request
  /** The `contentKey` of the request's CID, or the `refKey` of a background pin. */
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
  /** For the background pins that pause, by request ID: when each is due if a peer connects. */
  readonly #dueOnConnectMs = new Map<string, number>()
  #lastCreatedMs = 0
  #cancelTimer = (): void => {}
  #unfollow = (): void => {}
  #state: 'loaded' | 'started' | 'stopped' = 'loaded'

  constructor(deps: RpcDeps) {
    this.#deps = deps
    this.#table = deps.store.table(requestsTable)

    const stored = Array.from(
      this.#table.range({}),
      ([, row]) => JSON.parse(Buffer.from(row).toString()) as StoredRequest,
    )
    for (const request of stored.sort((a, b) => a.createdMs - b.createdMs)) {
      const needsPin = request.stage === 'kept' && deps.store.pins.kept(earlierRootOf(request)) !== undefined
      this.#remember(needsPin ? { ...request, stage: 'queued', failures: 0 } : request)
    }
  }

  start(): void {
    if (this.#state !== 'loaded') return

    this.#state = 'started'
    this.#unfollow = this.#deps.peer.follow(({ host }) =>
      host.network.onPeer(({ connected }) => connected && this.#hastenBackgroundPins()),
    )
    this.#reportSetbacks()
    this.#schedule()
  }

  /**
   * Throws REQUEST_INVALID for content that cannot be pinned, REF_NOT_FOUND, and REQUESTS_FULL if there are too many
   * requests.
   */
  async add(context: RpcContext, pin: RequestedPin, replacedId?: string): Promise<RequestStatus> {
    requireKnownHash((await resolveIpfsPath(context, pin.cid)).root)

    return await this.#changes.run(async () => {
      const replacedRequest =
        replacedId === undefined ? undefined : this.#needVisibleEntry(context.caller, replacedId).request
      this.#requireRoom(contentKey(pin.cid), replacedRequest)
      const request: ServiceRequest = {
        ...this.#newRequest(),
        keyId: replacedRequest ? replacedRequest.keyId : context.caller.keyId,
        deployKey: context.caller.deploy && context.caller.keyId,
        isRemote: context.caller.isRemote,
        pin,
      }

      const changed = [request]
      if (replacedRequest) changed.push({ ...replacedRequest, stage: 'removed', failures: 0, successor: request.id })
      await this.#write(changed)

      return { request, status: 'queued' }
    })
  }

  /** Asking for a REF again replaces the options of its request, and tries at once. Throws as `backgroundPinOf` does. */
  async addBackground(ref: string, options: PinOptions): Promise<PinInfo> {
    const pin = await backgroundPinOf(this.#deps, ref, options)
    const content = refKey(pin.ref)

    return await this.#changes.run(async () => {
      const earlier = this.#backgroundEntries().find((entry) => entry.content === content)?.request
      if (!earlier) this.#requireRoom(content, undefined)

      const continued = earlier && { id: earlier.id, createdMs: earlier.createdMs, fetched: earlier.fetched }
      const request: BackgroundRequest = { ...this.#newRequest(), ...pin, ...continued }
      await this.#write([request])
      return this.#infoOf(request)
    })
  }

  /** The background pins, oldest first. */
  unfinished(): PinInfo[] {
    return this.#backgroundEntries().map(({ request }) => this.#infoOf(request))
  }

  /** Cancels the background pins that a text names, and waits for their attempts, which may have just made the pin. */
  async cancel(text: string): Promise<PinInfo[]> {
    const canceled = await this.#changes.run(async () => {
      const requests = this.#backgroundEntries().map(({ request }) => request)
      const named = requestsNamed(requests, text)
      if (named.length > 0) await this.#write(named.map((request) => ({ ...request, stage: 'removed', failures: 0 })))
      return named
    })

    for (const request of canceled) {
      await this.#running.get(request.id)?.done
      await releaseUnfinished(this.#deps, request)
    }
    return canceled.map((request) => this.#infoOf(request))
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
    const entries = [...this.#entries.values()]
      .filter((entry) => isVisible(entry, caller))
      .filter(({ request, content }) => matches(request, content))

    await eachOf(entries, rpcLimits.atOnce, async (entry) => {
      const { request, pinned } = entry
      const isFresh = pinned !== undefined && this.#deps.clock.monotonicMs() < pinned.untilMs
      found.push(isFresh ? { ...pinned.verdict, request } : await this.#statusOf(entry, signal))
    })

    return found.sort((a, b) => b.request.createdMs - a.request.createdMs)
  }

  async stop(): Promise<void> {
    this.#state = 'stopped'
    this.#reportSetbacks()
    this.#unfollow()
    this.#cancelTimer()
    for (const { stop } of this.#running.values()) stop.abort(new NodeError('STOPPING', 'the peer is stopping'))
    await Promise.all(Array.from(this.#running.values(), ({ done }) => done))
  }

  #newRequest(): Pick<StoredRequest, 'id' | 'createdMs' | 'stage' | 'failures'> {
    const { clock, random } = this.#deps
    const createdMs = Math.max(Math.round(clock.nowMs()), this.#lastCreatedMs + 1)
    return { id: Buffer.from(random.bytes(8)).toString('hex'), createdMs, stage: 'queued', failures: 0 }
  }

  #backgroundEntries(): Entry<BackgroundRequest>[] {
    return [...this.#entries.values()].filter(isUnfinishedPin)
  }

  #reportSetbacks(): void {
    const entries = this.#state === 'started' ? this.#backgroundEntries() : []
    this.#deps.log.setbacks?.report(this, setbacksOf(entries.map(({ request }) => request)))
  }

  #infoOf(request: BackgroundRequest): PinInfo {
    return unfinishedInfo(request, this.#deps.peer.settings.copies)
  }

  #needVisibleEntry(caller: Caller, id: string): Entry<ServiceRequest> {
    const entry = this.#entries.get(id)
    if (entry && isVisible(entry, caller)) return entry
    throw new NodeError('REF_NOT_FOUND', 'there is no pin request with this ID')
  }

  #requireRoom(content: string, replacedRequest: ServiceRequest | undefined): void {
    const { requestsMax, perCidMax } = requestLimits
    const entriesWithCid = [...this.#entries.values()].filter((entry) => entry.content === content)

    // Allow one extra request when replacing: the old one stays for a while, and must not block its replacement.
    const slack = replacedRequest ? 1 : 0
    if (this.#entries.size >= requestsMax + slack)
      throw new NodeError('REQUESTS_FULL', `this machine keeps at most ${requestsMax} pin requests; remove some first`)
    if (entriesWithCid.length >= perCidMax + slack)
      throw new NodeError('REQUESTS_FULL', `one CID can have at most ${perCidMax} pin requests`)
  }

  async #statusOf(entry: Entry<ServiceRequest>, signal: AbortSignal): Promise<RequestStatus> {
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

  #remember(request: StoredRequest): void {
    const content = isBackground(request) ? refKey(request.ref) : contentKey(request.pin.cid)
    this.#entries.set(request.id, { request, content, dueMs: 0 })
    this.#lastCreatedMs = Math.max(this.#lastCreatedMs, request.createdMs)
  }

  async #write(requests: StoredRequest[]): Promise<void> {
    await this.#table.write(
      requests.map((request) => ({ put: request.id, value: Buffer.from(JSON.stringify(request)) })),
    )

    for (const request of requests) {
      this.#remember(request)
      if (request.stage === 'removed') this.#running.get(request.id)?.stop.abort(new Error('the request was removed'))
    }

    this.#reportSetbacks()
    this.#schedule()
  }

  /** Starts what has been due longest, so that endless retries cannot starve a new request. Removals wait for no fetch. */
  #schedule(): void {
    this.#cancelTimer()
    if (this.#state !== 'started') return

    const { clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const runningCounts = this.#runningCountsByStage()
    let nextMs = Number.POSITIVE_INFINITY

    const open = [...this.#entries.values()].filter(({ request }) => request.stage !== 'kept')
    for (const { request, dueMs } of open.sort((a, b) => a.dueMs - b.dueMs)) {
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
  #awaitsSuccessor({ successor }: StoredRequest): boolean {
    if (successor === undefined) return false

    const replacement = this.#entries.get(successor)?.request
    if (!replacement) return false
    return replacement.stage === 'queued' || this.#awaitsSuccessor(replacement)
  }

  /** Whether a request was replaced, and its last replacement has not been published. Its site must then stay online. */
  #isReplacedInVain({ successor }: StoredRequest): boolean {
    if (successor === undefined) return false

    const replacement = this.#entries.get(successor)?.request
    if (!replacement || isBackground(replacement)) return true
    if (replacement.successor !== undefined) return this.#isReplacedInVain(replacement)
    return replacement.stage !== 'kept' || replacement.deployKey === undefined
  }

  /** The content of a request's last replacement, if that is kept. */
  #keptSuccessor({ successor }: StoredRequest): CID | undefined {
    const replacement = successor === undefined ? undefined : this.#entries.get(successor)?.request
    if (!replacement || isBackground(replacement)) return undefined

    return replacement.stage === 'kept' ? CID.parse(replacement.pin.cid) : this.#keptSuccessor(replacement)
  }

  #start(request: StoredRequest): void {
    this.#dueOnConnectMs.delete(request.id)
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

  async #attempt(request: StoredRequest, signal: AbortSignal): Promise<void> {
    const failure = await this.#deps.operations
      .run({ signal }, (signal) =>
        carryOut(this.#deps, request, {
          staysPublished: this.#isReplacedInVain(request),
          successor: this.#keptSuccessor(request),
          signal,
        }),
      )
      .then(() => undefined, failureOf)

    await this.#changes.run(async () => {
      // Every change stores a new object, so a different one means that the request has changed during the attempt.
      const isSuperseded = this.#entries.get(request.id)?.request !== request
      if (isSuperseded) return

      if (!failure) return await this.#recordSuccess(request)
      if (!signal.aborted) return await this.#recordFailure(request, failure)

      // The peer is stopping. Store the progress, for `pin ls`.
      if (isBackground(request)) await this.#write([request])
    })
  }

  async #recordSuccess(request: StoredRequest): Promise<void> {
    if (request.stage === 'queued' && !isBackground(request)) {
      await this.#write([{ ...request, stage: 'kept', why: undefined }])
      return
    }

    // The content of a removed request has been released, or a background pin has become an ordinary one.
    await this.#table.write([{ delete: request.id }])
    this.#entries.delete(request.id)
    this.#reportSetbacks()
  }

  /** A release is always retried. */
  async #recordFailure(request: StoredRequest, failure: Failure): Promise<void> {
    const { id, stage } = request
    const failures = request.failures + 1
    const nextStage = stage === 'queued' && isHopeless(request, failure) ? 'failed' : stage

    await this.#write([{ ...request, stage: nextStage, failures, why: this.#explain(request, failure) }])
    this.#postpone(id, failures)
  }

  #explain(request: StoredRequest, failure: Failure): string {
    if (isBackground(request)) return whyUnfinished(request, failure).slice(0, requestLimits.whyCharactersMax)

    const { pin, isRemote } = request
    const { settings } = this.#deps.peer
    const needsSetting = settings.network === 'private' || isRemote
    const areOriginsIgnored = needsSetting && !settings['pins.origins'] && pin.origins?.length
    const hint = areOriginsIgnored ? `; its origins are used only after '${commands.configPinsOrigins('true')}'` : ''
    return failure.message.slice(0, requestLimits.whyCharactersMax) + hint
  }

  #postpone(id: string, failures: number): void {
    const entry = this.#entries.get(id)
    if (!entry) return

    const nowMs = this.#deps.clock.monotonicMs()
    const pauseMs = backOffMs(failures, requestLimits.retry)
    entry.dueMs = nowMs + pauseMs
    if (isUnfinishedPin(entry)) this.#dueOnConnectMs.set(id, nowMs + pauseMs * requestLimits.pauseShareOnConnect)
  }

  #hastenBackgroundPins(): void {
    if (this.#dueOnConnectMs.size === 0) return

    for (const [id, dueMs] of this.#dueOnConnectMs) {
      const entry = this.#entries.get(id)
      if (entry) entry.dueMs = Math.min(entry.dueMs, dueMs)
    }
    this.#dueOnConnectMs.clear()
    this.#schedule()
  }
}

function carryOut(
  deps: RpcDeps,
  request: StoredRequest,
  options: Parameters<typeof releaseRequested>[2],
): Promise<void> {
  const { signal } = options
  const isQueued = request.stage === 'queued'
  if (isBackground(request))
    return isQueued ? keepInBackground(deps, request, signal) : releaseUnfinished(deps, request)

  return isQueued ? keepRequested(deps, request, signal) : releaseRequested(deps, request, options)
}

function failureOf(error: unknown): Failure {
  return { ...describeError(error), isNotSent: error instanceof NotSentError }
}

/** A fetch is given up if its content cannot be pinned. One of the API is also given up after too many attempts. */
function isHopeless(request: StoredRequest, failure: Failure): boolean {
  if (isBackground(request)) return isFinalCode(failure.code)
  if (failure.code === 'NOT_PUBLISHED') return true

  return request.failures + 1 >= requestLimits.attemptsMax || failure.http === unprocessableStatus
}

function isUnfinishedPin(entry: Entry): entry is Entry<BackgroundRequest> {
  return isBackground(entry.request) && entry.request.stage !== 'removed'
}

function isVisible(entry: Entry, caller: Caller): entry is Entry<ServiceRequest> {
  const { request } = entry
  if (isBackground(request) || request.stage === 'removed') return false

  return caller.keyId === undefined || caller.keyId === request.keyId
}
