// Gives access to the plain and the private folders of this machine by name or ID.
//
// One `Folders` instance (a *set*) manages all plain folders, and each private folder has a set of its own. Most
// methods here find the right set (`#route`), and pass the call on to it.
//
// Names are unique among the plain folders, but a private folder may have the name of any other: they are *namesakes*.
// A name then means the folder that is open here, or else the only one of that name that this machine knows.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Turns } from '../../base/turns.ts'
import { requireName } from '../../content/records/names.ts'
import { CoreError } from '../../core/block.ts'
import { acceptPartial, type Concluded, joinReads, mapRead, requireConclusive } from '../../core/inconclusive.ts'
import type { Conversions } from '../conversion/conversions.ts'
import { FoldersError, unknownFolder } from '../errors.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { PrivateFolder } from '../private/private-folder.ts'
import type { PrivateFolders } from '../private/private-folders.ts'
import type { RetentionChange } from '../versions/retention.ts'
import type { Definition } from './definitions.ts'
import type { Folders } from './folders.ts'
import type { ShareOptions } from './folders-deps.ts'
import { ambiguousName, type Namesake, plainIdIn, takenByNamesake } from './namesakes.ts'
import { type OpenFolderRequest, requireApart } from './open-options.ts'
import type { Ended, FolderRecords, RetentionSetting } from './records.ts'
import type { EndOptions } from './trash.ts'
import type { Unopened } from './unopened.ts'

/** The result of resolving a name or ID: the set that manages the folder, and the folder's name in it. */
interface Route {
  folders: Folders
  name: string
  private?: PrivateFolder
}

export class AllFolders implements AsyncDisposable {
  readonly plain: Folders
  readonly private: PrivateFolders
  readonly conversions: Conversions
  /** The records of the plain folders. */
  readonly #records: FolderRecords
  /** Serializes sharing and opening, so that two folders cannot take the same name or directory. */
  readonly #opening = new Turns()

  constructor(plain: Folders, records: FolderRecords, privateFolders: PrivateFolders, conversions: Conversions) {
    this.conversions = conversions
    this.#records = records
    this.plain = plain
    this.private = privateFolders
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
    const route = this.#routeToOpen(name)
    return route?.folders.get(route.name)
  }

