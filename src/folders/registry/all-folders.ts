// Gives access to the plain and the private folders of this machine by name or ID.
//
// Most methods ask router.ts which `Folders` instance (a *set*) manages the folder, and pass the call on to it. That
// file also explains what a name means if several folders have it.

import type { CID } from 'multiformats/cid'
import { option } from '../../advice/option.ts'
import type { Abortable } from '../../base/abort.ts'
import { advise } from '../../base/suggestions.ts'
import { Turns } from '../../base/turns.ts'
import { requireName } from '../../content/records/names.ts'
import { acceptPartial, type Concluded, joinReads, mapRead, requireConclusive } from '../../core/inconclusive.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import type { Conversions } from '../conversion/conversions.ts'
import { FoldersError, unknownFolder } from '../errors.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { PrivateFolder } from '../private/private-folder.ts'
import type { PrivateFolders } from '../private/private-folders.ts'
import type { RetentionChange } from '../versions/retention.ts'
import type { Definition } from './definitions.ts'
import type { Folders } from './folders.ts'
import type { ShareOptions } from './folders-deps.ts'
import { ambiguousName, takenByNamesake } from './namesakes.ts'
import { type LocalOptions, type OpenFolderRequest, requireApart } from './open-options.ts'
import type { Ended, FolderRecords, RetentionSetting } from './records.ts'
import { FolderRouter, isDefined } from './router.ts'
import type { EndOptions } from './trash.ts'
import type { Unopened } from './unopened.ts'
import { Words, type WordsDeps } from './words.ts'

export class AllFolders implements AsyncDisposable {
  readonly plain: Folders
  readonly private: PrivateFolders
  readonly conversions: Conversions
  readonly words: Words
  /** The records of the plain folders. */
  readonly #records: FolderRecords
  readonly #router: FolderRouter
  /** Serializes sharing and opening, so that two folders cannot take the same name or directory. */
  readonly #opening = new Turns()

  constructor(
    plain: Folders,
    records: FolderRecords,
    privateFolders: PrivateFolders,
    conversions: Conversions,
    wordsDeps: WordsDeps,
  ) {
    this.words = new Words(wordsDeps, this)
    this.conversions = conversions
    this.#records = records
    this.plain = plain
    this.private = privateFolders
    this.#router = new FolderRouter(plain, records, privateFolders, conversions)
  }

  all(): OpenFolder[] {
    const shown = this.private.all().filter(({ id }) => !this.conversions.isHidden(id))
    return [...this.plain.all(), ...shown.flatMap(({ folders }) => folders.all())]
  }

  unopened(): Unopened[] {
    const sets = [this.plain, ...this.private.all().map(({ folders }) => folders)]
    return sets.flatMap((folders) => folders.unopened.all())
  }

  get(name: string): OpenFolder | undefined {
    return this.#router.get(name)
  }

  /** The UnixFS root of a folder that is open here, from its local state alone. `space` is set if it is private. */
  localUnixfsRoot(name: string): { root: CID; space: PrivateFolder | undefined } | undefined {
    const root = this.get(name)?.state.state.top?.unixfsRoot
    return root && { root, space: this.#router.routeToOpen(name)?.private }
  }

  /** Throws FOLDER_UNKNOWN. */
  need(name: string): OpenFolder {
    // If no folder is open under this name, the plain set throws the error.
    return this.get(name) ?? this.plain.need(name)
  }

  readonly read: Folders['read'] = (nameOrId, signal, options) =>
    this.#router.withRoute(nameOrId, { signal }, ({ folders, name }) => folders.read(name, signal, options))

  readonly requireNotClosed: Folders['requireNotClosed'] = (nameOrId, options) =>
    this.#router.withRoute(nameOrId, options, ({ folders, name }) => folders.requireNotClosed(name, options))

  readonly attach: Folders['attach'] = async (nameOrId, signal) => {
    const route = await this.#router.route(nameOrId, { signal })
    this.#router.requireNameStays(route)
    return await route.folders.attach(route.name, signal)
  }

  readonly convertedNames: FolderRecords['convertedNames'] = (options) => this.#records.convertedNames(options)

  readonly configure = (nameOrId: string, changes: LocalOptions, options: Abortable = {}): Promise<OpenFolder> =>
    this.#router.withRoute(nameOrId, options, ({ folders, name }) => folders.configure(name, changes))

  readonly relocate: Folders['relocate'] = (nameOrId, ...rest) =>
    this.#router.withRoute(nameOrId, {}, ({ folders, name }) => folders.relocate(name, ...rest))

  readonly unixfsRoot: Folders['unixfsRoot'] = (nameOrId, options = {}) =>
    this.#router.withRoute(nameOrId, options, ({ folders, name }) => folders.unixfsRoot(name, options))

  readonly top: Folders['top'] = (nameOrId, options = {}) =>
    this.#router.withRoute(nameOrId, options, ({ folders, name }) => folders.top(name, options))

  readonly close: Folders['close'] = (nameOrId, options) =>
    this.#router.withRoute(nameOrId, {}, ({ folders, name }) => folders.close(name, options))

  async write<T>(name: string, signal: AbortSignal, change: (folder: OpenFolder) => Promise<T>): Promise<T> {
    const route = await this.#router.writable(name, { signal })
    this.#router.requireNameStays(route)
    return await route.folders.write(route.name, signal, change)
  }

  async setRetention(name: string, change: RetentionChange, options: Abortable = {}): Promise<RetentionSetting> {
    const route = await this.#router.writable(name, options)
    return await route.folders.setRetention(route.name, change, options)
  }

  async end(name: string, options: EndOptions = {}): Promise<void> {
    const route = await this.#removable(name, options)
    await route.folders.end(route.name, options)
  }

  /** Throws if `end` would be refused, so that nobody is asked to confirm it in vain. */
  async requireRemovable(name: string, options: Abortable): Promise<void> {
    const route = await this.#removable(name, options)
    route.folders.guard.requireRight('removeFolder')
  }

  async #removable(name: string, options: Abortable) {
    const route = await this.#router.writable(name, options)
    const open = route.private ? undefined : this.plain.get(route.name)
    if (open && this.conversions.obstacleOf(open.options.id)) throw beingConverted(name)

    await route.folders.history.requireUnlocked(route.name, options)
    return route
  }

