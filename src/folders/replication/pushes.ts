// Pushes a small edit of a directory to the other machines in one request, and receives theirs.
//
// Normally each new state of a folder is *grouped*: its blocks are added to the block lists by which the folder is
// replicated. The machine then publishes the state in a record, its *head*. Doing both for every small edit is slow.
//
// So the *author* of an edit sends it directly to some machines (push-plan.ts). While they all answer with a *receipt*,
// grouping is delayed: the edits form a *series*, which a *checkpoint* groups at once. A receipt only permits that
// delay, and never counts as a proven copy. Any other change, a missing receipt, a change of the members or a listing
// of the heads ends the series.
import type { CID } from 'multiformats/cid'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { logged } from '../../base/failures.ts'
import { Listeners } from '../../base/listeners.ts'
import { Scope } from '../../base/scope.ts'
import { Turns } from '../../base/turns.ts'
import type { FolderSet } from '../../content/pins/folder-set.ts'
import { Block } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { StageRequest } from '../commits/staging.ts'
import { folderLimits } from '../limits.ts'
import { mayHaveLocks } from '../locks/state-locks.ts'
import type { Edited } from '../state/state.ts'
import { planPush } from './push-plan.ts'
import { PushSender, type Series } from './push-sender.ts'
import type { OwningFolder, ReplicationDeps } from './types.ts'

export class Pushes implements AsyncDisposable {
  /** Notified when grouping and publishing the head must not be delayed any longer. */
  readonly due: Listeners<void>
  readonly #folder: OwningFolder
  readonly #deps: ReplicationDeps
  readonly #set: FolderSet
  readonly #sender: PushSender
  readonly #scope = new Scope()
  readonly #sending = new Turns()
  #series: Series | undefined
  /** True if the last push did not go to all members, so that the rest must learn of the edit from the head. */
  #needsHead = false
  #isClosed = false
  /** The last state that was pushed to this machine. */
  #incoming: { state: CID; from: PeerId } | undefined
  #checkpointing: Promise<void> | undefined

  constructor(folder: OwningFolder, deps: ReplicationDeps, set: FolderSet) {
    this.#folder = folder
    this.#deps = deps
    this.#set = set
    this.#sender = new PushSender(folder, deps, set)
    this.due = new Listeners(deps.log, 'the checkpoint of a folder')

    this.#scope.defer(folder.state.onChange(() => this.#noteChange()))
    this.#scope.defer(deps.membership.onChange(() => this.#endSeries()))
    this.#scope.defer(
      set.onCovered(() => {
        if (this.#isGrouped(folder.state.cid)) this.#endSeries()
      }),
    )
  }

  /**
   * True if this machine accepts pushes. It must keep all versions, or its state would not protect the pushed content.
   */
  get accepts(): boolean {
    return this.#isEnabled && this.#folder.state.roots.keeps === 'all'
  }

  /** True if this machine may send or receive pushes. */
  get #isEnabled(): boolean {
    const { options, access } = this.#folder
    const { staging, rights } = this.#deps
    if (options.isPaused || options.isView || access !== 'write') return false

    // With restricted roles, holders protect content by keeping it after a release. That covers only grouped blocks.
    if (rights?.isRestricted) return false

