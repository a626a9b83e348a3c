// Watches a directory tree, with the system's recursive watcher where there is one. On Linux each directory has its own
// watcher, and files cost nothing. Node's emulation is not used: it keeps the path of every file, and iterates over all
// of them on each removal.

import { type FSWatcher, lstatSync, readdirSync, watch } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { onDisk } from '../../../base/disk-calls.ts'
import { codeOf } from '../../../base/errors.ts'
import { useFallback } from '../../../base/failures.ts'
import { platform } from '../../../base/platform.ts'
import { countEvent, diskEvents } from '../../../content/files/system/disk-events.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import { deviceCountingLinks, identityOf, isKnownLeaf } from './directory-stats.ts'

/** `changesEntry`: the name has appeared or vanished. Only systems that report such events in order set it. */
export type ChangeListener = (path: string | undefined, changesEntry?: boolean) => void

export interface Watcher {
  /** True while the directories that existed at the start are being listed. Changes in unlisted ones are missed. */
  readonly isStarting: boolean
  close(): void
}

/**
 * Reports changed paths, relative to `root` and separated by `/`; undefined means that anything may have changed. Calls
 * `fail` if watching stops. Throws system errors.
 */
export function watchTree(root: string, onChange: ChangeListener, fail: (error: Error) => void): Watcher {
  if (platform.hasLinuxCalls) return new WatchedTree(root, onChange, fail)

  const watcher = watch(root, { recursive: true }, (_, name) => onChange(name?.replaceAll('\\', '/')))
  watcher.on('error', fail)
  return { isStarting: false, close: () => watcher.close() }
}

interface WatchedDirectory {
  watcher: FSWatcher
  /** Subdirectories by name. */
  below: Map<string, WatchedDirectory>
  /** See `identityOf`. */
  identity: string | undefined
  isClosed: boolean
}

/** A watched directory whose subdirectories are not watched yet. */
interface Unlisted {
  watched: WatchedDirectory
  path: string
}

/** Directories that are listed at the same time while watching starts. */
const listingsAtOnce = 16
/** A burst of this many events, 3/4 of the kernel's default queue, counts as an overflow. Smaller ones are common. */
const overflowEvents = 12_288

class WatchedTree implements Watcher {
  isStarting = true
  readonly #root: string
  readonly #onChange: ChangeListener
  readonly #fail: (error: Error) => void
  readonly #stopListening: () => void
  #top: WatchedDirectory
  /** After an overflow, the old watchers keep reporting until the new ones are complete. */
  #previous: WatchedDirectory | undefined
  #hasOverflowed = false