  /** The UnixFS root of a folder that is open here, from its local state alone. */
  localUnixfsRoot(name: string): { root: CID; space: PrivateFolder | undefined } | undefined {
    const root = this.get(name)?.state.state.top?.unixfsRoot
    return root && { root, space: this.#routeToOpen(name)?.private }
  }

  /** Throws FOLDER_UNKNOWN. */
  need(name: string): OpenFolder {
    return this.get(name) ?? this.plain.need(name)
  }

  readonly read: Folders['read'] = (nameOrId, signal, options) =>
    this.#withRoute(nameOrId, { signal }, ({ folders, name }) => folders.read(name, signal, options))

  readonly requireNotClosed: Folders['requireNotClosed'] = (nameOrId, options) =>
    this.#withRoute(nameOrId, options, ({ folders, name }) => folders.requireNotClosed(name, options))

  readonly attach: Folders['attach'] = async (nameOrId, signal) => {
    const route = await this.#route(nameOrId, { signal })
    this.#requireNameStays(route)
    return await route.folders.attach(route.name, signal)
  }

  readonly convertedNames: FolderRecords['convertedNames'] = (options) => this.#records.convertedNames(options)

  readonly configure: Folders['configure'] = (nameOrId, changes, options = {}) =>
    this.#withRoute(nameOrId, options, ({ folders, name }) => folders.configure(name, changes, options))

  readonly relocate: Folders['relocate'] = (nameOrId, ...rest) =>
    this.#withRoute(nameOrId, {}, ({ folders, name }) => folders.relocate(name, ...rest))

  readonly unixfsRoot: Folders['unixfsRoot'] = (nameOrId, options = {}) =>
    this.#withRoute(nameOrId, options, ({ folders, name }) => folders.unixfsRoot(name, options))

  readonly top: Folders['top'] = (nameOrId, options = {}) =>
    this.#withRoute(nameOrId, options, ({ folders, name }) => folders.top(name, options))

  readonly close: Folders['close'] = (nameOrId, options) =>
    this.#withRoute(nameOrId, {}, ({ folders, name }) => folders.close(name, options))

  async write<T>(name: string, signal: AbortSignal, change: (folder: OpenFolder) => Promise<T>): Promise<T> {
    const route = await this.#writable(name, { signal })
    this.#requireNameStays(route)
    return await route.folders.write(route.name, signal, change)
  }

  async setRetention(name: string, change: RetentionChange, options: Abortable = {}): Promise<RetentionSetting> {
    const route = await this.#writable(name, options)
    return await route.folders.setRetention(route.name, change, options)
  }

  async end(name: string, options: EndOptions = {}): Promise<void> {
    const route = await this.#writable(name, options)
    const open = route.private ? undefined : this.plain.get(route.name)
    if (open && this.conversions.obstacleOf(open.options.id)) throw beingConverted(name)

    await route.folders.history.requireUnlocked(route.name, options)
    await route.folders.end(route.name, options)
  }

  readonly history: Pick<Folders['history'], 'purge' | 'evidence'> = {
    purge: async (name, names, signal) => {
      const route = await this.#writable(name, { signal })
      this.#requireNameStays(route)
      return await route.folders.history.purge(route.name, names, signal)
    },
    evidence: (folder, ...rest) => this.#setWithId(folder.options.id).history.evidence(folder, ...rest),
  }

  readonly ended: Pick<Folders['ended'], 'list' | 'restore'> = {
    list: async (options) => {
      const sets = await this.#readableSets()
      const lists = await Promise.all(sets.map(({ ended }) => ended.list(options)))
      return mapRead(joinReads(lists), (all) => all.sort((a, b) => b.atMs - a.atMs))
    },
    restore: async (ended: Ended, options) => {
      await this.#setWithId(ended.ids[0]!).ended.restore(ended, options)
    },
  }

  async known(options: Abortable = {}): Promise<Concluded<Definition[]>> {
    const sets = await this.#readableSets()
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
    return requireConclusive(await this.#plainDefinition(name, options)) !== undefined
  }

  /**
   * Rereads the folder's definition, since a notification may be late. Throws FOLDER_UNKNOWN if it was removed, and
   * FOLDER_PAUSED if it was replaced or is being made private.
   */
  readonly requireCurrent = async ({ options: { id, name } }: OpenFolder, signal: AbortSignal): Promise<void> => {
    if (this.#setWithId(id) !== this.plain) return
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

  /** Throws FOLDER_EXISTS and ROLE_REFUSED. */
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
      const { folders, name } = await this.#route(request.name, request)

      // Do not look up an unknown name among the plain folders: it may belong to a private folder whose keys have not
      // arrived yet, and the lookup could reveal it.
      const mayBePrivate = folders === this.plain && this.private.awaitsKeys
      if (mayBePrivate && !(await this.isPlain(name, request))) throw unknownFolder(name)

      // A folder of this name may be open already. That is fine if it is this very folder and has no directory yet.
      const taken = this.get(name)?.options
      const isOpenInThisSet = folders.get(name) !== undefined
      const mayGetDirectory = isOpenInThisSet && taken?.path === undefined
      if (taken && !mayGetDirectory) {
        const namesakes = await this.#namesakes(name, request)
        if (namesakes.length > 1) throw takenByNamesake(name, taken)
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
    const namesakes = await this.#namesakes(name.normalize('NFC'), options)
    if (namesakes.length > 1) throw ambiguousName(name, namesakes)
  }

  /** The name of the plain folder with this name or ID; undefined if the members know none. */
  async plainName(nameOrId: string, options: Abortable): Promise<string | undefined> {
    return requireConclusive(await this.#plainDefinition(nameOrId, options))?.name
  }

  /** The private folder with this name or ID. Undefined for a plain or unknown folder. */
  async privateOf(name: string, options: Abortable = {}): Promise<PrivateFolder | undefined> {
    const route = await this.#route(name, options)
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

  async #withRoute<T>(nameOrId: string, options: Abortable, call: (route: Route) => Promise<T>): Promise<T> {
    const route = await this.#route(nameOrId, options)
    return await call(route)
  }

  async #readableSets(): Promise<Folders[]> {
    const current = await this.private.current()
    const readable = current.filter(({ access, id }) => access !== 'none' && !this.conversions.isHidden(id))
    return [this.plain, ...readable.map(({ folders }) => folders)]
  }

  #setWithId(id: string): Folders {
    return this.private.all().find((folder) => folder.id === id)?.folders ?? this.plain
  }

  /**
   * Finds a plain folder by name or ID. It lists all plain folders, since a lookup by name could reveal a private
   * folder's name.
   */
  async #plainDefinition(nameOrId: string, options: Abortable): Promise<Concluded<Definition | undefined>> {
    const id = plainIdIn(nameOrId)
    const read = await this.#records.list(options)
    const all = acceptPartial(read)

    const withId = all.find(({ ids }) => id !== undefined && ids.includes(id))
    const found = withId ?? all.find(({ name }) => name === nameOrId.normalize('NFC'))
    if (found) return found

    // The folder's absence is only as certain as the listing is.
    return mapRead(read, () => undefined)
  }

  /** All folders of this name, if one of them is private. Otherwise empty, because plain names are unique. */
  async #namesakes(name: string, options: Abortable): Promise<Namesake[]> {
    const found: Namesake[] = []
    for (const folder of await this.private.current()) {
      if (folder.name !== name || folder.access === 'none' || this.conversions.isHidden(folder.id)) continue
      const exists = folder.folders.get(name) !== undefined || requireConclusive(await isDefined(folder, options))
      if (exists) found.push({ id: folder.id, path: folder.folders.get(name)?.options.path })
    }
    if (found.length === 0) return found

    const plain = requireConclusive(await this.#plainDefinition(name, options))
    return plain ? [...found, { id: plain.ids[0]!, path: this.plain.get(name)?.options.path }] : found
  }

  /**
   * Throws FOLDER_EXISTS if opening this plain folder would take its name from an open private folder, and so redirect
   * the writes to that name.
   */
  #requireNameStays({ folders, name }: Route): void {
    const isUnopenedPlain = folders === this.plain && !folders.get(name)
    if (!isUnopenedPlain) return

    // A private folder with a directory would keep the name (see `#routeToOpen`).
    const openPrivate = this.get(name)
    if (openPrivate && openPrivate.options.path === undefined) throw takenByNamesake(name, openPrivate.options)
  }

  /**
   * Resolves a name or ID among the open folders. Of several with one name, a folder with a directory is preferred. If
   * that does not decide, the plain folder wins, because clients with access keys ask for it by name.
   */
  #routeToOpen(nameOrId: string): Route | undefined {
    const plainId = plainIdIn(nameOrId)
    if (plainId !== undefined) {
      const plain = this.plain.all().find(({ ids }) => ids.includes(plainId))
      if (plain) return { folders: this.plain, name: plain.options.name }
    }

    const isOpenMatch = (folder: PrivateFolder): boolean => {
      if (folder.id === nameOrId) return folder.folders.get(folder.name) !== undefined
      return folder.folders.get(nameOrId) !== undefined
    }
    const routes = this.private.all().filter(isOpenMatch).map(routeTo)
    if (this.plain.get(nameOrId)) routes.unshift({ folders: this.plain, name: nameOrId })

    const withDirectory = routes.find(({ folders, name }) => folders.get(name)?.options.path !== undefined)
    return withDirectory ?? routes[0]
  }

