// Prepares the directories that files are about to be written into: it makes missing ones, unlocks read-only ones, and
// never follows a symbolic link.
//
// Many downloads need the same directories at once, so there is one request for each directory, which they share. A
// request for a missing directory first requests its parent. The index, which records the last known state of each path
// on disk, gets an entry for each directory that is created.

import type { Clock } from '../../../base/clock.ts'
import { useFallback } from '../../../base/failures.ts'
import type { Turns } from '../../../base/turns.ts'
import { FilesError } from '../../../content/files/errors.ts'
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import { FoldersError } from '../../errors.ts'
import type { FolderState } from '../../types.ts'
import { itemOf } from '../decide.ts'
import { type Inspected, isInaccessible } from '../fs/inspected.ts'
import type { Inspector } from '../fs/inspector.ts'
import { isDeep } from '../fs/path-checker.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import { type FileIndex, type IndexChange, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Leftovers } from '../moves/remote/leftovers.ts'
import { nameTaken } from './admission.ts'
import { queueLeftoverParents, renameToNewCase } from './leftover-parents.ts'
import type { ReadOnlyDirectories } from './read-only.ts'

interface ParentsDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  inspector: Inspector
  readOnly: ReadOnlyDirectories
  leftovers: Pick<Leftovers, 'making'>
  state: Pick<FolderState, 'locateDirectories'>
  turns: Turns
  clock: Clock
}

interface CreatedDirectory {
  path: string
  stat: FileStat
}

/**
 * The nested directories that wait for their parents. Suppose that `a`, `a/b` and `a/b/c` are needed at once, far down
 * in a tree. Then `a/b` waits for `a`, and `a/b/c` for `a/b`. Once `a` is created, the other two are created straight
 * away, and their own requests have nothing left to do.
 */
interface Chains {
  /** For a directory that is being prepared, a subdirectory that waits for it. Only deep ones (`isDeep`) are listed. */
  waitingChildOf: Map<string, string>
  /** The waiting directories that have already been created together with an ancestor. */
  madeAhead: Set<string>
}

export class Parents {
  readonly #deps: ParentsDeps
  /** The results of the calls of `need` since `#recentSinceMs`, by directory. */
  readonly #recentRequests = new Map<string, Promise<void>>()
  #recentSinceMs = Number.NEGATIVE_INFINITY
  /** Directories that are being inspected or created. */
  readonly #inProgress = new Map<string, Promise<void>>()
  readonly #chains: Chains = { waitingChildOf: new Map(), madeAhead: new Set() }

  constructor(deps: ParentsDeps) {
    this.#deps = deps
  }

  /**
   * Creates a directory and its parents, and makes it writable. Refuses symbolic links, which could lead out of the
   * folder.
   */
  need(folder: string): Promise<void> {
    this.#expireRecentRequests()
    return this.#recentRequests.get(folder) ?? this.#inProgress.get(folder) ?? this.#beginRequest(folder)
  }

  /** A result is reused for at most `parentReadyMs`, since the user may change the directory at any time. */
  #expireRecentRequests(): void {
    const { clock } = this.#deps
    if (clock.monotonicMs() - this.#recentSinceMs <= diskLimits.parentReadyMs) return

    this.#recentRequests.clear()
    this.#recentSinceMs = clock.monotonicMs()
  }

  /** Runs `#make` for a directory, and registers the request so that other calls of `need` can share it. */
  #beginRequest(folder: string): Promise<void> {
    const { leftovers } = this.#deps

    // If the parent is being created, wait until that has succeeded or failed. Otherwise each directory in a new chain
    // would inspect all its missing ancestors.
    const parentRequest = this.#inProgress.get(parentOf(folder))
    const make = (): Promise<void> => this.#makeUnlessMadeAhead(folder)
    const attempt = parentRequest ? parentRequest.then(make, make) : make()
    const request = attempt.finally(() => {
      this.#inProgress.delete(folder)
      leftovers.making.delete(folder)
    })

