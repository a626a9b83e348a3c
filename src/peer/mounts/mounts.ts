// The mounts of this machine: their operations, and what other operations must know about them. A mount's *staged*
// changes are written to this disk, but not yet shared. Each mount is stored as a `row`, in which `isWanted` is true
// until the user unmounts it. It stays listed after that while it has files left, and is then *forgotten*.
import { readlink } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import * as commands from '../../advice/commands.ts'
import type { MountInfo } from '../../api/mounts.ts'
import type { Peer } from '../../api/operations.ts'
import { abortable, withDeadline } from '../../base/abort.ts'
import { platform } from '../../base/platform.ts'
import { advise } from '../../base/suggestions.ts'
import { Turns } from '../../base/turns.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { requireFlag, typedFolderName } from '../ground/folders/arguments.ts'
import type { Operations } from '../ground/in-flight.ts'
import { NodeError } from '../home/errors.ts'
import type { OnlineDeps } from '../node/online.ts'
import { Mount, type MountDeps } from './mount.ts'
import { refused, requireNoMount } from './places.ts'
import { mountRows } from './rows.ts'
import { missingFuseText, stagedText } from './text.ts'

type MountsDeps = MountDeps & Pick<OnlineDeps, 'random'> & { operations: Operations }

export class Mounts implements AsyncDisposable {
  readonly #deps: MountsDeps
  /** Serializes `add`, so that two mounts cannot take the same directory. */
  readonly #adding = new Turns()
  #mounts: Mount[]
  #isStopping = false

  constructor(deps: MountsDeps) {
    this.#deps = deps
    this.#mounts = mountRows(deps.store).map((row) => new Mount(deps, row))
  }

  readonly add: Peer['mounts']['add'] = (name, path, { readOnly = false, ...options } = {}) =>
    this.#deps.operations.run(options, (signal) => {
      requireFlag('readOnly', readOnly)
      if (typeof name !== 'string') throw new NodeError('REQUEST_INVALID', 'name must be text')
      const missingFuse = missingFuseText(platform.name)
      if (missingFuse) throw new NodeError('MOUNT_UNSUPPORTED', missingFuse)

