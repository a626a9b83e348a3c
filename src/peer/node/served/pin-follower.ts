// Keeps the served roots of an open peer equal to its pins, whichever call has changed them. Each change is noted in the
// transaction of its pin, and the note is deleted together with the rows of the index. So a start repeats only the
// changes that were not saved, and the index is saved seldom.
//
//   due/NODE/UNIQUE    `[root, isEnded]`
//   roots-complete     all pins that have no note are in the index

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { type CountingLog, logged } from '../../../base/failures.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import type { FollowedChange } from '../../../content/store/gc-roots.ts'
import type { Store } from '../../../content/store/open.ts'
import { codecs } from '../../../core/block.ts'
import { decodeCbor, encodeCbor } from '../../../core/cbor.ts'
import type { RootEdit } from '../../../core/roots.ts'
import { clearTable } from '../../home/change.ts'
import { expiredRootPrefix } from '../../home/tables.ts'
import { completeRow, type ParentCounts } from './parent-counts.ts'
import { type BufferedRows, rowOfNode } from './rows.ts'

/** Long enough for a new version and the removal of its predecessor to share one write. */
const saveDelayMs = 2_000
/** How long a node that cannot be read waits for its repair. */
const unreadRetryMs = 300_000

/** What is used of `ServedContent`. */
interface Served {
  readonly isOpen: boolean
  readonly isOnline: boolean
  readonly hasUnsaved: boolean
  readonly index: Pick<ParentCounts, 'readAgain'>
  isPublicPin(root: CID): boolean
  publicRoots(): Iterable<CID>
  prepared(): Promise<void>
  enter(root: CID, options: { isWanted(): boolean; isChecked?: boolean }): Promise<void>
  leave(root: CID, options: { isWanted(): boolean; isReplaced?: boolean }): Promise<void>
  forgetCollected(options: Abortable): Promise<void>
  save(): Promise<void>
}

interface FollowerDeps {
  store: Store
  rows: BufferedRows
  served: Served
  started?: Promise<void> | undefined
  clock: Clock
  log: CountingLog
}

type Note = [root: CID, isEnded: boolean]

export class PinFollower extends WakeableWorker {
  readonly name = 'indexing the pins that are served'
  readonly #deps: FollowerDeps
  #caughtUp = Promise.withResolvers<void>()
  /** There may be notes that no running call handles. */
  #hasNotes = true
  #hasCollected = true
  #isStarting: boolean
  #unreadDueMs = 0
  #saveDueMs: number | undefined
  #noteCount = 0

