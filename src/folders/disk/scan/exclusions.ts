// What is not part of a shared folder: this peer's home directory, set-aside files, git's lock files, and whatever an
// ignore file names, on this disk or in the shared state. Changes there are not reported, and remote changes are not
// written there. The same holds for unselected paths, if this machine keeps only part of the folder.
//
// "Set-aside" files are those that remote changes have replaced or deleted.
//
// rule-files.ts reads the rules. held-back.ts lists the paths that stay ignored after their directory has been moved
// away from a rule; they are called "moved paths" below.
//
// The predicates differ in which reasons for an exclusion they consider:
//
//                          rules   moved paths   system files   selection
//   has                      x          x             x             x
//   ignores                  x          x             x
//   ignoresWithoutMoves      x                        x
//   matchesRule              x          x

import { sep } from 'node:path'
import type { Abortable } from '../../../base/abort.ts'
import { sleep } from '../../../base/clock.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { Turns } from '../../../base/turns.ts'
import { evictedBy } from '../../../content/files/system/placeholders.ts'
import { ignoring } from '../../ignore/left-out.ts'
import type { MovedPath } from '../../ignore/moved-paths.ts'
import type { LocalEntry } from '../../ignore/moved-rules.ts'
import { syncthingRulesName } from '../../ignore/syncthing.ts'
import { SystemFiles } from '../../ignore/system-files.ts'
import { folderLimits } from '../../limits.ts'
import type { Warning } from '../../types.ts'
import { isAsidePath } from '../apply/aside-places.ts'
import { diskLimits } from '../limits.ts'
import { hashOfRules, keepIgnored, type Renamed } from '../moves/moved-ignores.ts'
import { Selection } from '../selection/selection.ts'
import type { ExclusionsDeps } from './exclusions-deps.ts'
import { HeldBack } from './held-back.ts'
import { KnownSystemFiles } from './known-system-files.ts'
import { RuleFiles } from './rule-files.ts'

/**
 * Matches the additional home directories that `potluck setup` creates beside the default one, for a friend's copies.
 */
const secondHome = /(^|\/)\.potluck-friend\d*(\/|$)/

export class Exclusions {
  readonly #deps: ExclusionsDeps
  readonly #reads = new Turns()
  /** Set when the rules change, and cleared when a full scan starts. */
  needsScan = false
  /**
   * The ignore files whose unshared edit only deletes rules. They are shared after other changes, since other machines
   * need a rule until they have the move that made it obsolete.
   */
  readonly shortenedFiles: Set<string>
  readonly #ruleFiles: RuleFiles
  /** All rules in force, as one text (see `rulesText`). Undefined until the rules have been read. */
  #rulesText: string | undefined
  #matchesRulesText = ignoring('')
  readonly #heldBack: HeldBack
  /** The first few shared paths that a nested ignore file names. */
  #stoppedPaths: readonly string[] = []
  #systemFiles: SystemFiles | undefined
  /** The paths to which remote changes are written. */
  readonly selected: Selection
  #tracked: Selection
  /** The system files that another machine has shared. They are not excluded. */
  readonly sharedSystemFiles: KnownSystemFiles

