// Keeps the folders that are open here in agreement with the members' definitions: it follows a rename or a merge, and
// closes a removed folder. Unrelated folders that share a name after a join or a partition get distinct names here.
// A *definition* is the record that maps a name to a folder's IDs; its `rivals` are unrelated folders of that name.
// The results 'unreached' and `Inconclusive` mean that too few members have answered a read.

import * as folderAdvice from '../../advice/folders.ts'
import type { Abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import { logged } from '../../base/failures.ts'
import { Turns } from '../../base/turns.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { Inconclusive, requireConclusive } from '../../core/inconclusive.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { FoldersError, unknownFolder } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import { writerPrefix } from '../map/entries.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { Defined, Definition, Origin } from './definitions.ts'
import type { FoldersDeps } from './folders-deps.ts'
import type { FolderGuard } from './guard.ts'
import { whereIs } from './open-options.ts'
import { isWithdrawn, relisted, type Withdrawn, withdrawnFolders } from './withdrawn.ts'

interface Folders {
  all(): OpenFolder[]
  get(name: string): OpenFolder | undefined
  close(name: string, options?: { hasEnded: boolean }): Promise<void>
  rename(folder: OpenFolder, name: string): Promise<void>
  readonly guard: FolderGuard
}

/** Whether a rename or merge of a folder was applied here, does not exist, or must be tried again. */
type RenameOutcome = 'followed' | 'none' | 'retry'

/** False if a name has no definition, or only that of a folder which has ended. */
const namesFolder = (definition: Definition | undefined): definition is Definition => Boolean(definition?.ids[0])

/**
 * The retention period given to a folder whose record was lost. It is very long, because the default could expire
 * versions earlier than the lost setting allowed.
 */
const unknownKeepMs = 100 * 365 * 86_400_000

export class FolderNames implements Worker {
  readonly name = 'names of folders'
  /** Maps old names to new ones, for the folders that a name collision has renamed since this peer went online. */
  readonly renamed = new Map<string, string>()
  /** Called for each definition that records that a folder was made private. */
  onConverted: (found: Definition) => void = () => {}
  readonly #deps: FoldersDeps
  readonly #folders: Folders
  readonly #turns = new Turns()
  /** The members at the last step. */
  #members: ReadonlySet<string> = new Set()
  /**
   * The IDs of the folders whose records were checked since a member was last lost. Undefined before the first loss or
   * check.
   */
  #checkedIds: Set<string> | undefined

  constructor(deps: FoldersDeps, folders: Folders) {
    this.#deps = deps
    this.#folders = folders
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
    const isListed = await this.relist({ signal })
    await this.#restoreLost({ signal })

    const all = this.#folders.all()
    for (const folder of all) await this.#checkDefinitionOf(folder, signal)

    if (!isListed) return { next: 'later', delayMs: times.folderBusyMs }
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

    const rename = await this.#turns.run(() => this.#followRename(folder, { signal }))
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

  /**
   * Rewrites folder records that were lost with the members that stored them. Otherwise nobody could open those folders
   * or remove their groups.
   */
  async #restoreLost(options: Abortable): Promise<void> {
    const { records, membership, pins } = this.#deps
    const members = new Set<string>(membership.view().members.map(({ peer }) => peer))
    const hasLostMember = !this.#members.isSubsetOf(members)
    if (hasLostMember) this.#checkedIds = new Set()
    this.#members = members

    for (const { id, name, by } of pins.pool.coordinatedFolders()) {
      // After a loss, each folder is checked once. Until the first loss or check, a folder is trusted if the machine
      // that its groups name (`by`) is still a member.
      const needsNoCheck = this.#checkedIds ? this.#checkedIds.has(id) : members.has(by)
      if (needsNoCheck) continue

      const found = (await records.find(name, options)) ?? (await records.renamed(id, options))
      if (found === 'unreached') continue
      if (!found) {
        const ended = await records.ended(options)
        if (ended instanceof Inconclusive) continue
        if (!ended.some(({ ids }) => ids.includes(id))) await this.restore({ id, name }, options)
      }

      this.#checkedIds ??= new Set()
      this.#checkedIds.add(id)
    }
  }

  /**
   * Writes the record of a folder that has groups, unless the record exists. The folder gets another name if its own is
   * taken.
   */
  async restore({ id, name }: { id: string; name: string }, options: Abortable): Promise<void> {
    const { records, log } = this.#deps
    const all = requireConclusive(await records.list(options))
    if (all.some(({ ids }) => ids.includes(id))) return

    const origin = { ...this.origin(true), machine: 'restored' }
    const isTaken = all.some((other) => other.name === name)
    const newName = isTaken ? await this.#freeName(name, { id, keepMs: 0, origin }, options) : name

    log.warn(`the record of the folder '${newName}' was lost; it is written again`)
    const replaced = await records.get(newName, options)
    await records.set(newName, { id, keepMs: unknownKeepMs }, replaced?.version, options)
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
      if (unlistedFolder) await this.#followOrClose(unlistedFolder, found)
    }
    this.#turns.run(apply).catch((error: unknown) => {
      const what = `a rename, merge or removal of the folder '${name}'`
      this.#deps.log.warn(`${what} could not be applied here: ${sentenceOf(error)}`)
    })
  }

  /**
   * Publishes the definitions that were withdrawn before joining a cluster (withdrawn.ts), each under a free name.
   * False if some have to wait.
   */
  async relist(options: Abortable): Promise<boolean> {
    const { table, isJoining } = this.#deps
    if (withdrawnFolders(table).length === 0) return true
    if (isJoining?.()) return false

    return await this.#turns.run(async () => {
      for (const withdrawn of withdrawnFolders(table)) {
        const isListed = await this.#relist(withdrawn, options)
        if (!isListed) return false
      }
      return true
    })
  }

  /**
   * Cancels the publication of a withdrawn folder, and returns true if there was one. The caller must then leave the
   * cluster's record of this name alone, since it may belong to another folder.
   */
  async drop(name: string): Promise<boolean> {
    const { table } = this.#deps
    const isWaiting = (): boolean => isWithdrawn(table, name.normalize('NFC'))
    if (!isWaiting()) return false

    return await this.#turns.run(async () => {
      if (!isWaiting())
        throw new FoldersError(
          'FOLDER_PAUSED',
          `the folder was not removed: it has just been added to the cluster, and may have a new name; ${folderAdvice.seeList}`,
        )
      await table.write([relisted(name.normalize('NFC'))])
      return true
    })
  }

  /** Publishes one withdrawn definition. False if too few members answered to choose its name. */
  async #relist(withdrawn: Withdrawn, options: Abortable): Promise<boolean> {
    const { records, table } = this.#deps
    const { name, ids } = withdrawn
    const found = await records.find(name, options)
    if (found === 'unreached') return false
    const others = await records.list(options)
    if (others instanceof Inconclusive) return false
    const all = found ? [found, ...others] : others

    // This machine may be returning to a cluster that knows the folder, or has removed it. In both cases, no definition
    // is written.
    const isOwn = (other: { ids: readonly string[] }): boolean => ids.some((id) => other.ids.includes(id))
    let newName = all.find(isOwn)?.name
    if (newName === undefined && found?.isEnded) {
      const ended = requireConclusive(await records.ended(options))
      if (ended.some(isOwn)) newName = name
    }

    newName ??= await this.#publishUnderFreeName(withdrawn, all, options)

    const folder = this.#folders.get(name)
    if (newName !== name) {
      await this.#beforeRename(name, newName)
      if (folder && ids.includes(folder.options.id)) await this.#folders.rename(folder, newName)
    }

    await table.write([relisted(name)])
    if (this.#folders.get(newName)) {
      const definition = await records.get(newName, options)
      if (definition) this.applyDefinition(definition)
    }
    return true
  }

  /** Writes the definition of a withdrawn folder, and returns its name. That is a new one if the old one is taken. */
  async #publishUnderFreeName(
    { name, ids, keepMs }: Withdrawn,
    existing: readonly Definition[],
    options: Abortable,
  ): Promise<string> {
    const { records } = this.#deps
    const origin = this.origin(false)
    const isTaken = existing.some((other) => other.name === name && !other.isEnded)
    const newName = isTaken ? await this.#freeName(name, { id: ids[0]!, keepMs, origin }, options) : name

    if (newName !== name) {
      for (const id of ids) await records.setRenamed(id, { name: newName, isMerged: false }, options)
    }

    for (const id of ids) {
      // The IDs of a merged folder get no origin, which would mark them as unrelated folders.
      const defined = ids.length === 1 ? { id, keepMs, origin } : { id, keepMs }
      await records.set(newName, defined, undefined, options)
    }
    return newName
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
      const to = hasNewName ? earlierRename.name : await this.#freeName(name, rival, {})
      await records.set(to, rival, undefined)
      await records.setRenamed(rival.id, { name: to, isMerged: false })
      if (author === membership.self) await this.#beforeRename(name, to)
    }

    // Overwrite the record with only the folder that keeps the name, which removes the rivals from it.
    await records.set(name, { id: found.ids[0]!, keepMs: found.keepMs, origin: found.origin }, found.version)
  }

  async #freeName(name: string, { id, origin }: Defined, options: Abortable): Promise<string> {
    for (let number = 1; ; number++) {
      const candidate = distinctName(name, origin?.machine ?? '', number)
      const taken = await this.#deps.records.get(candidate, options)
      const isOwn = taken?.ids.includes(id)
      const isUsedHere = isWithdrawn(this.#deps.table, candidate) || this.#folders.get(candidate) !== undefined
      const isFree = !namesFolder(taken) && !isUsedHere
      if (isOwn || isFree) return candidate
    }
  }

  /** Handles an open folder whose ID is missing from its name's definition: it was renamed, merged or removed. */
  async #followOrClose(folder: OpenFolder, found: Definition): Promise<void> {
    const { guard } = this.#folders
    const { name, id } = folder.options
    const isOpen = (): boolean => this.#folders.get(name)?.options.id === id
    if (!isOpen()) return

    const rename = await this.#followRename(this.#folders.get(name)!, {})
    if (rename === 'followed') return
    // The folder may have been renamed. Wait until that is known, unless the definition says that it has ended.
    if (rename === 'retry' && !found.isEnded) return

    // A rival is about to get a new name.
    if (found.rivals.some((rival) => rival.id === id)) return

    // Where not all members are admins, only an admin's removal counts.
    if (guard.isRestricted && !(await guard.confirmEnd(folder.options, found))) return

    // The folder may have been closed or replaced during these reads.
    if (!isOpen()) return

    this.#deps.log.info(
      `the folder '${name}'${whereIs(folder.options)} has been removed from the cluster; its local files are kept`,
    )
    await this.#folders.close(name, { hasEnded: found.isEnded && folder.isKnown === true })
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
      if (folder) await this.#followRename(folder, options)
    })
  }

  /** Applies a rename or merge of an open folder, if there was one. */
  async #followRename(folder: OpenFolder, options: Abortable): Promise<RenameOutcome> {
    const { records } = this.#deps
    const { name, id, path } = folder.options

    const renamed = await records.renamed(id, options)
    if (renamed === 'unreached') return 'retry'
    if (!renamed || renamed.name === name) return 'none'

    const found = await records.find(renamed.name, options)
    if (found === 'unreached') return 'retry'
    if (!found?.ids.includes(id)) return 'none'

    if (!renamed.isMerged) await this.#beforeRename(name, found.name)

    // Wait while an unrelated folder is open here under the new name.
    const other = this.#folders.get(found.name)
    if (other && !found.ids.includes(other.options.id)) return 'retry'

    // After a merge this machine may have the folder open twice. One is closed, and its directory keeps its files. The
    // one that has the new name already stays, unless only this one has a directory.
    if (!other) {
      await this.#folders.rename(folder, found.name)
    } else if (other.options.path === undefined && path !== undefined) {
      await this.#mergeAndClose(other, { into: folder }, options)
      await this.#folders.rename(folder, found.name)
    } else {
      await this.#mergeAndClose(folder, { into: other }, options)
    }

    this.applyDefinition(found)
    return 'followed'
  }

  async #mergeAndClose(folder: OpenFolder, { into }: { into: OpenFolder }, options: Abortable): Promise<void> {
    await folder.disk.scan(options).catch(logged(this.#deps.log, 'scan a folder before closing it', options.signal))
    if (folder.state.cid) await into.state.join(folder.state.cid, options)
    await this.#folders.close(folder.options.name)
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

/** `photos-ben`, then `photos-ben-2`. The ending is valid in the name of an S3 bucket. Pure. */
export function distinctName(name: string, machine: string, number: number): string {
  const letters = writerPrefix(machine)
    .toLowerCase()
    .match(/[a-z\d]+/g) ?? ['machine']
  const counter = number > 1 ? `-${number}` : ''
  const ending = `-${letters.join('-')}${counter}`

  const stem = [...name]
  while (Buffer.byteLength(stem.join('') + ending) > limits.nameKeyBytesMax) stem.pop()
  return stem.join('') + ending
}
