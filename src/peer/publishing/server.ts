// Runs on a member with `public.listen`: opens the public host, and serves a copy for each publication in the records.
// After that setting is cleared, it only releases the copies. Each copy is kept by a named *root* in the store. When a
// publication ends, its copy is first hidden, then withdrawn from the DHT, and finally released.
import type { CID } from 'multiformats/cid'
import { sentenceOf } from '../../base/errors.ts'
import { logged } from '../../base/failures.ts'
import { Lru } from '../../base/lru.ts'
import { Scope } from '../../base/scope.ts'
import { Slots } from '../../base/slots.ts'
import { runWorkers, type StepResult, WakeableWorker, WorkerLoop, whileActive } from '../../base/worker.ts'
import { publicationKey, publicationPrefix } from '../../content/pins/pin.ts'
import type { Found } from '../../content/records/types.ts'
import { keyOfBlock } from '../../core/block.ts'
import { acceptPartial, Inconclusive } from '../../core/inconclusive.ts'
import type { Config } from '../home/config.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import { openPublicHost, type PublicHost } from './public-host.ts'
import { laterRecord, listRecords, publicationOf } from './record.ts'
import { addressesMax, type RecordState, type Report } from './reports.ts'
import { rootPrefix, ServedCopy, untilWoken } from './served-copy.ts'

/** How often the records are listed. Changes arrive through a watch, so listings only make up for lost messages. */
const relistMs = 60_000
/** The pause after a listing, which turns a burst of events into few listings. */
const listRestMs = 1_000
/** Concurrent fetches. There are several, so that one unavailable DAG does not delay the others. */
const fetchesMax = 4
/** How many records' latest versions are remembered. One matters only until every member that stores it has it. */
const versionsMax = 10_000
/** Concurrent announcements that users wait for. A member whose request is left out repeats it. */
const urgentMax = 16
/** The roots of copies that are no longer served, and wait for their release. */
const endedPrefix = 'unpublished/'

export function hasPublicCopies({ pins }: OnlineDeps['store']): boolean {
  return [rootPrefix, endedPrefix].some((prefix) => pins.names(prefix).length > 0)
}

interface ServerDeps extends Pick<OnlineDeps, 'home' | 'store' | 'linksOf' | 'clock' | 'random' | 'log' | 'activity'> {
  online: Online
  config: () => Config
}

interface Served {
  copy: ServedCopy
  loop: WorkerLoop
}

export class PublicServer extends WakeableWorker implements AsyncDisposable {
  readonly name = 'serving published content'
  readonly #deps: ServerDeps
  readonly #isServing: boolean
  readonly #scope = new Scope()
  readonly #fetches = new Slots(fetchesMax)
  /** By record key. */
  readonly #served = new Map<string, Served>()
  /** Copies that are hidden, but may still be fetching or announced. */
  readonly #hidden: Served[] = []
  /** The latest known version of each record, which keeps an outdated answer from reviving a publication. */
  readonly #latestRecords = new Lru<string, Found>(versionsMax)
  /** The running announcements that users wait for, by `keyOfBlock`. */
  readonly #urgent = new Map<string, Promise<unknown>>()
  readonly #closed = new AbortController()
  #host: PublicHost | undefined
  #failure: string | undefined

