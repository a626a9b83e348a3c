// Recognizes a rule that was updated for a directory move, such as `/old/key` to `/new/key`. The update can reach a
// machine before the move does, so the files of the old rule must stay ignored there (moved-paths.ts).

import { directoriesOf, matcherOfRules, type Rule, rulesWithDirectory } from './directory-rules.ts'
import { type Ignores, ignoring } from './left-out.ts'
import type { MovedPath } from './moved-paths.ts'

export type LocalEntry = Pick<MovedPath, 'path' | 'isFolder'>

/** A version of an ignore file that has lost some rules with a directory, and gained others. */
interface Replacement {
  matchesRemoved: Ignores
  matchesAdded: Ignores
  /** The directories that the added rules name. */
  directories: string[]
}

export class MovedRules {
  readonly #ignoredBefore: Ignores
  readonly #ignoresNow: Ignores
  readonly #replacements: Replacement[] = []

  /**
   * Takes the old and the new rules, as `rulesText` (left-out.ts) serializes them. If the old ones are unknown, it
   * assumes that they ignored every path inside a directory, so that any new rule may be an update.
   */
  constructor(before: string | undefined, after: string) {
    this.#ignoredBefore = before === undefined ? (path) => path.includes('/') : ignoring(before)
    this.#ignoresNow = ignoring(after)

    const newRules = new Set(rulesWithDirectory(after).flat())
    if (before === undefined) {
      this.#addReplacement(this.#ignoredBefore, newRules)
      return
    }

    // Compare each file separately. While an edit is being synchronized, `before` has both of its versions.
    for (const file of rulesWithDirectory(before)) {
      const oldRules = new Set(file)
      const removed = oldRules.difference(newRules)
      if (removed.size === 0) continue

      const added = newRules.difference(oldRules)
      this.#addReplacement(matcherOfRules(removed), added)
    }
  }

  #addReplacement(matchesRemoved: Ignores, added: ReadonlySet<Rule>): void {
    if (added.size === 0) return

    const named = new Set([...added].flatMap(directoriesOf))
    const directories = [...named].filter((path) => !this.#ignoresNow(path, true))
    this.#replacements.push({ matchesRemoved, matchesAdded: matcherOfRules(added), directories })
  }

  get isEmpty(): boolean {
    return this.#replacements.length === 0
  }

  /** The directories that the added rules name. */
  get directories(): string[] {
    return this.#replacements.flatMap(({ directories }) => directories)
  }

  /**
   * Follows an update of a rule in the list of moved paths. Each entry there stays ignored because a rule matches its
   * `origin`, another path of the same file. If the rule `/old/key` has become `/new/key`, an entry with the origin
   * `old/key` is returned with the origin `new/key`. Entries whose rule was not updated are left out.
   */
  originsFor(listed: readonly MovedPath[]): MovedPath[] {
    return listed.flatMap((entry) => {
      const origins = this.targetsOf(entry.origin, entry.isFolder).filter((origin) => origin !== entry.path)
      return origins.map((origin) => ({ ...entry, origin }))
    })
  }

  /** True if the new rules ignore a whole directory. */
  skips(directory: string): boolean {
    return this.#ignoresNow(directory, true)
  }

  /**
   * For a path that has lost its rule, the paths at which an added rule would match it after a directory move. If the
   * rule `/old/key` has become `/new/key`, the path `old/key` has the target `new/key`.
   */
  targetsOf(path: string, isFolder: boolean): string[] {
    const hasLostRule = this.#ignoredBefore(path, isFolder) && !this.#ignoresNow(path, isFolder)
    if (!hasLostRule) return []

    const replacements = this.#replacements.filter(({ matchesRemoved }) => matchesRemoved(path, isFolder))

    // Prefer the moves that keep the most of the path: try the whole path first, and then ever shorter ends of it.
    const allNames = path.split('/')
    for (let start = 0; start < allNames.length; start++) {
      const names = allNames.slice(start)
      const targets = replacements.flatMap((replacement) => this.#targetsEndingIn(names, isFolder, replacement))
      if (targets.length > 0) return targets
    }
    return []
  }

  /** The paths that consist of one of the replacement's directories and `names`, and that its added rules ignore. */
  #targetsEndingIn(names: readonly string[], isFolder: boolean, { directories, matchesAdded }: Replacement): string[] {
    const candidates = directories.map((directory) => [directory, ...names].join('/'))
    return candidates.filter((target) => matchesAdded(target, isFolder) && this.#ignoresNow(target, isFolder))
  }
}
