// The lifecycle of one mount. It has a child process, never more than one, while it is mounted or may have staged
// changes: writes that are on this disk but not yet in the folder. Its local files, such as ignored ones, are not
// shared. Its persistent state is a `MountRow`.
import { chmod, mkdir, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { MountInfo, RemovedMount } from '../../api/mounts.ts'
import { abortable, withDeadline } from '../../base/abort.ts'
import { backOffMs } from '../../base/backoff.ts'
import { sleep } from '../../base/clock.ts'
import { CodedError, codeOf, sentenceOf } from '../../base/errors.ts'
import { logged } from '../../base/failures.ts'
import { platform } from '../../base/platform.ts'
import { Turns } from '../../base/turns.ts'
import { describe } from '../../content/files/system/disk.ts'
import { machineOf } from '../../folders/map/entries.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { localName } from '../fuse/paths.ts'
import type { Pending } from '../fuse/protocol.ts'
import { NodeError } from '../home/errors.ts'
import { startOf } from '../home/lock-holder.ts'
import type { OnlineDeps } from '../node/online.ts'
import { MountChild } from './child.ts'
import { attachFolder, awaitFolder, type FindFolderDeps, openFolderOf, routeOf } from './find-folder.ts'
import { clearDeadMount, isPotluckMount, systemMounts, unmount } from './kernel.ts'
import { mountTimes } from './limits.ts'
import { hasEntries, takeIn, whileUnsealed } from './mount-point.ts'
import type { MountedFolderDeps } from './mounted-folder.ts'
import { notEmpty, prepareDirectory, volumeOf } from './places.ts'
import { rescueStaged } from './rescue.ts'
import { deleteMountRow, type MountRow, putMountRow } from './rows.ts'
import { missingFuseText } from './text.ts'

export type MountDeps = MountedFolderDeps &
  FindFolderDeps &
  Pick<OnlineDeps, 'store' | 'environment' | 'home' | 'log'> & { onNews(): void }

export class Mount {
  readonly row: MountRow
  /** True once the mount's row has been deleted. */
  isForgotten = false
  readonly #deps: MountDeps
  readonly #directory: string
  readonly #turns = new Turns()
  readonly #stopping = new AbortController()
  #child: MountChild | undefined
  #pending: Pending | undefined
  #state: Exclude<MountInfo['state'], 'unmounted'> = 'stopped'
  #failure: Error | undefined
  #failures = 0
  #mountedMs = 0
  #cancelRetry: (() => void) | undefined
  #unwatch: (() => void) | undefined

  constructor(deps: MountDeps, row: MountRow) {
    this.#deps = deps
    this.row = row
    this.#directory = join(deps.home.at('mounts'), row.id)
  }

  get folder(): OpenFolder | undefined {
    return openFolderOf(this.#deps, this.row)
  }

  get info(): MountInfo {
    const { name, path, isReadOnly, isWanted } = this.row
    const staged = this.#staged
    const why = this.#failure?.message
    const { local } = this.#pending ?? this.row
    const stagedWhy = staged !== 0 && (this.#pending ? this.#pending.why : why)
    return {
      name: this.folder?.options.name ?? name,
      path,
      readOnly: isReadOnly,
      ...(isWanted ? { state: this.#state, ...(why && { why }) } : { state: 'unmounted' }),
      staged,
      open: this.#pending?.open ?? 0,
      ...(stagedWhy && { stagedWhy }),
      ...(local && { localIn: this.#local, ...(local.stranded.length > 0 && { stranded: local.stranded }) }),
      ...(local?.heldBack && { heldBack: local.heldBack }),
    }
  }

  get #local(): string {
    return join(this.#directory, localName)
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
      const { path, isReadOnly, isWanted } = this.row
      await this.#noticeEnd()
      if (this.#state === 'mounted' && wanted.isReadOnly === isReadOnly) return
      await this.#end({ force: false })
      Object.assign(this.row, wanted, { isWanted: true })
      this.isForgotten = false
      this.#state = 'mounting'
      try {
        await this.#mount(AbortSignal.any([signal, this.#stopping.signal]), {
          withParents: true,
          takesIn: isWanted && path === wanted.path,
        })
      } catch (error) {
        await this.#end({ force: true })
        await this.#save({ path, isReadOnly, isWanted })
        await this.#tidy()
        void this.#reconcile()
        throw explained(error)
      }
    })
  }

  /** Throws MOUNT_BUSY. */
  unmount({ force }: { force: boolean }): Promise<RemovedMount> {
    return this.#turns.run(async () => {
      await this.#end({ force })
      await this.#save({ isWanted: false })
      await this.#tidy()
      const { name, path, staged, stagedWhy, localIn } = this.info
      const { folder } = this
      const isUnwritable = folder ? folder.access !== 'write' : codeOf(this.#failure) === 'FOLDER_UNKNOWN'
      const isGivenUp = force && staged !== 0 && isUnwritable
      if (isGivenUp) {
        await rescueStaged(this.#directory, (folder ?? this.#deps).store)
        await this.#forget()
      }
      if (this.#deps.online()) void this.#reconcile()
      return {
        name,
        path,
        staged,
        ...(stagedWhy && { stagedWhy }),
        ...(localIn && { localIn }),
        ...(isGivenUp && { keptIn: this.#directory }),
      }
    })
  }

  /** Notices an unmount by another program, and local files that the user has taken away. */
  async refresh(): Promise<void> {
    if (this.#state === 'mounted' && !(await isPotluckMount(this.row.path))) await this.#reconcile()
    if (!this.row.isWanted && this.row.local && this.row.staged === 0) await this.#turns.run(() => this.#tidy())
  }

  /** Tries now to share the changes of closed files. */
  async flush(): Promise<void> {
    await this.refresh()
    if (this.row.isWanted && this.#state !== 'mounted' && (await this.#hasArrivals())) {
      if (this.#state === 'stopped') this.#state = 'mounting'
      await this.#reconcile()
    }
    const child = await this.#turns.run(async () => this.#child)
    const pending = await child?.calls.flush().catch(logged(this.#deps.log, 'share the changes of a mount'))
    if (child && child === this.#child) this.#hear(pending)
    if (!this.row.isWanted && pending?.paths === 0) await this.#reconcile()
  }

  async stop(): Promise<void> {
    const { clock, log } = this.#deps
    this.#stopping.abort(new NodeError('STOPPING', 'the peer is stopping', { retryable: true }))
    const cancel = clock.timer(mountTimes.stopMs, () => void this.#child?.close())
    await this.#turns
      .run(async () => this.#child && (await this.#end({ force: true })))
      .catch((error: unknown) => log.warn(sentenceOf(error)))
    await this.#child?.close()
    for (const end of [cancel, this.#cancelRetry, this.#unwatch]) end?.()
  }

  get #staged(): number | null {
    return this.#pending?.paths ?? this.row.staged
  }

  /** True if files were saved in the mount point while nothing was mounted there. */
  async #hasArrivals(): Promise<boolean> {
    return !(await systemMounts()).some(({ path }) => path === this.row.path) && (await hasEntries(this.row.path))
  }

  /** Brings the mount into the state that its row asks for, and retries later if that fails. Never throws. */
  #reconcile(): Promise<void> {
    const { signal } = this.#stopping
    return this.#turns.run(async () => {
      this.#cancelRetry?.()
      if (signal.aborted || this.isForgotten) return
      try {
        await this.#step(signal)
      } catch (error) {
        if (!signal.aborted) this.#retryAfter(explained(error))
      }
      this.#deps.onNews()
    })
  }

  async #step(signal: AbortSignal): Promise<void> {
    if (await this.#noticeEnd()) throw new NodeError('MOUNT_FAILED', 'the process of the mount has ended')
    try {
      if (this.#child)
        await awaitFolder(this.#deps, this.row, signal).catch(async () => {
          await attachFolder(this.#deps, this.row, signal).catch(() => this.#end({ force: true }))
        })
      if (this.#state === 'mounted') return await this.#follow(await awaitFolder(this.#deps, this.row, signal))
      if (!this.#child) await this.#takeOver(signal)
      // Start the process first, so that staged changes are shared even if mounting fails.
      if (this.#staged !== 0) await this.#open(signal)
      if (this.row.isWanted && this.#state !== 'stopped')
        await this.#mount(signal, { withParents: false, takesIn: true })
    } finally {
      await this.#tidy()
    }
  }

  /**
   * Cleans up if the child process has crashed or another program has unmounted the folder. Returns true only for a
   * crash.
   */
  async #noticeEnd(): Promise<boolean> {
    const isUnmounted = this.#state === 'mounted' && !(await isPotluckMount(this.row.path))
    if (!isUnmounted && !this.#child?.hasEnded) return false
    const lastedMs = this.#deps.clock.monotonicMs() - this.#mountedMs
    if (this.#state === 'mounted' && lastedMs > mountTimes.retry.mostMs) this.#failures = 0
    // Keep `isWanted`, so that the next start mounts again: a system shutdown may unmount before it stops the peer.
    if (isUnmounted) [this.#state, this.#failure] = ['stopped', new Error('another program has unmounted it')]
    await this.#end({ force: true })
    return !isUnmounted
  }

  #retryAfter(failure: Error): void {
    const { clock, log } = this.#deps
    if (failure.message !== this.#failure?.message) log.warn(`the mount at ${this.row.path}: ${failure.message}`)
    const delayMs = this.#failures === 0 ? 0 : backOffMs(this.#failures, mountTimes.retry)
    if (this.#state !== 'mounted') this.#failure = failure
    if (this.#failures++ > 0 && this.#state === 'mounting') this.#state = 'failed'
    this.#cancelRetry = clock.timer(delayMs, () => void this.#reconcile())
  }

  async #mount(signal: AbortSignal, how: { withParents: boolean; takesIn: boolean }): Promise<void> {
    const { clock } = this.#deps
    const { path, name, isReadOnly } = this.row
    await clearDeadMount(path)
    if (!(await prepareDirectory(this.#deps, this.row, how)) && !how.takesIn) throw notEmpty(path)
    const child = await this.#open(signal)
    const mount = async (): Promise<void> => {
      if (how.takesIn && (await hasEntries(path))) await this.#takeIn(child)
      // Check again, since files may have been saved in the mount point meanwhile.
      if (!(await prepareDirectory(this.#deps, this.row, how))) throw notEmpty(path)
      await this.#within(mountTimes.startMs, signal, () => child.calls.mount({ path, name, isReadOnly }))
    }
    const volume = await volumeOf(path)
    const remember = (mode: number): Promise<void> =>
      this.#save({ mode }).catch(logged(this.#deps.log, 'store the state of a mount'))
    await whileUnsealed(this.row, { mount, remember }).catch(async (error: Error) => {
      // End the process, or the abandoned attempt could still mount the folder later.
      if (signal.aborted || codeOf(error) === 'TIMED_OUT') await this.#end({ force: true })
      if (!(error instanceof CodedError) && child.said) error.message += ` (${child.said})`
      throw error
    })
    if (volume !== this.row.volume)
      await this.#save({ volume }).catch(logged(this.#deps.log, 'store the state of a mount'))
    this.#state = 'mounted'
    this.#failure = undefined
    this.#mountedMs = clock.monotonicMs()
  }

  async #takeIn(child: MountChild): Promise<void> {
    const { state, options } = this.folder ?? {}
    const hasFile = async (path: string): Promise<boolean> =>
      ((await state?.nodes.shownAt(state.state.top, path.split('/')))?.item.type ?? 'folder') !== 'folder'
    const copy = { machine: machineOf({ writer: options?.writer ?? '' }), atMs: this.#deps.clock.nowMs(), hasFile }
    await takeIn(this.row.path, this.#local, copy).finally(async () => this.#hear(await child.calls.takeIn()))
  }

  async #open(signal: AbortSignal): Promise<MountChild> {
    if (this.#child) return this.#child
    if (!(await describe(dirname(this.#directory)))) await mkdir(dirname(this.#directory), { mode: 0o700 })
    const folder = await attachFolder(this.#deps, this.row, signal)
    await this.#follow(folder)
    await this.#within(mountTimes.catchUpMs, signal, (signal) => folder.catchUp(signal)).catch(async () => {
      signal.throwIfAborted()
      // Keep waiting if this machine has no state of the folder yet, or the mount would look empty.
      if (!folder.state.cid) await folder.catchUp(signal)
    })
    const { staged } = this.row
    const child = this.#spawn()
    try {
      const { pid } = child
      await this.#save({ staged: null, process: pid ? { pid, started: await startOf(pid) } : undefined })
      this.#pending = await this.#within(mountTimes.startMs, signal, () => child.calls.open(this.#directory))
    } catch (error) {
      await child.close()
      await this.#save({ staged, process: undefined })
      throw error
    }
    this.#child = child
    void child.ended.then(() => void (child === this.#child && this.#reconcile()))
    return child
  }

  #spawn(): MountChild {
    const deps = this.#deps
    const { row } = this
    const run: MountDeps['operations']['run'] = (options, work) =>
      deps.operations.run(options, async (signal) => {
        await this.#follow(await awaitFolder(deps, row, signal))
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
        stagingDirectory: this.#directory,
        onChange: () => void child.changed(),
        onPending: (pending) => void (child === this.#child && this.#hear(pending)),
      },
    )
    return child
  }

  async #follow(folder: OpenFolder): Promise<void> {
    const { id: folderId, name } = folder.options
    this.#unwatch?.()
    this.#unwatch = folder.onClose(() => void this.#reconcile())
    if (folderId !== this.row.folderId || name !== this.row.name) await this.#save({ folderId, name })
  }

  #hear(pending: Pending | undefined): void {
    const before = this.#pending
    this.#pending = pending
    if (pending?.why !== before?.why || `${pending?.local?.stranded}` !== `${before?.local?.stranded}`)
      this.#deps.onNews()
    if (pending?.paths === 0 && before?.paths && this.#state !== 'mounted') void this.#reconcile()
  }

  /** Waits for the mount process that a killed peer left behind to exit, and removes its dead mount. */
  async #takeOver(signal?: AbortSignal): Promise<void> {
    if (!this.row.process) return
    const { pid, started } = this.row.process
    for (let ms = 0; started && (await startOf(pid)) === started; ms += mountTimes.handOverPollMs) {
      if (ms >= mountTimes.handOverMs)
        throw new NodeError('MOUNT_BUSY', `the mount's previous process (${pid}) is still running`)
      await sleep(this.#deps.clock, mountTimes.handOverPollMs, signal)
    }
    await clearDeadMount(this.row.path)
  }

  /** Unmounts, shares changes until a deadline, and ends the process. If it throws MOUNT_BUSY, nothing has changed. */
  async #end(how: { force: boolean }): Promise<void> {
    const child = this.#child
    if (!child) return await this.#takeOver(this.#stopping.signal)
    if (this.#state === 'mounted') {
      if (!child.hasEnded) await unmount(this.row.path, how)
      this.#state = 'mounting'
    }
    const left = await this.#within(mountTimes.flushMs, undefined, async () => {
      await child.calls.finish()
      return await child.calls.flush()
    }).catch(logged(this.#deps.log, 'share the changes of a mount'))
    const { local } = left ?? this.#pending ?? this.row
    this.#child = this.#pending = undefined
    await child.close()
    await clearDeadMount(this.row.path)
    await this.#save({ staged: left?.paths ?? null, local, process: undefined })
  }

  /**
   * Ends the child process if nothing is mounted or staged. If the user has unmounted the folder, also restores the
   * mount point's mode, and deletes the mount once it has no staged changes or local files.
   */
  async #tidy(): Promise<void> {
    if (this.#child && this.#state !== 'mounted' && this.#staged === 0) await this.#end({ force: true })
    const { isWanted, path, mode, local } = this.row
    if (isWanted || this.isForgotten) return
    if (mode !== undefined)
      await chmod(path, mode)
        .catch(logged(this.#deps.log, 'restore the mode of a mount point'))
        .then(() => this.#save({ mode: undefined, volume: undefined }))
    if (this.row.staged !== 0) return
    if (await hasEntries(this.#local, { ifUnreadable: true })) {
      const stranded: string[] = []
      for (const one of local?.stranded ?? [])
        if (await describe(join(this.#local, one)).catch((error: unknown) => codeOf(error) !== 'NOT_FOUND_PATH'))
          stranded.push(one)
      return await (stranded.length === local?.stranded.length
        ? undefined
        : this.#save({ local: { ...local, stranded } }))
    }
    this.row.local = undefined
    await rm(this.#directory, { recursive: true, force: true })
    await this.#forget()
  }

  async #forget(): Promise<void> {
    await deleteMountRow(this.#deps.store, this.row)
    this.isForgotten = true
    this.#cancelRetry?.()
    this.#unwatch?.()
  }

  #save(changes: Partial<MountRow>): Promise<void> {
    Object.assign(this.row, changes)
    return this.#deps.environment.withReserve(() => putMountRow(this.#deps.store, this.row))
  }

  #within<T>(limitMs: number, signal: AbortSignal | undefined, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return withDeadline(this.#deps.clock, limitMs, 'the mount', (signal) => abortable(work(signal), signal), { signal })
  }
}

function explained(error: unknown): Error {
  if (error instanceof CodedError) return error
  const missing = missingFuseText(platform.name, codeOf(error), sentenceOf(error))
  return new NodeError(missing ? 'MOUNT_UNSUPPORTED' : 'MOUNT_FAILED', missing ?? sentenceOf(error), { cause: error })
}
