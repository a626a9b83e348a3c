// Serves the calls of a mount's child process from a folder. The folder is looked up again for each call, because its
// `OpenFolder` is replaced when its options change or it is made private.
// The child shares its changes in two calls: `store` adds their content to the store, and `commit` changes the folder.

import { rename } from 'node:fs/promises'
import { join } from 'node:path'
import { type Clock, sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import { eachOf } from '../../base/parallel.ts'
import { WorkerLoop } from '../../base/worker.ts'
import type { Lease } from '../../core/ports.ts'
import { FoldersError } from '../../folders/errors.ts'
import { GitRepairer } from '../../folders/git/repairer.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { StateLookup } from '../../folders/state/lookup.ts'
import { mountLimits } from '../fuse/limits.ts'
import type { NamedEntry, PeerCalls, Pending } from '../fuse/protocol.ts'
import { writable } from '../ground/folders/files.ts'
import type { Operations } from '../ground/in-flight.ts'
import { commitChanges } from './commit.ts'
import { MountContent } from './content.ts'
import { locate } from './locate.ts'
import { MountRules } from './mount-rules.ts'
import { storeStaged } from './store-staged.ts'
import { patienceFor, roomOf, type SurroundingsDeps } from './surroundings.ts'
import { lookUp, pagesOf, type Tree } from './tree.ts'

const reopenPollMs = 20
const filesStoredAtOnce = 8

export type MountedFolderDeps = SurroundingsDeps & {
  clock: Clock
  log: Log
  operations: Pick<Operations, 'run'>
  needFolders: () => AllFolders
}

export interface MountedFolderOptions {
  /** The name or ID by which to look up the open folder; see `routeOf`. */
  name: string
  path: string
  stagingDirectory: string
  isReadOnly: boolean
  /** Called when the folder changes or closes. The callback must call the child process's `changed`. */
  onChange(): void
  onPending(pending: Pending): void
}

export class MountedFolder implements PeerCalls, AsyncDisposable {
  readonly #deps: MountedFolderDeps
  readonly #options: MountedFolderOptions
  readonly #content: MountContent
  readonly #ended = new AbortController()
  /** The unfinished directory listings, by the cursor with which the child asks for the next page. */
  readonly #listings = new Lru<number, AsyncGenerator<NamedEntry[]>>(mountLimits.workers)
  #lastCursor = 0
  #watched: { folder: OpenFolder; lookup: StateLookup; stop: () => void } | undefined
  readonly #rules: MountRules
  /** Protects the content from garbage collection between `store` and `commit`. */
  #uncommittedContent: { folder: OpenFolder; lease: Lease } | undefined

  constructor(deps: MountedFolderDeps, options: MountedFolderOptions) {
    this.#deps = deps
    this.#options = options
    this.#rules = new MountRules(deps.clock)
    this.#content = new MountContent({ ...deps, patienceFor: (folder) => patienceFor(deps, folder) })
  }

  readonly lookup: PeerCalls['lookup'] = (path) => this.#run((folder) => lookUp(this.#treeOf(folder), path))

  readonly list: PeerCalls['list'] = ({ path, cursor }) =>
    this.#run(async (folder) => {
      const pages = cursor === undefined ? pagesOf(this.#treeOf(folder), path) : this.#listings.get(cursor)!
      if (cursor !== undefined) this.#listings.delete(cursor)

      const entries: NamedEntry[] = []
      while (entries.length < mountLimits.pageEntries) {
        const { done, value } = await pages.next()
        if (done) return { entries }
        for (const entry of value) entries.push(entry)
      }

      this.#lastCursor++
      this.#listings.set(this.#lastCursor, pages)
      return { entries, cursor: this.#lastCursor }
    })

  readonly read: PeerCalls['read'] = (range) => this.#run((folder, signal) => this.#content.read(folder, range, signal))
  readonly readLink: PeerCalls['readLink'] = (cid) =>
    this.#run((folder, signal) => this.#content.readLink(folder, cid, signal))
  readonly makeRoom: PeerCalls['makeRoom'] = () => this.#run((_, signal) => this.#content.makeRoom(signal))

  readonly room: PeerCalls['room'] = () => this.#run(async (folder) => roomOf(this.#deps, folder))

  readonly locate: PeerCalls['locate'] = (directories) =>
    this.#run((folder) => locate(this.#treeOf(folder), directories))

  readonly rules: PeerCalls['rules'] = () =>
    // `#run` has begun to watch the folder before it calls this function.
    this.#run((folder, signal) => this.#rules.read(folder, this.#watched!.lookup, signal))

  readonly store: PeerCalls['store'] = (contents) =>
    this.#run(async (folder, signal) => {
      // Both calls throw if the folder cannot be changed now.
      writable(folder).requireRunning()
      this.#releaseUncommittedContent()

      // The lease ends with this call, unless `stack.move()` below takes it off the stack.
      using stack = new DisposableStack()
      const lease = stack.use(folder.store.lease('changes of a mount'))
      await using writer = folder.store.writer(lease)
      const reader = this.#content.reader(folder, signal)
      const deps = { writer, signal, reader, directory: this.#options.stagingDirectory }

      const results: Awaited<ReturnType<PeerCalls['store']>> = []
      await eachOf([...contents.keys()], filesStoredAtOnce, async (at) => {
        results[at] = await storeStaged(deps, contents[at]!).catch((error: unknown) => ({ why: sentenceOf(error) }))
      })

      await writer.flush({ signal })
      signal.throwIfAborted()

      // Keep the lease until the commit, so that garbage collection does not delete the stored content.
      if (results.some((result) => 'cid' in result)) {
        stack.move()
        this.#uncommittedContent = { folder, lease }
      }

      return results
    })

  readonly commit: PeerCalls['commit'] = (changes) => {
    const committing = this.#run((folder, signal) => this.#commit(changes, folder.options.id, signal))
    return committing.finally(() => this.#releaseUncommittedContent())
  }

  /** `write` waits for earlier changes, so the folder that it passes on may no longer be the one with `folderId`. */
  #commit(changes: Parameters<PeerCalls['commit']>[0], folderId: string, signal: AbortSignal) {
    return this.#deps.needFolders().write(this.#options.name, signal, (folder) => {
      this.#requireSameFolder(folder, folderId)
      return commitChanges(writable(folder), changes, signal, this.#deps.clock.nowMs())
    })
  }

  readonly rename: PeerCalls['rename'] = ({ from, to }) =>
    rename(join(this.#options.path, from), join(this.#options.path, to))

  readonly report: PeerCalls['report'] = async (pending) => this.#options.onPending(pending)

  /** Logs and counts a failure of the child process like one of this process. */
  readonly failed: PeerCalls['failed'] = async ({ task, code, message }) => {
    const logFailure = logged(this.#deps.log, task)
    logFailure(Object.assign(new Error(message), { code }))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended.abort()
    this.#watched?.stop()
    this.#releaseUncommittedContent()
    await this.#content[Symbol.asyncDispose]()
  }

  /**
   * Refuses a commit if the folder was made private or replaced meanwhile. A private folder uses a different store than
   * the one that received the content.
   */
  #requireSameFolder(folder: OpenFolder, expectedId: string): void {
    const hasOtherStore = this.#uncommittedContent && this.#uncommittedContent.folder.store !== folder.store
    if (folder.options.id === expectedId && !hasOtherStore) return

    const why = 'the folder was made private or replaced while changes were being saved'
    throw new FoldersError('FOLDER_PAUSED', why, { retryable: true })
  }

  #releaseUncommittedContent(): void {
    this.#uncommittedContent?.lease[Symbol.dispose]()
    this.#uncommittedContent = undefined
  }

  #treeOf({ state: { nodes, state }, access, options }: OpenFolder): Tree {
    const isFrozen = this.#options.isReadOnly || access !== 'write' || options.mode !== 'both'
    return { nodes, state, isFrozen }
  }

  #run<T>(work: (folder: OpenFolder, signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#deps.operations.run({ signal: this.#ended.signal }, async (signal) =>
      work(await this.#awaitOpenFolder(signal), signal),
    )
  }

  async #awaitOpenFolder(signal: AbortSignal): Promise<OpenFolder> {
    const { needFolders, clock } = this.#deps
    const { name, onChange } = this.#options

    const isOpen = (): boolean => needFolders().get(name)?.isClosed === false
    for (let ms = 0; !isOpen() && ms < mountLimits.delayMaxMs; ms += reopenPollMs)
      await sleep(clock, reopenPollMs, signal)

    const folder = needFolders().need(name)
    if (!isOpen()) throw new FoldersError('FOLDER_PAUSED', `the folder '${name}' is being reopened; try again`)
    // Without access, this throws the error that explains why.
    if (folder.access === 'none') folder.requireRunning()

    if (this.#watched?.folder !== folder) this.#watch(folder, { name, onChange })
    return folder
  }

  /** Reports the changes of this folder instead of the previous one, until `#watched.stop` is called. */
  #watch(folder: OpenFolder, { name, onChange }: Pick<MountedFolderOptions, 'name' | 'onChange'>): void {
    this.#watched?.stop()

    const stops = [folder.state.onChange(onChange), folder.onClose(onChange)]
    const stopAll = (): void => {
      for (const stop of stops) stop()
    }
    const lookup = new StateLookup(folder.state, folder.options.id, { isComplete: true })
    this.#watched = { folder, lookup, stop: stopAll }

    // A folder with a directory on disk repairs its Git repositories itself.
    const needsGitRepairs = folder.options.path === undefined && !this.#treeOf(folder).isFrozen
    if (needsGitRepairs) stops.push(...this.#startGitRepairs(folder, name))
  }

  /** The repairs run until the folder closes. Returns the functions that stop them earlier. */
  #startGitRepairs(folder: OpenFolder, name: string): (() => void)[] {
    const repairs = new WorkerLoop({ ...this.#deps, activity: folder.activity, worker: new GitRepairer(folder, name) })
    const stopRepairs = (): void => void repairs.stop()
    repairs.start()
    return [stopRepairs, folder.onClose(stopRepairs)]
  }
}
