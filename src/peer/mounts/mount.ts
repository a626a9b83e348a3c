// The lifecycle of one mount. It has a child process, never more than one, while it is mounted or may have staged
// changes: writes that are on this disk but not yet in the folder. Its local files, such as ignored ones, are not
// shared. Its persistent state is a `MountRow`, in which `isWanted` says whether the user wants it mounted.
//
// All changes run one at a time in `#turns`. After any event, `#reconcile` brings the mount back to the row's state.
// `#state` is one of:
// - `mounting`: not mounted, and the next `#reconcile` mounts it if the row wants that. Every unmount by this class
//   leads here.
// - `mounted`: the last attempt has succeeded.
// - `failed`: like `mounting`, but attempts have failed repeatedly.
// - `stopped`: no attempt was made yet, or another program has unmounted it. `#reconcile` does not mount it again.
import { chmod, mkdir, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { MountInfo, RemovedMount } from '../../api/mounts.ts'
import { backOffMs } from '../../base/backoff.ts'
import { CodedError, codeOf, sentenceOf } from '../../base/errors.ts'
import { logged } from '../../base/failures.ts'
import { Turns } from '../../base/turns.ts'
import { describe } from '../../content/files/system/disk.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { localName } from '../fuse/paths.ts'
import type { Pending } from '../fuse/protocol.ts'
import { NodeError } from '../home/errors.ts'
import { startOf } from '../home/process-start.ts'
import type { OnlineDeps } from '../node/online.ts'
import { MountChild } from './child.ts'
import { attachFolder, awaitFolder, type FindFolderDeps, openFolderOf, routeOf } from './find-folder.ts'
import { clearDeadMount, isPotluckMount, unmount } from './kernel.ts'
import { mountTimes } from './limits.ts'
import { hasFilesInMountPoint, mayExist, placementIn } from './local-files.ts'
import { asMountError, hasOtherProblems, type MountStatus, mountInfoOf } from './mount-info.ts'
import { hasEntries, moveSavedFiles, whileUnsealed } from './mount-point.ts'
import type { MountedFolderDeps } from './mounted-folder.ts'
import { notEmpty, prepareDirectory, volumeOf } from './places.ts'
import { rescueStaged } from './rescue.ts'
import { deleteMountRow, type MountRow, putMountRow } from './rows.ts'
import { awaitPreviousProcess, catchUp, withMountDeadline } from './waits.ts'

export type MountDeps = MountedFolderDeps &
  FindFolderDeps &
  Pick<OnlineDeps, 'store' | 'environment' | 'home' | 'log'> & { onNews(): void }

export class Mount {
  readonly row: MountRow
  /** True once the mount's row has been deleted. */
  isForgotten = false
  readonly #deps: MountDeps
  readonly #stagingDirectory: string
  readonly #turns = new Turns()
  readonly #stopping = new AbortController()
  #child: MountChild | undefined
  /** What the child process last reported about its staged changes and local files. */
  #childReport: Pending | undefined
  #state: MountStatus['state'] = 'stopped'
  #failure: Error | undefined
  #failuresInARow = 0
  #mountedAtMs = 0
  #cancelRetry: (() => void) | undefined
  #unwatchFolder: (() => void) | undefined

  constructor(deps: MountDeps, row: MountRow) {
    this.#deps = deps
    this.row = row
    this.#stagingDirectory = join(deps.home.at('mounts'), row.id)
  }

  get folder(): OpenFolder | undefined {
    return openFolderOf(this.#deps, this.row)
  }

  get info(): MountInfo {
    return mountInfoOf(this.row, {
      state: this.#state,
      failureText: this.#failure?.message,
      report: this.#childReport,
      staged: this.#stagedCount,
      folderName: this.folder?.options.name,
      localDirectory: this.#localDirectory,
    })
  }

  get #localDirectory(): string {
    return join(this.#stagingDirectory, localName)
  }

  /** Restores the mount's stored state in the background, when the peer starts. */
  resume(): void {
    this.#state = 'mounting'
    void this.#reconcile()
  }

  /**
   * Mounts with the `wanted` settings. On failure, restores the previous settings, or discards the mount if it is new.
   */
  mount(wanted: Pick<MountRow, 'path' | 'isReadOnly'>, signal: AbortSignal): Promise<void> {
    return this.#turns.run(async () => {
      const previous = { path: this.row.path, isReadOnly: this.row.isReadOnly, isWanted: this.row.isWanted }
      await this.#cleanUpIfEnded()
      if (this.#state === 'mounted' && wanted.isReadOnly === previous.isReadOnly) return

      await this.#endChild({ force: false })
      Object.assign(this.row, wanted, { isWanted: true })
      this.isForgotten = false
      this.#state = 'mounting'

      try {
        await this.#attemptMount(AbortSignal.any([signal, this.#stopping.signal]), {
          withParents: true,
          takesIn: previous.isWanted && previous.path === wanted.path,
        })
      } catch (error) {
        await this.#endChild({ force: true })
        await this.#save(previous)
        await this.#releaseUnneeded()
        void this.#reconcile()
        throw asMountError(error)
      }
    })
  }

  /** Throws MOUNT_BUSY. */
  unmount({ force }: { force: boolean }): Promise<RemovedMount> {
    return this.#turns.run(async () => {
      await this.#endChild({ force })
      await this.#save({ isWanted: false })
      await this.#releaseUnneeded()

      const { name, path, staged, stagedWhy, localIn } = this.info
      const { folder } = this
      const isUnwritable = folder ? folder.access !== 'write' : codeOf(this.#failure) === 'FOLDER_UNKNOWN'
      // With `force`, give up staged changes that can never be shared, and leave them on disk for the user.
      const isGivenUp = force && staged !== 0 && isUnwritable
      if (isGivenUp) {
        const store = folder ? folder.store : this.#deps.store
        await rescueStaged(this.#stagingDirectory, store)
        await this.#forget()
      }

      if (this.#deps.online()) void this.#reconcile()
      return {
        name,
        path,
        staged,
        ...(stagedWhy && { stagedWhy }),
        ...(localIn && { localIn }),
        ...(isGivenUp && { keptIn: this.#stagingDirectory }),
      }
    })
  }

  /** Notices an unmount by another program, and local files that the user has taken away. */
  async refresh(): Promise<void> {
    if (this.#state === 'mounted' && !(await isPotluckMount(this.row.path))) await this.#reconcile()

    const hasOnlyLocalFiles = !this.row.isWanted && this.row.local && this.row.staged === 0
    if (hasOnlyLocalFiles) await this.#turns.run(() => this.#releaseUnneeded())
  }

  /** Tries now to share the changes of closed files. */
  async flush(): Promise<void> {
    await this.refresh()

    // Files may have been saved in the bare mount point. Mounting again takes them in, so that they can be shared.
    const shouldBeMounted = this.row.isWanted && this.#state !== 'mounted'
    if (shouldBeMounted && (await hasFilesInMountPoint(this.row))) {
      if (this.#state === 'stopped') this.#state = 'mounting'
      await this.#reconcile()
    }

    // Taking a turn waits for a start or end of the child process that is under way.
    const child = await this.#turns.run(async () => this.#child)
    const pending = await child?.calls.flush().catch(logged(this.#deps.log, 'share the changes of a mount'))
    if (child && child === this.#child) this.#setChildReport(pending)

    // An unmounted folder needs its child process only until everything is shared.
    if (!this.row.isWanted && pending?.paths === 0) await this.#reconcile()
  }

  async stop(): Promise<void> {
    const { clock, log } = this.#deps
    this.#stopping.abort(new NodeError('STOPPING', 'the peer is stopping', { retryable: true }))

    const cancelDeadline = clock.timer(mountTimes.stopMs, () => void this.#child?.close())
    await this.#turns
      .run(async () => {
        if (this.#child) await this.#endChild({ force: true })
      })
      .catch((error: unknown) => log.warn(sentenceOf(error)))
    await this.#child?.close()

    cancelDeadline()
    this.#cancelRetry?.()
    this.#unwatchFolder?.()
  }

  /** The number of paths with staged changes. Null if it is unknown, as after a crash. */
  get #stagedCount(): number | null {
    return this.#childReport?.paths ?? this.row.staged
  }

  // --- Reaching the wanted state.

  /** Brings the mount into the state that its row asks for, and retries later if that fails. Never throws. */
  #reconcile(): Promise<void> {
    const { signal } = this.#stopping
    return this.#turns.run(async () => {
      this.#cancelRetry?.()
      if (signal.aborted || this.isForgotten) return

      try {
        await this.#reconcileOnce(signal)
      } catch (error) {
        if (!signal.aborted) this.#retryAfter(asMountError(error))
      }

      this.#deps.onNews()
    })
  }

  /** One attempt to reach the wanted state. It throws if the attempt should be repeated. */
  async #reconcileOnce(signal: AbortSignal): Promise<void> {
    const hasCrashed = await this.#cleanUpIfEnded()
    if (hasCrashed) throw new NodeError('MOUNT_FAILED', 'the process of the mount has ended')

    try {
      if (this.#child) await this.#reopenFolderIfClosed(signal)
      if (this.#state === 'mounted') return await this.#trackFolder(await awaitFolder(this.#deps, this.row, signal))

      if (!this.#child) await awaitPreviousProcess(this.#deps.clock, this.row, signal)
      // Start the process first, so that staged changes are shared even if mounting fails.
      if (this.#stagedCount !== 0) await this.#startChild(signal)

      const shouldMount = this.row.isWanted && this.#state !== 'stopped'
      if (shouldMount) await this.#attemptMount(signal, { withParents: false, takesIn: true })
    } finally {
      await this.#releaseUnneeded()
    }
  }

  /** If the folder cannot be opened again, this ends the child process, which has nothing to serve. */
  async #reopenFolderIfClosed(signal: AbortSignal): Promise<void> {
    try {
      await awaitFolder(this.#deps, this.row, signal)
    } catch {
      await attachFolder(this.#deps, this.row, signal).catch(() => this.#endChild({ force: true }))
    }
  }

  /**
   * Cleans up if the child process has crashed or another program has unmounted the folder. Returns true only for a
   * crash.
   */
  async #cleanUpIfEnded(): Promise<boolean> {
    const isUnmounted = this.#state === 'mounted' && !(await isPotluckMount(this.row.path))
    const hasCrashed = !isUnmounted && Boolean(this.#child?.hasEnded)
    if (!isUnmounted && !hasCrashed) return false

    // If the mount has worked for long, the back-off starts over.
    const lastedMs = this.#deps.clock.monotonicMs() - this.#mountedAtMs
    if (this.#state === 'mounted' && lastedMs > mountTimes.retry.mostMs) this.#failuresInARow = 0

    // Keep `isWanted`, so that the next start mounts again: a system shutdown may unmount before it stops the peer.
    if (isUnmounted) {
      this.#state = 'stopped'
      this.#failure = new Error('another program has unmounted it')
    }

    await this.#endChild({ force: true })
    return hasCrashed
  }

  #retryAfter(failure: Error): void {
    const { clock, log } = this.#deps
    if (failure.message !== this.#failure?.message) log.warn(`the mount at ${this.row.path}: ${failure.message}`)

    const isFirstFailure = this.#failuresInARow === 0
    const delayMs = isFirstFailure ? 0 : backOffMs(this.#failuresInARow, mountTimes.retry)
    this.#failuresInARow++
    if (this.#state !== 'mounted') this.#failure = failure
    if (!isFirstFailure && this.#state === 'mounting') this.#state = 'failed'

    this.#cancelRetry = clock.timer(delayMs, () => void this.#reconcile())
  }

  /**
   * Makes one attempt to mount. With `withParents`, missing parent directories are created. With `takesIn`, files in
   * the mount point are moved to the mount's local files, instead of preventing the mount.
   */
  async #attemptMount(signal: AbortSignal, how: { withParents: boolean; takesIn: boolean }): Promise<void> {
    const { clock } = this.#deps
    const { path, name, isReadOnly } = this.row

    await clearDeadMount(path)
    const isEmpty = await prepareDirectory(this.#deps, this.row, how)
    if (!isEmpty && !how.takesIn) throw notEmpty(path)

    const child = await this.#startChild(signal)
    const mount = async (): Promise<void> => {
      if (how.takesIn && (await hasEntries(path))) await this.#takeIn(child)
      // Check again, since files may have been saved in the mount point meanwhile.
      if (!(await prepareDirectory(this.#deps, this.row, how))) throw notEmpty(path)
      await withMountDeadline(this.#deps.clock, mountTimes.startMs, signal, () =>
        child.calls.mount({ path, name, isReadOnly }),
      )
    }

    // The row keeps the file system that contains the mount point, to notice later if that disk is not mounted.
    const volume = await volumeOf(path)

    // The directory under the mount is kept read-only. `whileUnsealed` makes it writable for the time of `mount`, and
    // passes its original mode to `remember`.
    const remember = (mode: number): Promise<void> => this.#saveOrLog({ mode })
    await whileUnsealed(this.row, { mount, remember }).catch(async (error: Error) => {
      // End the process, or the abandoned attempt could still mount the folder later.
      if (signal.aborted || codeOf(error) === 'TIMED_OUT') await this.#endChild({ force: true })
      if (!(error instanceof CodedError) && child.lastErrorLine) error.message += ` (${child.lastErrorLine})`
      throw error
    })

    if (volume !== this.row.volume) await this.#saveOrLog({ volume })

    this.#state = 'mounted'
    this.#failure = undefined
    this.#mountedAtMs = clock.monotonicMs()
  }

  /** Moves the files in the mount point to the local files, and has the child process look at them. */
  async #takeIn(child: MountChild): Promise<void> {
    const placement = placementIn(this.folder, this.#deps.clock)
    await moveSavedFiles(this.row.path, this.#localDirectory, placement).finally(async () =>
      this.#setChildReport(await child.calls.takeIn()),
    )
  }

  // --- The child process.

  async #startChild(signal: AbortSignal): Promise<MountChild> {
    if (this.#child) return this.#child

    if (!(await describe(dirname(this.#stagingDirectory))))
      await mkdir(dirname(this.#stagingDirectory), { mode: 0o700 })
    const folder = await attachFolder(this.#deps, this.row, signal)
    await this.#trackFolder(folder)
    await catchUp(this.#deps.clock, folder, signal)

    return await this.#launchChild(signal)
  }

  /** Starts the process, records it in the row, and has it open the staging directory. A failure undoes all that. */
  async #launchChild(signal: AbortSignal): Promise<MountChild> {
    // While the child runs, the stored count is unknown (null), so that its changes are looked for after a crash.
    const stagedBefore = this.row.staged
    const child = this.#spawn()
    try {
      const { pid } = child
      const running = pid ? { pid, started: await startOf(pid) } : undefined
      await this.#save({ staged: null, process: running })
      this.#childReport = await withMountDeadline(this.#deps.clock, mountTimes.startMs, signal, () =>
        child.calls.open(this.#stagingDirectory),
      )
    } catch (error) {
      await child.close()
      await this.#save({ staged: stagedBefore, process: undefined })
      throw error
    }

    this.#child = child
    void child.ended.then(() => {
      if (child === this.#child) void this.#reconcile()
    })
    return child
  }

  #spawn(): MountChild {
    const deps = this.#deps
    const { row } = this

    // Each operation of the child first waits for the folder, which may be in the middle of being reopened.
    const run: MountDeps['operations']['run'] = (options, work) =>
      deps.operations.run(options, async (signal) => {
        await this.#trackFolder(await awaitFolder(deps, row, signal))
        return await work(signal)
      })

    const child: MountChild = new MountChild(
      { ...deps, operations: { run } },
      {
        get name() {
          return routeOf(deps, row)
        },
        path: row.path,
        isReadOnly: row.isReadOnly,
        stagingDirectory: this.#stagingDirectory,
        onChange: () => void child.changed(),
        onPending: (pending) => {
          if (child === this.#child) this.#setChildReport(pending)
        },
      },
    )
    return child
  }

  /** Reconciles when this folder closes, and stores its present ID and name. */
  async #trackFolder(folder: OpenFolder): Promise<void> {
    const { id: folderId, name } = folder.options
    this.#unwatchFolder?.()
    this.#unwatchFolder = folder.onClose(() => void this.#reconcile())

    if (folderId !== this.row.folderId || name !== this.row.name) await this.#save({ folderId, name })
  }

  #setChildReport(pending: Pending | undefined): void {
    const before = this.#childReport
    this.#childReport = pending

    if (hasOtherProblems(before, pending)) this.#deps.onNews()

    const hadStagedChanges = (before?.paths ?? 0) > 0
    const isAllSharedNow = hadStagedChanges && pending?.paths === 0
    if (isAllSharedNow && this.#state !== 'mounted') void this.#reconcile()
  }

  /** Unmounts, shares changes until a deadline, and ends the process. If it throws MOUNT_BUSY, nothing has changed. */
  async #endChild(how: { force: boolean }): Promise<void> {
    const child = this.#child
    if (!child) return await awaitPreviousProcess(this.#deps.clock, this.row, this.#stopping.signal)

    if (this.#state === 'mounted') {
      if (!child.hasEnded) await unmount(this.row.path, how)
      this.#state = 'mounting'
    }

    const finalReport = await withMountDeadline(this.#deps.clock, mountTimes.flushMs, undefined, async () => {
      await child.calls.finish()
      return await child.calls.flush()
    }).catch(logged(this.#deps.log, 'share the changes of a mount'))

    const lastReport = finalReport ?? this.#childReport
    const local = lastReport ? lastReport.local : this.row.local
    this.#child = undefined
    this.#childReport = undefined
    await child.close()
    await clearDeadMount(this.row.path)
    await this.#save({ staged: finalReport?.paths ?? null, local, process: undefined })
  }

  // --- Cleaning up, and the stored row.

  /**
   * Ends the child process if nothing is mounted or staged. If the user has unmounted the folder, also restores the
   * mount point's mode, and deletes the mount once it has no staged changes or local files.
   */
  async #releaseUnneeded(): Promise<void> {
    const isChildIdle = this.#child && this.#state !== 'mounted' && this.#stagedCount === 0
    if (isChildIdle) await this.#endChild({ force: true })

    const { isWanted, path, mode, local } = this.row
    if (isWanted || this.isForgotten) return

    if (mode !== undefined) {
      await chmod(path, mode)
        .catch(logged(this.#deps.log, 'restore the mode of a mount point'))
        .then(() => this.#save({ mode: undefined, volume: undefined }))
    }
    if (this.row.staged !== 0) return

    const hasLocalFiles = await hasEntries(this.#localDirectory, { ifUnreadable: true })
    if (hasLocalFiles) return await this.#dropRemovedStranded(local)

    this.row.local = undefined
    await rm(this.#stagingDirectory, { recursive: true, force: true })
    await this.#forget()
  }

  /** Stops reporting the stranded files that the user has taken away from the local directory. */
  async #dropRemovedStranded(local: MountRow['local']): Promise<void> {
    const stranded: string[] = []
    for (const file of local?.stranded ?? []) {
      if (await mayExist(join(this.#localDirectory, file))) stranded.push(file)
    }

    if (stranded.length !== local?.stranded.length) await this.#save({ local: { ...local, stranded } })
  }

  async #forget(): Promise<void> {
    await deleteMountRow(this.#deps.store, this.row)
    this.isForgotten = true
    this.#cancelRetry?.()
    this.#unwatchFolder?.()
  }

  #save(changes: Partial<MountRow>): Promise<void> {
    Object.assign(this.row, changes)
    return this.#deps.environment.withReserve(() => putMountRow(this.#deps.store, this.row))
  }

  #saveOrLog(changes: Partial<MountRow>): Promise<void> {
    return this.#save(changes).catch(logged(this.#deps.log, 'store the state of a mount'))
  }
}
