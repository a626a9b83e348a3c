// The paths of a folder's directory that stay ignored because of a move, although no rule may match them.
//
// Suppose that the rule `/old/key` exists, and `old` is renamed to `new`. Then `new/key` is *held back*: it stays
// ignored while a rule matches its *origin*, `old/key`. An origin is another path of the same file, either before a
// move or after one that is yet to come. ignore/keeper.ts decides which paths to hold back, and stores them.
import type { IgnoreKeeper, LocalTree } from '../../ignore/keeper.ts'
import { type Ignores, isNeverShared } from '../../ignore/left-out.ts'
import type { MovedPath, MovedPaths } from '../../ignore/moved-paths.ts'
import type { LocalEntry } from '../../ignore/moved-rules.ts'
import { localTree, openKeeper } from '../moves/moved-ignores.ts'
import { MovedOrigins } from '../moves/moved-origins.ts'
import type { ExclusionsDeps } from './exclusions-deps.ts'

export class HeldBack {
  readonly keeper: IgnoreKeeper
  readonly list: MovedPaths
  /** Updates the origins when their directories are moved again. */
  readonly origins: MovedOrigins
  /** Makes the keeper's view of the directory. Each search needs a new one. */
  readonly newLocalTree: () => LocalTree
  readonly #isIgnoredByRules: Ignores

  /** `isIgnoredByRules` tests a path against the rules that are in force at the time of the call. */
  constructor(deps: ExclusionsDeps, isIgnoredByRules: Ignores) {
    const folderId = deps.shared?.folderId ?? ''
    this.keeper = openKeeper(deps, folderId)
    this.newLocalTree = () => localTree(deps, folderId)
    this.list = this.keeper.moved
    this.origins = new MovedOrigins(deps, this.list)
    this.#isIgnoredByRules = isIgnoredByRules
  }

  /** True if no rule matches the path, even if it is a directory. Only the list can then keep it ignored. */
  lacksRule(path: string): boolean {
    return !this.#isIgnoredByRules(path, true)
  }

  /** Holds back those of these new entries that were ignored before a move. True if there were any. */
  screen(entries: readonly LocalEntry[]): Promise<boolean> {
    return this.keeper.screen(entries, this.newLocalTree())
  }

  /**
   * Holds back ignored entries that have not moved with their directory yet. If `old/key` is about to become `new/key`,
   * it is listed with the origin `new/key`. So it stays ignored when its rule is changed to `/new/key`.
   */
  async addLeftBehind(all: readonly MovedPath[]): Promise<void> {
    if (!this.list.mayApply) return

    const added = all.filter((entry) => this.#dependsOnRules(entry) && !this.list.includes(entry))
    if (await this.list.update(added)) this.origins.isDue = true
  }

  /** True if the entry is ignored at either of its paths, and a change of the rules could expose it. */
  #dependsOnRules({ path, origin, isFolder }: MovedPath): boolean {
    if (isNeverShared(path)) return false

    const isIgnoredAtPath = this.#isIgnoredByRules(path, isFolder) || this.list.has(path)
    return isIgnoredAtPath || this.#isIgnoredByRules(origin, isFolder)
  }

  /** Stops holding back these paths. */
  remove(paths: ReadonlySet<string>): Promise<boolean> {
    const shouldStay = ({ path }: MovedPath): boolean => !paths.has(path)
    return this.list.update([], shouldStay)
  }

  /** Looks for paths to hold back in the directories that could not be searched earlier. */
  async searchSkippedDirectories(): Promise<void> {
    await this.keeper.search(this.newLocalTree())
    await this.keeper.save()
  }
}