  /**
   * Resolves a name or ID, whether or not the folder is open. Throws FOLDER_EXISTS for an ambiguous name, and
   * ROLE_REFUSED if this machine may no longer read the folder.
   */
  async #route(nameOrId: string, options: Abortable): Promise<Route> {
    const privateFolders = await this.private.current()

    // What looks like the ID of a plain folder is translated to that folder's name.
    if (plainIdIn(nameOrId)) {
      const name = this.#routeToOpen(nameOrId)?.name ?? (await this.plainName(nameOrId, options))
      if (name && name !== nameOrId) return { folders: this.plain, name }
    }

    // If no private folder matches, only a plain one can be meant.
    const candidates = privateFolders.filter(
      (folder) => folder.id === nameOrId || folder.name === nameOrId.normalize('NFC'),
    )
    if (candidates.length === 0) return { folders: this.plain, name: nameOrId }

    return this.#routeToOpen(nameOrId) ?? (await this.#routeToUnopened(nameOrId, candidates, options))
  }

  /** Finds out which folders of a name exist, when none of them is open here. `named` are the private candidates. */
  async #routeToUnopened(name: string, named: readonly PrivateFolder[], options: Abortable): Promise<Route> {
    const defined: PrivateFolder[] = []
    for (const folder of named) {
      if (folder.access !== 'none' && requireConclusive(await isDefined(folder, options))) defined.push(folder)
    }
    const plainDefinition = requireConclusive(await this.#plainDefinition(name, options))
    const plainId = plainDefinition?.ids[0]

    const namesakes = plainId === undefined ? defined : [...defined, { id: plainId }]
    if (namesakes.length > 1) throw ambiguousName(name, namesakes)
    if (defined[0]) return routeTo(defined[0])
    if (plainId !== undefined) return { folders: this.plain, name }

    // None is known to exist. Choose a private set, so that the name is not looked up among the plain folders.
    if (named.some(({ access }) => access === 'none')) throw noAccess(name)
    return { folders: named[0]!.folders, name: named[0]!.name }
  }

  async #writable(name: string, options: Abortable): Promise<Route> {
    const route = await this.#route(name, options)
    const access = route.private?.access ?? 'write'
    if (access === 'write') return route
    if (access === 'none') throw noAccess(name)
    throw new CoreError('ROLE_REFUSED', `this machine can only read the folder '${name}'`)
  }

  /** Throws FOLDER_EXISTS if the name of a new folder is taken, or its directory overlaps that of an open folder. */
  async #requireNew(request: OpenFolderRequest & Abortable, { isPrivate }: { isPrivate: boolean }): Promise<void> {
    const name = request.name.normalize('NFC')

    // A partial answer is accepted, so that a folder can be created offline. If its name turns out to be taken, IDs
    // tell the two apart.
    let exists = false
    if (isPrivate) exists = acceptPartial(await this.#plainDefinition(name, request)) !== undefined
    for (const folder of await this.private.current()) {
      if (exists) break
      if (folder.name === name && folder.access !== 'none') exists = acceptPartial(await isDefined(folder, request))
    }
    if (exists)
      throw new FoldersError('FOLDER_EXISTS', `the folder '${name}' exists already; choose another name with --name`)

    // Plain folders are checked against each other by `Folders`, whose errors give better advice.
    for (const open of this.all()) {
      const areBothPlain = !isPrivate && this.plain.all().includes(open)
      if (!areBothPlain) requireApart(request, open.options)
    }
  }
}

function routeTo(folder: PrivateFolder): Route {
  return { folders: folder.folders, name: folder.name, private: folder }
}

async function isDefined(
  { records, name }: { records: FolderRecords; name: string },
  options: Abortable,
): Promise<Concluded<boolean>> {
  return mapRead(await records.read(name, options), (found) => found?.isEnded === false)
}

function beingConverted(name: string): FoldersError {
  return new FoldersError('FOLDER_PAUSED', `the folder '${name}' is being made private; try again`, { retryable: true })
}

function noAccess(name: string): CoreError {
  return new CoreError('ROLE_REFUSED', `this machine no longer has access to the private folder '${name}'`)
}
