// Keeps the folders that are open here in agreement with the members' definitions: it follows a rename or a merge, and
// closes a removed folder. Unrelated folders that share a name after a join or a partition get distinct names here.
// A *definition* is the record that maps a name to a folder's IDs; its `rivals` are unrelated folders of that name.
// The result 'unreached' means that too few members have answered a read.

import type { Abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import { Turns } from '../../base/turns.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { FoldersError, unknownFolder } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import { writerPrefix } from '../map/entries.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { Definition, Origin } from './definitions.ts'
import type { FoldersDeps } from './folders-deps.ts'
import { freeName, namesFolder } from './free-name.ts'
import { LostRecords } from './lost-records.ts'
import type { Folders, NameParts } from './name-parts.ts'
import { Relisting } from './relisting.ts'
import { RenameFollower } from './rename-follower.ts'
import { isWithdrawn } from './withdrawn.ts'

export class FolderNames implements Worker {
  readonly name = 'names of folders'
  /** Maps old names to new ones, for the folders that a name collision has renamed since this peer went online. */
  readonly renamed = new Map<string, string>()
  /** Called for each definition that records that a folder was made private. */
  onConverted: (found: Definition) => void = () => {}
  readonly #deps: FoldersDeps
  readonly #folders: Folders
  readonly #turns = new Turns()
  readonly #parts: NameParts
  readonly #lostRecords: LostRecords
  readonly #relisting: Relisting
  readonly #follower: RenameFollower

  constructor(deps: FoldersDeps, folders: Folders) {
    this.#deps = deps
    this.#folders = folders
    this.#parts = {
      deps,
      folders,
      turns: this.#turns,
      origin: ({ hasEntries }) => this.origin(hasEntries),
      applyDefinition: (found) => this.applyDefinition(found),
      beforeRename: (from, to) => this.#beforeRename(from, to),
    }
    this.#lostRecords = new LostRecords(this.#parts)
    this.#relisting = new Relisting(this.#parts)
    this.#follower = new RenameFollower(this.#parts)
  }

  status(): string {
    return `${counted(this.#folders.all().length, 'folder is', 'folders are')} open here`
  }

  /** The `origin` field for the definition of a folder that this machine shares now. */
  origin(hasEntries: boolean): Origin {
    const { clock, machine } = this.#deps
    return { atMs: Math.max(0, Math.round(clock.nowMs())), machine: writerPrefix(machine()), hasEntries }
  }

  /** Rereads the definitions, because a notification may have been missed. */
  async step(signal: AbortSignal): Promise<StepResult> {
    const areAllPublished = await this.relist({ signal })
    await this.#lostRecords.restoreAll({ signal })

    const all = this.#folders.all()
    for (const folder of all) await this.#checkDefinitionOf(folder, signal)

    if (!areAllPublished) return { next: 'later', delayMs: times.folderBusyMs }
    const areKnown = all.every(({ isKnown }) => isKnown)
    return areKnown ? whileActive(folderLimits.headsEveryMs) : { next: 'later', delayMs: folderLimits.retryMs }
  }

  async #checkDefinitionOf(folder: OpenFolder, signal: AbortSignal): Promise<void> {
    const { records, table } = this.#deps
    const { guard } = this.#folders
    const { name } = folder.options

    const definition = await records.find(name, { signal })
    // Skip a folder that was shared again meanwhile: the definition just read is outdated, and would close it.
    if (this.#folders.get(name) !== folder || definition === 'unreached' || isWithdrawn(table, name)) return
    if (definition) return this.applyDefinition(definition)

    const rename = await this.#turns.run(() => this.#follower.followRename(folder, { signal }))
    if (rename === 'followed') return

    // The definition is missing. If it was seen before, or other machines have states of the folder, this is still the
    // folder's cluster, so somebody removed it. Where not all members are admins (`isRestricted`), `confirmEnd` checks
    // who did, and writes the definition again if it is certain that no admin did.
    if (guard.isRestricted && (folder.isKnown || folder.others.length > 0)) {
      await guard.confirmEnd(folder.options, undefined, { signal })
    } else {
      // `isKnown` says whether the cluster has the definition, and is undefined until the first check.
      folder.isKnown ??= false
    }
  }

  /** Applies a folder's current definition. */
  applyDefinition(found: Definition): void {
    const { name, ids, rivals } = found
    const folder = isWithdrawn(this.#deps.table, name) ? undefined : this.#folders.get(name)
    if (found.converted.length > 0) this.onConverted(found)
    if (folder && found.converted.some((conversion) => conversion.ids.includes(folder.options.id))) {
      // The folder was made private. It stays open until the private folder takes over, but is marked as unknown, so
      // that it sends no more unencrypted data.
      folder.isKnown = false
      return
    }

    const isListed = folder !== undefined && ids.includes(folder.options.id)
    if (isListed) {
      folder.isKnown = true
      folder.follow(ids)
    }

    // Rivals are renamed by the machines that have a folder of this name open, and by the rivals' authors.
    const isConcerned = folder !== undefined || rivals.some(({ author }) => author === this.#deps.membership.self)
    const mustSeparate = rivals.length > 0 && isConcerned
    const unlistedFolder = isListed ? undefined : folder
    if (!mustSeparate && !unlistedFolder) return

    const apply = async (): Promise<void> => {
      if (mustSeparate) await this.#separate(name)
      if (unlistedFolder) await this.#follower.followOrClose(unlistedFolder, found)
    }
    this.#turns.run(apply).catch((error: unknown) => {
      const what = `a rename, merge or removal of the folder '${name}'`
      this.#deps.log.warn(`${what} could not be applied here: ${sentenceOf(error)}`)
    })
  }

  /** Writes the record of a folder that has groups, unless the record exists. */
  restore(folder: { id: string; name: string }, options: Abortable): Promise<void> {
    return this.#lostRecords.restore(folder, options)
  }

  /** Publishes the definitions that were withdrawn before joining a cluster. False if some have to wait. */
  relist(options: Abortable): Promise<boolean> {
    return this.#relisting.relist(options)
  }

  /**
   * Cancels the publication of a withdrawn folder, and returns true if there was one. The caller must then leave the
   * cluster's record of this name alone, since it may belong to another folder.
   */
  drop(name: string): Promise<boolean> {
    return this.#relisting.drop(name)
  }

  /** Renames unrelated folders that share a name. Machines may do so concurrently, as they choose the same names. */
  async #separate(name: string): Promise<void> {
    const { records, membership } = this.#deps
    const found = await records.get(name)
    if (!found || found.rivals.length === 0) return

    for (const { author, ...rival } of found.rivals) {
      // Another machine may have chosen the rival's new name already.
      const earlierRename = await records.renamed(rival.id)
      const hasNewName = earlierRename !== undefined && earlierRename !== 'unreached' && earlierRename.name !== name
      const to = hasNewName ? earlierRename.name : await freeName(this.#parts, name, rival, {})
      await records.set(to, rival, undefined)
      await records.setRenamed(rival.id, { name: to, isMerged: false })
      if (author === membership.self) await this.#beforeRename(name, to)
    }

    // Overwrite the record with only the folder that keeps the name, which removes the rivals from it.
    await records.set(name, { id: found.ids[0]!, keepMs: found.keepMs, origin: found.origin }, found.version)
  }

  /**
   * Makes one folder of two on all machines. It can be repeated after an interruption. Throws FOLDER_UNKNOWN and
   * FOLDER_PAUSED.
   */
  merge(name: string, into: string, options: Abortable): Promise<void> {
    const { records } = this.#deps
    return this.#turns.run(async () => {
      const source = await records.get(name, options)
      const target = await records.get(into, options)
      if (!namesFolder(source)) throw unknownFolder(name)
      if (!namesFolder(target)) throw unknownFolder(into)
      if (source.rivals.length > 0 || target.rivals.length > 0)
        throw new FoldersError('FOLDER_PAUSED', 'a folder of this name is being renamed; try again', {
          retryable: true,
        })

      for (const id of source.ids) {
        await records.set(into, { id, keepMs: source.keepMs }, undefined, options)
        await records.setRenamed(id, { name: into, isMerged: true }, options)
      }
      await records.end(name, options)

      const folder = this.#folders.get(name)
      if (folder) await this.#follower.followRename(folder, options)
    })
  }

  async #beforeRename(from: string, to: string): Promise<void> {
    await this.#deps.beforeRename?.(from, to)
    if (this.renamed.get(from) === to) return
    this.renamed.set(from, to)
    this.#deps.log.warn(
      `the cluster has another folder '${from}', so this machine's folder is called '${to}' from now on`,
    )
  }
}
