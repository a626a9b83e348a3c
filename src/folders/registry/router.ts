// Finds the folder that a name or ID means. One `Folders` instance (a *set*) manages all plain folders, and each
// private folder has a set of its own.
//
// Names are unique among the plain folders, but a private folder may have the name of any other: they are *namesakes*.
// A name then means the folder that is open here, or else the only one of that name that this machine knows.
//
// A read of the cluster's records is `Concluded`: it may be partial if too few members answer. `requireConclusive`
// throws in that case, and `acceptPartial` takes what is known.

import type { Abortable } from '../../base/abort.ts'
import { CoreError } from '../../core/block.ts'
import { acceptPartial, type Concluded, mapRead, requireConclusive } from '../../core/inconclusive.ts'
import type { Conversions } from '../conversion/conversions.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { PrivateFolder } from '../private/private-folder.ts'
import type { PrivateFolders } from '../private/private-folders.ts'
import type { Definition } from './definitions.ts'
import type { Folders } from './folders.ts'
import { ambiguousName, type Namesake, plainIdIn, takenByNamesake } from './namesakes.ts'
import type { FolderRecords } from './records.ts'

/** The result of resolving a name or ID: the set that manages the folder, and the folder's name in it. */
interface Route {
  folders: Folders
  name: string
  private?: PrivateFolder
}

export class FolderRouter {
  readonly #plain: Folders
  readonly #private: PrivateFolders
  readonly #conversions: Conversions
  /** The records of the plain folders. */
  readonly #records: FolderRecords

  constructor(plain: Folders, records: FolderRecords, privateFolders: PrivateFolders, conversions: Conversions) {
    this.#plain = plain
    this.#records = records
    this.#private = privateFolders
    this.#conversions = conversions
  }

  /** The open folder with this name or ID. */
  get(name: string): OpenFolder | undefined {
    const route = this.routeToOpen(name)
    return route?.folders.get(route.name)
  }