    // Until the request ends, a scan must not take the new directory for one that the user has made.
    leftovers.making.add(folder)
    if (parentRequest && isDeep(folder)) this.#chains.waitingChildOf.set(parentOf(folder), folder)
    this.#recentRequests.set(folder, request)
    this.#inProgress.set(folder, request)
    return request
  }

  /** The directory's turn has come, so it stops waiting for its parent. `#makeChainIn` may have created it already. */
  async #makeUnlessMadeAhead(folder: string): Promise<void> {
    const { waitingChildOf, madeAhead } = this.#chains
    waitingChildOf.delete(parentOf(folder))

    if (madeAhead.has(folder)) madeAhead.delete(folder)
    else await this.#make(folder, { isRetry: false })
  }

  /** Unlocks the directory if it exists. Otherwise prepares its parent, and then creates and indexes it. */
  async #make(folder: string, { isRetry }: { isRetry: boolean }): Promise<void> {
    const { files, root, inspector, readOnly } = this.#deps
    if (folder === '') return

    const [inspected] = await inspector.at([folder])
    if (!inspected) return
    if (isInaccessible(inspected)) throw new FoldersError('FOLDER_PAUSED', inspected.why)

    if (inspected.diskStat?.kind === 'folder') return await readOnly.unlock(folder, inspected.diskStat)
    if (inspected.diskStat)
      throw new FilesError('TARGET_EXISTS', `'${folder}' should be a directory, but is not one on this machine`)

    // This recurses upward until it reaches a directory that exists.
    await this.need(parentOf(folder))
    if (inspected.isTaken) {
      // The disk has a name that it treats as equal, such as `Photos` for `photos`.
      await renameToNewCase(this.#deps, folder)
    } else {
      const isCreated = await files.makeFolder(root.at(folder))
      if (!isCreated) {
        // The path was taken meanwhile, perhaps by a symbolic link or another spelling of the name.
        if (isRetry) throw nameTaken(folder)
        return await this.#make(folder, { isRetry: true })
      }
    }

    await this.#completeAndIndex(folder, inspected)
  }

  /**
   * Creates the directories that wait below a new one, and indexes them all. This cannot be left to their own queue
   * entries, because a removal may arrive before those are applied.
   */
  async #completeAndIndex(folder: string, { isTaken, volume }: Inspected): Promise<void> {
    const { files, root, index } = this.#deps
    const stat = await files.stat(root.at(folder))
    if (!stat) return

    const isIndexed = index.get(folder)?.stat.fingerprint === stat.fingerprint
    if (isIndexed) return

    // If the name was taken, the directory is an old one that has only been renamed.
    const isNewAndEmpty = stat.kind === 'folder' && !isTaken
    const chain = isNewAndEmpty ? await this.#makeChainIn(folder) : []

    const created = [{ path: folder, stat }, ...chain]
    await index.write(created.map((directory) => this.#indexChangeOf(directory, volume)))
    for (const { path } of chain) this.#chains.madeAhead.add(path)
  }

  /**
   * Creates the nested directories that wait below `top`. Since `top` is new and empty, they need no individual check
   * or index write. Stops at anything unexpected, which `#make` then examines.
   */
  async #makeChainIn(top: string): Promise<CreatedDirectory[]> {
    const { files, root, index } = this.#deps
    const { waitingChildOf } = this.#chains
    const chain: CreatedDirectory[] = []

    let path = waitingChildOf.get(top)
    while (path !== undefined && !index.get(path)) {
      const place = root.at(path)
      const stat = await files
        .makeFolder(place)
        .then((isNew) => (isNew ? files.stat(place) : undefined))
        .catch(useFallback)
      if (stat?.kind !== 'folder') break

      chain.push({ path, stat })
      path = waitingChildOf.get(path)
    }
    return chain
  }

  #indexChangeOf({ path, stat }: CreatedDirectory, volume: Capabilities): IndexChange {
    // A new directory has neither an earlier index entry nor content.
    const item = itemOf(undefined, stat, undefined, volume)
    return { entry: { path, tag: undefined, item, stat, isMount: false, receivedAtMs: this.#deps.clock.nowMs() } }
  }

  /** Queues for removal the remotely deleted directories that held these removed files. True if there were any. */
  listLeftBehind(removed: readonly { path: string }[]): Promise<boolean> {
    return queueLeftoverParents(this.#deps, removed)
  }

  /** Restores the modes of read-only directories. No download may be in progress. */
  async release(): Promise<void> {
    const { readOnly, inspector, turns } = this.#deps
    if (readOnly.paths.length === 0) return

    this.#recentRequests.clear()
    await turns.run(async () => {
      const inspected = await inspector.at(readOnly.paths)
      await Promise.all(
        inspected.map((each) => (isInaccessible(each) ? undefined : readOnly.lock(each.path, each.diskStat))),
      )
    })
  }
}
