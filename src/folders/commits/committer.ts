// Linearizable writes to a folder. Waiting changes are applied to a draft of the state, which no other machine merges.
// The draft's new blocks are staged (stored provisionally) on a majority. A compare-and-set of the register, the record
// that orders commits (register.ts), then makes the draft the folder's state. A commit is settled once the folder's
// groups have proven copies of its blocks.
//
// A *manifest* lists the staged blocks of a commit. The folder's *groups* are the block lists by which it is replicated
// for good. The register's *era* is a counter that invalidates earlier drafts and forwarded writes when it grows.

import type { CID } from 'multiformats/cid'
import * as folderAdvice from '../../advice/folders.ts'
import { abortable, withDeadline } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { handledElsewhere, missingBlock } from '../../base/failures.ts'
import { lazy } from '../../base/lazy.ts'
import { Turns } from '../../base/turns.ts'
import { PinsError } from '../../content/pins/errors.ts'
import type { Proven } from '../../content/pins/folder-set.ts'
import type { Block } from '../../core/block.ts'
import type { BlockWriter } from '../../core/ports.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { FoldersError } from '../errors.ts'
import { hasSeen } from '../map/entries.ts'
import { trees } from '../map/trees.ts'
import type { State } from '../map/types.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { Draft, DraftPut } from '../state/draft.ts'
import { readState } from '../state/state.ts'
import { answerAll, type Change, decideAll, type PendingChange, type Staged } from './changes.ts'
import { commitLimits, commitTimes } from './limits.ts'
import { type Majority, majorityFor } from './majority.ts'
import { MinorityReads } from './minority-reads.ts'
import { OrderedView, type OrderedViewDeps, unavailable } from './ordered-view.ts'
import { Preference } from './preference.ts'
import {
  type Commit,
  manifestsIn,
  mayFollow,
  type Register,
  registerPrefix,
  stagedId,
  withCommit,
  withoutSettled,
} from './register.ts'
import { type Read, readRegister, type WriteOptions, writeRegister } from './register-record.ts'
import { type SpaceNeed, spaceNeedOf } from './reserve.ts'
import { nodesSince, type StagersDeps, stageOnMajority } from './stagers.ts'

export interface CommitterDeps extends OrderedViewDeps, Omit<StagersDeps, 'records'> {
  /** Called when manifests are staged, so that `settle` gets scheduled. */
  onStaged: () => void
  isDownloadLimited: () => boolean
}

/** A draft whose blocks may still be in memory. The folder's state cannot change until `store` is called. */
type Drafted = Draft & { unflushed: BlockWriter; store: () => Promise<unknown> }

export class Committer {
  readonly view: OrderedView
  readonly reads: MinorityReads
  readonly preference: Preference
  readonly #deps: CommitterDeps
  readonly #folder: OpenFolder
  /** Serializes writes to the register. */
  readonly #turns = new Turns()
  /** The IDs of the manifests that are settled but may still be listed in the register. */
  readonly #settledIds = new Set<string>()
  #waiting: PendingChange[] = []
  /** Set while `#runAll` works through `#waiting`. */
  #running: Promise<void> | undefined
  /** A state whose map is stored on a majority. */
  #durableBase: State | undefined
  /** The register as this machine last wrote it, or as `settle` last read it. */
  #lastRegister: Register | undefined
  /**
   * The register after the last commit, if the folder's state includes every commit in it. `before` is the version
   * that this commit replaced.
   */
  #lastWrite: (Read & { before: string; atMs: number }) | undefined
  /** Counts this machine's commits since the groups last covered a new state. `since` is the CID of that state. */
  #ungrouped: { since?: string | undefined; commits: number } = { commits: 0 }

