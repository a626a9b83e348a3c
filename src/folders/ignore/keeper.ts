// Keeps ignored files from being shared when their directory is moved. Synchronized directories and mounts both use it.
//
// Suppose that a user moves `old` to `new`, and changes the rule `/old/key` to `/new/key`. The new rule may reach this
// machine before the move does. No rule matches `old/key` then, and a scan would share it. So this class *holds back*
// that path: it adds it to `moved` together with its future path, `new/key`. It stays ignored while a rule matches
// that other path, which `moved` calls its *origin*. `MovedRules` compares old and new rules to find such paths.
//
// Sometimes the paths to hold back are unknown, because a directory is unreadable or the stored records are lost. The
// directory is then *unsearched*. `search` later holds back every unshared path in it that a rule would match after
// some move.
//
// The stored records (records.ts) are `intact`, `damaged`, or `unchecked` if they have no checksum yet.
import { posix } from 'node:path'
import { type MovedPath, MovedPaths } from './moved-paths.ts'
import { type LocalEntry, MovedRules } from './moved-rules.ts'
import { IgnoreRecords, type RecordStorage } from './records.ts'
import { type ListableTree, walkLocal } from './walk-local.ts'

export interface LocalTree extends ListableTree {
  isShared(path: string): Promise<boolean>
  /** The directories to which a move may have taken files that these rules ignored. Used if records may be lost. */
  suspects(rules: MovedRules): Promise<string[]>
}

/**
 * Finds the rules of the last run when their record has no checksum, and so may be wrong. `recorded` is the text of
 * that record, and `present` has the current rules. Returns undefined if the last rules cannot be determined.
 */
export type InferRules = (recorded: string, present: string) => string | undefined

/** A move follows the edit of its rules soon, so only so many edits are remembered. */
const editsMax = 4

/** The path of the folder's top directory. */
const top = ''

