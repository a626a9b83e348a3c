// Announces the inner nodes that inner-nodes.ts finds. They have their own table and their own instances of the workers
// that announce roots, so that a root never queues behind them. Those workers wait while a root is due, and share a
// budget of provider records.
import type { CID } from 'multiformats/cid'
import { TokenBucket } from '../../base/token-bucket.ts'
import type { Worker } from '../../base/worker.ts'
import { prefixed } from '../../core/prefixed.ts'
import type { AnnouncerDeps, ProvideScope } from './announcer-deps.ts'
import { AnnouncingWorker } from './announcing-worker.ts'
import { Follower } from './follower.ts'
import { type ChildrenOf, InnerNodes } from './inner-nodes.ts'
import { provideLimits, provideTimes } from './provide-limits.ts'
import { Roots } from './roots.ts'
import type { Budget } from './send-records.ts'

export interface InnerOptions {
  childrenOf: ChildrenOf
  scope: ProvideScope
}

export class InnerAnnouncing implements Budget {
  readonly keys: Roots
  readonly nodes: InnerNodes
  readonly workers: Worker[]
  readonly #deps: AnnouncerDeps
  readonly #roots: Roots
  readonly #records: TokenBucket
  readonly #wakeAll: () => void
  #scope: ProvideScope

  constructor(
    deps: AnnouncerDeps,
    { roots, phase, childrenOf, scope }: InnerOptions & { roots: Roots; phase: number },
  ) {
    const { clock, following } = deps
    this.#deps = deps
    this.#roots = roots
    this.#scope = scope
    this.#records = new TokenBucket(clock, provideLimits.innerRecordRate)

    const table = prefixed(deps.table, 'inner/')
    const keys = new Roots(table, { keepsHolders: true })
    const sender = new AnnouncingWorker(deps, { roots: keys, phase, budget: this })
    const isEnabled = (): boolean => this.#scope === 'files'
    this.keys = keys
    this.nodes = new InnerNodes({ table, keys, childrenOf, isEnabled, onProgress: () => sender.wake(), clock })

    const followName = async () => []
    const follower = following && new Follower({ ...deps, ...following, followName, roots: keys, phase, budget: this })
    const workers = [this.nodes, sender, ...(follower ? [follower] : [])]
    this.workers = workers
    this.#wakeAll = () => {
      for (const worker of workers) worker.wake()
    }
  }

  changeScope(scope: ProvideScope): void {
    if (scope === this.#scope) return
    this.#scope = scope
    this.#wakeAll()
  }

  renews(cid: CID): boolean {
    return this.#scope === 'files' && this.nodes.has(cid)
  }

  waitMs(): number {
    const { clock, dht } = this.#deps
    if (this.#scope === 'roots') return Number.POSITIVE_INFINITY

    // Without servers, the worker waits for those, in a way that lets an idle peer rest.
    const hasDueRoot = dht.size() > 0 && this.#roots.firstDue(clock.nowMs()) !== undefined
    if (hasDueRoot || this.nodes.hasDrops) return provideTimes.innerPauseMs
    return Math.ceil(this.#records.waitMs(0))
  }

  spend(records: number): void {
    this.#records.take(records + provideLimits.innerRegionRecords)
  }
}
