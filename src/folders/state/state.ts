// The shared state of one folder on this machine. Local edits and remote states are applied one at a time, by
// `#change`. Each result is stored and protected from garbage collection before listeners are notified. It is durable
// by then too, unless it is a commit (see `adopt`). Content is fetched separately from the map, so an unavailable file
// delays no other.
//
// The "map" is the state's tree of names. A "commit" is a write to a bucket that a majority has stored. A tag
// identifies the version of one path.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Breaks } from '../../base/breaks.ts'
import { handledElsewhere, missingBlock } from '../../base/failures.ts'
import { Listeners } from '../../base/listeners.ts'
import { Turns } from '../../base/turns.ts'
import { Block, codecs, keyOfBlock } from '../../core/block.ts'
import type { BlockReader, BlockWriter, DagOptions, Deferrable, PreparedRows, Shareable } from '../../core/ports.ts'
import { FoldersError, nothingThen } from '../errors.ts'
import { type ChangeOptions, requirePermitted, requireSameRules } from '../ignore/protection.ts'
import { folderLimits } from '../limits.ts'
import { hasEarlyDate } from '../map/dates.ts'
import type { DirectoriesDeps } from '../map/directories.ts'
import type { Author } from '../map/edits.ts'
import { decodeState, encodeState } from '../map/encoding.ts'
import { unknownForgottenMs } from '../map/entries.ts'
import { fetchTrees } from '../map/fetch.ts'
import { emptyState, forgetVersions, joinStates } from '../map/join.ts'
import { locateDeparted, locateDirectories, locateReplaced, traceDirectories } from '../map/moved-directories.ts'
import type { Nodes } from '../map/nodes.ts'
import { type Put, type PutOptions, putTagged } from '../map/put.ts'
import { type Purge, purgeState, type RestoreOptions, restoreState } from '../map/restore.ts'
import { editAndFollow } from '../map/stranded.ts'
import type { Directory, State, Version } from '../map/types.ts'
import { ContentFetcher } from '../open/content-fetcher.ts'
import { DiskProgress } from '../open/disk-progress.ts'
import { type Cost, costOf } from '../open/storage-cost.ts'
import type { Changes, ChangesOptions, Edit, EditOptions, FolderState, Item, TaggedPath } from '../types.ts'
import { type Changing, StateBlocks } from './blocks.ts'
import type { StateDeps } from './deps.ts'
import { type Draft, type DraftPut, makeDraft, type OnMade } from './draft.ts'
import { asIfLarge, FormUpgrades } from './form-upgrades.ts'
import { currentAt, readRules } from './lookup.ts'
import { type StatePolicy, standalonePolicy } from './policy.ts'
import { joinChecked, RemoteStates, withoutFuture } from './remote-states.ts'
import { type RootsOptions, StateRoots } from './roots.ts'
import { RuleCache } from './rule-cache.ts'
import { type WriteKind, type Writers, writerOf } from './writers.ts'

export type { StateDeps }

export type StateOptions = RootsOptions & { writers?: Writers; policy?: StatePolicy }

/** A change of a few paths in the directory. */
export interface Edited extends Record<'before' | 'after', { cid: CID; state: State }> {
  contents: CID[]
  contentBytes: number
}

interface Origin extends Deferrable {
  /** The other machine's state from which a change was made. */
  joined?: CID
  isSmallEdit?: boolean
}

type ChangeRequest = RestoreOptions & Omit<EditOptions, 'commit'> & Origin & { reader?: BlockReader | undefined }

interface ChangeOutcome<T> {
  /** The new state, or the current one if nothing has changed. */
  state: State
  /** The value for the caller. */
  result: T
  /** The entries that were written on this machine. */
  items?: (Item | undefined)[] | undefined
  /** Stores the new state by passing `commitWith` to a write of the caller's own. */
  commit?: ((commitWith: Shareable['commitWith']) => Promise<void>) | undefined
}

