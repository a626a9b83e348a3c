// Shares the changes of a mount: after a moment of quiet it has the peer store the closed files, and commits all in one change.
// What fails stays staged and is tried again, without delaying the rest.
import type { Clock } from '../base/clock.ts'
import { sentenceOf } from '../base/errors.ts'
import { Turns } from '../base/turns.ts'
import { changesOf, committable, isReady, lacksContent, type Taken, take } from './batch.ts'
import { rebased } from './extents.ts'
import { contentOf, isBeingWritten, type Place } from './inode.ts'
import { type Journal, sourcesOf } from './journal.ts'
import { mountLimits } from './limits.ts'
import type { Overlay } from './overlay.ts'
import type { PeerCalls, Pending, Unstored } from './protocol.ts'

export interface CommitterDeps {
  peer: PeerCalls
  clock: Clock
  overlay: Overlay
  journal: Journal
}

export class Committer {
  readonly #deps: CommitterDeps
  readonly #turns = new Turns()
  /** Why content could not be stored, until the next retry. */
  #failures = new WeakMap<object, string>()
  #why: string | undefined
  #retryMs = 0
  #cancelRetry: (() => void) | undefined
  /** The first and last change that no batch has taken. */
  #waiting: { firstMs: number; lastMs: number } | undefined
  #reportedPaths = 0

  constructor(deps: CommitterDeps) {
    this.#deps = deps
  }

  get pending(): Pending {
    const places = [...this.#deps.overlay.changed]
    return { paths: places.length, open: places.filter(({ inode }) => isBeingWritten(inode)).length, why: this.#why }
  }

  /** Records places that one operation has changed. */
  add(places: readonly Place[]): void {
    for (const place of places) {
      place.changes++
      this.#deps.overlay.settle(place)
    }
    this.#deps.journal.append(places)
    this.schedule()
  }

  schedule(): void {
    const nowMs = this.#deps.clock.monotonicMs()
    if (this.#reportedPaths === 0) this.#report()
    if (this.#waiting) this.#waiting.lastMs = nowMs
    else {
      this.#waiting = { firstMs: nowMs, lastMs: nowMs }
      this.#runWhenDue(this.#waiting)
    }
  }

  /** Slows down a program that makes changes faster than they are shared. */
  async admit(): Promise<void> {
    if (this.#deps.overlay.changed.size >= mountLimits.changedPathsMax && !this.#why) await this.flush()
  }

  /** Tries everything now. Never throws. */
  flush(): Promise<Pending> {
    this.#failures = new WeakMap()
    return this.#turns.run(() => this.#run()).then(() => this.pending)
  }

  #runWhenDue(waiting: { firstMs: number; lastMs: number }): void {
    const { clock } = this.#deps
    const leftMs = (): number =>
      Math.min(waiting.lastMs + mountLimits.quietMs, waiting.firstMs + mountLimits.delayMaxMs) - clock.monotonicMs()
    const check = async (): Promise<void> => {
      if (waiting === this.#waiting) await (leftMs() > 0 ? this.#runWhenDue(waiting) : this.#run())
    }
    clock.timer(Math.max(1, Math.ceil(leftMs())), () => void this.#turns.run(check))
  }

  async #run(): Promise<void> {
    const { overlay, journal, clock } = this.#deps
    this.#waiting = undefined
    try {
      const batch = [...overlay.changed].filter(isReady).map(take)
      const why = await this.#store(batch.filter(lacksContent))
      await this.#commit(committable(batch))
      await journal.compact()
      this.#why = why
    } catch (error) {
      this.#why = sentenceOf(error)
    }
    this.#report()
    if (!this.#why) this.#retryMs = 0
    if (!this.#why || this.#cancelRetry) return
    this.#retryMs = Math.min(2 * this.#retryMs || mountLimits.delayMaxMs, mountLimits.retryMaxMs)
    this.#cancelRetry = clock.timer(this.#retryMs, () => {
      this.#cancelRetry = undefined
      if (this.#why) void this.flush()
    })
  }

  /** Returns why the first of them that failed did so. */
  async #store(all: readonly Taken[]): Promise<string | undefined> {
    const failures = this.#failures
    const tried = all.filter(({ content }) => !failures.has(content!))
    const contents = tried.map(({ content }): Unstored => (content!.target ? { target: content!.target } : content!))
    for (const [at, result] of (tried.length > 0 ? await this.#deps.peer.store(contents) : []).entries())
      if ('why' in result) failures.set(tried[at]!.content!, result.why)
      else tried[at]!.stored = result
    const failed = all.find(lacksContent)
    return failed && `'${failed.path}': ${failures.get(failed.content!)}`
  }

  async #commit(batch: readonly Taken[]): Promise<void> {
    const { peer, overlay, journal, clock } = this.#deps
    const real = batch.filter(({ before, now }) => before !== null || now)
    if (real.length > 0) {
      for (const { place, stored } of real) place.sent = stored?.cid
      journal.append(real.filter(({ stored }) => stored).map(({ place }) => place))
      // Without it, a power cut costs only a needless conflict copy.
      await journal.sync({ ifDurable: true }).catch(() => {})
      overlay.ownUntilMs = Number.POSITIVE_INFINITY
      const tags = await peer.commit(changesOf(real)).finally(() => {
        overlay.ownUntilMs = Math.ceil(clock.nowMs())
      })
      overlay.noteCommit()
      for (const [at, one] of real.entries()) adopt(one, tags[at] ?? null)
    }
    for (const { place, changes } of batch) {
      place.changes -= changes
      overlay.settle(place)
    }
  }

  #report(): void {
    const { pending } = this
    this.#reportedPaths = pending.paths
    this.#deps.peer.report(pending).catch(() => {})
  }
}

/** Bases a place and its inode on the version that the folder has now. */
function adopt({ place, path, inode, content, stored }: Taken, tag: string | null): void {
  place.before = tag
  place.sent = undefined
  if (!inode || tag === null) return
  inode.origin = { path, tag, cid: stored?.cid }
  if (!content || !stored) return
  const sources = sourcesOf([content])
  for (const later of new Set([inode.content, inode.saved!, inode.closed!]))
    later.extents = rebased(later.extents, sources, stored.cid)
  Object.assign(content, { stored, extents: contentOf(stored).extents })
}
