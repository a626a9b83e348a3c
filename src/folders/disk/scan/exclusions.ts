// What is not part of a shared folder: this peer's home directory, set-aside files, git's lock files, and whatever an
// ignore file names, on this disk or in the shared state. Changes there are not reported, and remote changes are not
// written there. The same holds for unselected paths, if this machine keeps only part of the folder.
//
// "Set-aside" files are those that remote changes have replaced or deleted.
//
// Moving a directory must not expose its ignored files. If the rule `/old/key` exists and `old` is renamed to `new`,
// then `new/key` is "held back": it becomes a "moved path", which is ignored while a rule matches its "origin",
// `old/key`. ignore/keeper.ts maintains these paths.
//
// The predicates differ in which reasons for an exclusion they consider:
//
//                          rules   moved paths   system files   selection
//   has                      x          x             x             x
//   ignores                  x          x             x
//   ignoresWithoutMoves      x                        x
//   matchesRule              x          x

import { dirname, resolve, sep } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { platform } from '../../../base/platform.ts'
import { Turns } from '../../../base/turns.ts'
import { evictedBy, stubOf } from '../../../content/files/system/placeholders.ts'
import { limits } from '../../../core/limits.ts'
import type { Table } from '../../../core/ports.ts'
import { onlyDeletesRules, rulesInForce, unreadableRules } from '../../ignore/in-force.ts'
import type { IgnoreKeeper, LocalTree } from '../../ignore/keeper.ts'
import { ignoring, isNeverShared, rulesText } from '../../ignore/left-out.ts'
import type { MovedPath, MovedPaths } from '../../ignore/moved-paths.ts'
import type { LocalEntry } from '../../ignore/moved-rules.ts'
import { ruleFileNames } from '../../ignore/patterns.ts'
import { readSyncthingRules, syncthingRulesName } from '../../ignore/syncthing.ts'
import { SystemFiles } from '../../ignore/system-files.ts'
import { folderLimits } from '../../limits.ts'
import type { FolderState, SharedLookup, SharedRuleFile, Warning } from '../../types.ts'
import { isAsidePath } from '../apply/aside-places.ts'
import type { Root } from '../fs/root.ts'
import type { UserFiles } from '../fs/user-files.ts'
import type { FileIndex } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { hashOfRules, keepIgnored, localTree, openKeeper, type Renamed } from '../moves/moved-ignores.ts'
import { MovedOrigins } from '../moves/moved-origins.ts'
import { Selection } from '../selection/selection.ts'
import type { Spellings } from '../unicode/spellings.ts'
import { KnownSystemFiles } from './known-system-files.ts'

export interface ExclusionsDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  spellings: Spellings
  table: Table
  state: Pick<FolderState, 'traceDirectories'>
  shared: SharedLookup | undefined
  skipsSystemFiles: boolean | undefined
  /** Absolute path of this peer's home directory. */
  home: string
  /** The lock of the scanner and the puller. New rules take effect under it, so never in the middle of a batch. */
  turns: Turns
  clock: Clock
  /** Begins to delay deletions, and returns a function that says whether that delay has ended. */
  expectDeletions: () => () => boolean
}

/**
 * Matches the additional home directories that `potluck setup` creates beside the default one, for a friend's copies.
 */
const secondHome = /(^|\/)\.potluck-friend\d*(\/|$)/

/** The last rules that were read from an ignore file that is not shared. */
interface UnsharedRules {
  rules: unknown
  /** Set once the file is found to be deleted. Returns true when the delay of deletions has ended. */
  haveDeletionsSettled?: () => boolean
}

export class Exclusions {
  readonly #deps: ExclusionsDeps
  readonly #reads = new Turns()
  /** Set when the rules change, and cleared when a full scan starts. */
  needsScan = false
  /**
   * The ignore files whose unshared edit only deletes rules. They are shared after other changes, since other machines
   * need a rule until they have the move that made it obsolete.
   */
  readonly shortenedFiles = new Set<string>()
  /** All rules in force, as one text (see `rulesText`). Undefined until the rules have been read. */
  #rulesText: string | undefined
  #matchesRulesText = ignoring('')
  /** Finds the paths to hold back, and stores them in `#movedPaths`. */
  readonly #keeper: IgnoreKeeper
  readonly #newLocalTree: () => LocalTree
  readonly #movedPaths: MovedPaths
  /** Updates the origins of moved paths when their directories are moved again. */
  readonly #origins: MovedOrigins
  #systemFiles: SystemFiles | undefined
  /** By file name. */
  readonly #lastUnsharedRules = new Map<string, UnsharedRules>()
  /** The paths to which remote changes are written. */
  readonly selected: Selection
  #tracked: Selection
  readonly sharedSystemFiles: KnownSystemFiles

