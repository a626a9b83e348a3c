// Recognizes a rule that was updated for a directory move, such as `/old/key` to `/new/key`. The update can reach a
// machine before the move does, so the files of the old rule must stay ignored there (moved-paths.ts).
import { type Ignores, ignoring } from './left-out.ts'
import type { MovedPath } from './moved-paths.ts'
import { matcherOf } from './patterns.ts'

/** Lists a local directory. It may leave out shared files. */
export type ListLocal = (directory: string) => Promise<{ path: string; isFolder: boolean }[]>

/** A version of an ignore file that has lost some rules with a directory, and gained others. */
interface Replacement {
  matchesRemoved: (path: string) => boolean
  matchesAdded: (path: string) => boolean
  /** The directories that the added rules name. */
  directories: string[]
}

export class MovedRules {
  readonly #ignored: Ignores
  readonly #ignores: Ignores
  readonly #replacements: Replacement[] = []

  /** Takes two results of `rulesText`. */
  constructor(before: string, after: string) {
    this.#ignored = ignoring(before)
    this.#ignores = ignoring(after)
    const present = new Set(filesOf(after).flatMap(rulesWithDirectory))
    // Compare each file separately. While an edit is being synchronized, `before` has both of its versions.
    for (const file of filesOf(before)) {
      const rules = new Set(rulesWithDirectory(file))
      const [removed, added] = [[...rules.difference(present)], [...present.difference(rules)]]
      if (removed.length === 0 || added.length === 0) continue
      this.#replacements.push({
        matchesRemoved: matcherOf([removed.join('\n')]),
        matchesAdded: matcherOf([added.join('\n')]),
        directories: [...new Set(added.flatMap(directoriesOf))].filter((path) => !this.#ignores(path, true)),
      })
    }
  }

  /** The local paths that must stay ignored, and new origins for the paths that are `listed` already. */
  async find(listed: readonly MovedPath[], list: ListLocal): Promise<MovedPath[]> {
    if (this.#replacements.length === 0) return []
    const found = listed.flatMap((one) =>
      this.#targetsOf(one.origin, one.isFolder).flatMap((origin) => (origin === one.path ? [] : { ...one, origin })),
    )
    const directories = ['']
    for (const directory of directories)
      for (const { path, isFolder } of await list(directory)) {
        const targets = this.#targetsOf(path, isFolder)
        for (const origin of targets) found.push({ path, origin, isFolder })
        if (isFolder && targets.length === 0 && !this.#ignores(path, true)) directories.push(path)
      }
    return found
  }

  /** For a path that has lost its rule, the paths at which an added rule would match it after a directory move. */
  #targetsOf(path: string, isFolder: boolean): string[] {
    if (!this.#ignored(path, isFolder) || this.#ignores(path, isFolder)) return []
    const slash = isFolder ? '/' : ''
    const replacements = this.#replacements.filter(({ matchesRemoved }) => matchesRemoved(path + slash))
    // Prefer the moves that keep the most of the path.
    for (const names = path.split('/'); names.length > 0; names.shift()) {
      const targets = replacements.flatMap(({ directories, matchesAdded }) =>
        directories
          .map((directory) => [directory, ...names].join('/'))
          .filter((target) => matchesAdded(target + slash) && this.#ignores(target, isFolder)),
      )
      if (targets.length > 0) return targets
    }
    return []
  }
}

const filesOf = (rules: string): string[] => rules.split('\0')[0]!.split('\n\n')

function rulesWithDirectory(file: string): string[] {
  return file.split('\n').filter((rule) => !rule.startsWith('!') && directoriesOf(rule).length > 0)
}

/** A matching path for each directory level of a rule. `*` and `?` match themselves, and a set its first character. */
function directoriesOf(rule: string): string[] {
  const path = rule.replace(/^\/?(\*\*\/)*|\/\s*$/g, '').replace(/\\(.)|\[(.)[^\]]*\]/g, '$1$2')
  return Array.from(path.matchAll(/(?<=.)\//g), ({ index }) => path.slice(0, index))
}
