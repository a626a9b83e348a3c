// One publication on a serving member. That member need not be one of those that store the pin, so it keeps the whole
// DAG under a named root of its own. If it does store the pin, the blocks are still stored only once.
import type { CID } from 'multiformats/cid'
import { abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import { Scope } from '../../base/scope.ts'
import type { Slots } from '../../base/slots.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { PinsError } from '../../content/pins/errors.ts'
import { blockSpace, spareOf } from '../../content/store/disk-space.ts'
import { formatSize } from '../../core/units.ts'
import type { Components } from '../node/assemble.ts'
import type { OnlineDeps } from '../node/online.ts'
import { publicLinks, storedContents } from './contents.ts'
import type { PublicHost } from './public-host.ts'
import type { CopyState } from './reports.ts'

export const rootPrefix = 'public/'
export const untilWoken: StepResult = { next: 'later', delayMs: Number.POSITIVE_INFINITY }

/** The pause between checks. A failing disk reports many lost blocks, and each check walks the DAG. */
const checkRestMs = 2_000

interface CopyDeps extends Pick<OnlineDeps, 'home' | 'store'> {
  components: Pick<Components, 'exchange' | 'pins'>
  host: PublicHost
  fetches: Slots
}

export class ServedCopy extends WakeableWorker {
  readonly name = 'storing published content'
  readonly cid: CID
  state: CopyState = { kind: 'fetching' }
  readonly #deps: CopyDeps
  #hide: (() => void) | undefined

  constructor(deps: CopyDeps, cid: CID) {
    super()
    this.#deps = deps
    this.cid = cid
  }

  status(): string {
    return `${this.cid}: ${this.state.kind}`
  }

  restMs(): number {
    return checkRestMs
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { host } = this.#deps

    try {
      const keys = await this.#complete(signal)
      signal.throwIfAborted()

      this.#hide ??= host.show([...keys])
      await host.announcer.announce(this.cid, { signal })
      this.state = { kind: 'serving' }
      return untilWoken
    } catch (error) {
      this.state = { kind: 'failing', why: sentenceOf(error) }
      throw error
    }
  }

  /** Stops serving at once. Stop the worker first, or it serves the blocks again. */
  hide(): void {
    this.#hide?.()
    this.#hide = undefined
  }

  /** Stores what is missing, and returns the keys of all blocks. */
  async #complete(signal: AbortSignal): Promise<Set<string>> {
    const { store, fetches } = this.#deps
    const name = rootPrefix + this.cid.toV1()

    const before = await storedContents(store, this.cid, { signal })
    if (before.isWhole && store.pins.kept(name)) return before.keys
    if (this.state.kind === 'serving') this.state = { kind: 'fetching' }

    await using scope = new Scope()
    if (!before.isWhole) {
      // A slot that is granted after an abort must be released too.
      const slot = fetches.take(1)
      scope.defer(() => void slot.then((release) => release()))

      await abortable(slot, signal)
      await this.#requireRoom(before.storedBytes, signal)
    }

    using lease = store.lease(`publish ${this.cid}`)
    await using session = this.#deps.components.exchange.session(this.cid, lease, { background: true, signal })
    await session.fetchDag(this.cid, { linksOf: publicLinks, copiesReferences: true, signal })
    await store.pins.keep(name, this.cid)

    const after = await storedContents(store, this.cid, { signal })
    if (!after.isWhole) throw new PinsError('NOT_KEPT', 'some of its blocks cannot be read')
    return after.keys
  }

  async #requireRoom(storedBytes: number, signal: AbortSignal): Promise<void> {
    const pin = await this.#deps.components.pins.status(this.cid, { signal })
    const neededBytes = (pin?.size ?? 0) - storedBytes

    if (neededBytes > spareOf(await blockSpace(this.#deps)))
      throw new PinsError('NO_ROOM', `its disk has no room for another ${formatSize(neededBytes)}`)
  }
}