  constructor(deps: ExclusionsDeps) {
    this.#deps = deps
    const folderId = deps.shared?.folderId ?? ''
    this.#keeper = openKeeper(deps, folderId)
    this.#newLocalTree = () => localTree(deps, folderId)
    this.#movedPaths = this.#keeper.moved
    this.#origins = new MovedOrigins(deps, this.#movedPaths)

    this.sharedSystemFiles = new KnownSystemFiles(deps)
    if (deps.skipsSystemFiles) this.#systemFiles = new SystemFiles('')
    this.selected = new Selection(deps.index.selection.only)
    this.#tracked = new Selection(deps.index.selection.tracked)
  }

  /**
   * The paths at which local changes are reported: selected ones, and deselected ones until their files are removed.
   */
  get tracked(): Selection {
    return this.#tracked
  }

  get isDeselecting(): boolean {
    return !this.selected.includes(this.#tracked)
  }

  get warnings(): Warning[] {
    const heldBack = this.#movedPaths.paths
      .filter((path) => !this.#matchesRulesText(path, true))
      .take(diskLimits.problemsShown)
    const warnings = Array.from(heldBack, (path): Warning => ({ path, losses: ['ignored before'] }))

    // `rulesText` puts a NUL character before the rules of Syncthing.
    const hasSyncthingRules = this.#rulesText?.includes('\0')
    if (hasSyncthingRules) warnings.unshift({ path: syncthingRulesName, losses: ['syncthing rules'] })
    return warnings
  }

  get systemPatterns(): readonly string[] | undefined {
    return this.#systemFiles?.patterns
  }

  stopTrackingDeselected(): void {
    this.#tracked = this.selected
    this.needsScan = true
  }

  /** True if a path is excluded. An excluded directory excludes all its contents. */
  has(path: string, isFolder: boolean): boolean {
    return !this.#tracked.has(path) || this.ignores(path, isFolder)
  }

  /** True if a path is excluded regardless of the selection. */
  ignores(path: string, isFolder: boolean): boolean {
    return this.matchesRule(path, isFolder) || this.isSystemFile(path, isFolder)
  }

  /** True for a system file or iCloud stub, unless the shared state already has that path. */
  isSystemFile(path: string, isFolder: boolean): boolean {
    const isStub = !isFolder && evictedBy(path) !== undefined
    const matches = isStub || this.#systemFiles?.has(path, isFolder) === true
    return matches && !this.sharedSystemFiles.has(path)
  }

  /** Like `ignores`, but false for a path that is ignored only because it was held back for a move. */
  ignoresWithoutMoves(path: string, isFolder: boolean): boolean {
    return this.#matchesRuleItself(path, isFolder) || this.isSystemFile(path, isFolder)
  }

  /** True if a path is ignored regardless of whether the shared state has it. */
  matchesRule(path: string, isFolder: boolean): boolean {
    return this.#matchesRuleItself(path, isFolder) || this.#movedPaths.has(path)
  }

  #matchesRuleItself(path: string, isFolder: boolean): boolean {
    const { root, home } = this.#deps
    const isInHome = `${root.at(path)}${sep}`.startsWith(`${home}${sep}`)
    return isAsidePath(path) || isInHome || secondHome.test(path) || this.#matchesRulesText(path, isFolder)
  }

  /** Keeps the ignored files of renamed directories ignored; true if the exclusions changed. Needs the `turns` lock. */
  async follow(renamed: Renamed): Promise<boolean> {
    const pathsBefore = [...this.#movedPaths.paths]
    const hasChanged = await keepIgnored(
      { ...this.#deps, keeper: this.#keeper, ignores: this.#matchesRulesText },
      renamed,
    )
    if (!hasChanged) return false

    this.needsScan ||= pathsBefore.some((path) => !this.#movedPaths.has(path))
    await this.#requestFullComparison()
    await this.#forgetExcluded()
    return true
  }

  /** Makes `areNew` true, by storing a value that equals no hash of rules. */
  #requestFullComparison(): Promise<void> {
    return this.#deps.index.write([{ rules: 'moved' }])
  }

  /** Checks whether new entries were ignored before a move; true if it holds any back. Needs the `turns` lock. */
  screen(entries: readonly LocalEntry[]): Promise<boolean> {
    return this.#keeper.screen(entries, this.#newLocalTree())
  }

  /**
   * Records ignored paths that have not moved with their directory. They then stay ignored if their rule is changed to
   * match their target (`origin`) instead.
   */
  async keepLeftBehind(all: readonly MovedPath[]): Promise<void> {
    if (!this.#movedPaths.mayApply) return

    const dependsOnRules = ({ path, origin, isFolder }: MovedPath): boolean =>
      !isNeverShared(path) &&
      (this.#matchesRulesText(path, isFolder) || this.#movedPaths.has(path) || this.#matchesRulesText(origin, isFolder))
    const added = all.filter((movedPath) => dependsOnRules(movedPath) && !this.#movedPaths.includes(movedPath))
    if (await this.#movedPaths.update(added)) this.#origins.isDue = true
  }

  /** Undoes `keepLeftBehind` for paths whose entries have moved away, so that shared files can use them. */
  async releaseVacated(paths: readonly string[]): Promise<void> {
    const { turns } = this.#deps
    const vacated = new Set(paths.filter((path) => this.#movedPaths.has(path)))
    if (vacated.size === 0) return

    await turns.run(async () => {
      const includesAnyAgain = vacated.values().some((path) => !this.#matchesRulesText(path, true))
      if (includesAnyAgain) await this.#requestFullComparison()

      const shouldStay = ({ path }: MovedPath): boolean => !vacated.has(path)
      await this.#movedPaths.update([], shouldStay)
    })
  }

  /** Calls `releaseVacated` for the contents of a directory that the puller has renamed. */
  releaseBelow(directory: string): Promise<void> {
    return this.releaseVacated([...this.#movedPaths.paths.filter((path) => path.startsWith(`${directory}/`))])
  }

  /** True if the rules have changed since the disk was last compared with the whole state, even across a restart. */
  get areNew(): boolean {
    return this.#rulesText !== undefined && hashOfRules(this.#rulesText) !== this.#deps.index.rules
  }

  /** Reads the rules. Throws FOLDER_PAUSED if they are unreadable, because ignored files could otherwise be shared. */
  read(options: Abortable = {}): Promise<void> {
    return this.#reads.run(() => this.#read(options))
  }

  async #read(options: Abortable): Promise<void> {
    let text = await this.#readOnce(options)

    // Some editors remove a file while saving it, so read changed rules until they are stable.
    let previous = this.#rulesText ?? text
    while (text !== previous) {
      previous = text
      await sleep(this.#deps.clock, diskLimits.ignoreRereadMs)
      text = await this.#readOnce(options)
    }

    // Bring the origins up to date first: new rules may name the directories to which the origins have moved.
    if (text !== this.#rulesText || this.#origins.isDue) await this.#deps.turns.run(() => this.#origins.follow())
    if (text === this.#rulesText) {
      if (this.#keeper.needsSearch) await this.#deps.turns.run(() => this.#searchSkippedDirectories())
      return
    }

    // The rules have changed.
    await this.#requireNotEvicted()
    await this.#deps.turns.run(async () => {
      // Hold back the paths that the new rules would expose. That may add origins, which are then followed too.
      await this.#keeper.setRules(text, this.#newLocalTree())
      await this.#searchSkippedDirectories()
      await this.#origins.follow()

      this.#rulesText = text
      this.#matchesRulesText = ignoring(text)
      this.#systemFiles &&= new SystemFiles(text)
      this.needsScan = true
      if (this.areNew) await this.#forgetExcluded()
    })
  }

  /** Looks for paths to hold back in the directories that could not be searched earlier. */
  async #searchSkippedDirectories(): Promise<void> {
    await this.#keeper.search(this.#newLocalTree())
    await this.#keeper.save()
  }

  /** Records that the whole disk has been processed under the current rules. */
  async settled(): Promise<void> {
    if (this.areNew) await this.#deps.index.write([{ rules: hashOfRules(this.#rulesText!) }])
  }

  /** Reads every ignore file, both on this disk and in the shared state, and returns all rules as one text. */
  async #readOnce(options: Abortable): Promise<string> {
    const { files, root, index } = this.#deps
    const sharedRuleFiles = await this.#readShared(options)
    const sharedFiles = new Map(sharedRuleFiles.map((file) => [file.name, file]))
    const names = [...new Set([...ruleFileNames, ...sharedFiles.keys()])]
    const stats = await files.statAll(names.map((name) => root.at(name)))

    const rules: string[] = []
    for (const [at, name] of names.entries()) {
      const path = root.at(name)
      const indexedItem = index.get(name)?.item
      const syncedCid = indexedItem?.type === 'folder' ? undefined : indexedItem?.cid

      const stat = stats[at]
      if (!(stat instanceof Error) && stat?.kind === 'link')
        throw unreadableRules(path, 'it is a symbolic link; replace it with a file')
      const contentOnDisk = stat && (await this.#readLocal(path))

      const isShared = sharedFiles.has(name) || indexedItem !== undefined
      if (isShared) this.#lastUnsharedRules.delete(name)
      const local = isShared ? contentOnDisk : this.#orRecentlyDeleted(name, contentOnDisk)

      const versions = rulesInForce({ path, local, synced: syncedCid, shared: sharedFiles.get(name) })
      if (onlyDeletesRules(versions)) this.shortenedFiles.add(name)
      else this.shortenedFiles.delete(name)
      rules.push(...versions)
    }

    const syncthingRules = this.#orRecentlyDeleted(syncthingRulesName, await this.#readSyncthing())
    return rulesText(rules, syncthingRules)
  }

  /**
   * Returns `rules`. If the ignore file has just been deleted, returns its last rules instead, until the deletions have
   * settled. A move of the whole folder may delete an ignore file before the files that it hides.
   */
  #orRecentlyDeleted<T>(name: string, rules: T | undefined): T | undefined {
    if (rules !== undefined) {
      this.#lastUnsharedRules.set(name, { rules })
      return rules
    }

    const last = this.#lastUnsharedRules.get(name)
    if (!last) return undefined

    last.haveDeletionsSettled ??= this.#deps.expectDeletions()
    if (!last.haveDeletionsSettled()) return last.rules as T

    this.#lastUnsharedRules.delete(name)
    return undefined
  }

  /** Throws if an unindexed ignore file is only in iCloud. The rules of an indexed file are in the shared state. */
  async #requireNotEvicted(): Promise<void> {
    const { files, root, index } = this.#deps
    const unindexed = [...ruleFileNames, syncthingRulesName].filter((name) => !index.get(name))

    for (const name of unindexed) {
      // If the root cannot be examined, reading the rules or the scan reports that.
      const stub = await files.stat(root.at(stubOf(name))).catch(() => undefined)
      const isEvicted = stub && !(await root.has(name))
      if (isEvicted) throw unreadableRules(root.at(name), 'it is only in iCloud; download it')
    }
  }

  async #readSyncthing(): Promise<unknown> {
    const { files, root } = this.#deps
    const read = async (name: string): Promise<Uint8Array> => {
      let path = resolve(root.path, name)
      const stat = await files.stat(path)
      if (stat?.kind === 'link') {
        const target = Buffer.from(await files.readLink(path)).toString()
        if (target) path = resolve(dirname(path), target)
      }
      return await files.read(path, limits.folderRulesBytesMax)
    }

    try {
      const stat = await files.stat(root.at(syncthingRulesName))
      if (!stat || stat.kind === 'folder') return undefined
      return await readSyncthingRules(read, platform.name)
    } catch (error) {
      throw unreadableRules(root.at(syncthingRulesName), error)
    }
  }

  /**
   * Reads the ignore files of the shared state. A lean folder saves their content in the index, since a local edit
   * would destroy its only copy, and no edit is reported before the rules have been read.
   */
  async #readShared(options: Abortable): Promise<SharedRuleFile[]> {
    const { index, shared } = this.#deps
    const savedFiles = index.ruleFiles
    const saved = (cid: CID): Uint8Array | undefined => savedFiles.find((file) => file.cid.equals(cid))?.content
    const all = (await shared?.ruleFiles({ ...options, saved })) ?? []

    const ruleFiles = all.flatMap(({ cid, content }) => (content instanceof Error ? [] : [{ cid, content }]))
    const mustSave = index.leanBytes !== undefined && ruleFiles.some(({ cid }) => !saved(cid))
    if (mustSave) await index.write([{ ruleFiles }])
    return all
  }

  async #readLocal(path: string): Promise<Uint8Array | undefined> {
    const { files } = this.#deps
    try {
      return await files.read(path, limits.folderRulesBytesMax)
    } catch (error) {
      if (codeOf(error) !== 'NOT_FOUND_PATH') throw unreadableRules(path, error)
      return undefined
    }
  }

  /**
   * Drops excluded paths from the index, so that deleting them is not shared, and they are pulled again once they are
   * included.
   */
  async #forgetExcluded(): Promise<void> {
    const { index } = this.#deps

    const excluded = index.all().filter(({ path, item }) => this.has(path, item.type === 'folder'))
    const changes = excluded.map(({ path }) => ({ forget: path }))

    for (const group of chunksOf(changes, folderLimits.editsAtOnce)) await index.write(group)
  }
}
