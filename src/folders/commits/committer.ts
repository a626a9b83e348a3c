// Linearizable writes to a folder. Waiting changes are applied to a draft of the state, which no other machine merges.
// The draft's new blocks are staged (stored provisionally) on a majority. A compare-and-set of the register, the record
// that orders commits (register.ts), then makes the draft the folder's state. A commit is settled once the folder's
// groups have proven copies of its blocks.
//
// This file queues the changes and runs those steps, with draft-batch.ts, commit-blocks.ts and register-writer.ts.
// limits.ts explains the terms, and preference.ts explains how writes are forwarded to one preferred member.

import { withDeadline } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { handledElsewhere } from '../../base/failures.ts'
import { lazy } from '../../base/lazy.ts'
import type { State } from '../map/types.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import { answerAll, type Change, type PendingChange, type Staged } from './changes.ts'
import { CommitBlocks } from './commit-blocks.ts'
import type { CommitterDeps } from './committer-deps.ts'
import { type Drafted, draftBatch } from './draft-batch.ts'
import { commitLimits, commitTimes } from './limits.ts'
import { MinorityReads } from './minority-reads.ts'
import { splitBatch } from './next-batch.ts'
import { OrderedView, unavailable } from './ordered-view.ts'
import { Preference } from './preference.ts'
import { type Commit, type Register, registerPrefix } from './register.ts'
import type { Read } from './register-record.ts'
import { RegisterWriter } from './register-writer.ts'
import { spaceNeedOf } from './reserve.ts'

export class Committer {
  readonly view: OrderedView
  readonly reads: MinorityReads
  readonly preference: Preference
  readonly #deps: CommitterDeps
  readonly #folder: OpenFolder
  readonly #blocks: CommitBlocks
  readonly #register: RegisterWriter
  #waiting: PendingChange[] = []
  /** Set while `#runAll` works through `#waiting`. */
  #running: Promise<void> | undefined

