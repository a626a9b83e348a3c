// The bugs that `sim busy` must find. Each stays active until the returned object is disposed.
import type { FileStat, UserFiles } from '../../../folders/disk/fs/user-files.ts'
import { RollbackEvidence } from '../../../folders/disk/holds/rollback-evidence.ts'
import { parentOf } from '../../../folders/disk/index/file-index.ts'
import { SharedState } from '../../../folders/state/state.ts'
import { MemoryFiles } from './memory-files.ts'

export const bugs = {
  // The index is written after the state, in a commit of its own.
  'indexes-later': (): Disposable => {
    const { edit } = SharedState.prototype
    return replaced(SharedState.prototype, 'edit', function (this: SharedState, edits, options) {
      return edit.call(this, edits, { ...options, commit: undefined })
    })
  },
  // A file's content is paired with the stat from before it was read.
  'trusts-early-stats': (): Disposable => {
    const { process } = MemoryFiles.prototype
    return replaced(MemoryFiles.prototype, 'process', function (this: MemoryFiles, gate) {
      return withEarlyStats(process.call(this, gate))
    })
  },
  // A file is compared with the times that its directory had earlier: the top directory's are those of the start.
  'trusts-early-directories': (): Disposable => {
    const { rememberRoot } = RollbackEvidence.prototype
    const rootStats = new WeakMap<RollbackEvidence, FileStat>()
    const stack = new DisposableStack()

    stack.use(
      replaced(RollbackEvidence.prototype, 'rememberRoot', function (this: RollbackEvidence, stat) {
        rootStats.set(this, stat)
        return rememberRoot.call(this, stat)
      }),
    )
    stack.use(
      replaced(RollbackEvidence.prototype, 'statAbove', function (this: RollbackEvidence, { path, parent }) {
        return parentOf(path) === '' ? rootStats.get(this) : parent
      }),
    )
    return stack
  },
}

export type BusyBug = keyof typeof bugs
export const busyBugs = Object.keys(bugs) as BusyBug[]

function replaced<T, K extends keyof T>(prototype: T, name: K, method: T[K]): Disposable {
  const real = prototype[name]
  prototype[name] = method
  return {
    [Symbol.dispose]() {
      prototype[name] = real
    },
  }
}

/** The first stat of a path after it was read repeats the one before. */
function withEarlyStats(files: UserFiles): UserFiles {
  const latest = new Map<string, FileStat | undefined>()
  const justRead = new Set<string>()

  const stat: UserFiles['stat'] = async (path) => {
    if (!justRead.delete(path)) latest.set(path, await files.stat(path))
    return latest.get(path)
  }

  return {
    ...files,
    stat,
    statAll: (paths) => Promise.all(paths.map(stat)),
    add: (run, path) => files.add(run, path).finally(() => justRead.add(path)),
    addAll: (run, paths) =>
      files.addAll(run, paths).finally(() => {
        for (const path of paths) justRead.add(path)
      }),
  }
}
