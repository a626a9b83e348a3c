// The shared state of one folder on this machine. Edits of the disk and what other machines tell are taken in one after another; each
// result is durable, and kept from collection, before anybody hears of it. Content is fetched apart from the map: a file that nobody
// can give now holds up no other.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Breaks } from '../../base/breaks.ts'
import { Listeners } from '../../base/listeners.ts'
import { Turns } from '../../base/turns.ts'
import { Block, codecs, keyOfBlock } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader, BlockWriter, DagOptions, Deferrable } from '../../core/ports.ts'
import { FilesError } from '../../content/files/errors.ts'
import { Bringing } from '../open/content-fetcher.ts'
import { type Cost, costOf } from '../open/storage-cost.ts'
import { DiskProgress } from '../open/disk-progress.ts'
import { type Draft, type DraftPut, makeDraft, type OnMade } from './draft.ts'
import { FoldersError, nothingThen } from '../errors.ts'
import { type ChangeOptions, requirePermitted, requireSameRules } from '../ignore/protection.ts'
import { folderLimits } from '../limits.ts'
import { hasEarlyDate } from '../map/dates.ts'
import type { Author } from '../map/edits.ts'
import { decodeState, encodeState } from '../map/encoding.ts'
import { unknownForgottenMs } from '../map/entries.ts'
import { fetchTrees } from '../map/fetch.ts'
import { emptyState, forgetVersions, joinStates, upgradeState } from '../map/join.ts'
import { longNamesIn, pathFault } from '../map/names.ts'
import type { Nodes } from '../map/nodes.ts'
import { storedLongNames } from '../map/paths.ts'
import { type Put, type PutOptions, putTagged } from '../map/put.ts'
import { purgeState, type RestoreOptions, restoreState } from '../map/restore.ts'
import { editAndFollow } from '../map/stranded.ts'
import type { Directory, State, Version } from '../map/types.ts'
import { type Changing, StateBlocks } from './blocks.ts'
import type { StateDeps } from './deps.ts'
import { type RootsOptions, StateRoots } from './roots.ts'
import { type ExpiryChecks, joinChecked, Told, withoutFuture } from './remote-states.ts'
import type { Changes, ChangesOptions, Edit, EditOptions, FolderState, Item } from '../types.ts'
import { type WriteKind, type Writers, writerOf } from './writers.ts'

export type { StateDeps }

export type StateOptions = RootsOptions & { writers?: Writers }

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

export class SharedState implements FolderState {
  readonly #deps: StateDeps
  readonly #options: StateOptions
  readonly #turns = new Turns()
  readonly #listeners: Listeners<void>
  readonly #bringing: Bringing
  readonly nodes: Nodes
  readonly roots: StateRoots
  /** Grows with each state that was made here, and not only received. */
  authored = 0
  /** Set if the last change was of this kind. */
  edited: Edited | undefined
  #pushed: Promise<unknown> | undefined
  /** The result of the last commit, which a majority has staged. */
  #committed: State | undefined
  /** True while every member can read the newer form of the map. */
  mayUpgrade: () => boolean = () => false
  /** Throws UPGRADE_NEEDED unless every member can read form 3. */
  requireUpgraded: (feature: string, options: Abortable) => Promise<void> = async () => {}
  /** The error UPGRADE_NEEDED, unless every member can read form 4. */
  longNamesRefusal: (options: Abortable) => Promise<Error | undefined> = async () => undefined
  /** Whether edits that crossed a rename are moved to the new name, which is a write of this machine. */
  followsRenames = true
  /** The retention period. */
  keepMs: () => number = () => 0
  /** Absent where this machine's state decides nothing for others. */
  expiry: ExpiryChecks | undefined
  /** Gives what is merged of another machine's state. */
  admit = (other: State): State => other
  readonly told = new Told()
  #state: State
  #cid: CID | undefined
  readonly #progress: DiskProgress
  readonly #blocks: StateBlocks
  #isClosed = false