  constructor(deps: FollowerDeps) {
    super()
    this.#deps = deps
    this.#isStarting = deps.started !== undefined
    void deps.started?.then(() => this.#stopWaiting())

    deps.store.pins.follow = (edit, pin) => this.#follow(edit, pin)
    deps.store.onCollected = () => {
      this.#hasCollected = true
      this.wake()
    }
  }

  /** Resolves when the pins that were made before this run have entered. */
  catchUp(): Promise<void> {
    this.#stopWaiting()
    return this.#caughtUp.promise
  }

  /** Applies the changes that must precede serving: removals, and with rules also the pins that they have not seen. */
  async resume({ hasRules }: { hasRules: boolean }): Promise<void> {
    const { store, rows, served } = this.#deps
    this.#caughtUp.resolve()
    this.#caughtUp = Promise.withResolvers()
    this.#hasNotes = true

    await this.#applyNotes((root) => hasRules || !served.isPublicPin(root))
    if (rows.get(completeRow)) return

    // These pins may have expired before there was an index.
    for (const name of store.pins.names(expiredRootPrefix)) await this.#apply([store.pins.kept(name)!, true])
  }

  saveSoon(): void {
    if (this.#saveDueMs === undefined) this.wake()
  }

  status(): string {
    return this.#deps.rows.get(completeRow) ? 'all pins are indexed' : 'lists the blocks of all pins'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { rows, served, clock } = this.#deps
    // Reading all pins would slow the start down.
    if (this.#isStarting && !rows.get(completeRow)) return { next: 'later', delayMs: Number.POSITIVE_INFINITY }

    try {
      if (!rows.get(completeRow)) await this.#enterAll(signal)
      if (this.#hasNotes) await this.#applyLeftNotes(signal)
      if (clock.monotonicMs() >= this.#unreadDueMs) await this.#readAgain()
    } finally {
      this.#caughtUp.resolve()
    }

    if (this.#hasCollected) {
      this.#hasCollected = false
      await served.forgetCollected({ signal })
    }

    if (clock.monotonicMs() >= (this.#saveDueMs ?? Number.POSITIVE_INFINITY)) {
      await served.save()
      this.#saveDueMs = undefined
    }
    if (!served.hasUnsaved) return whileActive(Math.max(0, this.#unreadDueMs - clock.monotonicMs()))

    this.#saveDueMs ??= clock.monotonicMs() + saveDelayMs
    return { next: 'later', delayMs: Math.max(0, this.#saveDueMs - clock.monotonicMs()) }
  }

  #stopWaiting(): void {
    if (!this.#isStarting) return

    this.#isStarting = false
    this.wake()
  }

  #follow({ root, isReplaced }: RootEdit, cid: CID): FollowedChange | undefined {
    const { store, served, clock } = this.#deps
    if (!served.isOpen || (!root && !served.isPublicPin(cid))) return undefined

    const note: Note = [cid, !root && !isReplaced]
    // A raw pin is served without rows, so a crash loses nothing.
    const needsNote = !root || cid.code !== codecs.raw
    const row = needsNote ? `due/${rowOfNode(cid)}/${clock.nowMs()}-${this.#noteCount++}` : undefined

    const afterwards = async (): Promise<void> => {
      if (root && !served.isOnline) return

      try {
        await served.prepared()
        await this.#apply(note, row)
      } catch (error) {
        this.#hasNotes = true
        throw error
      } finally {
        // The new root may have a node that cannot be read.
        if (root) this.#unreadDueMs = Math.min(this.#unreadDueMs, clock.monotonicMs() + unreadRetryMs)
        if (this.#hasNotes) this.wake()
        else if (served.hasUnsaved) this.saveSoon()
      }
    }
    return {
      rows: row === undefined ? undefined : store.table('served').prepare([{ put: row, value: encodeCbor(note) }]),
      afterwards,
    }
  }

  /** A note says only that a pin may have changed. The store says whether it exists. */
  async #apply([root, isEnded]: Note, row?: string): Promise<void> {
    const { rows, served } = this.#deps
    const isWanted = (): boolean => served.isPublicPin(root)

    await (isWanted() ? served.enter(root, { isWanted }) : served.leave(root, { isWanted, isReplaced: !isEnded }))
    if (row !== undefined) rows.set(row, undefined)
  }

  async #applyNotes(selects: (root: CID) => boolean): Promise<void> {
    const breaks = new Breaks(this.#deps.clock)

    for (const [row, value] of this.#deps.rows.below('due/')) {
      const note = decodeCbor(value) as Note
      if (selects(note[0])) await this.#apply(note, row)
      await breaks.due()
    }
  }

  async #applyLeftNotes(signal: AbortSignal): Promise<void> {
    this.#hasNotes = false

    try {
      await this.#applyNotes(() => !signal.aborted)
    } catch (error) {
      this.#hasNotes = true
      throw error
    }
  }

  async #enterAll(signal: AbortSignal): Promise<void> {
    const { store, rows, served, clock, log } = this.#deps
    const breaks = new Breaks(clock)

    for (const root of served.publicRoots()) {
      if (root.code !== codecs.raw)
        await served.enter(root, { isWanted: () => served.isPublicPin(root), isChecked: true })
      await breaks.due({ signal })
    }
    rows.set(completeRow, new Uint8Array())

    await clearTable(store.table('pinned-blocks')).catch(logged(log, "delete 0.8.0's index of pins"))
  }

  async #readAgain(): Promise<void> {
    const hasUnread = await this.#deps.served.index.readAgain()
    this.#unreadDueMs = this.#deps.clock.monotonicMs() + (hasUnread ? unreadRetryMs : Number.POSITIVE_INFINITY)
  }
}