      return this.#adding.run(() => this.#add(name, path, readOnly, signal)).finally(this.#deps.onNews)
    })

  readonly remove: Peer['mounts']['remove'] = (givenPath, { force = false, ...options } = {}) =>
    this.#deps.operations.run(options, async () => {
      requireFlag('force', force)

      const path = await this.#resolveMountPoint(givenPath)
      const mountsAtPath = this.all().filter(({ row }) => row.path === path)
      const mount = mountsAtPath.find(({ row }) => row.isWanted) ?? mountsAtPath[0]
      if (!mount)
        throw new NodeError(
          'MOUNT_UNKNOWN',
          advise`no folder is mounted at ${path}; '${commands.mount()}' lists the mounts`,
        )

      return await mount.unmount({ force }).finally(this.#deps.onNews)
    })

  readonly list: Peer['mounts']['list'] = (options = {}) => this.#deps.operations.stream(options, () => this.#list())

  /** Restores the stored mounts. Called only when the peer goes online. */
  resume(): void {
    for (const mount of this.all()) mount.resume()
  }

  /** The mounts of one folder, or of all folders. */
  all(folder?: OpenFolder): Mount[] {
    const isOfFolder = (mount: Mount): boolean => !folder || mount.folder?.options.id === folder.options.id
    return this.#mounts.filter((mount) => !mount.isForgotten && isOfFolder(mount))
  }

  async infos(folder?: OpenFolder): Promise<MountInfo[]> {
    for (const mount of this.all(folder)) await mount.refresh()
    return this.all(folder).map(({ info }) => info)
  }

  /** Shares the changes of closed files, waiting at most `limitMs`. Returns the status of each mount afterwards. */
  async flush(signal: AbortSignal, folder: OpenFolder | undefined, limitMs: number): Promise<MountInfo[]> {
    const all = this.all(folder)
    if (all.length === 0) return []

    const flushAll = (signal: AbortSignal): Promise<unknown> =>
      abortable(Promise.all(all.map((mount) => mount.flush())), signal)

    let hasFailed = false
    await withDeadline(this.#deps.clock, limitMs, 'sharing', flushAll, { signal }).catch(() => {
      signal.throwIfAborted()
      hasFailed = true
    })

    return all.map(({ info }) => (hasFailed ? afterFailedFlush(info) : info))
  }

  /**
   * Throws MOUNT_REFUSED if `folder` (by default, any folder) has a mount, or a former mount with unshared changes.
   * Call it before an operation after which those changes could not be shared.
   */
  requireNone(folder?: OpenFolder): void {
    const info = this.all(folder).find(({ row }) => row.isWanted || row.staged !== 0)?.info
    if (!info) return

    const { name, path, state } = info
    if (state !== 'unmounted')
      throw refused(advise`the folder '${name}' still has a mount; run '${commands.unmount(path)}' first`)

    const advice = advise`'${commands.wait()}' waits until all changes are shared`
    throw refused(advise`in the former mount of '${name}' at ${path}, ${stagedText(info)}; ${advice}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true
    await Promise.all(this.#mounts.map((mount) => mount.stop()))
  }

  async *#list(): AsyncGenerator<MountInfo> {
    yield* await this.infos()
  }

  async #add(typedName: string, givenPath: string, isReadOnly: boolean, signal: AbortSignal): Promise<MountInfo> {
    const { needFolders, random } = this.#deps
    const path = await this.#resolveMountPoint(givenPath)
    if (/\p{Cc}/u.test(path)) throw refused('the path of a mount cannot contain line breaks or control characters')

    const folder = await needFolders().attach(typedFolderName(typedName, needFolders), signal)
    // Without access, this throws the error that explains why.
    if (folder.access === 'none') folder.requireRunning()

    const existingMount = this.all(folder).find(({ row }) => row.isWanted && row.path === path)
    if (!existingMount) await requireNoMount(this.#deps, path)
    if (this.#isStopping) throw new NodeError('STOPPING', 'the peer is stopping', { retryable: true })

    const id = Buffer.from(random.bytes(8)).toString('hex')
    const mount = existingMount ?? this.#reusedOrNewMount(folder, { id, path, isReadOnly })

    // `all` leaves out the forgotten mounts, so this also drops them.
    this.#mounts = this.all()
    if (!this.#mounts.includes(mount)) this.#mounts.push(mount)

    await mount.mount({ path, isReadOnly }, signal)
    return mount.info
  }

  /**
   * Prefers an earlier mount of this folder that has been unmounted, so that the unshared changes and files that it
   * left appear again. A read-only mount does not take over unshared changes.
   */
  #reusedOrNewMount(
    folder: OpenFolder,
    { id, path, isReadOnly }: { id: string; path: string; isReadOnly: boolean },
  ): Mount {
    const isReusable = ({ row }: Mount): boolean => !row.isWanted && (!isReadOnly || row.staged === 0)
    const earlierMount = this.all(folder).find(isReusable)
    if (earlierMount) return earlierMount

    // `Mount.mount` sets `isWanted`, and resets it if mounting fails.
    const { id: folderId, name } = folder.options
    return new Mount(this.#deps, { id, folderId, name, path, isReadOnly, isWanted: false, staged: 0 })
  }

  async #resolveMountPoint(givenPath: unknown): Promise<string> {
    if (typeof givenPath !== 'string' || givenPath === '' || givenPath.includes('\0'))
      throw new NodeError('REQUEST_INVALID', 'specify the mount by the path of its directory')
    if (this.all().some(({ row }) => row.path === resolve(givenPath))) return resolve(givenPath)

    const { environment } = this.#deps
    const path = await environment.futurePath(givenPath)
    // Follow a remaining symbolic link here: `futurePath` does not resolve one to a dead mount or a missing directory.
    const target = await readlink(path).catch(() => undefined)
    return target === undefined ? path : await environment.futurePath(resolve(dirname(path), target))
  }
}

/**
 * The status of a mount whose flush has failed or timed out. The process of an active mount may then have changes that
 * it has not reported, so a count of 0 becomes null (unknown). No change is put down to a file that is still open.
 */
function afterFailedFlush(info: MountInfo): MountInfo {
  if (info.state !== 'mounted') return info

  const staged = info.staged === 0 ? null : info.staged
  return { ...info, staged, open: 0 }
}
