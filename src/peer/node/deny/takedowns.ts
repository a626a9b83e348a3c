// Takedowns on one machine: its copy of the rules, the blocks that it withholds, and the guards for its ways out. It
// follows the cluster's records only once it stores one, is told of one, or serves a stranger, so others pay nothing.

import type { CID } from 'multiformats/cid'
import { type Abortable, abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { CountingLog } from '../../../base/failures.ts'
import { Scope } from '../../../base/scope.ts'
import { Turns } from '../../../base/turns.ts'
import { runWorkers, type StepResult, WakeableWorker } from '../../../base/worker.ts'
import type { Records } from '../../../content/records/records.ts'
import type { Store } from '../../../content/store/open.ts'
import type { BlockStore, Dht, Fetcher } from '../../../core/ports.ts'
import { may, type Rights } from '../../../core/rights.ts'
import type { Members } from '../../../network/members/members.ts'
import type { AnnouncerDeps } from '../../../network/routing/announcer-deps.ts'
import { NodeError } from '../../home/errors.ts'
import { RecordFollower, type RecordMirror } from '../record-follower.ts'
import { DeniedBlocks } from '../served/denied-blocks.ts'
import { DenyGuard } from './guard.ts'
import { denyTimes } from './limits.ts'
import { MovedPlaces } from './moved-places.ts'
import { denyPrefix, entryOf } from './record.ts'
import { DenyRules, type FetchList } from './rules.ts'

interface TakedownsDeps {
  store: Store
  readable: BlockStore
  servedContent: { publicRoots(): Iterable<CID> }
  clock: Clock
  log: CountingLog
}

/** The components that are opened after this one. */
interface Cluster {
  records: Records
  ledger: Rights
  members: Pick<Members, 'self' | 'standing'>
  isAlone: boolean
  exchange: Fetcher
}

/** Searches that nobody waits for take at most this share of the time. */
const backgroundShare = 0.1

export class Takedowns extends WakeableWorker {
  readonly name = 'applying takedowns'
  readonly rules: DenyRules
  readonly withheld: DeniedBlocks
  /** For strangers who ask by CID. */
  readonly publicGuard: DenyGuard
  /** For those who get what is below one root, or are on this machine. Content that shares a block is not affected. */
  readonly guard: DenyGuard
  readonly movedPlaces: MovedPlaces
  readonly #deps: TakedownsDeps
  readonly #scope = new Scope()
  readonly #closed = new AbortController()
  readonly #saves = new Turns()
  readonly #listUpdates = new Turns()
  readonly #caughtUp = Promise.withResolvers<void>()
  #cluster: Cluster | undefined
  #follower: RecordFollower | undefined
  #hasListed = false
  #isReady = false
  #lastStepMs = 0
  #cancelCatchUp: (() => void) | undefined

  private constructor(deps: TakedownsDeps) {
    super()
    const { store, readable, clock } = deps
    const rules = new DenyRules(deps)
    const servedRoots = () => deps.servedContent.publicRoots()
    const withheld = new DeniedBlocks({ reader: readable, rules, store, servedRoots, clock })

    this.#deps = deps
    this.rules = rules
    this.withheld = withheld
    this.publicGuard = new DenyGuard({ readable, rules, withheld, clock })
    this.guard = new DenyGuard({ readable, rules, clock })
    this.movedPlaces = new MovedPlaces({ rules, save: () => this.#saves.run(() => rules.save()) })

    withheld.onStale = () => this.wake()
    rules.onChange = () => {
      for (const guard of [this.guard, this.publicGuard]) guard.forget()
      withheld.invalidate()
    }
  }

  /** Call it before anything is served. */
  static async open(deps: TakedownsDeps): Promise<Takedowns> {
    const takedowns = new Takedowns(deps)
    await takedowns.rules.load()
    return takedowns
  }

  /** A list's text is thus kept wherever its record is. `scope` must close before the cluster. */
  attach(cluster: Cluster, scope: Scope): void {
    this.#cluster = cluster
    scope.use(this.#scope)
    scope.defer(() => {
      this.#closed.abort(new NodeError('NO_PEER', 'the peer is stopping'))
      this.#caughtUp.resolve()
    })

    scope.defer(cluster.records.follow(denyPrefix, () => this.#follow()))
    if (!this.rules.isEmpty) this.#follow()
  }

  /** Resolves when this member has learned the rules that it missed while it was off, or has given up on that. */
  async ready({ signal }: Abortable = {}): Promise<void> {
    // A peer that is alone has all its records, and follows them once there is one.
    if (this.#isReady || (this.#cluster?.isAlone && !this.#follower)) return
    if (this.#follow()) await abortable(this.#caughtUp.promise, signal)
  }

  /** Reads these records, and resolves when all known entries are in force here, durably. */
  async apply(keys: readonly string[], { signal = this.#closed.signal }: Abortable): Promise<void> {
    await this.#follow()?.read(keys, signal)
    await abortable(this.#settle(this.#closed.signal), signal)
  }

  /** Call it before a publication is served. Throws while a list is missing, since it may deny its blocks. */
  async requireAllLists(options: Abortable): Promise<void> {
    await this.ready(options)
    const [missing] = this.rules.missingLists()
    if (missing) throw new NodeError('CONTENT_DENIED', `the denylist '${missing[1].name}' has not arrived yet`)
  }

  /** The DHT for an announcer. The records of withheld blocks are dropped, however they have come to be queued. */
  announcingIn(dht: Dht): AnnouncerDeps['dht'] {
    return {
      size: () => dht.size(),
      closest: (key, options) => dht.closest(key, options),
      ...(dht.listsSelf && { listsSelf: dht.listsSelf.bind(dht) }),
      addProviders: async (server, keys, options) => {
        const allowed = keys.filter((key) => !this.withheld.hasDhtKey(key))
        if (allowed.length > 0) await dht.addProviders(server, allowed, options)
      },
    }
  }

  status(): string {
    return `entries: ${this.rules.entries.size}`
  }

  restMs(): number {
    return this.#lastStepMs / backgroundShare
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps
    const startedMs = clock.monotonicMs()
    const hasListed = this.#hasListed

    try {
      await this.#settle(signal)
    } finally {
      if (hasListed) this.#becomeReady()
    }

    this.#lastStepMs = hasListed ? clock.monotonicMs() - startedMs : 0
    return { next: 'later', delayMs: this.withheld.dueInMs }
  }

  async #settle(signal: AbortSignal): Promise<void> {
    const { rules, withheld } = this

    // Single rules do not wait for a list that is being fetched.
    await Promise.all([this.#saves.run(() => rules.save()), withheld.refresh({ signal })])
    try {
      await this.#listUpdates.run(() => rules.updateLists(this.#fetchList, { signal }))
    } finally {
      await withheld.refresh({ signal })
    }
  }

  readonly #fetchList: FetchList = async ({ name, cid }, keep) => {
    const { signal } = this.#closed
    using lease = this.#deps.store.lease(`denylist ${name}`)
    await using session = this.#cluster!.exchange.session(cid, lease, { signal })

    await session.fetchDag(cid, { signal }).catch((cause: unknown) => {
      throw new NodeError('REF_NOT_FOUND', `the denylist '${name}' cannot be fetched: ${sentenceOf(cause)}`, { cause })
    })
    await keep()
  }

  /** Starts to follow the records. Undefined on a machine that has none, where the stored rules stay in force. */
  #follow(): RecordFollower | undefined {
    if (this.#follower || !this.#cluster || this.#closed.signal.aborted) return this.#follower

    const { records, ledger, members, isAlone } = this.#cluster
    const { clock, log } = this.#deps
    const hasRecords = isAlone || (members.standing === 'member' && may(ledger, members.self, 'writeRecords'))
    if (!hasRecords) return undefined

    const mirror: RecordMirror = {
      ruleSinceMs: (id) => this.rules.entries.get(id)?.sinceMs,
      ids: (after) => [...this.rules.entries.keys()].filter((id) => id > after).sort(),
      apply: (id, found) => this.rules.set(id, entryOf(found, ledger)),
      end: (id) => this.rules.set(id, undefined),
      flush: () => this.#saves.run(() => this.rules.save()),
    }
    const follower = new RecordFollower(
      { records, ledger, mirror, clock, log },
      { what: 'takedowns', prefix: denyPrefix },
      this.#scope,
    )
    follower.onListed = () => {
      if (this.#hasListed) return
      this.#hasListed = true
      this.wake()
    }

    this.#follower = follower
    this.#cancelCatchUp = clock.timer(denyTimes.catchUpMs, () => this.#becomeReady())
    this.#scope.defer(this.#cancelCatchUp)
    runWorkers(this.#scope, { clock, log }, [follower, this])
    return follower
  }

  #becomeReady(): void {
    this.#cancelCatchUp?.()
    this.#isReady = true
    this.#caughtUp.resolve()
  }
}
