// Finds the current root directory (the *top*) of a folder, whether or not it is open here. During the *first scan*,
// the machine that shared the folder has not read all its files yet, so the top may lack some and is withheld.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { isUnanswered } from '../../core/inconclusive.ts'
import { FoldersError } from '../errors.ts'
import { includes } from '../map/join.ts'
import type { State } from '../map/types.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { FoldersDeps } from './folders-deps.ts'
import { publishedStates, storeEmptyDirectory } from './published.ts'
import type { FolderHandle } from './views.ts'

export interface TopOptions extends Abortable {
  /** The path that the caller will read. During the first scan, only the path of a file is accepted. */
  path?: readonly string[]
}

interface MergedTopOptions {
  /** The top of the newest published state, if there is one. It is used if merging gives no result. */
  fallback: State['top']
  isFirstScan: boolean
  path: readonly string[] | undefined
  signal: AbortSignal
}

interface FolderReader {
  get(name: string): OpenFolder | undefined
  read(name: string, signal: AbortSignal): Promise<FolderHandle>
}

export class FolderTops {
  readonly #deps: FoldersDeps
  readonly #folders: FolderReader

  constructor(deps: FoldersDeps, folders: FolderReader) {
    this.#deps = deps
    this.#folders = folders
  }

  async unixfsRoot(name: string, options: TopOptions): Promise<CID | undefined> {
    // A folder that was created without a directory has no state until the first write. Until then it reads as empty.
    const open = this.#folders.get(name)
    const mayBeUnwritten = open && open.options.path === undefined && !open.state.cid
    if (mayBeUnwritten) {
      const { signal = new AbortController().signal, path } = options
      await open.catchUp(signal)
      await open.completeness.require(signal, path)
      if (!open.state.cid) return await storeEmptyDirectory(this.#deps.store, options)
    }

    const top = await this.top(name, options)
    return top?.unixfsRoot
  }

  /** Undefined only if there is no such folder. */
  async top(name: string, { path, signal = new AbortController().signal }: TopOptions): Promise<State['top']> {
    const isOpenHere = this.#folders.get(name) !== undefined

    let published: Awaited<ReturnType<typeof publishedStates>> | undefined
    if (!isOpenHere) {
      const definition = await this.#deps.records.get(name, { signal })
      if (!definition || definition.isEnded) return undefined
      published = await publishedStates(this.#deps, definition.ids, { signal })
    }
    const [newest, ...others] = published?.states ?? []
    const isFirstScan = published?.isFirstScan === true

    // The newest published state will do, unless there are concurrent states that no machine has merged yet.
    const areConcurrent = newest !== undefined && !others.every((other) => includes(newest, other))
    let top = newest?.top
    if (isOpenHere || areConcurrent || isFirstScan)
      top = await this.#mergedTop(name, { fallback: top, isFirstScan, path, signal })
    if (top) return top

    const why = `no files of the folder '${name}' are known yet: it is empty, its first scan is still running, or its machines are offline`
    throw new FoldersError('FOLDER_PAUSED', why, { retryable: true })
  }

  /** Merges a folder's states, and returns the top of the result. Throws FOLDER_INCOMPLETE during the first scan. */
  async #mergedTop(name: string, { fallback, isFirstScan, path, signal }: MergedTopOptions): Promise<State['top']> {
    using handle = await this.#folders.read(name, signal).catch((error: unknown) => {
      const mayFallBack = !signal.aborted && !isUnanswered(error) && !isFirstScan
      if (!mayFallBack) throw error
      return undefined
    })
    if (!handle) return fallback

    const { folder } = handle
    const incompleteError = await folder.completeness.doubt(signal, path)
    const { state } = folder.state
    const top = state.top ?? fallback

    // If there is no top at all, the caller throws its own error.
    if (top && incompleteError) throw incompleteError
    return top
  }
}
