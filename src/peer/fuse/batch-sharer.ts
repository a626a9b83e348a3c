// Shares one batch of a mount's changes: decides which files stay on this machine, saves the content of each, and
// commits the rest. committer.ts decides when.
//
// A *local file* stays on this machine, usually because a rule ignores it. A `BatchEntry` (batch.ts) is a copy of a
// changed path's state. The steps of `share` fill in its fields `local`, `isBeside` and `stored`.

import { sentenceOf } from '../../base/errors.ts'
import { eachOf } from '../../base/parallel.ts'
import { databaseOf } from '../../folders/disk/sqlite/journals.ts'
import { isRulesPath } from '../../folders/ignore/protection.ts'
import { type BatchEntry, committable, isReady, lacksContent, take } from './batch.ts'
import { commitBatch } from './batch-commit.ts'
import type { MountCommitterDeps } from './commit-deps.ts'
import { isLogWithPages } from './databases.ts'
import { dropRepeated, isFragment, setFragmentsAside } from './fragments.ts'
import type { Place } from './inode.ts'
import { mountLimits } from './limits.ts'
import type { Unstored } from './protocol.ts'
import type { Rules } from './rules.ts'

/** How a sharer reports the changes that it makes itself. */
interface Recorder {
  /** Journals the changed paths. */
  record: (places: readonly Place[]) => void
  /** Journals the changed paths, and schedules another batch. */
  add: (places: readonly Place[]) => void
}

export class MountBatchSharer {
  /** Set when a batch has found local files that are no longer ignored. They are shared with the next batch. */
  hasUnignored = false
  readonly #deps: MountCommitterDeps
  readonly #recorder: Recorder
  /** The error for each `Content` that could not be stored. It is not tried again until `forgetFailures`. */
  #failures = new WeakMap<object, string>()

  constructor(deps: MountCommitterDeps, recorder: Recorder) {
    this.#deps = deps
    this.#recorder = recorder
  }

  forgetFailures(): void {
    this.#failures = new WeakMap()
  }

  /** Shares one batch. Returns the reason if some changes could not be shared. */
  async share(): Promise<string | undefined> {
    const { overlay, databases, rules, moves } = this.#deps

    // Rename incomplete files ("fragments"), so that they replace nothing. Delete the earlier fragments that a complete
    // file has made redundant. `rules.stranded` lists the local files that no rule ignores, fragments among them.
    await setFragmentsAside(this.#deps, this.#recorder.record)
    await dropRepeated(this.#deps, rules.stranded, this.#recorder.record)

    // Merge the journals of SQLite databases that are no longer in use.
    const databaseFailure = await databases.settle(this.#recorder.record).catch(sentenceOf)

    // Take the batch before reading the rules, so that no file is checked against rules older than itself.
    let batch = [...overlay.changed].filter((place) => isReady(place) && !databases.isHeldBack(place)).map(take)
    const rulesFailure = await rules.read()
    // If the ignore rules cannot be read, share only changes to the rules themselves, which may repair them.
    if (rulesFailure) batch = batch.filter(({ path }) => isRulesPath(path.split('/')))
    else await this.#queueUnignoredFiles()

    // Mark the entries that are due to be written as local files. An entry that was a local file until now has hidden
    // whatever the folder has at its path, so it must go beside that instead of replacing it.
    for (const entry of batch) {
      if (await rules.isLocal(entry)) entry.local = 'due'
      else if (entry.now && this.#hasLocalFileAt(entry.path)) entry.isBeside = true
    }
    await moves.noteBatch(batch)

    // Save each entry's content: in a local file, or in the peer's store.
    const localFailure = await this.#keepLocal(batch.filter((entry) => entry.local))
    const storeFailure = await this.#store(batch.filter((entry) => !entry.local && lacksContent(entry)))

    // Commit the entries whose content was saved. Deleting an ignored path only hides it in this mount.
    const saved = committable(batch)
    await rules.keepDeletions(saved)
    await commitBatch(this.#deps, saved)

    // Local files follow their directory when it moves. Track the new ones, and make the moves that had to wait.
    if (!rulesFailure && saved.length > 0) await moves.follow()

    return rulesFailure ?? storeFailure ?? localFailure ?? databaseFailure
  }

  #hasLocalFileAt(path: string): boolean {
    return Boolean(this.#deps.local.entryAt(path)?.local)
  }

  /**
   * Moves local files whose directory another machine has moved. Then adds the local files that are no longer ignored
   * to the next batch.
   */
  async #queueUnignoredFiles(): Promise<void> {
    const { overlay, rules, moves } = this.#deps
    await moves.follow()

    for (const path of await rules.released()) {
      using holds = new DisposableStack()
      const place = await overlay.hold(path, holds)
      if (!overlay.changed.has(place)) this.#recorder.add([place])
      this.hasUnignored = true
    }
  }

  /** Writes the entries as local files. Returns the reason for the first failure, if any. */
  async #keepLocal(entries: readonly BatchEntry[]): Promise<string | undefined> {
    const { local, rules } = this.#deps
    let why: string | undefined

    await eachOf(entries, mountLimits.localWritesAtOnce, async (entry) => {
      const { path } = entry
      try {
        await local.write(path, entry.now!, entry.content!)
        entry.local = 'written'

        if (isStranded(entry, rules)) rules.stranded.add(path)
      } catch (error) {
        why ??= `'${path}': ${sentenceOf(error)}`
      }
    })

    await local.sync()
    return why
  }

  /** Has the peer store the content of the entries. Returns the reason for the first failure, if any. */
  async #store(entries: readonly BatchEntry[]): Promise<string | undefined> {
    const failures = this.#failures
    const toStore = entries.filter(({ content }) => !failures.has(content!))
    const contents = toStore.map(({ content }): Unstored => (content!.target ? { target: content!.target } : content!))

    const results = toStore.length > 0 ? await this.#deps.peer.store(contents) : []
    for (const [at, result] of results.entries()) {
      const entry = toStore[at]!
      if ('why' in result) failures.set(entry.content!, result.why)
      else entry.stored = result
    }

    const failed = entries.find(lacksContent)
    return failed && `'${failed.path}': ${failures.get(failed.content!)}`
  }
}

/**
 * True for a local file that the user would expect to be shared, and so must be told about: an incomplete file, or an
 * SQLite write-ahead log that may have transactions of a shared database.
 */
function isStranded({ path, content }: BatchEntry, rules: Rules): boolean {
  const isDirectory = false
  const isIgnored = (file: string): boolean => rules.ignores(file, isDirectory)

  const isUnmergedLog = isLogWithPages(path, content!)
  if (isUnmergedLog && !isIgnored(path) && !isIgnored(databaseOf(path)!)) return true

  return isFragment(path)
}
