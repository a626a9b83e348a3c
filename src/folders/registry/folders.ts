// Manages this machine's folders: sharing one, opening one that others share, and closing it. The open folders are
// recorded in a table, and are reopened when the peer starts.
//
// A *definition* is the cluster's record that maps a folder's name to its IDs. A *state* is one version of the whole
// folder, and its *top* is the root directory. A machine's *head* is the state that it has published.

import type { CID } from 'multiformats/cid'
import * as folderAdvice from '../../advice/folders.ts'
import type { Abortable } from '../../base/abort.ts'
import { Scope } from '../../base/scope.ts'
import { Turns, TurnsByKey } from '../../base/turns.ts'
import { runWorkers, WorkerLoop } from '../../base/worker.ts'
import { acceptPartial, type Concluded, isUnanswered } from '../../core/inconclusive.ts'
import type { TableOperation } from '../../core/ports.ts'
import { type Relocation, setRelocation } from '../disk/index/closed-index.ts'
import { FoldersError, unknownFolder } from '../errors.ts'
import { includes } from '../map/join.ts'
import type { State } from '../map/types.ts'
import { firstScanKey } from '../open/completeness.ts'
import { OpenFolder } from '../open/open-folder.ts'
import { SpaceWatch } from '../space/watch.ts'
import { MapRepair } from '../state/map-repair.ts'
import { dropState, keptState } from '../state/roots.ts'
import { isStateLost, withoutState } from '../state/start-over.ts'
import { FolderHistory } from '../versions/history.ts'
import { type RetentionChange, retentionKey } from '../versions/retention.ts'
import { ClosedFolders, deleteClosedRow, putClosedRow } from './closed-folders.ts'
import { type Definition, replacedBySharing } from './definitions.ts'
import { FolderNames } from './folder-names.ts'
import type { FoldersDeps, ShareOptions } from './folders-deps.ts'
import { FolderGuard } from './guard.ts'
import {
  type LocalOptions,
  nameTaken,
  type OpenFolderOptions,
  type OpenFolderRequest,
  requireApart,
  requireUpgraded,
  sameLocalOptions,
} from './open-options.ts'
import { deleteOpenRow, newWriter, openRows, putOpenRow } from './open-rows.ts'
import { publishedStates, storeEmptyDirectory } from './published.ts'
import type { RetentionSetting } from './records.ts'
import { type EndOptions, FolderTrash } from './trash.ts'
import { UnopenedFolders } from './unopened.ts'
import { type FolderHandle, FolderViews, type ViewOptions } from './views.ts'

interface TopOptions extends Abortable {
  /** The path that the caller will read. During the first scan, only the path of a file is accepted. */
  path?: readonly string[]
}

interface MergedTopOptions {
  /** The top of the newest published state. If the states cannot be merged, that is still a whole state. */
  fallback: State['top']
  isFirstScan: boolean
  path: readonly string[] | undefined
  signal: AbortSignal
}

export class Folders implements AsyncDisposable {
  readonly ended: FolderTrash
  readonly guard: FolderGuard
  readonly history: FolderHistory
  readonly names: FolderNames
  readonly unopened: UnopenedFolders
  readonly #deps: FoldersDeps
  readonly #open = new Map<string, OpenFolder>()
  readonly #scope = new Scope()
  readonly #namesWorker: WorkerLoop
  readonly #closed: ClosedFolders
  readonly #views: FolderViews
  /** Serializes each folder's API writes and its reopening with other options. Acquired before `#turns`. */
  readonly #writes = new TurnsByKey<string>()
  /** Serializes opening and closing, so that two folders never manage the same files. */
  readonly #turns = new Turns()
  #isClosed = false

