// Paths that stay ignored although the user has moved their directory away from a rule such as `/project/secret`.
// Sharing them could not be undone, and the rule is usually updated only after the move. Synchronized directories and
// mounts both use this list.

import { Turns } from '../../base/turns.ts'
import { flag, list, message, row, type TypeOf, text } from '../../core/shapes.ts'
import { invalid } from '../errors.ts'
import { decoded } from '../registry/definitions.ts'
import { syncthingSeparator } from './directory-rules.ts'
import { type Ignores, ignoring, isNeverShared } from './left-out.ts'
import { matcherOf } from './patterns.ts'

const unlimited = Number.POSITIVE_INFINITY
const movedPath = row('ignored path', {
  path: text('path', unlimited),
  origin: text('path', unlimited),
  isFolder: flag,
})
/**
 * A `path` that stays ignored because a rule matches `origin`, another path of the same file. A path may be listed with
 * several origins. An entry arises in two ways when the directory `old` becomes `new`:
 *
 *                                            rule       path      origin
 *   The directory moves first                /old/key   new/key   old/key
 *   The rule changes first (moved-rules.ts)  /new/key   old/key   new/key
 */
export type MovedPath = TypeOf<typeof movedPath>
const movedPaths = message(list('list of ignored paths', movedPath, unlimited), { refuse: invalid })

export class MovedPaths {
  readonly #save: (bytes: Uint8Array) => Promise<void>
  readonly #turns = new Turns()
  #byPath: ReadonlyMap<string, readonly MovedPath[]>
  #ignores = ignoring('')
  #matchesNegation = negationMatcher('')
  /** Whether a move can take a path out of a rule. False if all rules match by name alone, such as `*.tmp`. */
  mayApply = false

  /** True if the saved list could not be decoded. */
  readonly wasDamaged: boolean

  /** `save` must be durable when it resolves. */
  constructor(saved: Uint8Array | undefined, save: (bytes: Uint8Array) => Promise<void>) {
    this.#save = save

    const savedPaths = decodeSaved(saved)
    this.wasDamaged = savedPaths === undefined
    this.#byPath = byPath(savedPaths ?? [])
  }

  get paths(): IteratorObject<string> {
    return this.#byPath.keys()
  }

  get all(): MovedPath[] {
    return [...this.#byPath.values()].flat()
  }

  /** True for a listed path and for anything below one. */
  has(path: string): boolean {
    if (this.#byPath.size === 0) return false

    // Try the path itself, and then each of its ancestors.
    for (let end = path.length; end > 0; end = path.lastIndexOf('/', end - 1)) {
      if (this.#byPath.has(path.slice(0, end))) return true
    }
    return false
  }

  /** Sets new rules, as `rulesText` (left-out.ts) serializes them, and drops the paths that are no longer ignored. */
  async setRules(rules: string): Promise<void> {
    this.#ignores = ignoring(rules)
    this.#matchesNegation = negationMatcher(rules)

    // A rule names a directory if something follows a slash.
    const namesDirectory = /\/./.test(rules)
    const hasSyncthingRules = rules.includes(syncthingSeparator)
    this.mayApply = namesDirectory || hasSyncthingRules

    // Keep an entry even if a rule now matches its own path. It is needed again if that rule changes to its origin.
    const isStillIgnored = ({ path, isFolder }: MovedPath): boolean =>
      this.#ignores(path, isFolder) || this.#originOf(path) !== undefined
    await this.update([], isStillIgnored)
  }

  /** The entry to add after a move of a directory has turned `from` into `path`; undefined if none is needed. */
  after(from: string, path: string, isFolder: boolean): MovedPath | undefined {
    const moved = { path, origin: this.#originOf(from) ?? from, isFolder }
    return this.#isNeeded(moved) ? moved : undefined
  }

  /** Adds paths, drops those that fail `shouldStay`, and saves the list. False if nothing was added or dropped. */
  update(added: readonly MovedPath[], shouldStay: (entry: MovedPath) => boolean = () => true): Promise<boolean> {
    return this.#turns.run(async () => {
      const { all } = this
      const kept = all.filter(shouldStay)
      if (added.length === 0 && kept.length === all.length) return false

      const next = withoutDuplicates([...kept, ...added])
      await this.#save(movedPaths.encode(next))
      this.#byPath = byPath(next)
      return true
    })
  }

  /** True if exactly this path is listed with this origin. */
  includes({ path, origin }: MovedPath): boolean {
    return this.#byPath.get(path)?.some((entry) => entry.origin === origin) === true
  }

  /** The origin that keeps a path ignored; undefined if there is none, or if a rule matches the path itself. */
  #originOf(path: string): string | undefined {
    return this.#byPath.get(path)?.find((entry) => this.#isNeeded(entry))?.origin
  }

  /** True if the path would be shared without this entry, and the user has not asked for that. */
  #isNeeded({ path, origin, isFolder }: MovedPath): boolean {
    const hasEscapedRule = this.#ignores(origin, isFolder) && !this.#ignores(path, isFolder)
    if (!hasEscapedRule || isNeverShared(origin)) return false

    // The user releases the path by naming it in a `!` pattern.
    const isReleased = this.#matchesNegation(path, isFolder) && !this.#matchesNegation(origin, isFolder)
    return !isReleased
  }
}

/** Empty if nothing was saved, and undefined if the bytes are damaged. */
function decodeSaved(saved: Uint8Array | undefined): readonly MovedPath[] | undefined {
  if (!saved) return []

  const [paths] = decoded(movedPaths, saved)
  return paths
}

const byPath = (all: readonly MovedPath[]): Map<string, MovedPath[]> => Map.groupBy(all, ({ path }) => path)

function withoutDuplicates(all: readonly MovedPath[]): MovedPath[] {
  const byKey = new Map(all.map((entry) => [`${entry.path}\0${entry.origin}`, entry]))
  return [...byKey.values()]
}

/** Matches what the `!` patterns of potluck's own ignore files name, except `!*`, which is meant for system files. */
function negationMatcher(rules: string): Ignores {
  const [ownRules = ''] = rules.split(syncthingSeparator)
  const lines = ownRules.split('\n')
  const negations = lines.filter((line) => line.startsWith('!') && line !== '!*')
  const matches = matcherOf([negations.map((line) => line.slice(1)).join('\n')])

  return (path, isFolder) => matches(isFolder ? `${path}/` : path)
}