  constructor(deps: CommitterDeps, folder: OpenFolder) {
    this.#deps = deps
    this.#folder = folder
    this.preference = new Preference(deps)
    this.view = new OrderedView(deps, folder, (register) => {
      this.preference.register = register
    })
    this.reads = new MinorityReads(deps, folder, this.view)
    this.#blocks = new CommitBlocks(deps, folder, this.view)
    this.#register = new RegisterWriter(deps, {
      folder,
      view: this.view,
      preference: this.preference,
      blocks: this.#blocks,
      isCommitting: () => this.#running !== undefined,
    })
  }

  /**
   * Commits a change and returns the state right after it. Throws NO_ROOM, COPIES_UNAVAILABLE, QUORUM_UNAVAILABLE and
   * the errors of `change.decide`.
   */
  async commit(change: Change, signal: AbortSignal): Promise<State> {
    const { content } = change
    let staged: Staged | undefined
    if (content && content.sizeBytes > commitLimits.inlineBytesMax) {
      // Try the change first, so that no transfer is wasted on one that would be refused now.
      await this.view.sync(signal)
      await change.decide(this.#folder.state.state)
      const blocks = await this.#folder.replication.set.blocksOf([content.cid], { signal })
      staged = await this.#blocks.stage(blocks, spaceNeedOf([change]), signal)
    }

    const done = Promise.withResolvers<State>()
    this.#waiting.push({ change, staged, signal, done })
    this.#running ??= this.#runAll()
    // Not abortable: the caller's lease must outlast the commit.
    const state = await done.promise

    if (!this.#blocks.isStagingEnough()) await this.#register.untilSettled(state, signal)
    return state
  }

  /** Forwarding is also ruled out if commits wait for the groups, which takes longer than a forwarded write may. */
  get mayForward(): boolean {
    const { isUsed, forwarding } = this.preference
    if (!isUsed || forwarding >= commitLimits.forwardedMax || this.#deps.isUploadLimited()) return false

    return this.#blocks.isStagingEnough()
  }

  /** Forwarded content would bypass a bandwidth limit. */
  get takesForwarded(): boolean {
    return !this.#deps.isDownloadLimited()
  }

  /**
   * Ensures that no write that was forwarded in `era` can be committed any more. Returns the register, whose commits
   * the folder's state then includes. Throws QUORUM_UNAVAILABLE.
   */
  endEra(era: number): Promise<Register> {
    return this.#register.endEra(era)
  }

  /** Removes manifests from the register once the groups have their blocks. Returns true if it must be called again. */
  settle(signal: AbortSignal): Promise<boolean> {
    return this.#register.settle(signal)
  }

  async idle(): Promise<void> {
    await this.#running
  }

  async #runAll(): Promise<void> {
    const { clock, stopped } = this.#deps
    while (this.#waiting.length > 0) {
      // `#commitBatch` fills this list, so that the changes are known here if it fails.
      const batch: PendingChange[] = []
      const commitBatch = (signal: AbortSignal): Promise<void> => this.#commitBatch(batch, signal)
      try {
        await withDeadline(clock, 3 * commitTimes.deadlineMs, 'committing', commitBatch, { signal: stopped })
      } catch (error) {
        this.#register.dropCache()
        // If no batch was formed, fail all waiting changes: they need the same majority, and each would take as long to
        // fail.
        const failed = batch.length > 0 ? batch : this.#waiting.splice(0)
        for (const { done } of failed) done.reject(error)
      }
    }
    this.#running = undefined
  }

  /** Fills the empty `batch` from the queue, and retries until it is committed and its callers are answered. */
  async #commitBatch(batch: PendingChange[], signal: AbortSignal): Promise<void> {
    const { clock, random, records } = this.#deps
    using lease = this.#folder.store.lease('a commit')
    await using writer = this.#folder.store.writer(lease)

    for (let attempt = 0; ; attempt++) {
      // Right after a commit, use the cached register instead of reading it. If it is outdated, the compare-and-set
      // fails.
      const cachedRead = attempt === 0 ? this.#register.cachedRead() : undefined
      this.#register.dropCache()
      const read = cachedRead ?? (await this.#register.readWhenRoom(signal))
      if (attempt === 0) batch.push(...this.#takeBatch())

      this.#folder.requireRunning()
      const draft = await draftBatch(this.#folder, batch, read.register, writer, signal)
      const accepted = batch.filter(({ refusal }) => !refusal)

      // A refused or empty change has no compare-and-set to confirm the cached register, so retry with a fresh read.
      const isEmpty = draft.state === draft.base
      const hasChangeWithoutEffect = isEmpty || batch.some(({ isIdle }) => isIdle)
      if (cachedRead && hasChangeWithoutEffect) {
        await draft.store()
        continue
      }

      const throwRealCause = (error: unknown): Promise<never> =>
        this.#throwRealCause(error, { draft, wasCached: cachedRead !== undefined, signal })
      const isDecided = isEmpty || (await this.#commitDraft(draft, accepted, read, signal).catch(throwRealCause))
      if (isDecided) {
        const erase = (): Promise<void> => records.votes.eraseOutvoted(registerPrefix + this.view.id, { signal })
        return await answerAll(batch, draft.state, erase)
      }

      const backoffMs = random.unit() * commitTimes.contentionMs * Math.min(attempt + 1, 30)
      await sleep(clock, backoffMs, signal)
    }
  }

  /**
   * Throws the error of a failed commit. The real cause may be a full disk here or a missing majority, so both are
   * checked first, and their error is thrown instead.
   */
  async #throwRealCause(
    error: unknown,
    { draft, wasCached, signal }: { draft: Drafted; wasCached: boolean; signal: AbortSignal },
  ): Promise<never> {
    await draft.store()
    if (wasCached && codeOf(error) === 'COPIES_UNAVAILABLE') await this.view.sync(signal)
    throw error
  }

  #takeBatch(): PendingChange[] {
    const { batch, postponed } = splitBatch(this.#waiting)
    this.#waiting = postponed
    return batch
  }

  /**
   * Stages a draft and enters it in the register. Returns false if another commit may have touched one of its keys
   * meanwhile.
   */
  async #commitDraft(
    draft: Drafted,
    changes: readonly PendingChange[],
    read: Read,
    signal: AbortSignal,
  ): Promise<boolean> {
    const blocks = await this.#blocks.newBlocksOf(draft, changes, signal)
    const unstaged = changes.filter(({ staged }) => !staged).map(({ change }) => change)
    const [stagedDraft] = await Promise.all([
      this.#blocks.stage(blocks, spaceNeedOf(unstaged), signal, draft),
      this.#deps.requireCurrent(this.#folder, signal).catch(unavailable),
    ])

    // Large content was staged before its change was queued.
    const stagedParts = [...changes.flatMap((pending) => pending.staged ?? []), stagedDraft]
    const commit: Commit = {
      writer: draft.writer,
      count: draft.state.vector.get(draft.writer)!,
      state: stagedDraft.last,
      base: draft.base.vector,
      era: read.register.era,
      keys: changes.map(({ change }) => change.key),
      manifests: stagedParts.flatMap(({ manifests }) => manifests),
      tickets: forwardedTicketsOf(changes),
      receipts: changes.flatMap(({ change, isIdle }) => (change.receipt && !isIdle ? [change.receipt] : [])),
    }

    const adopt = lazy(() => this.#blocks.adopt(draft, stagedParts))
    const committing = this.#register.enter(commit, read, { changes, adopt, signal })
    this.view.committing = committing.catch(handledElsewhere)
    return await committing.catch(unavailable)
  }
}

/** The tickets of the writes that other machines have forwarded, and that change the state. */
function forwardedTicketsOf(changes: readonly PendingChange[]): Commit['tickets'] {
  const tickets = []
  for (const { change, isIdle } of changes) {
    if (change.forwarded && !isIdle) tickets.push(change.forwarded.ticket)
  }
  return tickets
}
