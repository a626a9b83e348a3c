// Finds the local paths that must stay ignored when the rules change. Where a lost record or an unreadable directory
// leaves that unknown, it holds back every unshared path that a rule would match after a move of its directory.
// Synchronized directories and mounts both use it.
//
// A rule such as `/old/key` stops matching when its directory is moved, or when the rule is updated ahead of that move.
// The path is then "held back" in `moved`: it stays ignored as long as a rule matches its `origin`. A directory is
// "unsearched" while it may have such paths that are not listed yet, and '' stands for the whole folder.
import { posix } from 'node:path'
import { type MovedPath, MovedPaths } from './moved-paths.ts'
import { type LocalEntry, MovedRules } from './moved-rules.ts'
import { IgnoreRecords, type RecordStorage } from './records.ts'

export interface LocalTree {
  /** Lists a directory. Empty if it is missing, and undefined if it is unreadable. */
  list(directory: string): Promise<LocalEntry[] | undefined>
  isShared(path: string): Promise<boolean>
  /** The directories in which, by evidence other than the records, a path may have escaped these rules by a move. */
  suspects(rules: MovedRules): Promise<string[]>
  /** Throws if the listings may have been of a disk that was unmounted. */
  confirm?(): Promise<void>
}

/**
 * Determines the last rules if their record has no checksum, by checking it against other evidence. Undefined if they
 * are unknown.
 */
export type InferRules = (recorded: string, present: string) => string | undefined

/** A move follows the edit of its rules soon, so only so many edits are remembered. */
const editsMax = 4

export class IgnoreKeeper {
  readonly moved: MovedPaths
  readonly #records: IgnoreRecords
  readonly #infer: InferRules
  /** Undefined before the first `setRules`. */
  #rules: string | undefined
  /** False if `save` has something to store. */
  #isSaved: boolean
  /** One for each of the records' `edits`. */
  #recentUpdates: MovedRules[]