  private constructor(deps: StateDeps, options: StateOptions, cid: CID | undefined, state: State) {
    this.#deps = deps
    this.roots = new StateRoots(deps.store.pins, options)
    this.#listeners = new Listeners(deps.log, 'a folder')
    this.#options = options
    options.writers?.opened(state.vector)
    this.#cid = cid
    this.#state = state
    if (cid) this.told.include(cid)
    this.#bringing = new Bringing(deps)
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
    return this.#bringing
  }

  get root(): string {
    return this.#cid?.toString() ?? ''
  }

  get done(): string | undefined {
    return this.roots.done?.toString()
  }

  changes(options: ChangesOptions = {}): Changes {
    return this.#progress.changes({ cid: this.#cid, top: this.#state.top }, options)
  }

  written(root: string): Promise<void> {
    return this.#turns.run(() => this.#progress.written(root, this.#cid))
  }

  edit(edits: readonly Edit[], options: EditOptions = {}): Promise<(string | undefined)[]> {
    return this.#change({ ...options, isSmallEdit: edits.length <= folderLimits.pushEditsMax }, async (deps) => {
      const authors = { author: this.#writing(), mover: this.#mover }
      const { state, tags } = await editAndFollow(deps, await this.#upgraded(deps, edits.length), edits, authors)
      for (const { path } of edits) this.#progress.noteEdited(path)
      return { state, result: tags, items: edits.map(({ now }) => now) }
    })
  }