/** An update to `rules` from unknown earlier rules. Any of the rules may then have been changed for a move. */
const updateFromUnknown = (rules: string): MovedRules => new MovedRules(undefined, rules)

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

    // If the list of held-back paths is lost, any directory may have some.
    const isLost = records.state === 'damaged' || (records.state === 'unchecked' && this.moved.wasDamaged)
    if (isLost) this.#markAllUnsearched()
  }

  /** The rules that were last set, also in an earlier run. Empty if they are unknown. */
  get lastRules(): string {
    if (this.#rules !== undefined) return this.#rules
    return this.#records.state === 'intact' ? Buffer.from(this.#records.get('last-rules') ?? []).toString() : ''
  }

  get needsSearch(): boolean {
    return this.#records.unsearched.size > 0
  }

  /** Call it before new rules (see `rulesText`) take effect, and then call `search` and `save`. */
  async setRules(rules: string, tree: LocalTree): Promise<void> {
    // The first call takes the previous rules from the records. They are undefined if they are unknown.
    const isFirstCall = this.#rules === undefined
    const previousRules = this.#rules ?? this.#storedRules(rules)
    if (isFirstCall && previousRules) await this.#markSuspectsUnsearched(previousRules, tree)

    // The saves below must still store the previous rules, so that the next start repeats this work after a crash.
    this.#rules = previousRules ?? ''
    if (previousRules === undefined) this.#markAllUnsearched()

    // Unknown rules cannot be compared, so the update is then empty. `search` finds the paths instead.
    const update = new MovedRules(previousRules ?? rules, rules)

    // Hold back the paths whose rule has been updated for a move that has not happened here yet. Paths that are held
    // back already get new origins.
    const { found, unreadable } = await walkLocal(update, [top], tree, async (entry) => withFuturePaths(entry, update))
    await this.searchLater(unreadable)
    const withNewOrigins = update.originsFor(this.moved.all)
    await this.moved.update([...withNewOrigins, ...found])
    if (!update.isEmpty) this.#rememberUpdate(update, { before: this.#rules, after: rules })

    // Switch to the new rules.
    await this.moved.setRules(rules)
    const lacksChecksum = this.#records.state === 'unchecked' && rules !== ''
    if (previousRules !== rules || lacksChecksum) this.#isSaved = false
    this.#rules = rules
  }

  /** Remembers an update for `screen`, because more files may be created before the move arrives. */
  #rememberUpdate(update: MovedRules, edit: { before: string; after: string }): void {
    this.#records.edits = [...this.#records.edits, edit].slice(-editsMax)
    this.#recentUpdates = [...this.#recentUpdates, update].slice(-editsMax)
  }

  /** Records directories whose ignored paths cannot be determined now. */
  async searchLater(directories: readonly string[]): Promise<void> {
    if (directories.length === 0) return

    this.#records.unsearched = this.#records.unsearched.union(new Set(directories))
    await this.#records.save(this.#prepareRulesRecord())
  }

  /** Searches the unsearched directories that have become readable, and holds back the paths that may need it. */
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
    const starts = hasEmptyDirectory ? [top] : [...readable]
    const anyUpdate = updateFromUnknown(this.#rules!)
    const { found, unreadable } = await walkLocal(anyUpdate, starts, tree, (entry) =>
      this.#holdsFor(entry, anyUpdate, tree),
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

    // Check the entries against the recent updates. Once the directory that a new rule names is shared, its move has
    // arrived, and that rule holds back nothing more.
    const found: MovedPath[] = []
    for (const update of this.#recentUpdates) {
      for (const entry of entries) {
        const holds = await this.#holdsFor(entry, update, tree)
        for (const hold of holds) {
          const hasMoveArrived = await tree.isShared(posix.dirname(hold.origin))
          if (!hasMoveArrived) found.push(hold)
        }
      }
    }

    // In an unsearched directory, check them against every rule.
    const inUnsearched = entries.filter(({ path }) => this.#isUnsearched(path))
    if (inUnsearched.length > 0) {
      const anyUpdate = updateFromUnknown(this.#rules)
      for (const entry of inUnsearched) found.push(...(await this.#holdsFor(entry, anyUpdate, tree)))
    }

    const added = found.filter(({ path }) => !this.moved.has(path))
    return added.length > 0 && (await this.moved.update(added))
  }

  /** Stores the rules and the end of a search. If that fails, the next start repeats the work. */
  async save(): Promise<void> {
    if (this.#isSaved) return

    await this.#records.save(this.#prepareRulesRecord())
    this.#isSaved = true
  }

  #markAllUnsearched(): void {
    this.#records.unsearched = new Set([top])
  }

  #isUnsearched(path: string): boolean {
    return this.#records.unsearched.values().some((directory) => directory === top || path.startsWith(`${directory}/`))
  }

  /**
   * Without checksums, a lost list of held-back paths looks like an empty one. So if there is no list, this marks the
   * directories that may have such paths as unsearched.
   */
  async #markSuspectsUnsearched(rules: string, tree: LocalTree): Promise<void> {
    const mayBeLost = this.#records.state === 'unchecked' && !this.#records.get('moved-ignores')
    if (!mayBeLost) return

    const anyUpdate = updateFromUnknown(rules)
    if (anyUpdate.isEmpty) return

    const suspects = new Set(await tree.suspects(anyUpdate))
    this.#records.unsearched = this.#records.unsearched.union(suspects)
  }

  /**
   * The entries for `moved` that would hold back a path, one for each possible origin. None if it is shared already.
   */
  async #holdsFor(
    { path, isFolder }: LocalEntry,
    update: MovedRules,
    tree: Pick<LocalTree, 'isShared'>,
  ): Promise<MovedPath[]> {
    // `moved.after` returns the entry that a move between the two paths requires, or undefined if the rules suffice.
    const futurePaths = update.targetsOf(path, isFolder)
    const holds = futurePaths.flatMap((futurePath) => this.moved.after(futurePath, path, isFolder) ?? [])
    if (holds.length === 0) return []

    const isShared = await tree.isShared(path)
    return isShared ? [] : holds
  }

  #saveMoved(bytes: Uint8Array): Promise<void> {
    return this.#records.save(['moved-ignores', bytes], this.#prepareRulesRecord())
  }

  /**
   * Returns the record of the rules for a save. Every save includes it, so that a damaged one never gets a valid
   * checksum.
   */
  #prepareRulesRecord(): ['last-rules', Uint8Array] {
    const rules = this.#rules ?? this.#storedRules('')
    // Unknown rules are saved as empty ones. The mark is saved with them, so that the loss is not forgotten.
    if (rules === undefined) this.#markAllUnsearched()

    return ['last-rules', Buffer.from(rules ?? '')]
  }

  /** The rules of the last run; undefined if they are unknown. `present` are the current rules. */
  #storedRules(present: string): string | undefined {
    const { state } = this.#records
    if (state === 'damaged') return undefined

    const recorded = Buffer.from(this.#records.get('last-rules') ?? []).toString()
    return state === 'intact' ? recorded : this.#infer(recorded, present)
  }
}

/** The entries for `moved` that hold back a path, one for each path that the updated rules expect it to move to. */
function withFuturePaths({ path, isFolder }: LocalEntry, update: MovedRules): MovedPath[] {
  return update.targetsOf(path, isFolder).map((origin) => ({ path, origin, isFolder }))
}