    // Pushes would bypass a bandwidth limit.
    return staging?.isLimited() === false
  }

  /** `covered` is the last state whose blocks were all found in groups. */
  #isGrouped(state: CID | undefined): boolean {
    return this.#set.covered?.equals(state) === true
  }

  /** The other machine that pushed the present state here, if any. It has that state even if its head is older. */
  get author(): PeerId | undefined {
    return this.#incoming?.state.equals(this.#folder.state.cid) ? this.#incoming.from : undefined
  }

  get delaysGroups(): boolean {
    return this.#series !== undefined
  }

  get delaysHead(): boolean {
    return this.delaysGroups && !this.#needsHead
  }

  get awaitsCheckpoint(): boolean {
    return this.delaysGroups || this.#checkpointing !== undefined
  }

  /**
   * Merges a pushed edit. Returns a receipt if the pushed state is now this machine's state and its blocks are durable.
   * Throws DISK_FULL and FOLDER_INVALID.
   */
  async receive(
    { edit, blocks, contentBytes }: StageRequest,
    from: PeerId,
    { signal }: Abortable,
  ): Promise<CID | undefined> {
    const { state, options, isKnown: isKnownToCluster } = this.#folder
    if (!this.accepts || !this.#deps.staging!.isWriter(options.id, from)) return undefined
    if (!edit || !isKnownToCluster) return undefined

    // This machine must have the state before the edit, or already the one after it.
    const fitsOwnState = edit.base.equals(state.cid) || edit.state.equals(state.cid)
    if (!fitsOwnState) return undefined

    const verified = blocks.map(({ cid, bytes }) => Block.verify(cid, bytes))
    using _room = await this.#deps.headroom?.roomOf(options.id).claim(contentBytes)
    this.#incoming = { state: edit.state, from }
    await state.joinPushed(edit.state, verified, { signal })
    // In a private folder, this saves storing the blocks a second time in encrypted form.
    await this.#set.recognize(verified, { signal })
    if (this.#isClosed || !edit.state.equals(state.cid)) return undefined

    // The author's head may have arrived first, in which case the merge has not started a series.
    if (!this.#series && !this.#isGrouped(state.cid)) this.#extendSeries({ isOwnEdit: false })
    return edit.state
  }

  /** Stops delaying the grouping of pushed edits, and waits briefly until their copies are proven. Never throws. */
  async checkpoint(): Promise<void> {
    const { clock, log } = this.#deps
    const { cid } = this.#folder.state

    // Even outside a series, pass on a private state if it was pushed here, or if the folder is closing.
    const mustPassOn = this.#hasUngroupedPrivateState && (this.author !== undefined || this.#isClosed)
    const isDue = this.#series !== undefined || mustPassOn
    if (isDue) {
      this.#endSeries()
      const untilProven = (signal: AbortSignal): Promise<void> => this.#untilProven(cid, signal)
      const proven = withDeadline(clock, folderLimits.checkpointWaitMs, 'a checkpoint', untilProven)
      this.#checkpointing = proven.catch(logged(log, 'complete a checkpoint'))
    }

    // Forget the checkpoint once it has ended, unless another call has begun a newer one meanwhile.
    const checkpointing = this.#checkpointing
    await checkpointing
    if (this.#checkpointing === checkpointing) this.#checkpointing = undefined
  }

  /**
   * Waits for the groups to have proven copies of the state `cid`, unless a newer state replaces it. If the author does
   * not group a private folder's state in time, this machine does.
   */
  async #untilProven(cid: CID | undefined, signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps
    const authorDueMs = clock.monotonicMs() + folderLimits.checkpointAuthorMs

    while (this.#folder.state.cid === cid) {
      if (this.#hasUngroupedPrivateState && clock.monotonicMs() >= authorDueMs) this.#set.appendNow()
      await sleep(clock, folderLimits.checkpointPollMs, signal)

      if (!this.#isGrouped(cid)) continue
      const { state } = await this.#set.status({ signal })
      if (state !== 'copying') return
    }
  }

  /** Takes a last checkpoint if one is needed, so call it while the folder's workers still run. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    await this.#scope.close()
    if (this.#series?.hasOwnEdit || this.#hasUngroupedPrivateState) await this.checkpoint()
    this.#endSeries()
  }

  /**
   * True if a private folder's groups have an earlier state, but not the present one. Other machines read such a folder
   * only from the groups, so this machine may be the last that can pass on a pushed edit.
   */
  get #hasUngroupedPrivateState(): boolean {
    if (!this.#set.isSealed || !this.accepts) return false

    const lastGrouped = this.#set.covered
    if (!lastGrouped) return false
    return !lastGrouped.equals(this.#folder.state.cid)
  }

  /**
   * On each new state: continues the series if the state was pushed here, pushes it if possible, or ends the series.
   */
  #noteChange(): void {
    const { log } = this.#deps
    const { edited } = this.#folder.state

    this.#needsHead = false
    const wasPushedHere = Boolean(this.author)
    if (wasPushedHere) {
      this.#extendSeries({ isOwnEdit: false })
      return
    }

    const plan = edited && this.#planFor(edited)
    if (!plan) {
      this.#endSeries()
      return
    }

    this.#needsHead = !plan.reachesAll
    const series = this.#extendSeries({ isOwnEdit: true })
    series.unanswered++
    this.#sending
      .run(() => this.#sender.send(edited, plan.targets, series))
      .catch((error: unknown) => {
        log.debug(
          `sending an edit of the folder '${this.#folder.options.name}' directly to the other machines failed, so it is replicated through the groups now: ${sentenceOf(error)}`,
        )
        this.#endSeries()
      })
  }

  /** The machines to push an edit to. Undefined if it must be replicated through the groups instead. */
  #planFor(edited: Edited): ReturnType<typeof planPush> | undefined {
    if (!this.#mayPush(edited)) return undefined

    const { membership, copies, staging } = this.#deps
    const { others, options } = this.#folder
    const acceptors = others.filter(({ peer, acceptsPushes }) => acceptsPushes && staging?.isWriter(options.id, peer))
    // Other machines read a private folder only from its groups, so each of them depends on the push.
    const dependents = this.#set.isSealed ? others : []

    return planPush({
      self: membership.self,
      members: membership.members(),
      copies: copies(),
      accepting: new Set(acceptors.map(({ peer }) => peer)),
      dependent: new Set(dependents.map(({ peer }) => peer)),
      holders: this.#set.holders(),
    })
  }

  #mayPush({ before, after, contentBytes }: Edited): boolean {
    if (!this.#isEnabled || this.#folder.isKnown !== true) return false

    if (mayHaveLocks(after.state)) return false

    const changesFormat = before.state.form !== after.state.form
    if (contentBytes > folderLimits.pushBytesMax || changesFormat) return false

    // The targets must have the state before the edit: from the groups, or from a series that has room for more.
    const series = this.#series
    if (!series) return this.#isGrouped(before.cid)
    return series.unanswered < folderLimits.pushesWaitingMax && series.sentBytes < folderLimits.checkpointBytes
  }

  /** Starts or continues a series, and sets the timer for its checkpoint. */
  #extendSeries({ isOwnEdit }: { isOwnEdit: boolean }): Series {
    this.#series ??= { sentBytes: 0, hasOwnEdit: false, unanswered: 0, cancelTimer: () => {} }
    const series = this.#series

    // An author's timer runs from its first edit. A receiver's timer restarts with each edit, so that the receiver
    // takes over only if the author is lost.
    if (!series.hasOwnEdit) {
      series.hasOwnEdit = isOwnEdit
      series.cancelTimer()
      series.cancelTimer = this.#deps.clock.timer(folderLimits.checkpointMs, () => this.#endSeries())
    }
    return series
  }

  #endSeries(): void {
    if (!this.#series) return
    this.#series.cancelTimer()
    this.#series = undefined
    this.due.emit()
  }
}
