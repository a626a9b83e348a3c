// What the public gateway of an open peer shows: the blocks of its pins, and the names that it has or keeps. The store
// also has cached and removed content, and cannot tell which blocks are pinned, so this worker keeps an index. Each
// lookup checks that the pin still exists, so a removal applies at once, and stale rows are harmless.
import { CID } from 'multiformats/cid'
import { abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { eachOf } from '../../../base/parallel.ts'
import { Scope } from '../../../base/scope.ts'
import { runWorkers, type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import { targetOf } from '../../../content/records/name-targets.ts'
import { codecs, sha256Text } from '../../../core/block.ts'
import type { IpnsRecord } from '../../../core/ipns-record.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Table } from '../../../core/ports.ts'
import { rowsBelow, slicesOf } from '../../../core/rows.ts'
import { requestRootPrefix } from '../../home/tables.ts'
import { servingRuleOf } from '../../node/network-wiring.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import { PublicBlockIndex } from './block-index.ts'
import { type Contents, storedContents } from './contents.ts'
import { untilWoken } from './copy-worker.ts'
import type { ShownContent } from './published-reading.ts'

/** Pins that are indexed at a time, so that small ones share their commits. */
const pinsAtOnce = 16
/** How long a pin that lacks a block waits for its repair before it is walked again. */
const damagedRetryMs = 300_000

interface PinnedContentDeps extends Pick<OnlineDeps, 'store' | 'clock' | 'log' | 'activity'> {
  online: Online
}

/** The CID of a pin, or the name of the root that keeps a request of the Pinning Service API. */
type RootName = CID | string

interface Row {
  cid: string
  /** Absent for an ordinary pin. */
  name?: string
  /** False until all blocks are in the index. */
  isWhole: boolean
}

const idOf = (name: RootName): string =>
  sha256Text(`${typeof name === 'string' ? name : name.toV1()}`, 'hex').slice(0, 32)

export class PinnedContent extends WakeableWorker implements ShownContent, AsyncDisposable {
  readonly name = 'indexing pins for the public gateway'
  readonly #deps: PinnedContentDeps
  readonly #table: Table
  readonly #index: PublicBlockIndex
  readonly #scope = new Scope()
  /** The roots that have changed since they were indexed, and those that lack a block, by ID. */
  readonly #changed = new Map<string, RootName>()
  readonly #damaged = new Map<string, RootName>()
  #damagedDueMs = 0
  #hasCheckedAll = false
  /** Resolves when the next step has ended. Undefined while no step is due. */
  #nextStep: PromiseWithResolvers<void> | undefined = Promise.withResolvers()
  #runningStep: PromiseWithResolvers<void> | undefined

  constructor(deps: PinnedContentDeps) {
    super()
    this.#deps = deps
    this.#table = deps.store.table('pinned-blocks')
    this.#index = new PublicBlockIndex(this.#table)

    this.#scope.defer(() => this.#nextStep?.resolve())
    this.#scope.defer(deps.store.pins.edited.add((name) => this.#noteChange(name)))
    runWorkers(this.#scope, deps, [this])
  }

  get network(): ShownContent['network'] {
    return this.#deps.online.host.network
  }

  isShown(cid: CID): boolean {
    const { store, online } = this.#deps
    if (servingRuleOf(online.components)?.(cid) === false) return false
    if (store.pins.paths.has(cid)) return true
    if (cid.code === codecs.raw && this.#publicRootOf(cid)) return true

    return this.#index.copiesWith(cid).some((id) => this.#isCurrent(this.#rowOf(id)))
  }

  async ready(signal: AbortSignal): Promise<void> {
    const step = this.#nextStep ?? this.#runningStep
    if (step) await abortable(step.promise, signal)
  }

  /** A kept name stays at the pinned version while a newer one is not pinned, as during the download of a follow. */
  async recordOf(name: PeerId, signal: AbortSignal): Promise<IpnsRecord | undefined> {
    const records = await this.#deps.online.components.ipns.storedRecordsOf(name)
    const leadsToPin = ({ value }: IpnsRecord): boolean => {
      const root = targetOf(value)
      return !root || this.isShown(root)
    }

    if (!records.some(leadsToPin)) await this.ready(signal)
    return records.find(leadsToPin) ?? records[0]
  }

  status(): string {
    return this.#runningStep ? 'lists the blocks of new pins' : 'all pins are indexed'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps
    this.#runningStep = this.#nextStep
    this.#nextStep = undefined

    try {
      if (!this.#hasCheckedAll) await this.#updateEach(this.#allRoots(), signal)
      this.#hasCheckedAll = true
      await this.#updateChanged(signal)
    } finally {
      this.#runningStep?.resolve()
      this.#runningStep = undefined
    }

    if (this.#damaged.size === 0) return untilWoken
    if (clock.monotonicMs() >= this.#damagedDueMs) await this.#updateEach([...this.#damaged.values()], signal)
    return whileActive(Math.max(0, this.#damagedDueMs - clock.monotonicMs()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#scope.close()
  }

  #noteChange(name: RootName): void {
    if (typeof name === 'string' && !name.startsWith(requestRootPrefix)) return

    this.#changed.set(idOf(name), name)
    this.#nextStep ??= Promise.withResolvers()
    this.wake()
  }

  async #updateChanged(signal: AbortSignal): Promise<void> {
    const changed = new Map(this.#changed)
    this.#changed.clear()

    try {
      await this.#updateEach(changed.values(), signal)
    } catch (error) {
      for (const [id, name] of changed) this.#changed.set(id, name)
      throw error
    }
  }

  /** Pins may have been added or removed while this worker did not run. */
  *#allRoots(): Generator<RootName> {
    const { pins } = this.#deps.store
    for (const { cid } of pins.list()) yield cid
    yield* pins.names(requestRootPrefix)

    for (const slice of slicesOf(this.#table, rowsBelow('root/'))) {
      const ended = slice.map(([, value]) => decodeRow(value)).filter((row) => !this.#isCurrent(row))
      for (const { name, cid } of ended) yield name ?? CID.parse(cid)
    }
  }

  /** It waits for all updates even if one fails, so that none overlaps with its repetition or the end of the store. */
  async #updateEach(names: Iterable<RootName>, signal: AbortSignal): Promise<void> {
    const breaks = new Breaks(this.#deps.clock)
    const running = new Set<Promise<void>>()

    try {
      await eachOf(names, pinsAtOnce, async (name) => {
        const update = Promise.resolve(breaks.due({ signal })).then(() => this.#update(name, signal))
        running.add(update)
        await update
        running.delete(update)
      })
    } finally {
      await Promise.allSettled(running)
    }
  }

  async #update(name: RootName, signal: AbortSignal): Promise<void> {
    const id = idOf(name)
    const row = this.#rowOf(id)
    if (row?.isWhole && this.#isCurrent(row)) return

    const root = this.#publicRootOf(name)
    // `isShown` finds a pin of one raw block without the index.
    const needsRows = root !== undefined && (typeof name === 'string' || root.code !== codecs.raw)
    const contents = needsRows ? await this.#contentsOf(root, signal) : undefined

    this.#damaged.delete(id)
    if (row) await this.#index.remove(id, signal)
    if (row) await this.#table.write([{ delete: `root/${id}` }], { isDeferred: true })
    if (!root || !contents) return

    // The row comes first, so that the blocks of an interrupted attempt can be found.
    const begun: Row = { cid: `${root}`, ...(typeof name === 'string' && { name }), isWhole: false }
    await this.#save(id, begun)
    await this.#index.add(id, contents.keys, signal)
    if (contents.isWhole) return await this.#save(id, { ...begun, isWhole: true })

    this.#damaged.set(id, name)
    this.#damagedDueMs = this.#deps.clock.monotonicMs() + damagedRetryMs
  }

  /** Undefined for content that cannot be published, which must not hold up the other pins. */
  async #contentsOf(root: CID, signal: AbortSignal): Promise<Contents | undefined> {
    try {
      return await storedContents(this.#deps.store, root, { signal })
    } catch (error) {
      const refusals = ['DAG_TOO_LARGE', 'DAG_INVALID', 'CODEC_UNSUPPORTED', 'REQUEST_INVALID']
      if (!refusals.includes(codeOf(error) ?? '')) throw error

      this.#deps.log.warn(`the public gateway does not serve the pin ${root}: ${sentenceOf(error)}`)
      return undefined
    }
  }

  /** Undefined if the root has ended, or is that of a former cluster. */
  #publicRootOf(name: RootName): CID | undefined {
    const { store, online } = this.#deps
    if (typeof name === 'string') return store.pins.kept(name)

    return online.components.publicPins?.isPublic(name) === false ? undefined : store.pins.get(name)?.cid
  }

  #isCurrent(row: Row | undefined): boolean {
    if (!row) return false

    const root = this.#publicRootOf(row.name ?? CID.parse(row.cid))
    return root !== undefined && (row.name === undefined || `${root}` === row.cid)
  }

  #rowOf(id: string): Row | undefined {
    const value = this.#table.get(`root/${id}`)
    return value && decodeRow(value)
  }

  #save(id: string, row: Row): Promise<void> {
    return this.#table.write([{ put: `root/${id}`, value: Buffer.from(JSON.stringify(row)) }], { isDeferred: true })
  }
}

function decodeRow(value: Uint8Array): Row {
  return JSON.parse(Buffer.from(value).toString()) as Row
}