/** The code that marks each kind of write in writer IDs. `notOnDisk` has yet to reach the disk, as after a restore. */
const writeKinds = { onDisk: '', notOnDisk: 'r', draft: 's' } as const satisfies Record<string, WriteKind>

export class SharedState implements FolderState {
  readonly ruleCache = new RuleCache()
  readonly #deps: StateDeps
  readonly #options: StateOptions
  readonly #turns = new Turns()
  readonly #listeners: Listeners<void>
  readonly #content: ContentFetcher
  readonly nodes: Nodes
  readonly roots: StateRoots
  /** Counts the states that were created here rather than received. */
  authored = 0
  /** The last change, if it was a small edit. */
  edited: Edited | undefined
  #pushInProgress: Promise<unknown> | undefined
  /** The result of the last commit: a write to a bucket, which a majority has already stored. */
  #committed: State | undefined
  readonly policy: StatePolicy
  readonly remote = new RemoteStates()
  #state: State
  #cid: CID | undefined
  readonly #progress: DiskProgress
  readonly #blocks: StateBlocks
  readonly #upgrades = new FormUpgrades(this, (options, work) => this.#change(options, work))
  #isClosed = false

  private constructor(deps: StateDeps, options: StateOptions, cid: CID | undefined, state: State) {
    this.#deps = deps
    this.roots = new StateRoots(deps.store.pins, options)
    this.#listeners = new Listeners(deps.log, 'a folder')
    this.#options = options
    this.policy = options.policy ?? standalonePolicy
    options.writers?.opened(state.vector)

    this.#cid = cid
    this.#state = state
    if (cid) this.remote.include(cid)

    this.#content = new ContentFetcher(deps)
    const breaks = new Breaks(deps.clock)
    this.#blocks = new StateBlocks(deps.store, breaks, options.id)
    this.nodes = this.#blocks.nodes
    const topOf = async (root: CID): Promise<State['top']> => (await readState(deps.store, root)).top
    this.#progress = new DiskProgress({ nodes: this.nodes, roots: this.roots, breaks, topOf })
  }

  /** Throws FOLDER_INVALID, and what reading the store throws. */
  static async open(deps: StateDeps, options: StateOptions): Promise<SharedState> {
    const cid = new StateRoots(deps.store.pins, options).state
    return new SharedState(deps, options, cid, cid ? await readState(deps.store, cid) : emptyState)
  }

  get state(): State {
    return this.#state
  }

  /** The block of the present state; undefined before the first edit. */
  get cid(): CID | undefined {
    return this.#cid
  }

  /** Blocks of this folder, from the store or from others. */
  get reader(): BlockReader {
    return this.#content
  }

  /** The CID of the present state as text; empty before the first edit. */
  get root(): string {
    return this.#cid?.toString() ?? ''
  }

  /** The last `root` that has been applied to the local directory. */
  get done(): string | undefined {
    return this.roots.lastApplied?.toString()
  }

  changes(options: ChangesOptions = {}): Changes {
    return this.#progress.changes({ cid: this.#cid, top: this.#state.top }, options)
  }

  currentAt(paths: readonly string[]): ReturnType<FolderState['currentAt']> {
    return currentAt(this, paths)
  }

  /** Notes that the state `root` has been applied to the local directory. */
  written(root: string): Promise<void> {
    return this.#turns.run(() => this.#progress.noteApplied(root, this.#cid))
  }

