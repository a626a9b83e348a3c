// Runs on a member that serves published content, and connects the parts that do so: the follower of the records, the
// worker that stores the copies, and the public host. Once serving is turned off, it only releases the copies. When a
// publication ends, its copy is first hidden, then withdrawn from the DHT, and finally released.

import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import { abortable } from '../../../base/abort.ts'
import { sleep } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { logged, waitCancelled } from '../../../base/failures.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { Scope } from '../../../base/scope.ts'
import { runWorkers, type StepResult, type Worker } from '../../../base/worker.ts'
import { publicationKey, publicationPrefix } from '../../../content/pins/pin.ts'
import { keyOfBlock } from '../../../core/block.ts'
import type { NameDht } from '../../../network/routing/name-announcer.ts'
import type { Config } from '../../home/config.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import { RecordFollower } from '../../node/record-follower.ts'
import type { ServedContent } from '../../node/served/served-content.ts'
import type { PublicNames } from '../ipns/public-names.ts'
import { CopyTable, copyIdOf, rootOf } from './copy-table.ts'
import { CopyWorker, untilWoken } from './copy-worker.ts'
import { mirrorOf } from './mirror.ts'
import { openPublicHost, type PublicHost } from './public-host.ts'
import { addressesMax, type CopyState, type RecordState, type Report } from './reports.ts'
import { copiesTable, ServedCopies } from './served-copy.ts'

/** Concurrent announcements that users wait for. A member whose request is left out repeats it. */
const urgentMax = 16
/** How many roots are passed to a new announcer without a pause for other work. */
const rootsPerSlice = 256
/** With more queued copies than this, a report assumes that one of them is still being fetched. */
const queuedCheckedMax = 100
/** Blocks are often lost many at a time, and then share one check of the copies. */
const lossesGatherMs = 250

interface ServerDeps extends Pick<OnlineDeps, 'home' | 'store' | 'linksOf' | 'clock' | 'random' | 'log' | 'activity'> {
  online: Online
  config: () => Config
  publicNames: Pick<PublicNames, 'announceIn'>
  /** The URL of the public gateway, while that is open. */
  gateway: () => string | undefined
}

/** The IPNS names are followed only for a DHT. A gateway without a public host needs them too. */
const noDht: NameDht = { size: () => 0, putValue: async () => 0, getValues: async () => [] }

export class PublicServer implements Worker, AsyncDisposable {
  readonly name = 'serving published content'
  readonly #deps: ServerDeps
  readonly #wantsHost: boolean
  readonly #scope = new Scope()
  readonly #table: CopyTable
  readonly #served: ServedContent
  readonly #copies: ServedCopies
  /** Undefined if this member does not serve. */
  readonly #follower: RecordFollower | undefined
  /** Resolves after the first listing. Nothing is shown before, because it may have been unpublished meanwhile. */
  readonly #listed = Promise.withResolvers<void>()
  #hasListed = false
  /** The running announcements that users wait for, by `keyOfBlock`. */
  readonly #urgent = new Map<string, Promise<unknown>>()
  readonly #closed = new AbortController()
  #host: PublicHost | undefined
  #failure: string | undefined
  #cancelRecheck: (() => void) | undefined