  readonly history: Pick<Folders['history'], 'purge' | 'evidence'> = {
    purge: async (name, names, signal) => {
      const route = await this.#router.writable(name, { signal })
      this.#router.requireNameStays(route)
      return await route.folders.history.purge(route.name, names, signal)
    },
    evidence: (folder, ...rest) => this.#router.setWithId(folder.options.id).history.evidence(folder, ...rest),
  }

  readonly ended: Pick<Folders['ended'], 'list' | 'restore'> = {
    list: async (options) => {
      const sets = await this.#router.readableSets()
      const lists = await Promise.all(sets.map(({ ended }) => ended.list(options)))
      return mapRead(joinReads(lists), (all) => all.sort((a, b) => b.atMs - a.atMs))
    },
    restore: async (ended: Ended, options) => {
      await this.words.requireFreeForFolder(ended.name, { ...options, isPrivate: isPrivateId(ended.ids[0]!) })
      await this.#router.setWithId(ended.ids[0]!).ended.restore(ended, options)
    },
  }

  async known(options: Abortable = {}): Promise<Concluded<Definition[]>> {
    const sets = await this.#router.readableSets()
    return joinReads(await Promise.all(sets.map((folders) => folders.known(options))))
  }

  /**
   * The record of a plain folder, even a removed one. The lookup reveals the name to other members. Throws
   * if too few of them answer.
   */
  plainRecord(name: string, options: Abortable): Promise<Definition | undefined> {
    return this.#records.get(name, options)
  }