  constructor(deps: ExclusionsDeps) {
    this.#deps = deps
    this.#ruleFiles = new RuleFiles(deps)
    this.shortenedFiles = this.#ruleFiles.shortened
    this.#heldBack = new HeldBack(deps, (path, isFolder) => this.#matchesRulesText(path, isFolder))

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
    const heldBack = this.#heldBack.list.paths
      .filter((path) => this.#heldBack.lacksRule(path))
      .take(diskLimits.problemsShown)
    const warnings = Array.from(heldBack, (path): Warning => ({ path, losses: ['ignored before'] }))
    for (const path of this.#stoppedPaths) warnings.push({ path, losses: ['stopped'] })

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
    return this.#matchesRuleItself(path, isFolder) || this.#heldBack.list.has(path)
  }

  /** True if an ignore file or a built-in rule names the path. */
  #matchesRuleItself(path: string, isFolder: boolean): boolean {
    const { root, home } = this.#deps
    const isInHome = `${root.at(path)}${sep}`.startsWith(`${home}${sep}`)
    return isAsidePath(path) || isInHome || secondHome.test(path) || this.#matchesRulesText(path, isFolder)
  }

  /** Keeps the ignored files of renamed directories ignored; true if the exclusions changed. Needs the `turns` lock. */
  async follow(renamed: Renamed): Promise<boolean> {
    const pathsBefore = [...this.#heldBack.list.paths]
    const hasChanged = await keepIgnored(
      { ...this.#deps, keeper: this.#heldBack.keeper, ignores: this.#matchesRulesText },
      renamed,
    )
    if (!hasChanged) return false

    // A path that is no longer held back may have files to share.
    const isAnyReleased = pathsBefore.some((path) => !this.#heldBack.list.has(path))
    if (isAnyReleased) this.needsScan = true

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
    return this.#heldBack.screen(entries)
  }

  /** Holds back ignored entries that have not moved with their directory yet. */
  keepLeftBehind(all: readonly MovedPath[]): Promise<void> {
    return this.#heldBack.addLeftBehind(all)
  }

  /** Undoes `keepLeftBehind` for paths whose entries have moved away, so that shared files can use them. */
  async releaseVacated(paths: readonly string[]): Promise<void> {
    const { turns } = this.#deps
    const vacated = new Set(paths.filter((path) => this.#heldBack.list.has(path)))
    if (vacated.size === 0) return

    await turns.run(async () => {
      // A path that no rule matches becomes part of the folder again, and the shared state may have a file for it.
      const isAnyIncluded = vacated.values().some((path) => this.#heldBack.lacksRule(path))
      if (isAnyIncluded) await this.#requestFullComparison()

      await this.#heldBack.remove(vacated)
    })
  }

  /** Calls `releaseVacated` for the contents of a directory that the puller has renamed. */
  releaseBelow(directory: string): Promise<void> {
    return this.releaseVacated([...this.#heldBack.list.paths.filter((path) => path.startsWith(`${directory}/`))])
  }

  /** True if the rules have changed since the disk was last compared with the whole state, even across a restart. */
  get areNew(): boolean {
    return this.#rulesText !== undefined && hashOfRules(this.#rulesText) !== this.#deps.index.rules
  }

  /**
   * Reads the rules, including the nested ignore files above `paths`. Throws FOLDER_PAUSED if they are unreadable,
   * because ignored files could otherwise be shared.
   */
  read(options: Abortable = {}, paths: readonly string[] = []): Promise<void> {
    return this.#reads.run(async () => {
      await this.#ruleFiles.nested.lookAbove(paths)
      await this.#read(options)

      const stopped = await this.#deps.shared?.stoppedPaths(this.#rulesText!)
      this.#stoppedPaths = stopped?.take(diskLimits.problemsShown).toArray().sort() ?? []
    })
  }

  #readText(options: Abortable): Promise<string> {
    const isTracked = (directory: string): boolean => this.#tracked.has(directory)
    return this.#ruleFiles.read({ ...options, lastText: this.#heldBack.keeper.lastRules, isTracked })
  }

  async #read(options: Abortable): Promise<void> {
    let text = await this.#readText(options)

    // Some editors remove a file while saving it, so read changed rules until they are stable.
    let previous = this.#rulesText ?? text
    while (text !== previous) {
      previous = text
      await sleep(this.#deps.clock, diskLimits.ignoreRereadMs)
      text = await this.#readText(options)
    }

    const { turns } = this.#deps
    const heldBack = this.#heldBack
    const haveRulesChanged = text !== this.#rulesText

    // Bring the origins up to date first: new rules may name the directories to which the origins have moved.
    if (haveRulesChanged || heldBack.origins.isDue) await turns.run(() => heldBack.origins.follow())

    if (!haveRulesChanged) {
      if (heldBack.keeper.needsSearch) await turns.run(() => heldBack.searchSkippedDirectories())
      return
    }

    await this.#ruleFiles.requireNotEvicted()
    await turns.run(() => this.#switchTo(text))
  }

  /** Puts new rules into force. Needs the `turns` lock. */
  async #switchTo(text: string): Promise<void> {
    const heldBack = this.#heldBack

    // Hold back the paths that the new rules would expose. That may add origins, which are then followed too.
    await heldBack.keeper.setRules(text, heldBack.newLocalTree())
    await heldBack.searchSkippedDirectories()
    await heldBack.origins.follow()

    this.#rulesText = text
    this.#matchesRulesText = ignoring(text)
    this.#systemFiles &&= new SystemFiles(text)
    this.needsScan = true
    if (this.areNew) await this.#forgetExcluded()
  }

  /** Records that the whole disk has been processed under the current rules. */
  async settled(): Promise<void> {
    if (this.areNew) await this.#deps.index.write([{ rules: hashOfRules(this.#rulesText!) }])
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
