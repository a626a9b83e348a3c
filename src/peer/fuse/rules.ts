// Decides which changes of a mount stay on this machine, by the same ignore rules as in a shared directory, and finds
// the local files that are no longer ignored. A new rule applies as soon as it is saved.
//
// A "local file" is one that stays on this machine, and a "shared" one is in the folder. A "moved path" is ignored
// although no rule matches it: with the rule `/old/key`, the file `new/key` stays ignored after `old` was renamed to
// `new`. `IgnoreKeeper` maintains the list of moved paths.
//
// In a `BatchEntry`, `now` is the entry after the change (absent for a deletion), `origin` is where a rename took it
// from, and `before` is the folder's version that the change replaces (null if there is none).

import { sentenceOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'
import { IgnoreKeeper, type InferRules, type LocalTree } from '../../folders/ignore/keeper.ts'
import { ignoring, isNeverShared, rulesText } from '../../folders/ignore/left-out.ts'
import type { MovedPath, MovedPaths } from '../../folders/ignore/moved-paths.ts'
import { isNestedPath, nestedFilesIn, orphanedRules, placedRules } from '../../folders/ignore/nested.ts'
import { isRuleFile, parseRules, ruleFileNames } from '../../folders/ignore/patterns.ts'
import { readSyncthingRules, syncthingRulesName } from '../../folders/ignore/syncthing.ts'
import { SystemFiles } from '../../folders/ignore/system-files.ts'
import { originalOf } from '../../folders/map/conflict-names.ts'
import type { BatchEntry } from './batch.ts'
import type { ContentReader } from './content-reader.ts'
import type { MountDatabases } from './databases.ts'
import type { EntryCache } from './entry-cache.ts'
import { loggedByPeer } from './failures.ts'
import { isFragment } from './fragments.ts'
import type { Place } from './inode.ts'
import { mountLimits } from './limits.ts'
import type { LocalFiles } from './local-files.ts'
import { localTreeOf, top } from './local-tree.ts'
import type { Overlay } from './overlay.ts'
import { childOf, nameOf, parentOf } from './paths.ts'
import type { PeerCalls, Pending } from './protocol.ts'
import type { RemovedPaths } from './removed.ts'
import { parseRuleFile, readRuleFile, recordsIn } from './rule-files.ts'

interface RulesDeps {
  peer: PeerCalls
  overlay: Overlay
  entries: EntryCache
  local: LocalFiles
  removed: RemovedPaths
  contents: ContentReader
  databases: MountDatabases
}

/** The path with each conflict copy's name replaced by that of its original. */
const originalPathOf = (path: string): string => path.replace(/[^/]+/g, (name) => originalOf(name) ?? name)

/** An entry's path in the folder, if its name and content are unchanged, so that at most its directory has moved. */
function pathBeforeDirectoryMove({ path, now, origin, stored }: BatchEntry): string | undefined {
  if (!origin || nameOf(origin.path) !== nameOf(path)) return undefined

  // A file's CID is known only once the peer has stored its content. A directory has none.
  const hasKnownContent = now?.type === 'folder' || stored !== undefined
  const isUnchanged = hasKnownContent && origin.cid === stored?.cid
  return isUnchanged ? origin.path : undefined
}

export class Rules {
  /** Local files that are not ignored: incomplete files, unmerged SQLite logs, and files in a read-only mount. */
  readonly stranded = new Set<string>()
  readonly #deps: RulesDeps
  readonly #movedPaths: MovedPaths
  readonly #keeper: IgnoreKeeper
  #isRead = false
  #rulesText = ''
  #matchesRule = ignoring('')
  #systemFiles = new SystemFiles('')
  /** The rules that applied when `released` last scanned the local files. */
  #scannedRulesText: string | undefined

  constructor(deps: RulesDeps, directory: string) {
    this.#deps = deps

    // The keeper stores the rules of the last run. If they lack a checksum, it asks this function whether to trust
    // them. Undefined means that the last rules are unknown.
    const hadLocalFiles = deps.local.mayExist
    const inferLastRules: InferRules = (storedRules, presentRules) => {
      const isNewMount = storedRules === '' && !hadLocalFiles
      return isNewMount || storedRules === presentRules ? storedRules : undefined
    }

    this.#keeper = new IgnoreKeeper(recordsIn(directory), inferLastRules)
    this.#movedPaths = this.#keeper.moved
  }

  /**
   * Loads the ignore rules. If the folder's rules are unreadable, returns the reason, and only rule files may then be
   * shared. Throws if the mount's own rule files are unreadable.
   */
  async read(): Promise<string | undefined> {
    const { peer, overlay, local, entries } = this.#deps

    const ownRules = await this.#ownRules()
    const hasSyncthingRules = (await overlay.find(syncthingRulesName))?.type === 'file'
    const readSyncthing = () => readSyncthingRules((name) => readRuleFile(this.#deps, name), platform.name)
    const syncthing = hasSyncthingRules ? await parseRuleFile(syncthingRulesName, readSyncthing) : undefined

    const sharedRulesOrReason = await peer.rules().catch(sentenceOf)
    if (typeof sharedRulesOrReason === 'string') return sharedRulesOrReason

    const present = [...ownRules, ...sharedRulesOrReason]
    const orphaned = await orphanedRules(this.#keeper.lastRules, present, {
      isHere: async (directory) => local.namesIn(directory).length > 0,
      isShared: async (directory) => Boolean(await entries.lookup(directory)),
    })
    const text = rulesText([...present, ...orphaned], syncthing)

    if (text !== this.#rulesText || !this.#isRead) await this.#keeper.setRules(text, this.#localTree())
    if (this.#keeper.needsSearch) await this.#keeper.search(this.#localTree())
    // Only log failures, so that deletions are shared on a full disk.
    await this.#keeper.save().catch(loggedByPeer(peer, 'store the ignore rules of a mount'))

    this.#isRead = true
    if (text !== this.#rulesText) this.#apply(text)
    return undefined
  }

  /** The rules of the ignore files that were changed in this mount, or exist only here. */
  async #ownRules(): Promise<string[]> {
    const { overlay, local } = this.#deps
    const known = nestedFilesIn(this.#keeper.lastRules).map(({ path }) => path)
    const changed = Array.from(overlay.changed, ({ path }) => path).filter(isRuleFile)

    const all: string[] = []
    for (const path of new Set([...ruleFileNames, ...known, ...changed])) {
      const isChangedOrLocal = overlay.changed.has(overlay.placeAt(path)!) || local.entryAt(path)
      const found = isChangedOrLocal && (await overlay.find(path))
      if (!found || (isNestedPath(path) && found.type === 'folder')) continue

      const rules = await parseRuleFile(path, async () => parseRules(await readRuleFile(this.#deps, path)))
      all.push(placedRules(path, rules))
    }
    return all
  }

  #apply(text: string): void {
    const matchesRule = ignoring(text)
    const systemFiles = new SystemFiles(text)

    this.#rulesText = text
    this.#matchesRule = matchesRule
    this.#systemFiles = systemFiles
  }

  #localTree(): LocalTree {
    const { local, overlay } = this.#deps
    const isSystemFile = (path: string, isFolder: boolean): boolean => this.#systemFiles.has(path, isFolder)
    return localTreeOf({ local, overlay, isShared: this.#isShared, isSystemFile })
  }

  readonly #isShared = async (path: string): Promise<boolean> => {
    const { local, entries } = this.#deps
    // A local directory does not count, because the folder may have the same directory.
    const isLocalFileOrLink = local.entryAt(path)?.local !== undefined

    return !isLocalFileOrLink && Boolean(await entries.lookup(path))
  }

  /** A conflict copy of an ignored file is ignored too, because it may contain the same secrets. */
  readonly ignores = (path: string, isFolder: boolean): boolean =>
    this.#movedPaths.has(path) || this.#movedPaths.has(originalPathOf(path)) || this.matches(path, isFolder)

  /** Like `ignores`, but false for a path that is ignored only because of a move. */
  matches(path: string, isFolder: boolean): boolean {
    const original = originalPathOf(path)
    return this.#matchesRule(path, isFolder) || (original !== path && this.#matchesRule(original, isFolder))
  }

  /**
   * Ensures that the ignored files in a directory stay ignored after it is renamed. Call it before the rename, with the
   * old and new places of the directory's contents.
   */
  async keepIgnored(moves: readonly (readonly [Place, Place])[]): Promise<void> {
    const needsRules = (): boolean => !this.#isRead && this.#deps.local.mayExist
    if (needsRules()) await this.read().catch(loggedByPeer(this.#deps.peer, 'read the ignore rules of a mount'))
    // If reading failed, all local files are searched once the rules can be read.
    if (needsRules()) await this.#keeper.searchLater([top])

    // No move can escape rules that match by name alone.
    if (!this.#movedPaths.mayApply) return

    const escaping: MovedPath[] = []
    const sharedTargets = new Set<string>()
    for (const [source, target] of moves) {
      const isShared = source.before !== null && !this.#deps.local.entryAt(source.path)
      if (isShared) {
        sharedTargets.add(target.path)
        continue
      }

      // The contents of an ignored directory need no entries of their own.
      if (this.ignores(parentOf(source.path), true)) continue

      const movedPath = this.#movedPaths.after(source.path, target.path, source.inode!.type === 'folder')
      if (movedPath) escaping.push(movedPath)
    }

    // A path to which a shared entry moves must not stay ignored because of an earlier move.
    const shouldStay = ({ path }: MovedPath): boolean => !sharedTargets.has(path)
    await this.#movedPaths.update(escaping, shouldStay)
  }

  /**
   * Keeps local files ignored while they wait to follow a directory that was moved in the folder. For example,
   * `old/key` is about to move to `new/key`, and the rule already says `/new/key`.
   */
  async keepLeftBehind(targetsByPath: ReadonlyMap<string, string>): Promise<void> {
    const added: MovedPath[] = []
    for (const [path, target] of targetsByPath) {
      const isFolder = this.#deps.local.entryAt(path)?.type === 'folder'
      const movedPath = { path, origin: target, isFolder }
      const isIgnored = this.ignores(path, isFolder) || this.matches(target, isFolder)
      if (isIgnored && !this.#movedPaths.includes(movedPath)) added.push(movedPath)
    }

    await this.#movedPaths.update(added)
  }

  /** Undoes `keepLeftBehind` for paths whose entries are gone, so that shared files can use them. */
  async releaseVacated(paths: ReadonlySet<string>): Promise<void> {
    const shouldStay = ({ path }: MovedPath): boolean => !paths.has(path)
    await this.#movedPaths.update([], shouldStay)
  }

  /** True if a changed entry must stay on this machine. */
  async isLocal(entry: BatchEntry): Promise<boolean> {
    const { path, now, origin, content } = entry
    if (!now) return false
    if (isNeverShared(path)) return true

    const isFolder = now.type === 'folder'
    // A new entry may be a moved path that no search has seen yet. `screen` then adds it to the list.
    if (!origin) await this.#keeper.screen([{ path, isFolder }], { isShared: this.#isShared })

    // An ignored entry that is already in the folder stays shared if it only moves with its directory.
    const oldPath = pathBeforeDirectoryMove(entry)
    const movesWithDirectory = oldPath !== undefined
    if (this.ignores(path, isFolder)) {
      const wasSharedThoughIgnored = movesWithDirectory && this.ignores(oldPath, isFolder)
      return !wasSharedThoughIgnored
    }

    // A system file is shared only if the folder has it already, at this path or at the one before the move.
    if (this.#systemFiles.has(path, isFolder)) {
      const wasSharedSystemFile = movesWithDirectory && this.#systemFiles.has(oldPath, isFolder)
      if (!wasSharedSystemFile) return !(await this.#deps.entries.lookup(path))
    }

    // Of the rest, only incomplete files and the journals of SQLite databases stay local.
    if (now.type !== 'file' || movesWithDirectory) return false
    return isFragment(path) || (await this.#deps.databases.isJournal(path, content!))
  }

  /**
   * Stops deletions of ignored paths from being shared: the folder keeps the entry, and only this mount hides it. A
   * deletion is still shared if it is the old path of a shared rename.
   */
  async keepDeletions(batch: readonly BatchEntry[]): Promise<void> {
    const { entries, removed } = this.#deps
    const renamedFrom = new Set<string>()
    for (const { origin, local } of batch) {
      if (origin && !local) renamedFrom.add(origin.path)
    }

    const deletions = batch.filter(
      ({ path, now }) => !now && !renamedFrom.has(path) && this.#ignoresAsFileOrFolder(path),
    )
    const hiddenOnly: BatchEntry[] = []
    for (const deletion of deletions) {
      const shared = await entries.lookup(deletion.path)
      if (shared && this.ignores(deletion.path, shared.type === 'folder')) hiddenOnly.push(deletion)
    }

    if (hiddenOnly.length > 0) await removed.update(hiddenOnly.map(({ path }) => path))
    // Without a base version, these are no longer deletions of the folder's entries.
    for (const deletion of hiddenOnly) {
      deletion.place.before = null
      deletion.before = null
    }
  }

  readonly #ignoresAsFileOrFolder = (path: string): boolean => this.ignores(path, true) || this.ignores(path, false)

  /** Makes the next call of `released` scan the local files even if the rules are unchanged. */
  forgetWalk(): void {
    this.#scannedRulesText = undefined
  }

  /**
   * Returns the local paths that are no longer ignored and should be shared. It also refills `stranded`, and undoes
   * `keepDeletions` for paths that are no longer ignored. Does nothing unless the rules have changed.
   */
  async released(): Promise<string[]> {
    const { local, removed, overlay } = this.#deps
    if (this.#scannedRulesText === this.#rulesText) return []

    // Keep hiding only the deleted paths that are still ignored. If others reappear, cached lookups are outdated.
    const hasReappeared = await removed.update([], this.#ignoresAsFileOrFolder)
    if (hasReappeared) overlay.noteCommit()

    // A "frozen" entry is read-only, so a local file there cannot be shared.
    const isMountFrozen = local.mayExist && (await overlay.find(top))?.isFrozen

    const found: string[] = []
    // The loop also visits the directories that it appends.
    const directories = [top]
    this.stranded.clear()
    for (const directory of directories) {
      for (const name of local.namesIn(directory)) {
        const path = childOf(directory, name)
        const isFolder = local.entryAt(path)?.type === 'folder'
        if (this.ignores(path, isFolder) || this.#systemFiles.has(path, isFolder)) continue

        if (isFolder && local.namesIn(path).length > 0) directories.push(path)
        else if (isFragment(path) || isMountFrozen || (await overlay.find(path))?.isFrozen) this.stranded.add(path)
        else found.push(path)
      }
    }

    this.#scannedRulesText = this.#rulesText
    return found
  }

  /**
   * The first few local paths that the user may expect to be shared: the `stranded` ones, and as `heldBack` those that
   * are ignored only because of a move. Undefined if the mount has no local files.
   */
  get report(): Pending['local'] {
    const { local } = this.#deps
    for (const path of this.stranded) {
      if (!local.entryAt(path)) this.stranded.delete(path)
    }
    if (!local.mayExist) return undefined

    const stranded = this.stranded.values().take(mountLimits.pathsNamed).toArray()
    const isHeldBack = (path: string) => this.#isRead && !this.matches(path, true) && local.entryAt(path)
    const heldBack = this.#movedPaths.paths.filter(isHeldBack).take(mountLimits.pathsNamed).toArray()

    return heldBack.length > 0 ? { stranded, heldBack } : { stranded }
  }
}
