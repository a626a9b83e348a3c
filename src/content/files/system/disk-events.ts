// What Linux reports about directories and mounts without accessing a disk.
// All watchers of a process share one queue of events, and Node.js does not report when it overflows.
import { readFileSync, watch } from 'node:fs'
import { readdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { fileSystemAt } from './mounts.ts'

export interface DiskEvents {
  /**
   * A text that changes when a disk is mounted or unmounted, or a directory above one of the paths is moved. Watchers report neither.
   * The kernel keeps directories that are asked for so often in memory.
   */
  places(paths: readonly string[]): Promise<string>
  /**
   * Calls back when one of the directories goes, or an entry comes or goes in it. Of `trees` a few subdirectories are watched too.
   * Undefined if the system would not report all of that.
   */
  watch(directories: readonly string[], trees: readonly string[], listener: () => void): Promise<Disposable | undefined>
  /** Calls back when any watcher of this process may have missed events. The returned function stops that. */
  onOverflow(listener: (events: number) => void): () => void
}

/** Enough to notice that files are deleted all over a tree. */
const subdirectoriesWatched = 8
/** The queue is read in one turn of the event loop. It holds 16,384 events by default, and those of closed watchers are not counted. */
const eventsPerTurnMax = 2_048

/** Containers, snap packages and logins mount things there all day. */
const transientMounts = /^(?:\S+ ){4}\/(?:run\/(?!media\/)|snap\/|var\/lib\/(?:docker|containers)\/).*\n/gm

const overflowListeners = new Set<(events: number) => void>()
let eventsInTurn = 0

/** Every watcher calls this for each event. */
export function countEvent(): void {
  if (eventsInTurn++ > 0) return
  setImmediate(() => {
    if (eventsInTurn >= eventsPerTurnMax) for (const listener of overflowListeners) listener(eventsInTurn)
    eventsInTurn = 0
  })
}

export const diskEvents: DiskEvents = {
  async places(paths) {
    const identify = (path: string): Promise<string> =>
      stat(path).then(
        ({ dev, ino }) => `${dev}:${ino}`,
        () => '',
      )
    return [mountTable(), ...(await Promise.all(Array.from(new Set(paths.map(dirname)), identify)))].join()
  },

  async watch(directories, trees, listener) {
    using watchers = new DisposableStack()
    const onEvent = (event: string): void => {
      countEvent()
      if (event === 'rename') listener()
    }
    const add = (path: string): void =>
      void watchers.adopt(watch(path, { persistent: false }, onEvent).on('error', listener), (one) => one.close())
    try {
      for (const tree of trees) {
        if ((await fileSystemAt(tree)).remote) return undefined
        const below = (await readdir(tree, { withFileTypes: true })).filter((entry) => entry.isDirectory())
        for (const { name } of below.slice(0, subdirectoriesWatched)) add(join(tree, name))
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
    // Not in the thread pool: five of its round trips cost more than the read.
    return readFileSync('/proc/self/mountinfo', 'utf8').replace(transientMounts, '')
  } catch {
    return ''
  }
}