  /** True if the members know a plain folder of this name. Throws QUORUM_UNAVAILABLE. */
  async isPlain(name: string, options: Abortable): Promise<boolean> {
    return requireConclusive(await this.#router.plainDefinition(name, options)) !== undefined
  }

  /**
   * Rereads a plain folder's definition, since a notification may be late. Throws FOLDER_UNKNOWN if it was removed, and
   * FOLDER_PAUSED if it was replaced or is being made private. Does nothing for a private folder.
   */
  readonly requireCurrent = async ({ options: { id, name } }: OpenFolder, signal: AbortSignal): Promise<void> => {
    if (this.#router.setWithId(id) !== this.plain) return
    const definition = acceptPartial(await this.#records.read(name, { signal }))
    if (!definition) return

    this.plain.names.applyDefinition(definition)
    if (definition.converted.some(({ ids }) => ids.includes(id))) throw beingConverted(name)
    if (definition.isEnded) throw new FoldersError('FOLDER_UNKNOWN', `the folder '${name}' has been removed`)
    if (!definition.ids.includes(id))
      throw new FoldersError('FOLDER_PAUSED', `the folder '${name}' was replaced; try again`, { retryable: true })
  }

  /** Throws QUORUM_UNAVAILABLE unless a majority of the voters for this plain folder's record answers. */
  requireMajority(name: string, options: Abortable): Promise<void> {
    return this.#records.requireMajority(name, options)
  }

  /** Throws FOLDER_EXISTS, NAME_TAKEN and ROLE_REFUSED. */
  share(request: ShareOptions): Promise<OpenFolder> {
    return this.#opening.run(async () => {
      await this.#requireNew(request, { isPrivate: false })
      return await this.plain.share(request)
    })
  }

  /** Creates a private folder's ID and first key, then calls `open`. Throws FOLDER_EXISTS and ROLE_REFUSED. */
  createPrivate<T>(request: OpenFolderRequest & Abortable, open: (folder: PrivateFolder) => Promise<T>): Promise<T> {
    return this.#opening.run(async () => {
      requireName(request.name)
      await this.#requireNew(request, { isPrivate: true })
      const id = await this.private.deps.keys.create(request.name.normalize('NFC'))
      const current = await this.private.current()
      return await open(current.find((folder) => folder.id === id)!)
    })
  }

  join(request: OpenFolderRequest & Abortable): Promise<OpenFolder> {
    return this.#opening.run(async () => {
      const { folders, name } = await this.#router.route(request.name, request)

      // Do not look up an unknown name among the plain folders: it may belong to a private folder whose keys have not
      // arrived yet, and the lookup could reveal it.
      const mayBePrivate = folders === this.plain && this.private.awaitsKeys
      if (mayBePrivate && !(await this.isPlain(name, request))) throw unknownFolder(name)

      // A folder of this name may be open already. That is fine if it is this very folder and has no directory yet.
      const openOptions = this.get(name)?.options
      const isSameFolder = folders.get(name) !== undefined
      const onlyGetsDirectory = isSameFolder && openOptions?.path === undefined
      if (openOptions && !onlyGetsDirectory) {
        const namesakes = await this.#router.namesakes(name, request)
        if (namesakes.length > 1) throw takenByNamesake(name, openOptions)
      }

      await this.requireUnambiguous(request.name, request)
      for (const open of this.all()) {
        if (open !== folders.get(name)) requireApart({ ...request, name }, open.options)
      }

      return await folders.join({ ...request, name })
    })
  }

  /** Throws FOLDER_EXISTS if several folders have this name, even if only one of them is open here. */
  async requireUnambiguous(name: string, options: Abortable): Promise<void> {
    const namesakes = await this.#router.namesakes(name.normalize('NFC'), options)
    if (namesakes.length > 1) throw ambiguousName(name, namesakes)
  }

  /** The name of the plain folder with this name or ID; undefined if the members know none. */
  plainName(nameOrId: string, options: Abortable): Promise<string | undefined> {
    return this.#router.plainName(nameOrId, options)
  }

  /** The private folder with this name or ID. Undefined for a plain or unknown folder. */
  async privateOf(name: string, options: Abortable = {}): Promise<PrivateFolder | undefined> {
    const route = await this.#router.route(name, options)
    return route.private
  }

  /** The private folder that stores this block here, or whose sealed index has a sealed CID for it. */
  privateWith(cid: CID): PrivateFolder | undefined {
    return this.private
      .all()
      .find(({ store, sealing }) => store.readable.has(cid) || sealing.index.known(cid).length > 0)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.conversions[Symbol.asyncDispose]()
    await this.private[Symbol.asyncDispose]()
    await this.plain[Symbol.asyncDispose]()
  }

  /** Throws FOLDER_EXISTS if the name of a new folder is taken, or its directory overlaps that of an open folder. */
  async #requireNew(request: OpenFolderRequest & Abortable, { isPrivate }: { isPrivate: boolean }): Promise<void> {
    const name = request.name.normalize('NFC')

    // A partial answer is accepted, so that a folder can be created offline. If its name turns out to be taken, IDs
    // tell the two apart.
    let exists = false
    if (isPrivate) exists = acceptPartial(await this.#router.plainDefinition(name, request)) !== undefined
    for (const folder of await this.private.current()) {
      if (exists) break
      if (folder.name === name && folder.access !== 'none') exists = acceptPartial(await isDefined(folder, request))
    }
    if (exists)
      throw new FoldersError(
        'FOLDER_EXISTS',
        advise`the folder '${name}' exists already; choose another name with ${option('name')}`,
      )

    await this.words.requireFreeForFolder(name, { isPrivate, signal: request.signal })

    // Plain folders are checked against each other by `Folders`, whose errors give better advice.
    for (const open of this.all()) {
      const areBothPlain = !isPrivate && this.plain.all().includes(open)
      if (!areBothPlain) requireApart(request, open.options)
    }
  }
}

function beingConverted(name: string): FoldersError {
  return new FoldersError('FOLDER_PAUSED', `the folder '${name}' is being made private; try again`, { retryable: true })
}
