// Notices changes to directories and mounts on Linux, without polling a disk. It also estimates when events were lost:
// all watchers of a process share one queue, and Node.js does not report when it overflows.
import { readFileSync, watch } from 'node:fs'
import { readdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { fileSystemAt } from './mounts.ts'

export interface DiskEvents {
  /**
   * A fingerprint that changes when a disk is mounted or unmounted, or a directory above one of the paths is moved.
   * Watchers report neither. Polling it accesses no disk, because the kernel caches frequently used directories.
   */
  places(paths: readonly string[]): Promise<string>
  /**
   * Calls the listener when one of the directories is removed, or gains or loses an entry. For each of `trees`, a few
   * subdirectories are watched too. Undefined if the system would not report all of these events.
   */
  watch(directories: readonly string[], trees: readonly string[], listener: () => void): Promise<Disposable | undefined>
  /** Calls the listener when any watcher of this process may have missed events. The returned function unsubscribes. */
  onOverflow(listener: (events: number) => void): () => void
}

/** How many subdirectories of each tree are watched. A few are enough to notice a deletion of the whole tree. */
const subdirectoriesWatched = 8
/**
 * Each turn of the event loop drains the kernel's queue, and this many events in one turn count as a possible overflow.
 * The number is far below the queue's default size of 16,384, because events of closed watchers fill it without being
 * counted here.
 */
const eventsPerTurnMax = 2_048

/**
 * Matches the lines of mountinfo to ignore, because containers, snap packages and logins change those mounts all the
 * time. The fifth field is the mount point: below /run (except /run/media), /snap, or a container engine's directory.
 */
const transientMounts = /^(?:\S+ ){4}\/(?:run\/(?!media\/)|snap\/|var\/lib\/(?:docker|containers)\/).*\n/gm

const overflowListeners = new Set<(events: number) => void>()
let eventsInTurn = 0

/** Every watcher calls this for each event. */
export function countEvent(): void {
  eventsInTurn++
  // Only the first event of a turn schedules the check.
  if (eventsInTurn > 1) return

  setImmediate(() => {
    const mayHaveOverflowed = eventsInTurn >= eventsPerTurnMax
    if (mayHaveOverflowed) for (const listener of overflowListeners) listener(eventsInTurn)
    eventsInTurn = 0
  })
}

export const diskEvents: DiskEvents = {
  async places(paths) {
    const identify = (path: string): Promise<string> =>
      stat(path, { bigint: true }).then(
        ({ dev, ino }) => `${dev}:${ino}`,
        () => '',
      )

    const mounts = mountTable()
    const parents = new Set(paths.map(dirname))
    const identities = await Promise.all(Array.from(parents, identify))
    return [mounts, ...identities].join()
  },

  async watch(directories, trees, listener) {
    using watchers = new DisposableStack()
    const onEvent = (event: string): void => {
      countEvent()
      if (event === 'rename') listener()
    }
    const add = (path: string): void => {
      const watcher = watch(path, { persistent: false }, onEvent).on('error', listener)
      watchers.defer(() => watcher.close())
    }

    try {
      for (const tree of trees) {
        const { remote } = await fileSystemAt(tree)
        if (remote) return undefined

        const entries = await readdir(tree, { withFileTypes: true })
        const subdirectories = entries.filter((entry) => entry.isDirectory())
        for (const { name } of subdirectories.slice(0, subdirectoriesWatched)) add(join(tree, name))
      }

      for (const path of [...directories, ...trees]) add(path)
      return watchers.move()
    } catch {
      return undefined
    }
  },

  onOverflow(listener) {
    overflowListeners.add(listener)
    return () => overflowListeners.delete(listener)
  },
}

function mountTable(): string {
  try {
    // Read synchronously: five round trips to the thread pool would cost more than the read.
    return readFileSync('/proc/self/mountinfo', 'utf8').replace(transientMounts, '')
  } catch {
    return ''
  }
}