  constructor(deps: CommitterDeps, folder: OpenFolder) {
    this.#deps = deps
    this.#folder = folder
    this.preference = new Preference(deps)
    this.view = new OrderedView(deps, folder, (register) => {
      this.preference.register = register
    })
    this.reads = new MinorityReads(deps, folder, this.view)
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
      staged = await this.#stage(blocks, spaceNeedOf([change]), signal)
    }

    const done = Promise.withResolvers<State>()
    this.#waiting.push({ change, staged, signal, done })
    this.#running ??= this.#runAll()
    // Not abortable: the caller's lease must outlast the commit.
    const state = await done.promise

    const { wanted, staging } = this.#majority()
    if (staging < wanted) await this.#untilProven(state, signal)
    return state
  }

  /** False also if a commit must wait for the groups, which takes longer than a forwarded write may. */
  get mayForward(): boolean {
    const { isUsed, forwarding } = this.preference
    if (!isUsed || forwarding >= commitLimits.forwardedMax || this.#deps.isUploadLimited()) return false

    const { wanted, staging } = this.#majority()
    return staging >= wanted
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
    const { clock, random, stopped } = this.#deps

    const end = async (signal: AbortSignal): Promise<Register> => {
      for (;;) {
        const { register, version } = await readRegister(this.#deps, this.view.id, { signal })
        if (register.era > era) return register

        const next = { ...register, era: era + 1, preferred: this.preference.next(register, []) }
        if (await this.#write({ register: next, version }, { signal })) return next
        await sleep(clock, random.unit() * commitTimes.contentionMs, signal)
      }
    }

    const endAndMerge = async (signal: AbortSignal): Promise<Register> => {
      const register = await this.#turns.run(() => end(signal))
      await this.view.sync(signal)
      return register
    }
    return withDeadline(clock, commitTimes.deadlineMs, 'withdrawing a write', endAndMerge, { signal: stopped }).catch(
      unavailable,
    )
  }

  /** Removes manifests from the register once the groups have their blocks. Returns true if it must be called again. */
  async settle(signal: AbortSignal): Promise<boolean> {
    const last = this.#lastRegister
    let register = this.#isBusy() ? last : undefined
    if (!register) {
      const read = await this.view.sync(signal)
      register = read.register
    }

    // Update `#lastRegister`, unless it has changed meanwhile. Another member may have settled this machine's commits,
    // and `#untilProven` learns of that only through that field.
    if (this.#lastRegister === last) this.#lastRegister = register

    const listedIds = stagedIdsIn(register)
    for (const id of this.#settledIds.difference(listedIds)) this.#settledIds.delete(id)
    if (listedIds.size === 0) return this.#running !== undefined

    for (const id of await this.#settledIn(register, signal)) this.#settledIds.add(id)

    // While commits keep coming, skip the separate write: the next commit removes the settled manifests.
    if (this.#isBusy() || this.#settledIds.size === 0) return true
    await this.#turns.run(async () => {
      const read = await readRegister(this.#deps, this.view.id, { signal })
      await this.#write({ ...read, register: withoutSettled(read.register, this.#settledIds) }, { signal })
    })
    return true
  }

  async idle(): Promise<void> {
    await this.#running
  }

  /** True while another commit is likely to follow. */
  #isBusy(): boolean {
    return this.#running !== undefined || this.#cachedRead() !== undefined
  }

  /** The register as the last commit left it, unless it may have changed since or cannot be written now. */
  #cachedRead(): Read | undefined {
    const { clock, records } = this.#deps
    const written = this.#lastWrite
    const key = registerPrefix + this.view.id
    if (!written || clock.monotonicMs() - written.atMs > commitTimes.knownMs) return undefined

    // Any other version in the local replica suggests a later write. `written.before` is accepted because the replica
    // may be one commit behind.
    const isLatest = ['none', written.before, written.version].includes(records.votes.readAlone(key).context)
    return isLatest && records.votes.hasMajority(key) && this.#hasRoom(written) ? written : undefined
  }

  async #runAll(): Promise<void> {
    const { clock, stopped } = this.#deps
    while (this.#waiting.length > 0) {
      const batch: PendingChange[] = []
      try {
        await withDeadline(clock, 3 * commitTimes.deadlineMs, 'committing', (signal) => this.#run(batch, signal), {
          signal: stopped,
        })
      } catch (error) {
        this.#lastWrite = undefined
        // If no batch was formed, fail all waiting changes: they need the same majority, and each would take as long to
        // fail.
        const failed = batch.length > 0 ? batch : this.#waiting.splice(0)
        for (const { done } of failed) done.reject(error)
      }
    }
    this.#running = undefined
  }

  /** Fills the empty `batch` from the queue, and retries until it is committed and its callers are answered. */
  async #run(batch: PendingChange[], signal: AbortSignal): Promise<void> {
    const { clock, random, records } = this.#deps
    using lease = this.#folder.store.lease('a commit')
    await using writer = this.#folder.store.writer(lease)

    for (let attempt = 0; ; attempt++) {
      // Right after a commit, use the cached register instead of reading it. If it is outdated, the compare-and-set
      // fails.
      const cachedRead = attempt === 0 ? this.#cachedRead() : undefined
      this.#lastWrite = undefined
      const read = cachedRead ?? (await this.#readWhenRoom(signal))
      if (attempt === 0) batch.push(...this.#nextBatch())

      this.#folder.requireRunning()
      const draft = await this.#draft(batch, read.register, writer, signal)
      const accepted = batch.filter(({ refusal }) => !refusal)

      // A refused or empty change has no compare-and-set to confirm the cached register, so retry with a fresh read.
      const isEmpty = draft.state === draft.base
      if (cachedRead && (isEmpty || batch.some(({ isIdle }) => isIdle))) {
        await draft.store()
        continue
      }

      const throwRealCause = (error: unknown): Promise<never> =>
        this.#throwRealCause(error, { draft, wasCached: cachedRead !== undefined, signal })
      const isDecided = isEmpty || (await this.#commit(draft, accepted, read, signal).catch(throwRealCause))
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

  /**
   * Applies a batch to a draft. A plain folder's draft is stored later, with its content and manifest, while other
   * members stage it. A private folder's draft is stored at once, because sealing reads from the store.
   */
  async #draft(
    batch: readonly PendingChange[],
    { era }: Register,
    unflushed: BlockWriter,
    signal: AbortSignal,
  ): Promise<Drafted> {
    const { state, replication } = this.#folder
    const made = Promise.withResolvers<Draft>()
    const released = Promise.withResolvers<void>()

    const decide = async (base: State): Promise<DraftPut[]> => {
      const puts = await decideAll(batch, base, era)
      for (const { change, refusal } of batch) {
        if (change.content?.block && !refusal) await unflushed.put(change.content.block)
      }
      return puts
    }

    // The callback hands out the draft before it is stored, and holds up the storing until `store` is called.
    const stored = state.draft(decide, { signal, unflushed }, (draft) => {
      made.resolve(draft)
      return released.promise
    })
    const store = (): Promise<Draft> => {
      released.resolve()
      return stored
    }

    if (replication.set.isSealed) return { ...(await store()), unflushed, store }

    // `stored` ends first only if the callback is never called, as when drafting fails.
    const draft = await Promise.race([made.promise, stored])
    return { ...draft, unflushed, store }
  }

  /** Takes the next batch from the queue: at most one change of each key, the oldest first. */
  #nextBatch(): PendingChange[] {
    const batch = new Map<string, PendingChange>()
    const postponed: PendingChange[] = []
    let manifestCount = 1

    for (const pending of this.#waiting) {
      if (pending.signal.aborted) {
        pending.done.reject(pending.signal.reason)
        continue
      }

      const hasManyManifests = batch.size > 0 && manifestCount >= commitLimits.stagedMax / 4
      const isFull = batch.size >= commitLimits.changesMax || hasManyManifests
      if (isFull || batch.has(pending.change.key)) {
        postponed.push(pending)
        continue
      }

      manifestCount += pending.staged?.manifests.length ?? 0
      batch.set(pending.change.key, pending)
    }

    this.#waiting = postponed
    return [...batch.values()]
  }

  /** Waits until the register has room for more manifests, and returns it. Throws COPIES_UNAVAILABLE on timeout. */
  async #readWhenRoom(signal: AbortSignal): Promise<Read> {
    const { clock, onStaged } = this.#deps
    const sinceMs = clock.monotonicMs()
    while (clock.monotonicMs() - sinceMs < commitTimes.deadlineMs) {
      const read = await this.view.sync(signal)
      if (this.#hasRoom(read)) return read

      this.#lastRegister = read.register
      onStaged()
      await sleep(clock, commitTimes.settleMs / 5, signal)
    }

    const why = `this write timed out waiting for earlier writes to the folder to get enough copies; ${folderAdvice.seeStatus}`
    throw new PinsError('COPIES_UNAVAILABLE', why, { retryable: true })
  }

  #hasRoom({ register }: Read): boolean {
    const fits = (candidate: Register): boolean => manifestsIn(candidate).length < commitLimits.stagedMax
    return fits(register) || fits(withoutSettled(register, this.#settledIds))
  }

  /**
   * Stages a draft and enters it in the register. Returns false if another commit may have touched one of its keys
   * meanwhile.
   */
  async #commit(draft: Drafted, changes: readonly PendingChange[], read: Read, signal: AbortSignal): Promise<boolean> {
    const blocks = await this.#newBlocksOf(draft, changes, signal)
    const unstaged = changes.filter(({ staged }) => !staged).map(({ change }) => change)
    const [stagedDraft] = await Promise.all([
      this.#stage(blocks, spaceNeedOf(unstaged), signal, draft),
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
    }

    const adopt = lazy(() => this.#adopt(draft, stagedParts))
    const committing = this.#turns.run(() => this.#appendAndAdopt(commit, read, { changes, adopt, signal }))
    this.view.committing = committing.catch(handledElsewhere)
    return await committing.catch(unavailable)
  }

  /** The blocks that a draft needs staged: small content, the map nodes that no majority has yet, and its own block. */
  async #newBlocksOf(draft: Drafted, changes: readonly PendingChange[], signal: AbortSignal): Promise<(CID | Block)[]> {
    const { state, replication } = this.#folder
    const { storedRoots, inlineBlocks } = unstagedContentOf(changes)

    // Finding the durable state queries other members. Store the draft first, so that edits need not wait for them.
    if (!this.#durableBase) await draft.store()
    const durable = await this.#durableState(signal)
    const nodesByTree = await Promise.all(
      trees.map((tree) => nodesSince(state.nodes, draft.state[tree], durable?.[tree])),
    )
    const nodes = nodesByTree.flat()

    // A first commit lists the whole map, which may not fit into memory. So if there are many nodes, store them first
    // and pass only their CIDs.
    const areFew = nodes.length <= commitLimits.nodesInMemoryMax
    if (!areFew) await draft.store()
    const contentBlocks = await replication.set.blocksOf(storedRoots, { signal })
    const mapBlocks = areFew ? await Promise.all(nodes.map((cid) => state.nodes.getLocal(cid))) : nodes
    return [...contentBlocks, ...inlineBlocks, ...mapBlocks, draft.block]
  }

  /** Makes a committed draft the folder's state. */
  async #adopt(draft: Drafted, stagedParts: readonly Staged[]): Promise<void> {
    const { state, replication } = this.#folder
    this.#durableBase = draft.state

    const stagers = stagedParts.map((part) => part.stagers)
    if (state.state === draft.base) replication.set.noteStaged(draft.state, stagers)
    await state.adopt(draft, { isUrgent: this.#countUngrouped() })
  }

  /** Enters a commit in the register, and then makes its draft the folder's state. False if it cannot be entered. */
  async #appendAndAdopt(
    commit: Commit,
    read: Read,
    { changes, adopt, signal }: { changes: readonly PendingChange[]; adopt: () => Promise<void>; signal: AbortSignal },
  ): Promise<boolean> {
    // Adopt the draft as soon as the value is chosen, so that it shares a transaction with the register's local
    // replica.
    let earlyAdoption: Promise<void> | undefined
    const onChosen = (): void => {
      // `adopt` is called again below, and its error then reaches the caller.
      earlyAdoption = adopt().catch(handledElsewhere)
    }
    const onOutvoted = (): void => {
      for (const pending of changes) pending.isOutvoted = true
    }

    const options = { signal, onChosen, onOutvoted, mayReturnChosen: true }
    const isEntered = await this.#append(commit, read, options).finally(() => earlyAdoption)
    if (isEntered) await adopt()
    return isEntered
  }

  /**
   * Counts a commit. Returns true if the state should be appended to the groups now: at their usual pace, a fast writer
   * would fill the register and have to wait.
   */
  #countUngrouped(): boolean {
    const { covered } = this.#folder.replication.set
    const since = covered?.toString()
    const earlier = since === this.#ungrouped.since ? this.#ungrouped.commits : 0
    this.#ungrouped = { since, commits: earlier + 1 }
    return this.#ungrouped.commits % commitLimits.ungroupedMax === 0
  }

  /**
   * Adds a commit to the register, beginning with the value `first`. If another machine has written meanwhile, it reads
   * the register again and retries. Returns false once the commit may no longer follow what the register lists.
   */
  async #append(commit: Commit, first: Read, options: WriteOptions): Promise<boolean> {
    const { id, name } = this.#folder.options
    let read = first
    while (mayFollow(read.register, commit)) {
      const register = withCommit(withoutSettled(read.register, this.#settledIds), commit)
      const preferred = this.preference.next(read.register, commit.tickets)
      const named = { ...register, preferred, name: isPrivateId(id) ? undefined : name }
      const written = await this.#write({ ...read, register: named }, options)

      this.#lastWrite = undefined
      if (written) {
        if (read === first) this.#lastWrite = { ...written, before: read.version, atMs: this.#deps.clock.monotonicMs() }
        return true
      }

      read = this.view.withoutLost(await readRegister(this.#deps, this.view.id, options))
    }
    return false
  }

  /** Writes the register with a compare-and-set. Undefined if it has changed since it was read. */
  async #write(next: Read, options: WriteOptions): Promise<Read | undefined> {
    const written = await writeRegister(this.#deps, this.view.id, next, options).catch((error: unknown) => {
      if (codeOf(error) !== 'VERSION_MISMATCH') throw error
    })
    if (!written) return undefined

    this.#lastRegister = next.register
    this.preference.register = next.register
    this.#deps.staging.noteListed(next.register)
    this.#deps.onStaged()
    return written
  }

  /** Stages blocks on a majority. If they belong to a `draft`, it is stored in the same write as their manifests. */
  async #stage(
    blocks: readonly (CID | Block)[],
    need: SpaceNeed,
    signal: AbortSignal,
    draft?: Drafted,
  ): Promise<Staged> {
    const { set } = this.#folder.replication
    using lease = this.#folder.store.lease('staging')
    await using ownWriter = draft ? undefined : this.#folder.store.writer(lease)
    const writer = draft?.unflushed ?? ownWriter!

    const inlineMax = { bytes: commitLimits.pushedBytesMax, blocks: commitLimits.pushedBlocksMax / 2 }
    const listed = await set.list(blocks, inlineMax, { signal })
    if (!listed) throw new FoldersError('FOLDER_PAUSED', 'some blocks of this write cannot be read')
    for (const block of listed.nodes) await writer.put(block)

    const store = (): Promise<unknown> => Promise.all([draft?.store(), writer.flush()])
    const { staging: count, voters } = this.#majority()
    const wanted = { count, voters, sizeBytes: listed.sizeBytes, holders: set.holders(), writer, store, signal }
    const stagers = await stageOnMajority(this.#deps, { ...listed, ...need, id: this.view.id, edit: undefined }, wanted)
    return { ...listed, stagers }
  }

  /** A state whose map is stored on a majority, so that its nodes need no staging. */
  async #durableState(signal: AbortSignal): Promise<State | undefined> {
    if (this.#durableBase) return this.#durableBase
    const proven = await this.#provenState(signal)
    return proven?.hasMap ? proven.state : undefined
  }

  /** The last state that the groups cover, and which parts of it a majority has proven. */
  async #provenState(signal: AbortSignal): Promise<(Proven & { state: State }) | undefined> {
    const { store, replication } = this.#folder
    const { covered } = replication.set
    const { wanted, voters } = this.#majority()

    if (!covered) return undefined
    const state = await readState(store, covered, { signal }).catch(missingBlock)
    if (!state) return undefined

    const proven = await replication.set.provenBy(wanted, state, { voters, signal })
    return proven && { ...proven, state }
  }

  /** The IDs of the staged manifests that the groups have made redundant. */
  async #settledIn({ writers }: Register, signal: AbortSignal): Promise<string[]> {
    const proven = await this.#provenState(signal)
    const settled: string[] = []
    for (const position of writers) {
      for (const staged of position.staged) {
        if (!proven || !hasSeen(proven.state.vector, { writer: position.writer, count: staged.count })) break
        if (await proven.replaces(staged.manifest)) settled.push(stagedId(position, staged))
      }
    }
    return settled
  }

  #majority(): Majority {
    const { holders, membership, records, copies } = this.#deps
    const views = { members: membership.view(), holders: holders(this.#folder).view() }
    return majorityFor({ ...views, voters: records.votes.restrictedTo(), copies: copies() })
  }

  /** Waits until every commit that a state includes is settled, which means that proven groups have its blocks. */
  async #untilProven({ vector }: State, signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps
    const isStaged = (): boolean =>
      withoutSettled(this.#lastRegister!, this.#settledIds).writers.some(({ writer, staged }) =>
        staged.some(({ count }) => hasSeen(vector, { writer, count })),
      )
    const wait = async (signal: AbortSignal): Promise<void> => {
      while (this.#lastRegister && isStaged()) await sleep(clock, commitTimes.settleMs / 10, signal)
    }

    const proven = withDeadline(clock, 15 * commitTimes.deadlineMs, 'waiting for copies', wait, { signal })
    await abortable(proven, signal).catch(unavailable)
  }
}

function stagedIdsIn({ writers }: Register): Set<string> {
  const ids = new Set<string>()
  for (const position of writers) {
    for (const staged of position.staged) ids.add(stagedId(position, staged))
  }
  return ids
}

/** The content of changes that is not staged yet. It is either in the store, or a single block in memory. */
function unstagedContentOf(changes: readonly PendingChange[]): { storedRoots: CID[]; inlineBlocks: Block[] } {
  const storedRoots: CID[] = []
  const inlineBlocks: Block[] = []
  for (const { change, staged } of changes) {
    if (!change.content || staged) continue
    if (change.content.block) inlineBlocks.push(change.content.block)
    else storedRoots.push(change.content.cid)
  }
  return { storedRoots, inlineBlocks }
}

/** The tickets of the writes that other machines have forwarded, and that change the state. */
function forwardedTicketsOf(changes: readonly PendingChange[]): Commit['tickets'] {
  const tickets = []
  for (const { change, isIdle } of changes) {
    if (change.forwarded && !isIdle) tickets.push(change.forwarded.ticket)
  }
  return tickets
}
