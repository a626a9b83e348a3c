// Decides which changes of a mount stay on this machine, by the same ignore rules as in a shared directory, and finds
// the local files that are no longer ignored. A new rule applies as soon as it is saved.
//
// "Local files" stay on this machine. A "moved path" is ignored although no rule matches it, because a rule matched it
// before its directory was moved. The `IgnoreKeeper` maintains their list.

import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'
import { limits } from '../../core/limits.ts'
import { IgnoreKeeper, type LocalTree } from '../../folders/ignore/keeper.ts'
import { ignoring, isNeverShared, rulesText } from '../../folders/ignore/left-out.ts'
import type { MovedPath, MovedPaths } from '../../folders/ignore/moved-paths.ts'
import type { MovedRules } from '../../folders/ignore/moved-rules.ts'
import { parseRules, ruleFileNames } from '../../folders/ignore/patterns.ts'
import type { RecordStorage } from '../../folders/ignore/records.ts'
import { readSyncthingRules, syncthingRulesName } from '../../folders/ignore/syncthing.ts'
import { SystemFiles } from '../../folders/ignore/system-files.ts'
import { originalOf } from '../../folders/map/conflict-names.ts'
import { withAncestors } from '../../folders/map/moved-directories.ts'
import type { BatchEntry } from './batch.ts'
import type { ContentReader } from './content-reader.ts'
import type { MountDatabases } from './databases.ts'
import type { EntryCache } from './entry-cache.ts'
import { loggedByPeer } from './failures.ts'
import { isFragment } from './fragments.ts'
import type { Place } from './inode.ts'
import { mountLimits } from './limits.ts'
import type { LocalFiles } from './local-files.ts'
import type { Overlay } from './overlay.ts'
import { childOf, nameOf, parentOf } from './paths.ts'
import type { PeerCalls, Pending } from './protocol.ts'
import type { RemovedPaths } from './removed.ts'
import { replaceFile } from './replace-file.ts'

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

  const hasKnownContent = now?.type === 'folder' || stored !== undefined
  return hasKnownContent && origin.cid === stored?.cid ? origin.path : undefined
}

function recordsIn(directory: string): RecordStorage {
  return {
    read(name) {
      try {
        return readFileSync(join(directory, name))
      } catch (error) {
        // An unreadable record counts as damaged.
        return codeOf(error) === 'ENOENT' ? undefined : new Uint8Array()
      }
    },
    async write(records) {
      for (const [name, bytes] of records) await replaceFile(join(directory, name), bytes)
    },
  }
}

export class Rules {
  /** Local files that are not ignored: incomplete files, unmerged SQLite logs, and files in a read-only mount. */
  readonly stranded = new Set<string>()
  readonly #deps: RulesDeps
  readonly #movedPaths: MovedPaths
  readonly #keeper: IgnoreKeeper
  #isRead = false
  #rulesText = ''
  #ignores = ignoring('')
  #systemFiles = new SystemFiles('')
  /** The rules that applied when `released` last scanned the local files. */
  #scannedRulesText: string | undefined