  constructor(deps: ServerDeps, { isServing }: { isServing: boolean }) {
    super()
    this.#deps = deps
    this.#isServing = isServing

    this.#scope.defer(() => this.#close())
    runWorkers(this.#scope, deps, [this])
    if (!isServing) return

    const { records, ledger } = deps.online.components
    this.#scope.defer(records.watch(publicationPrefix, (found) => this.#apply(found)))
    // A gap means that the watch may have missed changes. If that is likely, list at once. Otherwise only end an idle
    // period, in which the periodic listing is paused.
    const onGap = records.onGap((gap) => {
      if (gap === 'likely') this.wake()
      else deps.activity?.note()
    })
    this.#scope.defer(onGap)
    this.#scope.defer(ledger.onChange(() => this.wake()))
    this.#scope.defer(deps.store.onLost(() => this.#checkCopies()))
  }

  status(): string {
    return `publications: ${this.#served.size}`
  }

  restMs(): number {
    return listRestMs
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    if (!this.#isServing) {
      const isAllReleased = await this.#release(signal)
      return isAllReleased ? untilWoken : whileActive(relistMs)
    }

    this.#host ??= await this.#openHost()
    this.followScope()
    await this.#list(signal)
    await this.#host.startAnnouncing((cid) => this.#isServed(cid), signal)
    await this.#release(signal)

    return whileActive(relistMs)
  }

  report(cids: readonly CID[]): Report {
    if (!this.#isServing) return { kind: 'off' }
    if (!this.#host) return this.#failure ? { kind: 'failing', why: this.#failure } : { kind: 'starting' }

    return {
      kind: 'listening',
      addresses: this.#host.network.addresses().slice(0, addressesMax),
      hasDht: this.#host.dht.size() > 0,
      isUnreachable: this.#host.reach().kind === 'unreachable',
      copies: cids.map((cid) => this.#served.get(publicationKey(cid))?.copy.state ?? { kind: 'unknown' }),
      records: cids.map((cid) => this.#recordStateOf(cid)),
    }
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

  #recordStateOf(cid: CID): RecordState {
    const host = this.#host
    if (!host?.isShown(cid)) return 'absent'
    if (!host.announcer.isAnnounced(cid)) return 'waiting'
    return host.announcer.renews(cid) ? 'renewed' : 'once'
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#scope.close()
  }

  async #openHost(): Promise<PublicHost> {
    try {
      return await openPublicHost(this.#deps, this.#deps.config(), this.#deps.online.components.exchange.throttles)
    } catch (error) {
      this.#failure = `public.listen: ${sentenceOf(error)}`
      throw error
    }
  }

  async #list(signal: AbortSignal): Promise<void> {
    // A publication that arrives during the listing may be missing from it, so note the earlier ones now.
    const earlierCids = [...this.#keptRoots(), ...Array.from(this.#served.values(), ({ copy }) => copy.cid)]
    const listing = await listRecords(this.#deps.online.components.records, { signal })

    const found = acceptPartial(listing)
    for (const record of found) this.#apply(record)

    const listedKeys = new Set(found.map(({ key }) => key))
    for (const cid of earlierCids) {
      const key = publicationKey(cid)
      if (listedKeys.has(key)) continue

      const isListingComplete = !(listing instanceof Inconclusive)
      if (isListingComplete) {
        this.#end(key)
        continue
      }

      // Too few members answered. Content that was public before a restart stays public until its record is seen.
      const isRecordKnown = this.#latestRecords.get(key) !== undefined
      if (!isRecordKnown) this.#serve(cid)
    }
  }

  #apply(found: Found): void {
    const latest = laterRecord(this.#latestRecords.get(found.key), found)
    this.#latestRecords.set(found.key, latest)

    const publication = publicationOf(latest, this.#deps.online.components.ledger)
    if (publication) this.#serve(publication.cid)
    else this.#end(found.key)
  }

  #serve(cid: CID): void {
    const key = publicationKey(cid)
    if (!this.#host || this.#served.has(key)) return

    const { home, store, online, clock, log } = this.#deps
    const deps = { home, store, components: online.components, host: this.#host, fetches: this.#fetches }
    const copy = new ServedCopy(deps, cid)
    const loop = new WorkerLoop({ worker: copy, clock, log })

    this.#served.set(key, { copy, loop })
    loop.start()
  }

  #end(key: string): void {
    const served = this.#served.get(key)
    if (!served) return

    void served.loop.stop()
    served.copy.hide()

    this.#served.delete(key)
    this.#hidden.push(served)
    this.wake()
  }

  /** Withdraws and releases the copies that are not served. False if one has to stay for now. */
  async #release(signal: AbortSignal): Promise<boolean> {
    await this.#withdrawHidden()
    await this.#renameUnservedRoots()
    return await this.#releaseEndedRoots(signal)
  }

  #isServed(cid: CID): boolean {
    return this.#served.has(publicationKey(cid))
  }

  /** Withdraws the hidden copies from the DHT, except those that have been published again meanwhile. */
  async #withdrawHidden(): Promise<void> {
    // A copy leaves the list only once it is withdrawn, so that the next step repeats a failed attempt.
    for (const { copy, loop } of [...this.#hidden]) {
      await loop.stop()
      if (!this.#isServed(copy.cid)) await this.#host?.announcer.withdraw(copy.cid)
      this.#hidden.shift()
    }
  }

  /** Marks the roots of copies that are not served as ended, so that a restart cannot take them for published ones. */
  async #renameUnservedRoots(): Promise<void> {
    const { store } = this.#deps

    for (const cid of this.#keptRoots()) {
      if (this.#isServed(cid)) continue

      await store.pins.keep(endedPrefix + cid.toV1(), cid, { drops: rootPrefix + cid.toV1() })
      // If the content was published again during the renaming, its new copy must restore the root.
      this.#served.get(publicationKey(cid))?.copy.wake()
    }
  }

  /** Returns whether all ended roots are released. */
  async #releaseEndedRoots(signal: AbortSignal): Promise<boolean> {
    const { store, online } = this.#deps

    for (const name of store.pins.names(endedPrefix)) {
      if (await this.#isLastCopy(store.pins.kept(name)!, signal)) continue

      await store.pins.release([name], { kind: 'cache' })
      online.collectSoon()
    }

    return store.pins.names(endedPrefix).length === 0
  }

  /** True while the content is pinned and no holder has it. Repair then needs this copy. */
  async #isLastCopy(cid: CID, signal: AbortSignal): Promise<boolean> {
    const { pins, ledger, members } = this.#deps.online.components
    if (ledger.roleOf(members.self) === 'storage') return false

    return (await pins.status(cid, { signal }))?.held === 0
  }

  #keptRoots(): CID[] {
    const { pins } = this.#deps.store

    return pins.names(rootPrefix).flatMap((name) => pins.kept(name) ?? [])
  }

  #checkCopies(): void {
    for (const { copy } of this.#served.values()) copy.wake()
  }

  async #close(): Promise<void> {
    for (const key of this.#served.keys()) this.#end(key)

    this.#closed.abort(new Error('the public host closes'))
    await Promise.all([...this.#urgent.values(), ...this.#hidden.map(({ loop }) => loop.stop())])
    await this.#host?.[Symbol.asyncDispose]()
  }
}
