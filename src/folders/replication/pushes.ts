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
import { nodesSince } from '../commits/stagers.ts'
import { type StageRequest, stageAnswers, stageRequests } from '../commits/staging.ts'
import { folderLimits } from '../limits.ts'
import { mayHaveLocks } from '../locks/state-locks.ts'
import type { Edited } from '../state/state.ts'
import { planPush } from './push-plan.ts'
import type { OwningFolder, ReplicationDeps } from './types.ts'

/** The limit for a whole request: the content, and as much again for the changed nodes of the file list. */
const requestBytesMax = 2 * folderLimits.pushBytesMax

/** The pushed edits since the last checkpoint. */
interface Series {
  /** The bytes that this machine has pushed in this series. */
  sentBytes: number
  /** This machine has pushed an edit in this series, and so is responsible for the checkpoint. */
  isAuthor: boolean
  /** The number of pushes that still lack a receipt. */
  unanswered: number
  cancelTimer: () => void
}

export class Pushes implements AsyncDisposable {
  /** Notified when grouping and publishing the head must not be delayed any longer. */
  readonly due: Listeners<void>
  readonly #folder: OwningFolder
  readonly #deps: ReplicationDeps
  readonly #set: FolderSet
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
    if (!edit.base.equals(state.cid) && !edit.state.equals(state.cid)) return undefined

    const verified = blocks.map(({ cid, bytes }) => Block.verify(cid, bytes))
    using _room = await this.#deps.headroom?.roomOf(options.id).claim(contentBytes)
    this.#incoming = { state: edit.state, from }
    await state.joinPushed(edit.state, verified, { signal })
    await this.#set.recognize(verified, { signal })
    if (this.#isClosed || !edit.state.equals(state.cid)) return undefined

    // The author's head may have arrived first, in which case the merge has not started a series.
    if (!this.#series && !this.#isGrouped(state.cid)) this.#extendSeries({ isAuthor: false })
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
    if (this.#series?.isAuthor || this.#hasUngroupedPrivateState) await this.checkpoint()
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
    if (this.author) {
      this.#extendSeries({ isAuthor: false })
      return
    }

    const plan = edited && this.#planFor(edited)
    if (!plan) {
      this.#endSeries()
      return
    }

    this.#needsHead = !plan.reachesAll
    const series = this.#extendSeries({ isAuthor: true })
    series.unanswered++
    this.#sending
      .run(() => this.#send(edited, plan.targets, series))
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
    const series = this.#series
    // The targets must have the state before the edit: from a series that has room for more, or from the groups.
    const hasBase = series
      ? series.unanswered < folderLimits.pushesWaitingMax && series.sentBytes < folderLimits.checkpointBytes
      : this.#isGrouped(before.cid)
    // `roots.whole` is set while members that predate groups rely on copies of whole states (legacy.ts).
    const isOrdinary = this.#folder.isKnown === true && !this.#folder.state.roots.whole && !mayHaveLocks(after.state)
    const isSmall = contentBytes <= folderLimits.pushBytesMax && before.state.form === after.state.form
    return this.#isEnabled && hasBase && isOrdinary && isSmall
  }

  /** Throws unless every target has given a receipt. */
  async #send({ before, after, contents, contentBytes }: Edited, targets: PeerId[], series: Series): Promise<void> {
    const { state, options } = this.#folder
    const { store, staging } = this.#deps

    const blocks = await this.#set.blocksOf(contents, {})
    const ungrouped = blocks.filter((cid) => !this.#set.groupOf(cid))
    const unstored = ungrouped.filter((cid) => !store.has(cid))
    await this.#copyIntoStore(unstored, contentBytes)

    const nodes = await nodesSince(state.nodes, after.state.top, before.state.top)
    const cids = [...ungrouped, ...nodes, after.cid]
    const sizeBytes = cids.reduce((sum, cid) => sum + (store.sizeOf(cid) ?? 0), 0)
    if (sizeBytes > requestBytesMax)
      throw new Error('the edit and its changes to the file list are too large to send directly')
    series.sentBytes += sizeBytes

    const request = stageRequests.encode({
      id: options.id,
      manifests: [],
      contentBytes,
      mayUseReserve: false,
      blocks: await Promise.all(cids.map(async (cid) => ({ cid, bytes: await store.unverified(cid) }))),
      edit: { base: before.cid, state: after.cid },
    })

    const push = async (peer: PeerId): Promise<void> => {
      const answer = await staging!.call(peer, request, { timeoutMs: folderLimits.receiptMs })
      const { receipt } = stageAnswers.decode(answer)
      if (!after.cid.equals(receipt)) throw new Error(`${peer} did not confirm that it has stored the edit`)
    }
    await Promise.all(targets.map(push))
    series.unanswered--
  }

  /**
   * Copies content that exists only as a file on disk into the store: the checkpoint needs it, and the next edit of the
   * file would destroy it. The edit's garbage collection root protects the copy until the checkpoint.
   */
  async #copyIntoStore(blocks: readonly CID[], sizeBytes: number): Promise<void> {
    if (blocks.length === 0) return

    const { store, headroom } = this.#deps
    using _room = await headroom?.roomOf(this.#folder.options.id).claim(sizeBytes)
    using lease = store.lease('a pushed edit')
    await using writer = store.writer(lease)
    for (const cid of blocks) await writer.put(await this.#set.readable.get(cid))
    await writer.flush()
  }

  /**
   * Starts or continues a series. An author's checkpoint timer runs from its first edit. A receiver's restarts with
   * each edit, so that it takes over only if the author is lost.
   */
  #extendSeries({ isAuthor }: { isAuthor: boolean }): Series {
    this.#series ??= { sentBytes: 0, isAuthor: false, unanswered: 0, cancelTimer: () => {} }
    const series = this.#series
    if (series.isAuthor) return series

    series.isAuthor = isAuthor
    series.cancelTimer()
    series.cancelTimer = this.#deps.clock.timer(folderLimits.checkpointMs, () => this.#endSeries())
    return series
  }

  #endSeries(): void {
    if (!this.#series) return
    this.#series.cancelTimer()
    this.#series = undefined
    this.due.emit()
  }
}