  private constructor(deps: FoldersDeps) {
    this.#deps = deps
    const { records } = deps
    this.names = new FolderNames(deps, this)
    this.#namesWorker = new WorkerLoop({ ...deps, worker: this.names })
    this.#views = this.#scope.use(new FolderViews(deps))
    this.guard = new FolderGuard(deps)
    this.history = new FolderHistory(deps, this)
    this.ended = new FolderTrash(deps, this.guard)
    this.#closed = new ClosedFolders(deps, this.#turns)
    this.unopened = new UnopenedFolders(deps, { open: this.#open, turns: this.#turns, names: this.#namesWorker })

    // The scope ends these in reverse order, so the workers further down have stopped before the folders are closed.
    runWorkers(this.#scope, deps, [this.#closed])
    this.#scope.defer(() =>
      this.#turns.run(async () => {
        this.#isClosed = true
        await Promise.all(this.all().map((folder) => folder[Symbol.asyncDispose]()))
      }),
    )

    const space = deps.headroom ? [new SpaceWatch(this, { ...deps, headroom: deps.headroom })] : []
    runWorkers(this.#scope, deps, [this.#scope.use(new MapRepair(deps, this)), ...space])
    this.#scope.defer(() => this.#namesWorker.stop())
    this.#scope.defer(records.onFolder((folder) => this.names.applyDefinition(folder)))
  }

  /** Reopens the folders of the last run. Failures are reported and retried. */
  static async open(deps: FoldersDeps): Promise<Folders> {
    const folders = new Folders(deps)
    await folders.#views.recover()
    await folders.unopened.openAll()
    folders.#namesWorker.start()
    if (folders.unopened.all().length > 0) runWorkers(folders.#scope, deps, [folders.unopened])
    return folders
  }

  all(): OpenFolder[] {
    return [...this.#open.values()]
  }

  get(name: string): OpenFolder | undefined {
    return this.#open.get(name.normalize('NFC'))
  }

  /** Throws FOLDER_UNKNOWN. */
  need(name: string): OpenFolder {
    const folder = this.get(name)
    if (folder) return folder

    throw this.#notOpen(name)
  }

  /** The error for a folder that is not open. Throws FOLDER_PAUSED instead if this machine has failed to open it. */
  #notOpen(name: string): FoldersError {
    this.unopened.refuse(name)
    return new FoldersError('FOLDER_UNKNOWN', `no folder '${name}' is open here; ${folderAdvice.listOrOpen}`)
  }

  /** Any folder of the cluster in its newest reachable state. Throws FOLDER_UNKNOWN, FOLDER_PAUSED, UPGRADE_NEEDED. */
  async read(name: string, signal: AbortSignal, { isKnown }: ViewOptions = {}): Promise<FolderHandle> {
    const open = this.get(name)
    const handle = open ? { folder: open, [Symbol.dispose]: () => {} } : await this.#view(name, signal)

    try {
      if (!(await isKnown?.(handle.folder))) await handle.folder.catchUp(signal)
      return handle
    } catch (error) {
      handle[Symbol.dispose]()
      throw error
    }
  }

  async #view(name: string, signal: AbortSignal): Promise<FolderHandle> {
    const definition = await this.#definition(name, { signal })
    await requireUpgraded(this.#deps.pins, { path: undefined }, { signal })
    return await this.#views.acquire(definition)
  }

  /** Throws FOLDER_UNKNOWN for a folder that was closed on this machine, for as long as its last state is kept. */
  async requireNotClosed(name: string, options: Abortable): Promise<void> {
    if (this.get(name)) return
    const { ids } = await this.#definition(name, options)

    // During a rename or a merge, the folder is still open under its former name, so it does not count as closed.
    if (this.all().some(({ options }) => ids.includes(options.id))) return

    const wasClosedHere = ids.some((id) => keptState(this.#deps.store.pins, id))
    if (wasClosedHere && !this.get(name)) throw this.#notOpen(name)
  }

  /** Opens a folder without a directory, unless it is open. Throws FOLDER_UNKNOWN and UPGRADE_NEEDED. */
  async attach(name: string, signal: AbortSignal): Promise<OpenFolder> {
    const request: OpenFolderRequest = { name, path: undefined, mode: 'both' }
    const open = this.get(name)
    if (open) return open

    // Check again, since another call may have opened the folder while this one waited for its turn.
    return await this.#turns.run(async () => this.get(name) ?? (await this.#join(request, { signal })))
  }

  /** Runs one change at a time on the newest state, and publishes the result. Throws what `read` throws. */
  async write<T>(name: string, signal: AbortSignal, change: (folder: OpenFolder) => Promise<T>): Promise<T> {
    const { folder, result } = await this.#writes.run(name.normalize('NFC'), async () => {
      const folder = await this.attach(name, signal)
      folder.requireRunning()
      await folder.catchUp(signal)
      return { folder, result: await change(folder) }
    })
    await folder.publish()
    return result
  }

  /**
   * Stores other options for a folder that is open here, and applies them. Throws FOLDER_UNKNOWN and UPGRADE_NEEDED.
   */
  async configure(name: string, changes: LocalOptions, options: Abortable = {}): Promise<OpenFolder> {
    // Check only `changes`. Any `path` will do: an undefined one would also require support for folders without one.
    await requireUpgraded(this.#deps.pins, { path: '', ...changes }, options)
    return await this.#exclusively(name, async () => {
      const folder = this.need(name)
      const next = { ...folder.options, ...changes }
      return sameLocalOptions(folder.options, next) ? folder : await this.#reopen(folder, next)
    })
  }

  /**
   * Gives a folder another directory. `whileClosed` runs before anything is recorded; if it throws, nothing changes.
   */
  relocate(name: string, move: Omit<Relocation, 'step'>, whileClosed?: () => Promise<void>): Promise<OpenFolder> {
    return this.#exclusively(name, async () => {
      const folder = this.need(name)
      if (folder.options.path !== move.from) throw unknownFolder(name)
      this.#requireFree({ ...folder.options, path: move.to }, folder)

      return await this.#reopen(folder, { ...folder.options, path: move.to }, async () => {
        await whileClosed?.()
        await folder.state.leaveDisk()
        return [setRelocation(folder.options.writer, { ...move, step: 'save' })]
      })
    })
  }

  /** The current UnixFS directory of a folder, open here or not; undefined if there is none. Throws as `top` does. */
  async unixfsRoot(name: string, options: TopOptions = {}): Promise<CID | undefined> {
    const open = this.get(name)
    if (open && open.options.path === undefined && !open.state.cid) {
      const { signal = new AbortController().signal, path } = options
      await open.catchUp(signal)
      await open.completeness.require(signal, path)
      // The folder was created, but nothing has been written to it yet.
      if (!open.state.cid) return await storeEmptyDirectory(this.#deps.store, options)
    }

    const top = await this.top(name, options)
    return top?.unixfsRoot
  }

  /** Like `unixfsRoot`, for the top of the map. Throws FOLDER_PAUSED, FOLDER_INCOMPLETE and QUORUM_UNAVAILABLE. */
  async top(name: string, { path, signal = new AbortController().signal }: TopOptions = {}): Promise<State['top']> {
    const open = this.get(name)
    const definition = open ? undefined : await this.#deps.records.get(name, { signal })
    if (!open && (!definition || definition.isEnded)) return undefined

    const published = definition && (await publishedStates(this.#deps, definition.ids, { signal }))
    const [newest, ...others] = published?.states ?? []
    const isFirstScan = published?.isFirstScan === true

    // The newest published state will do, unless there are concurrent states that no machine has merged yet.
    const areConcurrent = newest !== undefined && !others.every((other) => includes(newest, other))
    const mustMerge = open !== undefined || areConcurrent || isFirstScan
    let top = newest?.top
    if (mustMerge) top = await this.#mergedTop(name, { fallback: top, isFirstScan, path, signal })
    if (top) return top

    const why = `no files of the folder '${name}' are known yet: it is empty, its first scan is still running, or its machines are offline`
    throw new FoldersError('FOLDER_PAUSED', why, { retryable: true })
  }

  /** Merges a folder's states, and returns the top of the result. Throws FOLDER_INCOMPLETE during the first scan. */
  async #mergedTop(name: string, { fallback, isFirstScan, path, signal }: MergedTopOptions): Promise<State['top']> {
    using handle = await this.read(name, signal).catch((error: unknown) => {
      if (signal.aborted || isUnanswered(error) || isFirstScan) throw error
      return undefined
    })
    if (!handle) return fallback

    // During the first scan the top may lack files, so it must not be returned. Without any top, the caller throws.
    const { folder } = handle
    const incompleteError = await folder.completeness.doubt(signal, path)
    const { state } = folder.state
    const top = state.top ?? fallback
    if (top && incompleteError) throw incompleteError
    return top
  }

  known(options: Abortable = {}): Promise<Concluded<Definition[]>> {
    return this.#deps.records.list(options)
  }

  /** Throws FOLDER_EXISTS, and what writing a record throws. */
  share({ keepMs, id: given, hasEntries = false, signal, ...request }: ShareOptions): Promise<OpenFolder> {
    const { name } = request
    const { records, random } = this.#deps

    return this.#turns.run(async () => {
      await requireUpgraded(this.#deps.pins, request, { signal })
      // Sharing works offline. If the name turns out to be taken, one of the two folders is renamed.
      const definition = acceptPartial(await records.read(name, { signal }))
      if (definition && !definition.isEnded) throw nameTaken(request, this.get(name)?.options.path)
      // Check that the name and the directory are free here before the definition is published.
      this.#requireFree(request)

      const id = given ?? Buffer.from(random.bytes(12)).toString('base64url')
      if (this.guard.hasRoles) await this.#deps.pins.history.statePeriod(id, keepMs, { signal })
      const origin = request.path === undefined ? undefined : this.names.origin(hasEntries)
      const createdMs = Math.max(0, Math.floor(this.#deps.clock.nowMs()))
      await records.set(name, { id, keepMs, origin, createdMs }, replacedBySharing(definition), { signal })

      return await this.#openAndRecord({ ...request, id, keepMs }, [id], { isNew: true })
    })
  }

  /**
   * Opens a folder that the cluster has, or gives a directory to one that is open without any. Throws FOLDER_UNKNOWN,
   * FOLDER_EXISTS and UPGRADE_NEEDED.
   */
  join({ signal, ...request }: OpenFolderRequest & Abortable): Promise<OpenFolder> {
    return this.#exclusively(request.name, async () => {
      const open = this.get(request.name)
      if (!open || open.options.path !== undefined) return await this.#join(request, { signal })

      await requireUpgraded(this.#deps.pins, request, { signal })
      this.#requireFree(request, open)

      // Use a new writer ID, so that the file index starts empty, even after a failed attempt at another path. Changes
      // still count under the earlier ID, the `author`.
      const { name, writer, author = writer } = open.options
      return await this.#reopen(open, {
        ...open.options,
        ...request,
        // A request without a selection clears the earlier one.
        only: request.only,
        name,
        author,
        isPaused: undefined,
        writer: newWriter(this.#deps.machine(), this.#deps.random),
      })
    })
  }

  async #join(request: OpenFolderRequest, options: Abortable): Promise<OpenFolder> {
    const { ids, keepMs } = await this.#definition(request.name, options)
    await requireUpgraded(this.#deps.pins, request, options)
    return await this.#openAndRecord({ ...request, id: ids[0]!, keepMs }, ids)
  }

  async #definition(name: string, options: Abortable): Promise<Definition> {
    const definition = await this.#deps.records.get(name, options)
    if (!definition || definition.isEnded) throw unknownFolder(name)
    return definition
  }

  /**
   * Changes the retention period on all machines; the folder need not be open here. Throws FOLDER_UNKNOWN and
   * ROLE_REFUSED.
   */
  async setRetention(name: string, change: RetentionChange, options: Abortable = {}): Promise<RetentionSetting> {
    const definition = await this.#definition(name, options)
    const open = this.get(name)
    const setting = await this.guard.changeRetention(definition, change, { ...options, open })
    await open?.retention.refresh(definition.ids, options)
    return setting
  }

  /** Stops synchronizing a folder on all machines; its files stay. Throws FOLDER_UNKNOWN and ROLE_REFUSED. */
  async end(name: string, { signal, sparedMs }: EndOptions = {}): Promise<void> {
    this.guard.requireRight('removeFolder')
    const { records } = this.#deps

    // A machine that joins another cluster withdraws its definitions, and publishes them again later. If that is still
    // pending, only cancel it: the cluster's definition of this name may belong to another folder.
    const wasWithdrawn = await this.names.drop(name)
    const definition = wasWithdrawn ? undefined : await records.get(name, { signal })

    let ids: readonly string[] = []
    if (definition && !definition.isEnded) {
      ids = definition.ids
      if (ids.length === 0 && !this.get(name)) throw unknownFolder(name)

      await this.ended.add(definition, { signal, sparedMs })
      await records.end(name, { signal })
    } else if (!wasWithdrawn) {
      // The folder may be removed already. Removing it again ends the grace period in which its copies are kept.
      ids = await this.ended.stopSparing(name, { signal })
      if (ids.length === 0 && !this.get(name)) throw unknownFolder(name)
    }

    if (this.get(name)) return await this.close(name, { hasEnded: true })
    // The folder is not open here. Record it as closed anyway, so that members' copies are released even if no machine
    // has it open.
    await this.#deps.table.write(ids.map((id) => putClosedRow(this.#deps.clock, { id, name }, true)))
    this.#closed.checkSoon()
  }

  /** Changes the name under which a folder is open here. */
  rename({ options: { name, id } }: OpenFolder, to: string): Promise<void> {
    return this.#exclusively(name, async () => {
      const folder = this.get(name)
      if (folder?.options.id !== id) return
      this.#requireFree({ ...folder.options, name: to }, folder)
      await this.#reopen(folder, { ...folder.options, name: to }, async () => [deleteOpenRow(name)])
      this.#open.delete(name)
    })
  }

  /** Stops synchronizing a folder on this machine; its files stay. Throws FOLDER_UNKNOWN. */
  async close(name: string, { hasEnded = false } = {}): Promise<void> {
    const { id } = this.get(name)?.options ?? this.unopened.get(name) ?? this.need(name).options
    const { records, table, membership } = this.#deps

    await this.#turns.run(async () => {
      // The folder may be closed already: after a removal, both `end` and the record's change notification close it.
      const folder = this.get(name)
      const closing = folder?.options ?? this.unopened.get(name)
      if (closing?.id !== id) return

      this.#open.delete(closing.name)
      this.unopened.giveUp(closing.name)
      await folder?.[Symbol.asyncDispose]()

      try {
        // Remove the head before the table row. Others rely on this machine while its head exists, so after a crash
        // the folder must not be closed with its head still published.
        await records.removeHead(id, membership.self)
      } finally {
        await table.write([
          deleteOpenRow(closing.name),
          { delete: retentionKey(id) },
          { delete: firstScanKey(id) },
          putClosedRow(this.#deps.clock, closing, hasEnded),
        ])
        this.#closed.checkSoon()
        await folder?.disk.forget()
        await folder?.state.leaveDisk()
      }
    })
  }

  /** Closes a folder so that another `Folders` instance can `adopt` its directory. Its head, state and index stay. */
  handOver(name: string, rowsOf: (options: OpenFolderOptions) => TableOperation[]): Promise<void> {
    return this.#exclusively(name, async () => {
      const folder = this.need(name)
      await this.#deps.table.write([deleteOpenRow(name), ...rowsOf(folder.options)])
      this.#open.delete(name)
      await folder[Symbol.asyncDispose]()
    })
  }

  /**
   * Attaches a directory from `handOver` to a folder that is open without one. The directory's file index must be in
   * this instance's table already.
   */
  adopt(options: OpenFolderOptions): Promise<OpenFolder> {
    return this.#exclusively(options.name, () => this.#reopen(this.need(options.name), options))
  }

  /** Reopens a folder as a new writer without a state. Its files stay, and are compared with the others' states. */
  startOver(folder: OpenFolder): Promise<void> {
    const { name } = folder.options
    return this.#exclusively(name, async () => {
      if (this.get(name) !== folder || this.#isClosed) return

      await folder[Symbol.asyncDispose]()
      try {
        await withoutState(this.#deps, folder.options, folder.disk)
      } finally {
        // The stored row has the right options even if `withoutState` failed halfway.
        const row = openRows(this.#deps.table).find((row) => row.name === name)!
        this.#open.delete(name)
        this.#open.set(name, await OpenFolder.open(this.#deps, row, folder.ids))
      }
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#scope.close()
  }

  async #openAndRecord(
    given: Omit<OpenFolderOptions, 'writer' | 'author'>,
    ids: readonly string[],
    { isNew = false } = {},
  ): Promise<OpenFolder> {
    const { table, random, machine } = this.#deps
    const name = given.name.normalize('NFC')
    this.#requireFree(given)
    this.#requireRunning()

    const options = { ...given, name, writer: newWriter(machine(), random), author: undefined, skipsSystemFiles: true }
    const { id } = options
    if (await isStateLost(this.#deps, id)) await dropState(this.#deps.store.pins, id, { kind: 'damaged' })

    // Write the row first, so that even the earliest changes are found after a crash.
    const operations = [putOpenRow(options), deleteClosedRow(id)]
    if (isNew && options.path !== undefined) operations.push({ put: firstScanKey(id), value: Uint8Array.of(1) })
    await table.write(operations)

    try {
      const folder = await OpenFolder.open(this.#deps, options, ids, { isNew })
      folder.isKnown = true
      this.#open.set(name, folder)
      return folder
    } catch (error) {
      await table.write([deleteOpenRow(name), putClosedRow(this.#deps.clock, options, false)])
      throw error
    }
  }

  #exclusively<T>(name: string, work: () => Promise<T>): Promise<T> {
    return this.#writes.run(name.normalize('NFC'), () => this.#turns.run(work))
  }

  /**
   * Reopens a folder with new options, or with the old ones if that fails. `between` runs while it is closed, and
   * returns table operations to commit together with the new options.
   */
  async #reopen(
    folder: OpenFolder,
    next: OpenFolderOptions,
    between?: () => Promise<TableOperation[]>,
  ): Promise<OpenFolder> {
    this.#requireRunning()
    const open = async (options: OpenFolderOptions): Promise<OpenFolder> => {
      const opened = await OpenFolder.open(this.#deps, options, folder.ids, { before: folder })
      this.#open.set(options.name, opened)
      return opened
    }

    // The new options are stored once: now if they need no preparation, and otherwise with the result of `between`.
    await folder.state.storeRoot()
    if (!between) await this.#deps.table.write([putOpenRow(next)])

    try {
      await folder[Symbol.asyncDispose]()
      if (between) await this.#deps.table.write([...(await between()), putOpenRow(next)])
      return await open(next)
    } catch (error) {
      this.#open.delete(next.name)
      await this.#deps.table.write([deleteOpenRow(next.name), putOpenRow(folder.options)])
      await open(folder.options)
      throw error
    }
  }

  #requireRunning(): void {
    if (this.#isClosed)
      throw new FoldersError('FOLDER_PAUSED', 'this peer stopped or left its cluster during the operation')
  }

  #requireFree(request: OpenFolderRequest, except?: OpenFolder): void {
    for (const folder of this.all()) {
      if (folder !== except) requireApart(request, folder.options)
    }
  }
}