  constructor(storage: RecordStorage, infer: InferRules) {
    const records = new IgnoreRecords(storage)
    this.#records = records
    this.#infer = infer
    this.#recentUpdates = records.edits.map(({ before, after }) => new MovedRules(before, after))
    this.#isSaved = records.state !== 'damaged'
    this.moved = new MovedPaths(records.get('moved-ignores'), (bytes) => this.#saveMoved(bytes))

    const isLost = records.state === 'damaged' || (records.state === 'unchecked' && this.moved.wasDamaged)
    if (isLost) records.unsearched = new Set([''])
  }

  get needsSearch(): boolean {
    return this.#records.unsearched.size > 0
  }

  /** Call it before new rules (see `rulesText`) take effect, and then call `search` and `save`. */
  async setRules(rules: string, tree: LocalTree): Promise<void> {
    const previousRules = this.#rules ?? this.#lastRules(rules)
    // Without knowledge of the previous rules, everything has to be searched.
    if (this.#rules === undefined && previousRules) await this.#suspectLoss(previousRules, tree)

    this.#rules = previousRules ?? ''
    if (previousRules === undefined) this.#records.unsearched = new Set([''])

    // Hold back the paths whose rule has been updated for a move that has not happened here yet.
    const update = new MovedRules(previousRules ?? rules, rules)
    const { found, unreadable } = await walk(update, [''], tree, async ({ path, isFolder }) =>
      update.targetsOf(path, isFolder).map((origin) => ({ path, origin, isFolder })),
    )
    await this.searchLater(unreadable)
    await this.moved.update([...update.originsFor(this.moved.all), ...found])

    if (!update.isEmpty) {
      this.#records.edits = [...this.#records.edits, { before: this.#rules, after: rules }].slice(-editsMax)
      this.#recentUpdates = [...this.#recentUpdates, update].slice(-editsMax)
    }

    await this.moved.setRules(rules)
    const lacksChecksum = this.#records.state === 'unchecked' && rules !== ''
    if (previousRules !== rules || lacksChecksum) this.#isSaved = false
    this.#rules = rules
  }

  /** Records directories whose ignored paths cannot be determined now. */
  async searchLater(directories: readonly string[]): Promise<void> {
    if (directories.length === 0) return

    this.#records.unsearched = this.#records.unsearched.union(new Set(directories))
    await this.#records.save(this.#rulesRecord())
  }

  /** Holds back the doubtful paths in the directories that have become readable. */
  async search(tree: LocalTree): Promise<void> {
    const { unsearched } = this.#records

    const readable = new Set<string>()
    let hasEmptyDirectory = false
    for (const directory of unsearched) {
      const entries = await tree.list(directory)
      if (entries) readable.add(directory)
      hasEmptyDirectory ||= entries?.length === 0
    }
    if (readable.size === 0) return

    // An empty listing may mean that a directory was moved, and it could be anywhere now.
    const anyUpdate = new MovedRules(undefined, this.#rules!)
    const starts = hasEmptyDirectory ? [''] : [...readable]
    const { found, unreadable } = await walk(anyUpdate, starts, tree, (entry) =>
      this.#possibleEscapesOf(entry, anyUpdate, tree),
    )
    await this.moved.update(found)

    this.#records.unsearched = this.#records.unsearched.difference(readable).union(new Set(unreadable))
    this.#isSaved = false
  }

  /**
   * Holds back new entries that no search has seen: those in an unreadable directory, and those created between the
   * update of their rule and the move. True if there were any.
   */
  async screen(entries: readonly LocalEntry[], tree: Pick<LocalTree, 'isShared'>): Promise<boolean> {
    if (this.#rules === undefined) return false

    const found: MovedPath[] = []
    for (const update of this.#recentUpdates) {
      for (const entry of entries) {
        for (const possibleEscape of await this.#possibleEscapesOf(entry, update, tree)) {
          const hasMoved = await tree.isShared(posix.dirname(possibleEscape.origin))
          if (!hasMoved) found.push(possibleEscape)
        }
      }
    }

    const inUnsearched = entries.filter(({ path }) => this.#isUnsearched(path))
    if (inUnsearched.length > 0) {
      const anyUpdate = new MovedRules(undefined, this.#rules)
      for (const entry of inUnsearched) found.push(...(await this.#possibleEscapesOf(entry, anyUpdate, tree)))
    }

    const added = found.filter(({ path }) => !this.moved.has(path))
    return added.length > 0 && (await this.moved.update(added))
  }

  /** Stores the rules and the end of a search. If that fails, the next start repeats the work. */
  async save(): Promise<void> {
    if (this.#isSaved) return

    await this.#records.save(this.#rulesRecord())
    this.#isSaved = true
  }

  #isUnsearched(path: string): boolean {
    return this.#records.unsearched.values().some((directory) => directory === '' || path.startsWith(`${directory}/`))
  }

  /** Marks suspect directories as unsearched. Without checksums, a lost list of moved paths looks like an empty one. */
  async #suspectLoss(rules: string, tree: LocalTree): Promise<void> {
    if (this.#records.state !== 'unchecked' || this.#records.get('moved-ignores')) return

    const anyUpdate = new MovedRules(undefined, rules)
    if (anyUpdate.isEmpty) return

    const suspects = new Set(await tree.suspects(anyUpdate))
    this.#records.unsearched = this.#records.unsearched.union(suspects)
  }

  /** The entries that keep an unshared path ignored, for each path at which `update` would match it after a move. */
  async #possibleEscapesOf(
    { path, isFolder }: LocalEntry,
    update: MovedRules,
    tree: Pick<LocalTree, 'isShared'>,
  ): Promise<MovedPath[]> {
    const escapes = update.targetsOf(path, isFolder).flatMap((origin) => this.moved.after(origin, path, isFolder) ?? [])

    if (escapes.length === 0) return []

    const isShared = await tree.isShared(path)
    return isShared ? [] : escapes
  }

  #saveMoved(bytes: Uint8Array): Promise<void> {
    return this.#records.save(['moved-ignores', bytes], this.#rulesRecord())
  }

  /** Every write includes this record, so that a damaged one never gets a valid checksum. */
  #rulesRecord(): ['last-rules', Uint8Array] {
    const rules = this.#rules ?? this.#lastRules('')
    if (rules === undefined) this.#records.unsearched = new Set([''])

    return ['last-rules', Buffer.from(rules ?? '')]
  }

  #lastRules(present: string): string | undefined {
    const { state } = this.#records
    if (state === 'damaged') return undefined

    const recorded = Buffer.from(this.#records.get('last-rules') ?? []).toString()
    return state === 'intact' ? recorded : this.#infer(recorded, present)
  }
}

/** Collects the results of `keep` below `starts`, except inside the directories that are kept or ignored. */
async function walk(
  rules: MovedRules,
  starts: readonly string[],
  tree: LocalTree,
  keep: (entry: LocalEntry) => Promise<MovedPath[]>,
): Promise<{ found: MovedPath[]; unreadable: string[] }> {
  const found: MovedPath[] = []
  const unreadable: string[] = []
  if (rules.isEmpty) return { found, unreadable }

  const directories = new Set(starts)
  for (const directory of directories) {
    const entries = await tree.list(directory)
    if (!entries) unreadable.push(directory)

    for (const entry of entries ?? []) {
      const kept = await keep(entry)
      found.push(...kept)
      if (entry.isFolder && kept.length === 0 && !rules.skips(entry.path)) directories.add(entry.path)
    }
  }
  await tree.confirm?.()

  return { found, unreadable }
}