  /** What a path had at a time is there again, without a time nothing; how many files that changes. Throws FOLDER_PATH_UNKNOWN. */
  restore(
    names: readonly string[],
    atMs: number | undefined,
    options: RestoreOptions & ChangeOptions & { dryRun?: boolean } = {},
  ): Promise<number> {
    return this.#change(options, async (deps) => {
      const { state, changed } = await restoreState(deps, this.#state, names, {
        ...options,
        ...this.#writing('r'),
        atMs,
      })
      if (options.protectsRules) await requireSameRules(deps.nodes, this.#state.top, state.top)
      const had = names.length === 0 ? state.top?.files : await deps.nodes.shownAt(state.top, names)
      // Whoever goes back too far wants to have files, and not to lose them.
      if (!had && atMs !== undefined) throw nothingThen(names)
      return { state: options.dryRun ? this.#state : state, result: changed }
    })
  }

  /** Somebody changes the folder without a disk; what was there becomes a version. Content and result as for `edit`. */
  async put(given: readonly Put[], options: ChangeOptions & PutOptions = {}): Promise<(string | undefined)[]> {
    await this.#deps.requireContent?.(given, options)
    const paths = given.map(({ names }) => names.join('/'))
    const refused = await this.admitPaths(paths, options)
    for (const [at, path] of paths.entries()) if (given[at]!.item && refused.has(path)) throw refused.get(path)
    const puts = await this.#withStorableDates(given, options)
    return await this.#change(options, async (deps) => {
      requirePermitted(puts, options)
      const base = await this.#upgraded(deps, puts.length)
      return await putTagged(deps, base, puts, { ...this.#writing('r'), isExact: options.isExact })
    })
  }

  /** A long name that is new to the map needs form 4. The reasons are NAME_INVALID and UPGRADE_NEEDED. */
  async admitPaths(paths: readonly string[], { signal }: Abortable): Promise<ReadonlyMap<string, Error>> {
    const refused = new Map<string, Error>()
    const long: string[] = []
    for (const path of paths) {
      const fault = pathFault(path)
      if (fault) refused.set(path, new FilesError('NAME_INVALID', `a folder cannot hold this entry: ${fault}`))
      else if (longNamesIn(path).length > 0) long.push(path)
    }
    if (long.length === 0 || this.#state.form >= 4) return refused
    const refusal = await this.longNamesRefusal({ signal })
    return await this.#change({ signal }, async (deps) => {
      if (!refusal) return { state: await upgradeState(deps, this.#state, 4), result: refused }
      const stored = await storedLongNames(deps.nodes, this.#state.top, long)
      for (const path of long) if (!longNamesIn(path).every((name) => stored.has(name))) refused.set(path, refusal)
      return { state: this.#state, result: refused }
    })
  }

  /** Dates that the state cannot store become 1970. */
  async #withStorableDates(puts: readonly Put[], options: Abortable): Promise<readonly Put[]> {
    if (!puts.some(({ item }) => hasEarlyDate(item)) || (await this.admitEarlyDates(options))) return puts
    return puts.map((put) => (hasEarlyDate(put.item) ? { ...put, item: { ...put.item, mtimeMs: 0 } } : put))
  }

  /**
   * A date before 1970 is stored in an extension, so it needs form 2 of the map, which release 0.1 cannot read.
   * Upgrades the state if every member can read it then. False if it cannot store such dates.
   */
  async admitEarlyDates({ signal }: Abortable): Promise<boolean> {
    if (this.#state.form > 1) return true
    // This asks the members whose release is not known yet.
    if (!this.mayUpgrade()) await this.requireUpgraded('a date before 1970', { signal }).catch(() => {})
    await this.adapt({ signal }, Number.POSITIVE_INFINITY)
    return this.#state.form > 1
  }

  /** Keeps content that the state lists already as if it had been written here. The caller must hold a lease on it. */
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

  /** A change that is not part of the state until it is adopted. The caller must hold a lease until then. */
  draft(decide: (base: State) => Promise<DraftPut[]>, options: EditOptions, onMade?: OnMade): Promise<Draft> {
    return this.#change(options, async (deps) => ({
      state: this.#state,
      result: await makeDraft(deps, this.#state, await decide(this.#state), this.#writing('s'), onMade),
    }))
  }

  /** `isUrgent`: the result is published and grouped as soon as any other change. After a crash the register brings it back. */
  adopt({ base, state }: Draft, { isUrgent = false } = {}): Promise<void> {
    return this.#change({ isDeferred: true }, async (deps) => {
      const next = this.#state === base ? state : await joinStates(deps, this.#state, state)
      this.#committed = isUrgent ? undefined : next
      return { state: next, result: undefined }
    })
  }

  /** True if the last change is on a majority already, so that telling and grouping it is not urgent. */
  get isCommitted(): boolean {
    return this.#state === this.#committed
  }

  /** Brings a state of an earlier release, or of other options, up to date: its form and what its roots keep. */
  adapt(options: Abortable = {}, addedItems = 0): Promise<void> {
    return this.#change(options, async (deps) => {
      await this.roots.adapt()
      return { state: await this.#upgraded(deps, addedItems), result: undefined }
    })
  }

  /** Upgrades the state for a feature that 0.2.0 would destroy. Throws UPGRADE_NEEDED, which names the members. */
  async requireForm3(feature: string, options: Abortable = {}): Promise<void> {
    if (this.#state.form >= 3) return
    await this.requireUpgraded(feature, options)
    await this.#change(options, async (to) => ({ state: await upgradeState(to, this.#state, 3), result: undefined }))
  }

  /** Makes a change that adds no content. */
  update(change: (deps: Changing, state: State, by: Author) => Promise<State>, options: Abortable = {}): Promise<void> {
    return this.#change(options, async (deps) => ({
      state: await change(deps, this.#state, this.#writing('r')),
      result: undefined,
    }))
  }

  /** Writes the block of the present state again, if it has rotted. */
  storeRoot(): Promise<void> {
    return this.#change({}, async ({ writer }) => {
      if (this.#cid && !(await this.#deps.store.get(this.#cid).catch(() => undefined))) {
        await writer.put(Block.of(codecs.dagCbor, encodeState(this.#state)))
        await writer.flush()
      }
      return { state: this.#state, result: undefined }
    })
  }

  /** Small folders gain nothing from the newer form, and stay readable for a member of an earlier release that joins later. */
  async #upgraded(deps: Parameters<typeof upgradeState>[0], added: number): Promise<State> {
    const isLarge = (this.#state.top?.items ?? 0) + added >= limits.folderUpgradedItems
    return isLarge && this.#state.form === 1 && this.mayUpgrade() ? await upgradeState(deps, this.#state) : this.#state
  }

  /** Gives the top directory of the folder with a path as it was at a time to whoever wants to read it. Nothing is kept of it. */
  async picture<T>(
    names: readonly string[],
    atMs: number,
    read: (top: Directory) => Promise<T>,
    options: RestoreOptions = {},
  ): Promise<T> {
    // Until it has been read; the turn ends before.
    using _lease = this.#deps.store.lease('an earlier state of a folder')
    const root = await this.#change(options, async (deps) => {
      const { state } = await restoreState(deps, this.#state, names, { ...options, ...this.#writing('r'), atMs })
      await deps.writer.flush(options)
      return { state: this.#state, result: state.top?.files ? state.top : undefined }
    })
    if (!root) throw nothingThen([])
    return await read(root)
  }

  /** Versions that ended before a time are kept no longer. A function chooses the time while no version can arrive. */
  async forget(before: number | (() => Promise<number | undefined>), options: Abortable = {}): Promise<void> {
    if (!this.#state.top && !this.#state.bucket) return
    await this.#change(options, async (deps) => {
      const beforeMs = typeof before === 'number' ? before : await before()
      return { state: await forgetVersions(deps, this.#state, beforeMs ?? 0), result: undefined }
    })
  }

  /** `forgottenMs` lies in the future, where it would take away versions that are still to come. */
  distrustForgotten(options: Abortable): Promise<void> {
    return this.#change(options, async () => ({
      state: { ...this.#state, forgottenMs: unknownForgottenMs },
      result: undefined,
    }))
  }

  /** No version of what is at a path is kept any more; how many there were. */
  purge(names: readonly string[], options: Abortable & { only?: (version: Version) => boolean } = {}): Promise<number> {
    return this.#change(options, async (deps) => {
      const { state, purged } = await purgeState(
        deps,
        await this.#upgraded(deps, options.only ? limits.folderUpgradedItems : 0),
        names,
        options.only,
      )
      return { state, result: purged }
    })
  }

  #writing(kind: WriteKind = ''): Author {
    const nowMs = Math.max(0, Math.round(this.#deps.clock.nowMs()))
    return { ...writerOf(this.#options, this.#state.vector, kind), nowMs }
  }

  get #mover(): (() => Author) | undefined {
    return this.followsRenames ? () => this.#writing('r') : undefined
  }

  /** Takes in what another machine knows. Throws FOLDER_INVALID, and what fetching throws; then nothing has changed. */
  async join(root: CID, options: Abortable = {}): Promise<void> {
    // It may bring the same state, which then need not be fetched.
    if (this.#pushed) await this.#pushed
    await this.told.once(root, () => this.#join(root, undefined, options))
  }

  /** The same for a state that comes with its new blocks. They are durable when it resolves. */
  joinPushed(root: CID, blocks: readonly Block[], options: Abortable): Promise<void> {
    this.told.requireSound(root)
    const joining = this.#join(root, new Map(blocks.map((block) => [keyOfBlock(block.cid), block])), options)
    this.#pushed = joining.catch(() => {})
    return joining
  }

  async #join(root: CID, pushed: ReadonlyMap<string, Block> | undefined, { signal }: Abortable): Promise<void> {
    const { store, clock } = this.#deps
    const reader: BlockReader = pushed
      ? { get: async (cid, options) => pushed.get(keyOfBlock(cid)) ?? (await store.get(cid, options)) }
      : this.#bringing
    const told = await readState(reader, root, { signal })
    const other = withoutFuture(told, clock.nowMs())
    const keptSinceMs = Math.max(told.forgottenMs, this.#state.forgottenMs, clock.nowMs() - this.keepMs())
    // Before its turn: edits of the disk do not wait for others.
    if (!pushed) await fetchTrees({ reader: this.#bringing, store, nodes: this.nodes }, other, { signal })
    await this.#change({ signal, joined: root, reader }, async (deps) => {
      for (const block of pushed?.values() ?? []) await deps.writer.put(block)
      if (root.equals(this.#cid)) await deps.writer.flush()
      const both = [this.#state, this.admit(other)] as const
      return { state: await joinChecked({ ...deps, keptSinceMs }, both, this.#mover, this.expiry), result: undefined }
    })
  }

  /** What it takes on this disk besides the files. It goes through the whole folder. */
  cost(options: Abortable = {}): Promise<Cost> {
    return costOf({ nodes: this.nodes, store: this.#deps.store }, this.#state.top, options)
  }

  /** Fetches those of the contents that can be had. Throws what fetching throws, after it has tried all. */
  bringMost(cids: readonly CID[], options: Abortable = {}): Promise<void> {
    return this.#bringing.bringMost(cids, options)
  }

  /** Runs work between two changes. */
  between<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(work)
  }

  bring(cid: CID, options: Abortable = {}): Promise<void> {
    return this.#bringing.bring(cid, options)
  }

  bringAll(cids: readonly CID[], options: DagOptions = {}): Promise<void> {
    return this.#bringing.bringAll(cids, options)
  }

  async isSafe(root: string): Promise<boolean> {
    // One that is not here any more was seen by the present one.
    const state = await readState(this.#deps.store, CID.parse(root)).catch(() => this.#state)
    return await this.#deps.isSafe(state)
  }

  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  /** The disk is no longer a part of it. The state stays. */
  async leaveDisk(): Promise<void> {
    await this.#turns.run(() => this.roots.leaveDisk())
  }

  async close(): Promise<void> {
    await this.#turns.run(async () => {
      this.#isClosed = true
    })
    await this.#bringing.close()
  }

  #change<T>(
    {
      signal,
      evidence,
      unflushed,
      reader = evidence && this.#bringing,
      ...origin
    }: RestoreOptions & EditOptions & Origin & { reader?: BlockReader | undefined },
    work: (deps: Changing) => Promise<{ state: State; result: T; items?: (Item | undefined)[] }>,
  ): Promise<T> {
    return this.#turns.run(async () => {
      signal?.throwIfAborted()
      // Opened anew it goes on from what it reads now, and knows nothing of what is written later.
      if (this.#isClosed)
        throw new FoldersError('FOLDER_PAUSED', 'the folder was closed meanwhile; try again', { retryable: true })
      return await this.#blocks.during({ reader, signal, given: unflushed }, async (changing) => {
        const { state, result, items = [] } = await work(changing)
        if (state !== this.#state) await this.#keep(state, changing.writer, { ...origin, items })
        return result
      })
    })
  }

  /** `items`: what was written here. */
  async #keep(
    state: State,
    writer: BlockWriter,
    { joined, isSmallEdit, isDeferred, items }: Origin & { items: (Item | undefined)[] },
  ): Promise<void> {
    const block = Block.of(codecs.dagCbor, encodeState(state))
    if (this.#cid?.equals(block.cid)) return
    const files = items.flatMap((item) => (item && item.type !== 'folder' ? [item] : []))
    const contents = files.map(({ cid }) => cid)
    const written = this.roots.listOf(contents)
    await writer.put(block)
    if (written) await writer.put(written)
    // The disk will say that it has come to the last state.
    const next = this.#progress.target === this.#cid ? this.#cid : undefined
    await this.roots.keepState(block.cid, { next, written: written?.cid, isOwn: !joined, writer, isDeferred })
    this.nodes.flushed()
    if (!joined?.equals(block.cid)) this.authored++
    const before = isSmallEdit && this.#cid ? { cid: this.#cid, state: this.#state } : undefined
    const contentBytes = files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    this.edited = before && { before, after: { cid: block.cid, state }, contents, contentBytes }
    this.#state = state
    this.#cid = block.cid
    this.told.include(block.cid)
    this.#listeners.tell()
  }
}

export async function readState(reader: BlockReader, cid: CID, options: Abortable = {}): Promise<State> {
  return decodeState((await reader.get(cid, options)).bytes)
}
