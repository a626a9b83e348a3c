// Hearing of all changes below a folder. Where the system tells of a whole tree, it does. On Linux it tells of one folder at a time: each
// has a watcher, and files cost nothing. Node.js has that as well, but keeps the path of every file, and goes through all of them
// whenever one is removed.

import { type FSWatcher, lstatSync, readdirSync, watch } from 'node:fs'
import { join } from 'node:path'
import { codeOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'
import { isTemporary } from '../../files/write/temporary.ts'

type Tell = (path: string | undefined) => void

/**
 * Tells the paths at which something changes, relative to the folder, levels separated by `/`; undefined for "anywhere". `fail` is
 * called when that ends. The returned function ends it. Throws what the system throws.
 */
export function watchTree(root: string, tell: Tell, fail: (error: Error) => void): () => void {
  if (platform.hasLinuxCalls) {
    const tree = new WatchedTree(root, tell, fail)
    return () => tree.close()
  }
  const watcher = watch(root, { recursive: true }, (_, name) => tell(name?.replaceAll('\\', '/')))
  watcher.on('error', fail)
  return () => watcher.close()
}

interface Watched {
  watcher: FSWatcher
  /** Folders in it, by name. */
  below: Map<string, Watched>
}

class WatchedTree {
  readonly #root: string
  readonly #tell: Tell
  readonly #fail: (error: Error) => void
  readonly #top: Watched

  constructor(root: string, tell: Tell, fail: (error: Error) => void) {
    this.#root = root
    this.#tell = tell
    this.#fail = (error) => fail(explained(error))
    this.#top = this.#watch('')
    try {
      this.#addBelow(this.#top, '', { isNew: false })
    } catch (error) {
      this.close()
      throw explained(error as Error)
    }
  }

  close(): void {
    close(this.#top)
  }

  #watch(path: string): Watched {
    const below = new Map<string, Watched>()
    const watcher = watch(join(this.#root, path), (event, name) => {
      if (name === null) return this.#tell(undefined)
      if (isTemporary(name)) return
      const place = path === '' ? name : `${path}/${name}`
      try {
        // Whatever comes, goes or gets another name, and nothing else, is called so.
        if (event === 'rename') this.#look(self, place, name)
      } catch (error) {
        return this.#fail(error as Error)
      }
      this.#tell(place)
    })
    watcher.on('error', this.#fail)
    const self = { watcher, below }
    return self
  }

  /** A folder may have come or gone there, or another one may have taken its place. */
  #look(above: Watched, path: string, name: string): void {
    const known = above.below.get(name)
    if (known) {
      close(known)
      above.below.delete(name)
    }
    if (lstatSync(join(this.#root, path), { throwIfNoEntry: false })?.isDirectory())
      this.#add(above, path, name, { isNew: true })
  }

  /** `isNew`: what is in it may have come before it was watched, and is told. */
  #add(above: Watched, path: string, name: string, { isNew }: { isNew: boolean }): void {
    try {
      const watched = this.#watch(path)
      above.below.set(name, watched)
      this.#addBelow(watched, path, { isNew })
    } catch (error) {
      // Gone again; or nobody may read it, and then nothing in it is shared.
      if (!['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM', 'ENAMETOOLONG'].includes(codeOf(error) ?? '')) throw error
    }
  }

  #addBelow(watched: Watched, path: string, { isNew }: { isNew: boolean }): void {
    for (const entry of readdirSync(join(this.#root, path), { withFileTypes: true })) {
      const place = path === '' ? entry.name : `${path}/${entry.name}`
      if (isNew && !isTemporary(entry.name)) this.#tell(place)
      if (entry.isDirectory()) this.#add(watched, place, entry.name, { isNew })
    }
  }
}

function explained(error: Error): Error {
  if (codeOf(error) !== 'ENOSPC') return error
  return new Error('there are more folders than fs.inotify.max_user_watches allows', { cause: error })
}

function close({ watcher, below }: Watched): void {
  watcher.close()
  for (const each of below.values()) close(each)
}