  edit(edits: readonly Edit[], { commit, ...options }: EditOptions = {}): Promise<(string | undefined)[]> {
    const isSmallEdit = edits.length <= folderLimits.pushEditsMax
    return this.#change({ ...options, isSmallEdit }, async (deps) => {
      const authors = { author: this.#authorFor('onDisk'), mover: this.#mover, isUnwritten: options.isUnwritten }
      const withRules = this.#withRules(deps, options)
      const base = await this.#upgrades.upgradedIfLarge(deps, edits.length)
      const { state, tags } = await editAndFollow(withRules, base, edits, authors)

      for (const { path } of edits) this.#progress.noteEdited(path)
      return { state, result: tags, items: edits.map(({ now }) => now), commit: commit?.bind(undefined, tags) }
    })
  }

  locateDirectories(paths: readonly string[]): Promise<ReadonlyMap<string, string>> {
    return locateDirectories(this.nodes, this.#state.top, paths)
  }

  traceDirectories(paths: readonly string[]): Promise<{ from: string; to: string }[]> {
    return traceDirectories(this.nodes, this.#state.top, paths)
  }

  locateDeparted(directories: readonly TaggedPath[]): Promise<ReadonlyMap<string, string>> {
    return locateDeparted(this.nodes, this.#state.top, directories)
  }

  locateReplaced(directories: readonly TaggedPath[]): Promise<ReadonlyMap<string, string>> {
    return locateReplaced(this.nodes, this.#state.top, directories)
  }

  /**
   * Restores a path to a time, or deletes it if none is given. Returns the number of changed files. Throws
   * FOLDER_PATH_UNKNOWN.
   */
  restore(
    names: readonly string[],
    atMs: number | undefined,
    options: RestoreOptions & ChangeOptions & { dryRun?: boolean } = {},
  ): Promise<number> {
    return this.#change(options, async (deps) => {
      const { state, changed } = await restoreState(deps, this.#state, names, {
        ...options,
        ...this.#authorFor('notOnDisk'),
        atMs,
      })
      if (options.protectsRules) await requireSameRules(deps.nodes, this.#state.top, state.top)

      const pathExists = names.length === 0 ? state.top?.files : await deps.nodes.shownAt(state.top, names)
      // Restoring to a time before the path existed must not delete it.
      if (!pathExists && atMs !== undefined) throw nothingThen(names)
      return { state: options.dryRun ? this.#state : state, result: changed }
    })
  }

  /**
   * Applies changes that do not come from the local directory, and returns the new tags. The caller must hold a lease
   * on the new content, unless its put has it as a `block`.
   */
  async put(puts: readonly Put[], options: ChangeOptions & PutOptions = {}): Promise<(string | undefined)[]> {
    const withStoredContent = puts.filter(({ block }) => !block)
    await this.#deps.requireContent?.(withStoredContent, options)

    const paths = puts.map(({ names }) => names.join('/'))
    const refused = await this.admitPaths(paths, options)
    for (const [at, path] of paths.entries()) {
      if (puts[at]!.item && refused.has(path)) throw refused.get(path)
    }

    if (puts.some(({ item }) => hasEarlyDate(item))) await this.admitEarlyDates(options)
    return await this.#change(options, async (deps) => {
      requirePermitted(puts, options)
      const base = await this.#upgrades.upgradedIfLarge(deps, puts.length)
      for (const { block } of puts) {
        if (block) await deps.writer.put(block)
      }

      const outcome = await putTagged(deps, base, puts, { ...this.#authorFor('notOnDisk'), isExact: options.isExact })
      // Storing a new state flushes the writer. Without one, the blocks may still replace lost ones.
      if (outcome.state === this.#state) await deps.writer.flush()
      return outcome
    })
  }

  /** Returns the paths that cannot be stored, each with NAME_INVALID. May upgrade the map. */
  admitPaths(paths: readonly string[], options: Abortable): Promise<ReadonlyMap<string, Error>> {
    return this.#upgrades.admitPaths(paths, options)
  }

  /** Makes the state able to store dates before 1970. */
  admitEarlyDates(options: Abortable): Promise<void> {
    return this.#upgrades.admitEarlyDates(options)
  }

  /**
   * Protects content that the state already lists from garbage collection, as if it had just been written here. The
   * caller must hold a lease on it.
   */
  keepContent(contents: readonly CID[], options: Abortable): Promise<void> {
    return this.#change(options, async ({ writer }) => {
      const list = this.roots.listOf(contents)
      if (list) {
        await writer.put(list)
        await writer.flush()
        await this.roots.keepWritten(list.cid)
      }
      return { state: this.#state, result: undefined }
    })
  }

  /**
   * Builds a draft: a change that is not part of the state until it is passed to `adopt`. The caller must hold a lease
   * until then.
   */
  draft(decide: (base: State) => Promise<DraftPut[]>, options: EditOptions, onMade?: OnMade): Promise<Draft> {
    return this.#change(options, async (deps) => {
      const base = this.#state
      const puts = await decide(base)
      const draft = await makeDraft(deps, base, puts, this.#authorFor('draft'), onMade)
      return { state: base, result: draft }
    })
  }

  /**
   * Merges a draft into the state. With `isUrgent`, it is published and added to the groups without the delay of other
   * commits. After a crash it is recovered from the commit register.
   */
  adopt({ base, state }: Draft, { isUrgent = false } = {}): Promise<void> {
    return this.#change({ isDeferred: true }, async (deps) => {
      const next = this.#state === base ? state : await joinStates(deps, this.#state, state)
      // An urgent commit is not remembered, so that `isCommitted` is false and the workers handle it at once.
      this.#committed = isUrgent ? undefined : next
      return { state: next, result: undefined }
    })
  }

  /** True if the last change is on a majority already, so publishing and grouping it is not urgent. */
  get isCommitted(): boolean {
    return this.#state === this.#committed
  }

  /** Upgrades a large map's form (format revision), and adapts the garbage collection roots to the current options. */
  adapt(options: Abortable = {}, addedItems = 0): Promise<void> {
    return this.#change(options, async (deps) => {
      await this.roots.adapt()
      return { state: await this.#upgrades.upgradedIfLarge(deps, addedItems), result: undefined }
    })
  }

  /** Upgrades the state to the form that can hold snapshots and the features of buckets. */
  requireForm3(options: Abortable = {}): Promise<void> {
    return this.#upgrades.requireForm(3, options)
  }

  /** Makes a change that adds no content. */
  update(change: (deps: Changing, state: State, by: Author) => Promise<State>, options: Abortable = {}): Promise<void> {
    return this.#change(options, async (deps) => ({
      state: await change(deps, this.#state, this.#authorFor('notOnDisk')),
      result: undefined,
    }))
  }

  /** Rewrites the current state's block if it is missing or corrupt. */
  storeRoot(): Promise<void> {
    return this.#change({}, async ({ writer }) => {
      const isLost = this.#cid !== undefined && !(await this.#deps.store.get(this.#cid).catch(missingBlock))
      if (isLost) {
        await writer.put(Block.of(codecs.dagCbor, encodeState(this.#state)))
        await writer.flush()
      }
      return { state: this.#state, result: undefined }
    })
  }

  /** Calls `read` with a temporary top directory in which a path is restored to a time. */
  async withTreeAt<T>(
    names: readonly string[],
    atMs: number,
    read: (top: Directory) => Promise<T>,
    options: RestoreOptions = {},
  ): Promise<T> {
    // Take a separate lease, because the temporary tree must outlast the change, until `read` has finished.
    using _lease = this.#deps.store.lease('an earlier state of a folder')
    const root = await this.#change(options, async (deps) => {
      const { state } = await restoreState(deps, this.#state, names, {
        ...options,
        ...this.#authorFor('notOnDisk'),
        atMs,
      })
      await deps.writer.flush(options)
      return { state: this.#state, result: state.top?.files ? state.top : undefined }
    })
    if (!root) throw nothingThen([])
    return await read(root)
  }

  /** Removes versions that ended before a time. If `before` is a function, no version can arrive while it runs. */
  async forget(before: number | (() => Promise<number | undefined>), options: Abortable = {}): Promise<void> {
    if (!this.#state.top && !this.#state.bucket) return
    await this.#change(options, async (deps) => {
      const beforeMs = typeof before === 'number' ? before : await before()
      return { state: await forgetVersions(deps, this.#state, beforeMs ?? 0), result: undefined }
    })
  }

  /** Resets a `forgottenMs` that is in the future, which would expire versions that do not exist yet. */
  distrustForgotten(options: Abortable): Promise<void> {
    return this.#change(options, async () => ({
      state: { ...this.#state, forgottenMs: unknownForgottenMs },
      result: undefined,
    }))
  }

  /** Removes the earlier versions at and below a path, as `purgeState` does. */
  purge(names: readonly string[], options: Abortable & { only?: (version: Version) => boolean } = {}): Promise<Purge> {
    return this.#change(options, async (deps) => {
      const addedItems = options.only ? asIfLarge : 0
      const base = await this.#upgrades.upgradedIfLarge(deps, addedItems)
      const { state, ...result } = await purgeState(deps, base, names, options.only)
      return { state, result }
    })
  }

  /** The writer ID and the time for a new change. */
  #authorFor(kind: keyof typeof writeKinds): Author {
    const nowMs = Math.max(0, Math.round(this.#deps.clock.nowMs()))
    return { ...writerOf(this.#options, this.#state.vector, writeKinds[kind]), nowMs }
  }

  /** Supplies the author that moves edits after a concurrent rename; undefined if this machine makes no such moves. */
  get #mover(): (() => Author) | undefined {
    return this.policy.followsRenames ? () => this.#authorFor('notOnDisk') : undefined
  }

  /** Adds a function that reads the ignore rules of a state. */
  #withRules(deps: Changing, options: Abortable): DirectoriesDeps {
    const source = { nodes: deps.nodes, reader: this.reader, fetchDag: this.fetchDag.bind(this) }
    return {
      ...deps,
      readRules: async (state) => {
        // Flush first, since the change in progress may itself have written the ignore file.
        await deps.writer.flush()
        return await readRules({ ...source, state, ruleCache: this.ruleCache }, this.#deps.clock, options)
      },
    }
  }

  /** Merges another machine's state. Throws FOLDER_INVALID and fetch errors, in which case nothing has changed. */
  async join(root: CID, options: Abortable = {}): Promise<void> {
    // Wait for a push in progress. It may deliver the same state, which then need not be fetched.
    if (this.#pushInProgress) await this.#pushInProgress
    await this.remote.once(root, () => this.#join(root, undefined, options))
  }

  /** Like `join`, for a state that was pushed with its new blocks. They are durable when it resolves. */
  joinPushed(root: CID, blocks: readonly Block[], options: Abortable): Promise<void> {
    this.remote.requireSound(root)
    const byKey = new Map(blocks.map((block) => [keyOfBlock(block.cid), block]))
    const joining = this.#join(root, byKey, options)
    this.#pushInProgress = joining.catch(handledElsewhere)
    return joining
  }

  async #join(root: CID, pushed: ReadonlyMap<string, Block> | undefined, { signal }: Abortable): Promise<void> {
    const { store, clock } = this.#deps
    const reader: BlockReader = pushed
      ? { get: async (cid, options) => pushed.get(keyOfBlock(cid)) ?? (await store.get(cid, options)) }
      : this.#content

    const received = await readState(reader, root, { signal })
    const other = withoutFuture(received, clock.nowMs())
    // Both states still have the versions that ended after this time: neither has forgotten them, and none has expired.
    const keptSinceMs = Math.max(received.forgottenMs, this.#state.forgottenMs, clock.nowMs() - this.policy.keepMs())

    // Fetch before queuing the change, so that local edits do not wait for the network.
    if (!pushed) await fetchTrees({ reader: this.#content, store, nodes: this.nodes }, other, { signal })

    await this.#change({ signal, joined: root, reader }, async (deps) => {
      for (const block of pushed?.values() ?? []) await deps.writer.put(block)
      // Storing a new state flushes the writer. If this state is current already, none may be stored, so flush here.
      if (root.equals(this.#cid)) await deps.writer.flush()

      const both = [this.#state, this.policy.admit(other)] as const
      const joining = { ...this.#withRules(deps, { signal }), keptSinceMs }
      const state = await joinChecked(joining, both, this.#mover, this.policy.expiry())
      return { state, result: undefined }
    })
  }

  /** The disk space that the folder uses besides its files. Walks the whole folder. */
  cost(options: Abortable = {}): Promise<Cost> {
    return costOf({ nodes: this.nodes, store: this.#deps.store }, this.#state.top, options)
  }

  /** Runs work between two changes. */
  between<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(work)
  }

  fetchDag(cid: CID, options: Abortable = {}): Promise<void> {
    return this.#content.fetchDag(cid, options)
  }

  fetchAll(cids: readonly CID[], options: DagOptions = {}): Promise<void> {
    return this.#content.fetchAll(cids, options)
  }

  async isSafe(root: string): Promise<boolean> {
    // If that state is no longer stored, check the current one, which includes it.
    const state = await readState(this.#deps.store, CID.parse(root)).catch(() => this.#state)
    return await this.#deps.isSafe(state)
  }

  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  /** Releases the roots that track the disk's progress. The state stays. */
  async leaveDisk(): Promise<void> {
    await this.#turns.run(() => this.roots.leaveDisk())
  }

  async close(): Promise<void> {
    await this.#turns.run(async () => {
      this.#isClosed = true
    })
    await this.#content.close()
  }

  /** Runs `work` under the lock, and makes the state that it returns the current one. */
  #change<T>(request: ChangeRequest, work: (deps: Changing) => Promise<ChangeOutcome<T>>): Promise<T> {
    const { signal, evidence, unflushed, reader: givenReader, ...origin } = request
    // Missing blocks are fetched only if the given reader does that, or if a restore has `evidence`: states that other
    // machines have seen.
    const reader = givenReader ?? (evidence && this.#content)

    return this.#turns.run(async () => {
      signal?.throwIfAborted()
      // Refuse changes after closing: the folder may have been reopened, and the new instance would miss them.
      if (this.#isClosed)
        throw new FoldersError('FOLDER_PAUSED', 'the folder was closed meanwhile; try again', { retryable: true })

      return await this.#blocks.during({ reader, signal, given: unflushed }, async (changing) => {
        const { state, result, items, commit } = await work(changing)
        if (state !== this.#state) await this.#storeAndSwitchTo(state, changing.writer, { ...origin, items, commit })
        return result
      })
    })
  }

  /** Stores a new state, makes it current and notifies listeners. `items` are the entries written locally. */
  async #storeAndSwitchTo(
    state: State,
    writer: BlockWriter,
    { joined, isSmallEdit, isDeferred, items = [], commit }: Origin & Pick<ChangeOutcome<unknown>, 'items' | 'commit'>,
  ): Promise<void> {
    const block = Block.of(codecs.dagCbor, encodeState(state))
    if (this.#cid?.equals(block.cid)) return

    const files = items.flatMap((item) => (item && item.type !== 'folder' ? [item] : []))
    const contents = files.map(({ cid }) => cid)
    const contentList = this.roots.listOf(contents)
    await writer.put(block)
    if (contentList) await writer.put(contentList)

    // If the disk is still applying the previous state, keep that too, because the disk will report it as written.
    const stillApplying = this.#progress.stateOfLatestPass === this.#cid ? this.#cid : undefined
    const kept = { stillApplying, written: contentList?.cid, isOwn: !joined, writer, isDeferred }
    const keep = (rows?: PreparedRows): Promise<void> => this.roots.keepState(block.cid, { ...kept, rows })
    await (commit ? commit(keep) : keep())
    this.nodes.flushed()

    const isReceivedUnchanged = joined?.equals(block.cid)
    if (!isReceivedUnchanged) this.authored++

    const before = isSmallEdit && this.#cid ? { cid: this.#cid, state: this.#state } : undefined
    const contentBytes = files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    this.edited = before && { before, after: { cid: block.cid, state }, contents, contentBytes }

    this.#state = state
    this.#cid = block.cid
    this.remote.include(block.cid)
    this.#listeners.emit()
  }
}

export async function readState(reader: BlockReader, cid: CID, options: Abortable = {}): Promise<State> {
  const block = await reader.get(cid, options)
  return decodeState(block.bytes)
}