  constructor(deps: ServerDeps, { isServing }: { isServing: boolean }) {
    const { store, online, clock, log } = deps
    const table = new CopyTable(store.table(copiesTable))
    this.#deps = deps
    this.#wantsHost = deps.config()['public.listen'].length > 0
    this.#table = table
    this.#served = online.components.servedContent

    this.#copies = new ServedCopies({ ...deps, table, announcer: () => this.#host?.announcer })
    this.#copies.adoptRoots({ isServing })
    this.#scope.defer(store.countHeld(() => this.#copies.count()))

    this.#scope.defer(() => this.#close())
    const copyWorker = this.#scope.use(new CopyWorker({ table, copies: this.#copies, clock, log }))
    runWorkers(this.#scope, deps, [copyWorker])
    if (!isServing) return

    const { records, ledger, takedowns } = online.components
    const followerDeps = { records, ledger, mirror: mirrorOf(table, ledger), clock, log }
    this.#follower = new RecordFollower(followerDeps, { what: 'publications', prefix: publicationPrefix }, this.#scope)

    const hasTakedowns = takedowns.ready()
    const hasIndex = this.#copies.adoptIndex(this.#closed.signal).catch(waitCancelled)
    this.#scope.defer(() => hasIndex)
    this.#follower.onListed = async () => {
      await hasTakedowns
      await hasIndex
      this.#hasListed = true
      this.#listed.resolve()
    }
    if (deps.config()['public.gateway']) this.#scope.defer(deps.publicNames.announceIn(noDht))
    runWorkers(this.#scope, deps, this.#wantsHost ? [this.#follower, this] : [this.#follower])

    this.#scope.defer(() => this.#cancelRecheck?.())
    this.#scope.defer(store.onLost((cid) => this.#recheck(cid)))
    if (store.hasLosses) this.#recheck(undefined)
  }

  /** Undefined while there is no public host. */
  get network(): PublicHost['network'] | undefined {
    return this.#host?.network
  }

  status(): string {
    return this.#host ? 'the public host is open' : 'the public host is closed'
  }

  /** Opens the public host, and starts its announcer. */
  async step(signal: AbortSignal): Promise<StepResult> {
    this.#host ??= await this.#openHost()
    this.followScope()

    await this.ready(signal)
    await this.#host.startAnnouncing((cid) => this.#table.isPublished(copyIdOf(cid)), signal)
    await this.#announceKept(this.#host, signal)
    return untilWoken
  }

  /** Resolves when `isShown` can be relied on, or this server has closed. */
  async ready(signal: AbortSignal): Promise<void> {
    if (this.#follower && !this.#hasListed) await abortable(this.#listed.promise, signal)
    await this.#served.ready(signal)
  }

  /** Whether a block is part of a publication that this member serves. */
  isShown(cid: CID): boolean {
    return this.#isOpen && this.#served.isOffered(cid)
  }

  get #isOpen(): boolean {
    return this.#hasListed && !this.#closed.signal.aborted
  }

  /** The records of these CIDs have just been written. A copy that has failed is also tried again at once. */
  readAgain(cids: readonly CID[]): void {
    this.#follower?.readAgain(cids.map(publicationKey))
    for (const cid of cids) this.#table.retry(copyIdOf(cid))
  }

  report(cids: readonly CID[]): Report {
    if (!this.#follower) return { kind: 'off' }

    const host = this.#host
    const gateway = this.#deps.gateway()
    const isOpening = this.#wantsHost && !host && !this.#failure
    if (isOpening || !this.#hasListed) return { kind: 'starting' }
    if (!host && !gateway) return { kind: 'failing', why: this.#failure ?? 'public.gateway is not open' }

    return {
      kind: 'listening',
      addresses: host?.network.addresses().slice(0, addressesMax) ?? [],
      hasDht: host !== undefined && host.dht.size() > 0,
      isUnreachable: host?.reach().kind === 'unreachable',
      gateway,
      hasOnlyGateway: !host,
      copies: cids.map((cid) => this.#copyStateOf(cid)),
      records: cids.map((cid) => this.#recordStateOf(cid)),
      containing: cids[0] && this.#containing(cids[0]),
    }
  }

  #containing(cid: CID): CID[] | undefined {
    const table = this.#table
    const { index } = this.#served
    // The index knows that another publication has the block, but not which.
    if (index.parentsOf(cid) > (index.isRoot(cid) ? 1 : 0)) return undefined

    // The index has only the copies that are complete.
    const queued = table.queued(queuedCheckedMax)
    const isFetching = queued.length === queuedCheckedMax || queued.some((id) => table.isPublished(id))
    const hasFailed = table.obstacles().some(({ kind }) => kind !== 'needed')
    return isFetching || hasFailed ? undefined : []
  }

  /** Applies the setting `provide`. */
  followScope(): void {
    this.#host?.announcer.changeScope(this.#deps.config().provide)
  }

  /** Begins to announce a CID, if its block is published and has no record yet. */
  provideSoon(cid: CID): void {
    const key = keyOfBlock(cid)
    const isBusy = this.#urgent.has(key) || this.#urgent.size >= urgentMax
    if (isBusy || this.#recordStateOf(cid) !== 'waiting') return

    const { signal } = this.#closed
    const providing = this.#host!.announcer.provide(cid, { signal })
      .catch(logged(this.#deps.log, 'announce published content', signal))
      .finally(() => this.#urgent.delete(key))
    this.#urgent.set(key, providing)
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort(new Error('the public host closes'))
    this.#listed.resolve()
    return this.#scope.close()
  }

  #copyStateOf(cid: CID): CopyState {
    const row = this.#table.get(copyIdOf(cid))
    if (!row?.isPublished) return { kind: this.#served.isChanging(cid) ? 'serving' : 'unknown' }
    if (row.obstacle) return { kind: 'failing', why: row.obstacle.why }
    if (this.#isDenied(cid)) return { kind: 'failing', why: `it is denied; see '${commands.denyLs()}'` }
    return { kind: row.isQueued ? 'fetching' : 'serving' }
  }

  #recordStateOf(cid: CID): RecordState {
    const host = this.#host
    if (!host || !this.isShown(cid) || this.#isDenied(cid)) return 'absent'
    if (!host.announcer.isAnnounced(cid)) return 'waiting'
    return host.announcer.renews(cid) ? 'renewed' : 'once'
  }

  #isDenied(cid: CID): boolean {
    return this.#served.refusalOf(cid, 'roots') === 'denied'
  }

  async #openHost(): Promise<PublicHost> {
    const { config, online } = this.#deps
    const { exchange, takedowns } = online.components
    const isShown = (cid: CID): boolean => this.#isOpen && this.#served.refusalOf(cid, 'roots') === undefined

    try {
      return await openPublicHost({ ...this.#deps, isShown, takedowns }, config(), exchange.throttles)
    } catch (error) {
      this.#failure = `public.listen: ${sentenceOf(error)}`
      throw error
    }
  }

  /** The announcer lacks the copies that were completed while it was closed, and all of them if the host has moved. */
  async #announceKept({ announcer }: PublicHost, signal: AbortSignal): Promise<void> {
    const announce = async (id: string): Promise<void> => {
      const row = this.#table.get(id)
      if (row?.isPublished && this.#copies.isKept(id)) await announcer.announce(rootOf(row), { signal })
    }

    for (const ids of chunksOf(this.#table.ids(), rootsPerSlice)) {
      await Promise.all(ids.map(announce))
      await sleep(this.#deps.clock, 1, signal)
    }
  }

  /** Checks all copies, unless the lost block is known to be in none. */
  #recheck(lost: CID | undefined): void {
    if (lost && this.#served.index.parentsOf(lost) === 0) return

    this.#cancelRecheck ??= this.#deps.clock.timer(lossesGatherMs, () => {
      this.#cancelRecheck = undefined
      for (const id of this.#table.ids()) this.#table.recheck(id)
    })
  }

  async #close(): Promise<void> {
    await Promise.all(this.#urgent.values())
    await this.#host?.[Symbol.asyncDispose]()
    await this.#table.flush().catch(logged(this.#deps.log, 'save the state of published content'))
  }
}