  /**
   * Resolves a name or ID, whether or not the folder is open. Throws FOLDER_EXISTS for an ambiguous name, and
   * ROLE_REFUSED if this machine may no longer read the folder.
   */
  async route(nameOrId: string, options: Abortable): Promise<Route> {
    const privateFolders = await this.#private.current()

    // What looks like the ID of a plain folder is translated to that folder's name.
    if (plainIdIn(nameOrId)) {
      const name = this.routeToOpen(nameOrId)?.name ?? (await this.plainName(nameOrId, options))
      if (name && name !== nameOrId) return { folders: this.#plain, name }
    }

    // If no private folder matches, only a plain one can be meant.
    const candidates = privateFolders.filter(
      (folder) => folder.id === nameOrId || folder.name === nameOrId.normalize('NFC'),
    )
    if (candidates.length === 0) return { folders: this.#plain, name: nameOrId }

    return this.routeToOpen(nameOrId) ?? (await this.#routeToUnopened(nameOrId, candidates, options))
  }

  /**
   * Resolves a name or ID among the open folders. Of several with one name, a folder with a directory is preferred. If
   * that does not decide, the plain folder wins, because clients with access keys ask for it by name.
   */
  routeToOpen(nameOrId: string): Route | undefined {
    const plainId = plainIdIn(nameOrId)
    if (plainId !== undefined) {
      const plain = this.#plain.all().find(({ ids }) => ids.includes(plainId))
      if (plain) return { folders: this.#plain, name: plain.options.name }
    }

    const isOpenMatch = (folder: PrivateFolder): boolean => {
      if (folder.id === nameOrId) return folder.folders.get(folder.name) !== undefined
      return folder.folders.get(nameOrId) !== undefined
    }
    const routes = this.#private.all().filter(isOpenMatch).map(routeTo)
    if (this.#plain.get(nameOrId)) routes.unshift({ folders: this.#plain, name: nameOrId })

    const withDirectory = routes.find(({ folders, name }) => folders.get(name)?.options.path !== undefined)
    return withDirectory ?? routes[0]
  }

  /** Finds out which folders of a name exist, when none of them is open here. `named` are the private candidates. */
  async #routeToUnopened(name: string, named: readonly PrivateFolder[], options: Abortable): Promise<Route> {
    const defined: PrivateFolder[] = []
    for (const folder of named) {
      if (folder.access !== 'none' && requireConclusive(await isDefined(folder, options))) defined.push(folder)
    }
    const plainDefinition = requireConclusive(await this.plainDefinition(name, options))
    const plainId = plainDefinition?.ids[0]

    const namesakes = plainId === undefined ? defined : [...defined, { id: plainId }]
    if (namesakes.length > 1) throw ambiguousName(name, namesakes)
    if (defined[0]) return routeTo(defined[0])
    if (plainId !== undefined) return { folders: this.#plain, name }

    // None is known to exist. Choose a private set, so that the name is not looked up among the plain folders.
    if (named.some(({ access }) => access === 'none')) throw noAccess(name)
    return { folders: named[0]!.folders, name: named[0]!.name }
  }

  /** Like `route`, and also throws ROLE_REFUSED if this machine may not write the folder. */
  async writable(name: string, options: Abortable): Promise<Route> {
    const route = await this.route(name, options)
    const access = route.private?.access ?? 'write'
    if (access === 'write') return route
    if (access === 'none') throw noAccess(name)
    throw new CoreError('ROLE_REFUSED', `this machine can only read the folder '${name}'`)
  }

  async withRoute<T>(nameOrId: string, options: Abortable, call: (route: Route) => Promise<T>): Promise<T> {
    const route = await this.route(nameOrId, options)
    return await call(route)
  }

  async readableSets(): Promise<Folders[]> {
    const current = await this.#private.current()
    const readable = current.filter(({ access, id }) => access !== 'none' && !this.#conversions.isHidden(id))
    return [this.#plain, ...readable.map(({ folders }) => folders)]
  }

  setWithId(id: string): Folders {
    return this.#private.all().find((folder) => folder.id === id)?.folders ?? this.#plain
  }

  /**
   * Finds a plain folder by name or ID. It lists all plain folders, since a lookup by name could reveal a private
   * folder's name.
   */
  async plainDefinition(nameOrId: string, options: Abortable): Promise<Concluded<Definition | undefined>> {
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
  async namesakes(name: string, options: Abortable): Promise<Namesake[]> {
    const found: Namesake[] = []
    for (const folder of await this.#private.current()) {
      if (folder.name !== name || folder.access === 'none' || this.#conversions.isHidden(folder.id)) continue
      const exists = folder.folders.get(name) !== undefined || requireConclusive(await isDefined(folder, options))
      if (exists) found.push({ id: folder.id, path: folder.folders.get(name)?.options.path })
    }
    if (found.length === 0) return found

    const plain = requireConclusive(await this.plainDefinition(name, options))
    return plain ? [...found, { id: plain.ids[0]!, path: this.#plain.get(name)?.options.path }] : found
  }

  /**
   * Opening a plain folder makes its name refer to it. If an open private folder has that name now, its writes would
   * then go to the plain folder. This throws FOLDER_EXISTS in that case.
   */
  requireNameStays({ folders, name }: Route): void {
    const isUnopenedPlain = folders === this.#plain && !folders.get(name)
    if (!isUnopenedPlain) return

    // A private folder with a directory would keep the name (see `routeToOpen`).
    const openPrivate = this.get(name)
    if (openPrivate && openPrivate.options.path === undefined) throw takenByNamesake(name, openPrivate.options)
  }

  /** The name of the plain folder with this name or ID; undefined if the members know none. */
  async plainName(nameOrId: string, options: Abortable): Promise<string | undefined> {
    return requireConclusive(await this.plainDefinition(nameOrId, options))?.name
  }
}

function routeTo(folder: PrivateFolder): Route {
  return { folders: folder.folders, name: folder.name, private: folder }
}

/** Whether the cluster has a definition of a private folder that has not been removed. */
export async function isDefined(
  { records, name }: { records: FolderRecords; name: string },
  options: Abortable,
): Promise<Concluded<boolean>> {
  return mapRead(await records.read(name, options), (found) => found?.isEnded === false)
}

function noAccess(name: string): CoreError {
  return new CoreError('ROLE_REFUSED', `this machine no longer has access to the private folder '${name}'`)
}