  constructor(deps: RulesDeps, directory: string) {
    this.#deps = deps

    const hadLocalFiles = deps.local.mayExist
    // A record without a checksum is trusted only if the mount is new, or the rules have not changed.
    this.#keeper = new IgnoreKeeper(recordsIn(directory), (recorded, present) => {
      const isNew = recorded === '' && !hadLocalFiles
      return isNew || recorded === present ? recorded : undefined
    })
    this.#movedPaths = this.#keeper.moved
  }

  /**
   * Loads the ignore rules. If the folder's rules are unreadable, returns the reason, and only rule files may then be
   * shared. Throws if the mount's own rule files are unreadable.
   */
  async read(): Promise<string | undefined> {
    const { peer, overlay, local } = this.#deps

    const ownRules: string[] = []
    for (const name of ruleFileNames) {
      const isHere = overlay.changed.has(overlay.placeAt(name)!) || local.entryAt(name)
      if (isHere && (await overlay.find(name)))
        ownRules.push(await this.#parse(name, async () => parseRules(await this.#bytesOf(name))))
    }

    const hasSyncthingRules = (await overlay.find(syncthingRulesName))?.type === 'file'
    const readSyncthing = () => readSyncthingRules((name) => this.#bytesOf(name), platform.name)
    const syncthing = hasSyncthingRules ? await this.#parse(syncthingRulesName, readSyncthing) : undefined

    // A string is the reason for a failure.
    const shared = await peer.rules().catch(sentenceOf)
    if (typeof shared === 'string') return shared

    const text = rulesText([...ownRules, ...shared], syncthing)

    if (text !== this.#rulesText || !this.#isRead) await this.#keeper.setRules(text, this.#localTree())
    if (this.#keeper.needsSearch) await this.#keeper.search(this.#localTree())
    // Only log failures, so that deletions are shared on a full disk.
    await this.#keeper.save().catch(loggedByPeer(peer, 'store the ignore rules of a mount'))

    this.#isRead = true
    if (text !== this.#rulesText) this.#apply(text)
    return undefined
  }

  #apply(text: string): void {
    const ignores = ignoring(text)
    const systemFiles = new SystemFiles(text)

    this.#rulesText = text
    this.#ignores = ignores
    this.#systemFiles = systemFiles
  }

  /** The local files, and those that are staged now. */
  #localTree(): LocalTree {
    const { local, overlay } = this.#deps
    const written = [...overlay.changed].filter(({ inode }) => inode).map(({ path }) => path)
    const staged = Map.groupBy(withAncestors(written), parentOf)

    const list: LocalTree['list'] = async (directory) => {
      const paths = new Set(staged.get(directory))
      for (const name of local.namesIn(directory)) paths.add(childOf(directory, name))
      return Array.from(paths, (path) => ({
        path,
        isFolder: staged.has(path) || (overlay.placeAt(path)?.inode ?? local.entryAt(path))?.type === 'folder',
      }))
    }

    return { list, isShared: this.#isShared, suspects: async (rules) => (this.#hasEscaped(rules) ? [''] : []) }
  }

  /** True if a file has stayed on this machine that the rules match only in another directory. */
  #hasEscaped(rules: MovedRules, directory = ''): boolean {
    const { local } = this.#deps

    return local.namesIn(directory).some((name) => {
      const path = childOf(directory, name)
      const isFolder = local.entryAt(path)?.type === 'folder'
      if (this.#systemFiles.has(path, isFolder) || isFragment(path)) return false

      if (isFolder) return !rules.skips(path) && this.#hasEscaped(rules, path)
      return rules.targetsOf(path, false).length > 0
    })
  }

  readonly #isShared = async (path: string): Promise<boolean> => {
    const { local, entries } = this.#deps

    return !local.entryAt(path)?.local && Boolean(await entries.lookup(path))
  }

  /** A conflict copy of an ignored file is ignored too, because it may contain the same secrets. */
  readonly ignores = (path: string, isFolder: boolean): boolean =>
    this.#movedPaths.has(path) || this.#movedPaths.has(originalPathOf(path)) || this.matches(path, isFolder)

  /** Like `ignores`, but false for a path that is ignored only because of a move. */
  matches(path: string, isFolder: boolean): boolean {
    const original = originalPathOf(path)
    return this.#ignores(path, isFolder) || (original !== path && this.#ignores(original, isFolder))
  }

  /**
   * Ensures that the ignored files in a directory stay ignored after it is renamed. Call it before the rename, with the
   * old and new places of the directory's contents.
   */
  async keepIgnored(moves: readonly (readonly [Place, Place])[]): Promise<void> {
    if (!this.#isRead && this.#deps.local.mayExist)
      await this.read().catch(loggedByPeer(this.#deps.peer, 'read the ignore rules of a mount'))
    // If the rules are still unknown, all local files are searched once they can be read.
    if (!this.#isRead && this.#deps.local.mayExist) await this.#keeper.searchLater([''])
    if (!this.#movedPaths.mayApply) return

    const escaping: MovedPath[] = []
    const sharedTargets = new Set<string>()
    for (const [{ path, before, inode }, target] of moves) {
      const isShared = before !== null && !this.#deps.local.entryAt(path)
      if (isShared) {
        sharedTargets.add(target.path)
      } else if (!this.ignores(parentOf(path), true)) {
        const movedPath = this.#movedPaths.after(path, target.path, inode!.type === 'folder')
        if (movedPath) escaping.push(movedPath)
      }
    }

    // A path to which a shared entry moves must not stay ignored because of an earlier move.
    await this.#movedPaths.update(escaping, ({ path }) => !sharedTargets.has(path))
  }

  /** Keeps local entries that have yet to move ignored, even if their rules match only their targets. */
  async keepLeftBehind(targets: ReadonlyMap<string, string>): Promise<void> {
    const added = [...targets]
      .map(([path, origin]) => ({ path, origin, isFolder: this.#deps.local.entryAt(path)?.type === 'folder' }))
      .filter(({ path, origin, isFolder }) => this.ignores(path, isFolder) || this.matches(origin, isFolder))
    await this.#movedPaths.update(added.filter((entry) => !this.#movedPaths.includes(entry)))
  }

  /** Undoes `keepLeftBehind` for paths whose entries are gone, so that shared files can use them. */
  async releaseVacated(paths: ReadonlySet<string>): Promise<void> {
    await this.#movedPaths.update([], ({ path }) => !paths.has(path))
  }

  /** True if a changed entry must stay on this machine. */
  async isLocal(entry: BatchEntry): Promise<boolean> {
    const { path, now, origin, content } = entry
    if (!now) return false
    if (isNeverShared(path)) return true

    const isFolder = now.type === 'folder'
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

    const deletions = batch.filter(({ path, now }) => !now && !renamedFrom.has(path) && this.#mayIgnore(path))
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

  readonly #mayIgnore = (path: string): boolean => this.ignores(path, true) || this.ignores(path, false)

  /** Makes the next call of `released` scan the local files even if the rules are unchanged. */
  forgetWalk(): void {
    this.#scannedRulesText = undefined
  }

  /** Returns the local paths that are no longer ignored and should be shared. Scans only if the rules have changed. */
  async released(): Promise<string[]> {
    const { local, removed, overlay } = this.#deps
    if (this.#scannedRulesText === this.#rulesText) return []

    if (await removed.update([], this.#mayIgnore)) overlay.noteCommit()
    const isFrozen = local.mayExist && (await overlay.find(''))?.isFrozen

    const found: string[] = []
    const directories = ['']
    this.stranded.clear()
    for (const directory of directories) {
      for (const name of local.namesIn(directory)) {
        const path = childOf(directory, name)
        const isFolder = local.entryAt(path)?.type === 'folder'
        if (this.ignores(path, isFolder) || this.#systemFiles.has(path, isFolder)) continue

        if (isFolder && local.namesIn(path).length > 0) directories.push(path)
        else if (isFragment(path) || isFrozen || (await overlay.find(path))?.isFrozen) this.stranded.add(path)
        else found.push(path)
      }
    }

    this.#scannedRulesText = this.#rulesText
    return found
  }

  /** The value of `Pending.local`. */
  get report(): Pending['local'] {
    const { local } = this.#deps
    for (const path of this.stranded) {
      if (!local.entryAt(path)) this.stranded.delete(path)
    }
    if (!local.mayExist) return undefined

    const stranded = this.stranded.values().take(mountLimits.pathsNamed).toArray()
    const unmatched = this.#movedPaths.paths.filter(
      (path) => this.#isRead && !this.matches(path, true) && local.entryAt(path),
    )
    const heldBack = unmatched.take(mountLimits.pathsNamed).toArray()

    return heldBack.length > 0 ? { stranded, heldBack } : { stranded }
  }

  async #parse<T>(name: string, parse: () => Promise<T>): Promise<T> {
    return await parse().catch((error: unknown) => {
      throw new Error(`the rules in '${name}' cannot be read: ${sentenceOf(error)}`)
    })
  }

  async #bytesOf(name: string): Promise<Uint8Array> {
    const path = posix.normalize(name)
    const isOutside = path.startsWith('/') || path.startsWith('../')
    if (isOutside) throw new Error(`'${name}' is outside the mount`)

    using holds = new DisposableStack()
    const { inode } = await this.#deps.overlay.hold(path, holds)
    if (inode?.type !== 'file') throw new Error(`'${name}' is not a file`)
    if (inode.content.sizeBytes > limits.folderRulesBytesMax) throw new Error(`'${name}' is too large`)

    return await this.#deps.contents.bytes(inode.content)
  }
}