  constructor(root: string, onChange: ChangeListener, fail: (error: Error) => void) {
    this.#root = root
    this.#onChange = onChange
    this.#fail = (error) => fail(explained(error))
    this.#top = this.#watch('')

    this.#stopListening = diskEvents.onOverflow((events) => {
      this.#hasOverflowed ||= events >= overflowEvents
      void this.#recover()
    })
    void this.#start().then(() => this.#recover())
  }

  /**
   * After the event queue has overflowed, sets up all watchers again. A new directory whose creation event was lost
   * would otherwise have no watcher.
   */
  async #recover(): Promise<void> {
    while (this.#hasOverflowed && this.#mayRestart) {
      this.#hasOverflowed = false
      this.#previous = this.#top
      try {
        this.#top = this.#watch('')
      } catch (error) {
        return this.#fail(error as Error)
      }

      await this.#start()
      closeSubtree(this.#previous)
      this.#previous = undefined
      if (!this.#top.isClosed) this.#onChange(undefined)
    }
  }

  /** False while watchers are being set up, and after closing. An overflow during a setup is handled when that ends. */
  get #mayRestart(): boolean {
    const isRecovering = this.#previous !== undefined
    return !this.isStarting && !isRecovering && !this.#top.isClosed
  }

  /** Watches all existing subdirectories. It is asynchronous, since listing a million files would block for seconds. */
  async #start(): Promise<void> {
    const unlisted: Unlisted[] = [{ watched: this.#top, path: '' }]
    // On some file systems, a directory's link count shows that it has no subdirectories, which saves listing it.
    const linkCountingDevice = await deviceCountingLinks(this.#root).catch(useFallback)

    const list = async ({ watched, path }: Unlisted): Promise<void> => {
      const listing = onDisk(this.#root, () => readdir(join(this.#root, path), { withFileTypes: true }))
      const entries = await listing.catch(ignoreIfUnwatchable)

      for (const entry of entries ?? []) {
        if (!entry.isDirectory() || watched.isClosed || watched.below.has(entry.name)) continue

        const child = this.#watchExisting({ watched, path }, entry.name, linkCountingDevice)
        if (child) unlisted.push(child)
      }
    }

    try {
      while (unlisted.length > 0 && !this.#top.isClosed) {
        const group = unlisted.splice(-listingsAtOnce)
        await Promise.all(group.map(list))
      }
    } catch (error) {
      if (!this.#top.isClosed) this.#fail(error as Error)
      this.close()
    }

    this.isStarting = false
  }

  /** Watches a subdirectory that a listing has found. Returns it if it may have subdirectories of its own. */
  #watchExisting(parent: Unlisted, name: string, linkCountingDevice: number | undefined): Unlisted | undefined {
    const path = parent.path === '' ? name : `${parent.path}/${name}`
    try {
      const watched = this.#watch(path)
      parent.watched.below.set(name, watched)

      // A synchronous call is acceptable here: adding the watcher has just cached the inode.
      const isLeaf = isKnownLeaf(join(this.#root, path), linkCountingDevice)
      return isLeaf ? undefined : { watched, path }
    } catch (error) {
      return ignoreIfUnwatchable(error)
    }
  }

  close(): void {
    this.#stopListening()
    closeSubtree(this.#top)
    if (this.#previous) closeSubtree(this.#previous)
  }

  #watch(path: string): WatchedDirectory {
    // Read the identity before watching, so that a directory that is replaced in between does not count as watched.
    const identity = identityOf(join(this.#root, path))

    const watcher = watch(join(this.#root, path), (event, name) => this.#onEvent(directory, path, event, name))
    watcher.on('error', this.#fail)

    const directory: WatchedDirectory = { watcher, below: new Map(), identity, isClosed: false }
    return directory
  }

  /** Handles an event about the entry `name` of a watched directory. */
  #onEvent(directory: WatchedDirectory, path: string, event: string, name: string | null): void {
    countEvent()
    if (name === null) {
      this.#onChange(undefined)
      return
    }
    if (isTemporary(name)) return

    const childPath = path === '' ? name : `${path}/${name}`
    try {
      // 'rename' also covers creations, deletions and changes of a directory's attributes.
      if (event === 'rename') this.#refresh(directory, childPath, name)
    } catch (error) {
      this.#fail(error as Error)
      return
    }
    this.#onChange(childPath, event === 'rename')
  }

  /** Updates the watchers of a path at which a directory may have been created, removed or replaced. */
  #refresh(parent: WatchedDirectory, path: string, name: string): void {
    const existing = parent.below.get(name)
    if (existing) {
      const isSameDirectory =
        existing.identity !== undefined && existing.identity === identityOf(join(this.#root, path))
      if (isSameDirectory) return

      closeSubtree(existing)
      parent.below.delete(name)
    }

    const stats = lstatSync(join(this.#root, path), { throwIfNoEntry: false })
    if (stats?.isDirectory()) this.#add(parent, path, name)
  }

  /** Watches a new directory and reports its entries, which may predate the watcher. */
  #add(parent: WatchedDirectory, path: string, name: string): void {
    try {
      const watched = this.#watch(path)
      parent.below.set(name, watched)

      for (const entry of readdirSync(join(this.#root, path), { withFileTypes: true })) {
        const childPath = `${path}/${entry.name}`
        if (!isTemporary(entry.name)) this.#onChange(childPath)
        if (entry.isDirectory()) this.#add(watched, childPath, entry.name)
      }
    } catch (error) {
      ignoreIfUnwatchable(error)
    }
  }
}

/** Rethrows unless the directory is missing or unreadable, in which case nothing in it is shared. */
function ignoreIfUnwatchable(error: unknown): undefined {
  if (!['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM', 'ENAMETOOLONG'].includes(codeOf(error) ?? '')) throw error
}

function explained(error: Error): Error {
  if (codeOf(error) !== 'ENOSPC') return error
  return new Error('there are more directories than fs.inotify.max_user_watches allows', { cause: error })
}

function closeSubtree(watched: WatchedDirectory): void {
  watched.isClosed = true
  watched.watcher.close()
  for (const child of watched.below.values()) closeSubtree(child)
}
