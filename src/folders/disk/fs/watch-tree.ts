// Hearing of all changes below a folder. Where the system tells of a whole tree, it does. On Linux it tells of one folder at a time: each
// has a watcher, and files cost nothing. Node.js has that as well, but keeps the path of every file, and goes through all of them
// whenever one is removed.

import { type FSWatcher, lstatSync, readdirSync, watch } from 'node:fs'
import { lstat, readdir, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { onDisk } from '../../../base/disk-calls.ts'
import { codeOf } from '../../../base/errors.ts'
import { platform } from '../../../base/platform.ts'
import { countEvent, diskEvents } from '../../../content/files/system/disk-events.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'

type Tell = (path: string | undefined) => void

export interface Watcher {
  /** True while the directories that were there at the start are being listed. Changes in those not yet reached are missed. */
  readonly isStarting: boolean
  close(): void
}

/**
 * Tells the paths at which something changes, relative to the folder, levels separated by `/`; undefined for "anywhere". `fail` is
 * called when that ends. Throws what the system throws.
 */
export function watchTree(root: string, tell: Tell, fail: (error: Error) => void): Watcher {
  if (platform.hasLinuxCalls) return new WatchedTree(root, tell, fail)
  const watcher = watch(root, { recursive: true }, (_, name) => tell(name?.replaceAll('\\', '/')))
  watcher.on('error', fail)
  return { isStarting: false, close: () => watcher.close() }
}

interface Watched {
  watcher: FSWatcher
  /** Folders in it, by name. */
  below: Map<string, Watched>
  identity: string | undefined
  isClosed: boolean
}

/** Directories that are listed at the same time while watching starts. */
const listingsAtOnce = 16
/** Three quarters of the kernel's default queue. Smaller bursts are too common to list the tree after each. */
const overflowEvents = 12_288

class WatchedTree implements Watcher {
  isStarting = true
  readonly #root: string
  readonly #tell: Tell
  readonly #fail: (error: Error) => void
  readonly #stopListening: () => void
  #top: Watched
  /** After an overflow, the old watchers keep reporting until the new ones are complete. */
  #previous: Watched | undefined
  #hasOverflowed = false

  constructor(root: string, tell: Tell, fail: (error: Error) => void) {
    this.#root = root
    this.#tell = tell
    this.#fail = (error) => fail(explained(error))
    this.#top = this.#watch('')
    this.#stopListening = diskEvents.onOverflow((events) => {
      this.#hasOverflowed ||= events >= overflowEvents
      void this.#recover()
    })
    void this.#start().then(() => this.#recover())
  }

  /** Watches the whole tree again: a directory whose event was lost has no watcher. */
  async #recover(): Promise<void> {
    while (this.#hasOverflowed && !this.isStarting && !this.#previous && !this.#top.isClosed) {
      this.#hasOverflowed = false
      this.#previous = this.#top
      try {
        this.#top = this.#watch('')
      } catch (error) {
        return this.#fail(error as Error)
      }
      await this.#start()
      close(this.#previous)
      this.#previous = undefined
      if (!this.#top.isClosed) this.#tell(undefined)
    }
  }

  /** Not synchronous: listing a million files would block the process for seconds. */
  async #start(): Promise<void> {
    const unlisted: [Watched, string][] = [[this.#top, '']]
    const device = await deviceCountingLinks(this.#root).catch(() => undefined)
    const list = async ([watched, path]: [Watched, string]): Promise<void> => {
      const listing = onDisk(this.#root, () => readdir(join(this.#root, path), { withFileTypes: true }))
      const entries = await listing.catch(unlessUnwatchable)
      for (const entry of entries ?? []) {
        if (!entry.isDirectory() || watched.isClosed || watched.below.has(entry.name)) continue
        const place = path === '' ? entry.name : `${path}/${entry.name}`
        try {
          const added = this.#watch(place)
          watched.below.set(entry.name, added)
          // Watching has just loaded the inode, so this does not wait for the disk.
          const stats = device === undefined ? undefined : lstatSync(join(this.#root, place))
          if (stats?.nlink !== 2 || stats.dev !== device) unlisted.push([added, place])
        } catch (error) {
          unlessUnwatchable(error)
        }
      }
    }
    try {
      while (unlisted.length > 0 && !this.#top.isClosed) await Promise.all(unlisted.splice(-listingsAtOnce).map(list))
    } catch (error) {
      if (!this.#top.isClosed) this.#fail(error as Error)
      this.close()
    }
    this.isStarting = false
  }

  close(): void {
    this.#stopListening()
    close(this.#top)
    if (this.#previous) close(this.#previous)
  }

  #watch(path: string): Watched {
    const below = new Map<string, Watched>()
    // Before watching, so that a directory that is replaced in between does not count as watched.
    const identity = identityOf(join(this.#root, path))
    const watcher = watch(join(this.#root, path), (event, name) => {
      countEvent()
      if (name === null) return this.#tell(undefined)
      if (isTemporary(name)) return
      const place = path === '' ? name : `${path}/${name}`
      try {
        // Whatever comes, goes or gets another name, is called so. So is a change of a directory's attributes.
        if (event === 'rename') this.#look(self, place, name)
      } catch (error) {
        return this.#fail(error as Error)
      }
      this.#tell(place)
    })
    watcher.on('error', this.#fail)
    const self = { watcher, below, identity, isClosed: false }
    return self
  }

  /** A folder may have come or gone there, or another one may have taken its place. */
  #look(above: Watched, path: string, name: string): void {
    const known = above.below.get(name)
    if (known) {
      if (known.identity !== undefined && known.identity === identityOf(join(this.#root, path))) return
      close(known)
      above.below.delete(name)
    }
    if (lstatSync(join(this.#root, path), { throwIfNoEntry: false })?.isDirectory()) this.#add(above, path, name)
  }

  /** What is in a new folder may have come before it was watched, and is told. */
  #add(above: Watched, path: string, name: string): void {
    try {
      const watched = this.#watch(path)
      above.below.set(name, watched)
      for (const entry of readdirSync(join(this.#root, path), { withFileTypes: true })) {
        const place = `${path}/${entry.name}`
        if (!isTemporary(entry.name)) this.#tell(place)
        if (entry.isDirectory()) this.#add(watched, place, entry.name)
      }
    } catch (error) {
      unlessUnwatchable(error)
    }
  }
}

/**
 * Changes when a directory is replaced, or may have become readable. Inode numbers are reused at once, so it is undefined without a
 * creation time, and while a successor could get the same one.
 */
function identityOf(path: string): string | undefined {
  const stats = lstatSync(path, { bigint: true, throwIfNoEntry: false })
  if (!stats?.birthtimeNs || stats.ctimeNs <= stats.birthtimeNs) return undefined
  return [stats.dev, stats.ino, stats.birthtimeNs, stats.uid, stats.gid, stats.mode & 0o555n].join()
}

/** ext4, XFS and tmpfs, where a directory with two links has no subdirectories and need not be listed. */
const typesCountingLinks = [0xef53, 0x58465342, 0x01021994]

async function deviceCountingLinks(path: string): Promise<number | undefined> {
  return typesCountingLinks.includes((await statfs(path)).type) ? (await lstat(path)).dev : undefined
}

/** Throws the error, unless the folder is gone again, or nobody may read it: then nothing in it is shared. */
function unlessUnwatchable(error: unknown): undefined {
  if (!['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM', 'ENAMETOOLONG'].includes(codeOf(error) ?? '')) throw error
}

function explained(error: Error): Error {
  if (codeOf(error) !== 'ENOSPC') return error
  return new Error('there are more folders than fs.inotify.max_user_watches allows', { cause: error })
}

function close(watched: Watched): void {
  watched.isClosed = true
  watched.watcher.close()
  for (const each of watched.below.values()) close(each)
}
