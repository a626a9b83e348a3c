// Shares the changes of a mount. Once writing pauses, the peer stores the closed files and commits them as one change.
// Files that a rule excludes become local files instead. A failed file stays staged for a retry, and does not block the
// other files.
//
// A `Place` is a path that is open or changed here. Its bytes are "staged": saved in the peer's home directory until
// they are in the folder. "Local files" stay on this machine. Each round (`#run`) takes a batch of places, sets aside
// what is ignored, has the peer store the rest, and commits it.
//
// A `BatchEntry` (batch.ts) is a copy of a place's state: `before` is the tag (the ID) of the folder's version that it
// replaces, and `now` has its new attributes, or is undefined for a deletion. A round fills in its other fields.

import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { eachOf } from '../../base/parallel.ts'
import { Turns } from '../../base/turns.ts'
import { databaseOf } from '../../folders/disk/sqlite/journals.ts'
import { isRulesPath } from '../../folders/ignore/protection.ts'
import { type BatchEntry, changesOf, committable, isReady, lacksContent, take } from './batch.ts'
import type { ContentReader } from './content-reader.ts'
import { isLogWithPages, type MountDatabases } from './databases.ts'
import { rebased } from './extents.ts'
import { loggedByPeer } from './failures.ts'
import { dropRepeated, isFragment, setFragmentsAside } from './fragments.ts'
import { contentOf, isBeingWritten, type Place } from './inode.ts'
import { type MountJournal, sourcesOf } from './journal.ts'
import { mountLimits } from './limits.ts'
import type { LocalFiles } from './local-files.ts'
import type { LocalMoves } from './local-moves.ts'
import type { Overlay } from './overlay.ts'
import type { PeerCalls, Pending, Unstored } from './protocol.ts'
import type { RemovedPaths } from './removed.ts'
import type { Rules } from './rules.ts'

export interface MountCommitterDeps {
  peer: PeerCalls
  clock: Clock
  overlay: Overlay
  journal: MountJournal
  local: LocalFiles
  removed: RemovedPaths
  contents: ContentReader
  databases: MountDatabases
  rules: Rules
  moves: LocalMoves
}

export class MountCommitter {
  readonly #deps: MountCommitterDeps
  readonly #turns = new Turns()
  /** The error for each `Content` that could not be stored. It is not tried again until `flush` clears this map. */
  #failures = new WeakMap<object, string>()
  /** Why the last round could not share everything. */
  #failureReason: string | undefined
  #retryMs = 0
  #cancelRetry: (() => void) | undefined
  /** The times of the first and last change since the last batch began. */
  #changeTimes: { firstMs: number; lastMs: number } | undefined
  #reportedPathCount = 0
  /** The last round has found local files that are no longer ignored. */
  #hasReleased = false

  constructor(deps: MountCommitterDeps) {
    this.#deps = deps
  }

  get pending(): Pending {
    const places = [...this.#deps.overlay.changed]
    const openCount = places.filter(isOpen).length
    const local = this.#deps.rules.report

    return { paths: places.length, open: openCount, why: this.#failureReason, ...(local && { local }) }
  }

  /** Journals the paths that one operation has changed, and schedules their commit. */
  add(places: readonly Place[]): void {
    this.#recordChanges(places)
    this.schedule()
  }

  readonly #recordChanges = (places: readonly Place[]): void => {
    for (const place of places) {
      place.changes++
      this.#deps.overlay.settle(place)
    }
    this.#deps.journal.append(places)
  }

  schedule(): void {
    const nowMs = this.#deps.clock.monotonicMs()
    if (this.#reportedPathCount === 0) this.#report()

    if (this.#changeTimes) this.#changeTimes.lastMs = nowMs
    else {
      this.#changeTimes = { firstMs: nowMs, lastMs: nowMs }
      this.#runWhenDue(this.#changeTimes)
    }
  }

  /**
   * Waits for a flush if too many paths are unshared, to slow down a program that makes changes faster than they are
   * shared. Does not wait if the last attempt to share failed.
   */
  async admit(): Promise<void> {
    if (this.#deps.overlay.changed.size >= mountLimits.changedPathsMax && !this.#failureReason) await this.flush()
  }

  /** Shares the changes of all closed files now, retrying earlier failures. Returns what is pending. Never throws. */
  flush(): Promise<Pending> {
    this.#failures = new WeakMap()
    return this.#turns.run(async () => {
      await this.#run()
      // The first round may have staged local files that are no longer ignored. Share those too.
      if (this.#hasReleased) await this.#run()
      return this.pending
    })
  }

  #runWhenDue(changeTimes: { firstMs: number; lastMs: number }): void {
    const { clock } = this.#deps
    const leftMs = (): number => {
      const dueMs = Math.min(changeTimes.lastMs + mountLimits.quietMs, changeTimes.firstMs + mountLimits.delayMaxMs)
      return dueMs - clock.monotonicMs()
    }
    const check = async (): Promise<void> => {
      if (changeTimes !== this.#changeTimes) return

      if (leftMs() > 0) this.#runWhenDue(changeTimes)
      else await this.#run()
    }

    clock.timer(Math.max(1, Math.ceil(leftMs())), () => void this.#turns.run(check))
  }

  async #run(): Promise<void> {
    const { overlay, journal, local, removed } = this.#deps
    this.#changeTimes = undefined
    this.#hasReleased = false

    try {
      const hasWork = overlay.changed.size > 0 || local.mayExist || !removed.isEmpty
      const why = hasWork ? await this.#share() : undefined
      await journal.compact()
      this.#failureReason = why
    } catch (error) {
      this.#failureReason = sentenceOf(error)
    }

    this.#report()
    this.#scheduleRetry()
  }

  /** Retries with exponential backoff while something is left to share. */
  #scheduleRetry(): void {
    if (!this.#hasRetry) {
      this.#retryMs = 0
      return
    }
    if (this.#cancelRetry) return

    const backoffMs = this.#retryMs === 0 ? mountLimits.delayMaxMs : 2 * this.#retryMs
    this.#retryMs = Math.min(backoffMs, mountLimits.retryMaxMs)
    this.#cancelRetry = this.#deps.clock.timer(this.#retryMs, () => {
      this.#cancelRetry = undefined
      if (this.#hasRetry) void this.flush()
    })
  }

  get #hasRetry(): boolean {
    return this.#failureReason !== undefined || this.#deps.moves.isWaiting
  }

  /** Shares one batch. Returns the reason if some changes could not be shared. */
  async #share(): Promise<string | undefined> {
    const { overlay, databases, rules, local, moves } = this.#deps

    // Rename incomplete files ("fragments"), so that they replace nothing. Delete the earlier fragments that a complete
    // file has made redundant. `rules.stranded` lists the local files that no rule ignores, fragments among them.
    await setFragmentsAside(this.#deps, this.#recordChanges)
    await dropRepeated(this.#deps, rules.stranded, this.#recordChanges)

    // Merge the journals of SQLite databases that are no longer in use.
    const databaseFailure = await databases.settle(this.#recordChanges).catch(sentenceOf)

    // Take the batch before reading the rules, so that no file is checked against rules older than itself.
    let batch = [...overlay.changed].filter((place) => isReady(place) && !databases.isHeldBack(place)).map(take)
    const rulesFailure = await rules.read()
    // If the ignore rules cannot be read, share only changes to the rules themselves, which may repair them.
    if (rulesFailure) batch = batch.filter(({ path }) => isRulesPath(path.split('/')))
    else await this.#releaseLocalFiles()

    // Mark the entries that are due to be written as local files. An entry that was a local file until now has hidden
    // whatever the folder has at its path, so it must go beside that instead of replacing it.
    for (const entry of batch) {
      if (await rules.isLocal(entry)) entry.local = 'due'
      else if (entry.now && local.entryAt(entry.path)?.local) entry.isBeside = true
    }
    await moves.noteBatch(batch)

    // Save each entry's content: in a local file, or in the peer's store.
    const localFailure = await this.#keepLocal(batch.filter((entry) => entry.local))
    const storeFailure = await this.#store(batch.filter((entry) => !entry.local && lacksContent(entry)))

    // Commit the entries whose content was saved. Deleting an ignored path only hides it in this mount.
    batch = committable(batch)
    await rules.keepDeletions(batch)
    await this.#commit(batch)

    // Local files follow their directory when it moves. Track the new ones, and make the moves that had to wait.
    if (!rulesFailure && batch.length > 0) await moves.follow()

    return rulesFailure ?? storeFailure ?? localFailure ?? databaseFailure
  }

  /**
   * Moves local files whose directory another machine has moved. Then adds the local files that are no longer ignored
   * to the next batch.
   */
  async #releaseLocalFiles(): Promise<void> {
    const { overlay, rules, moves } = this.#deps
    await moves.follow()

    for (const path of await rules.released()) {
      using holds = new DisposableStack()
      const place = await overlay.hold(path, holds)
      if (!overlay.changed.has(place)) this.add([place])
      this.#hasReleased = true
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

  /** Removes the local files at paths that the batch has deleted or shared. */
  async #removeLocal(batch: readonly BatchEntry[]): Promise<void> {
    const { local, rules, journal } = this.#deps
    const gone = batch.filter((entry) => !entry.local && local.entryAt(entry.path)).map(({ path }) => path)
    if (gone.length === 0) return

    // Sync the journal first: once a renamed local file is removed, its bytes may exist only in a staged file.
    await journal.sync().catch(loggedByPeer(this.#deps.peer, 'write the journal of a mount'))

    for (const path of gone.sort().reverse()) await local.remove(path, (directory) => rules.ignores(directory, true))
    await local.sync()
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

  async #commit(batch: readonly BatchEntry[]): Promise<void> {
    const { peer, overlay, journal, clock } = this.#deps
    const shared = batch.filter(changesFolder)

    if (shared.length > 0) {
      // Record what is being sent, so that the next process can tell whether the commit succeeded.
      for (const { place, stored } of shared) place.sent = stored?.cid
      journal.append(shared.filter(({ stored }) => stored).map(({ place }) => place))
      // Commit even if this sync fails. At worst, a power cut then loses `sent` and causes a needless conflict copy.
      await journal.sync({ ifDurable: true }).catch(loggedByPeer(peer, 'write the journal of a mount'))

      // Until the commit ends, the overlay must take the folder's changes for this mount's own, not another machine's.
      overlay.ownUntilMs = Number.POSITIVE_INFINITY
      const tags = await peer.commit(changesOf(shared)).finally(() => {
        overlay.ownUntilMs = Math.ceil(clock.nowMs())
      })

      // Discard the cached lookups, which predate the commit.
      overlay.noteCommit()
      for (const [at, entry] of shared.entries()) adopt(entry, tags[at] ?? null)
    }

    await this.#removeLocal(batch)

    // A local file has no version in the folder. Entries that were not shared make cached lookups outdated too.
    for (const { inode } of batch.filter(({ local }) => local)) inode!.origin = undefined
    if (shared.length < batch.length) overlay.noteCommit()

    // Changes that programs have made since the batch was taken remain to be shared.
    for (const { place, changes } of batch) {
      place.changes -= changes
      overlay.settle(place)
    }
  }

  #report(): void {
    const { pending } = this
    this.#reportedPathCount = pending.paths
    // This fails only if the peer is gone, which ends this process too.
    this.#deps.peer.report(pending).catch(() => {})
  }
}

/** True if a program has yet to close the file. A database with journals (`isPinned`) is open while it has a writer. */
function isOpen({ inode, isPinned }: Place): boolean {
  return isPinned ? Boolean(inode?.writers) : isBeingWritten(inode)
}

/** False for a local file, and for the deletion of a path that the folder never had. */
function changesFolder({ before, now, local }: BatchEntry): boolean {
  if (local) return false
  return before !== null || now !== undefined
}

/**
 * True for a local file that the user would expect to be shared, and so must be told about: an incomplete file, or an
 * SQLite write-ahead log that may have transactions of a shared database.
 */
function isStranded({ path, content }: BatchEntry, rules: Rules): boolean {
  const isUnmergedLog = isLogWithPages(path, content!)
  if (isUnmergedLog && !rules.ignores(path, false) && !rules.ignores(databaseOf(path)!, false)) return true

  return isFragment(path)
}

/** After a commit, makes the committed version the base of the entry's `Place` and inode. */
function adopt({ place, path, inode, content, stored }: BatchEntry, tag: string | null): void {
  place.before = tag
  place.sent = undefined

  if (!inode || tag === null) return
  inode.origin = { path, tag, cid: stored?.cid }

  if (!content || !stored) return

  // From now on, read the committed bytes from the folder instead of the staged files. A program may have written since
  // the batch was taken, so the inode can have up to three different contents that use those bytes.
  const sources = sourcesOf([content])
  const inodeContents = new Set([inode.content, inode.saved!, inode.closed!])
  for (const version of inodeContents) version.extents = rebased(version.extents, sources, stored.cid)

  // Update the committed content in place, since the inode may still refer to this object.
  Object.assign(content, { stored, extents: contentOf(stored).extents })
}
