// The file systems of a folder: that of its root, and those mounted inside it. A successful probe of a file system's
// capabilities is cached while it stays mounted.

import type { Clock } from '../../../base/clock.ts'
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import type { FolderMode, Volume } from '../../types.ts'
import { parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Root } from './root.ts'
import type { FileStat, UserFiles } from './user-files.ts'

interface VolumesDeps {
  files: UserFiles
  root: Root
  mode: FolderMode
  clock: Clock
}

export class Volumes {
  readonly #deps: VolumesDeps
  readonly #mounted = new Map<string, { device: number; atMs: number; capabilities: Capabilities }>()

  constructor(deps: VolumesDeps) {
    this.#deps = deps
  }

  get all(): Volume[] {
    return Array.from(this.#mounted, ([path, { capabilities }]) => ({ path, ...capabilities }))
  }

  /** The capabilities at the root or a mount point. A disk that was full or read-only is probed again periodically. */
  async at(path: string, { device }: FileStat): Promise<Capabilities> {
    const { files, root, mode, clock } = this.#deps
    const cached = this.#mounted.get(path)
    const atMs = clock.monotonicMs()
    if (cached?.device === device) {
      const isRetryDue = !cached.capabilities.probed && atMs - cached.atMs >= diskLimits.watchAgainMs
      if (!isRetryDue) return cached.capabilities
    }

    const capabilities = await files.capabilities(root.at(path), { mayWrite: mode !== 'send' })
    this.#mounted.set(path, { device, atMs, capabilities })
    return capabilities
  }

  /** The capabilities of a directory's file system, if it has been probed. */
  containing(folder: string): Capabilities | undefined {
    const mounted = this.#mounted.get(folder)
    if (mounted) return mounted.capabilities
    return folder === '' ? undefined : this.containing(parentOf(folder))
  }

  /**
   * Discards the cached probe of an unmounted disk, since the next disk at this path may have the same device number.
   */
  forget(path: string): void {
    this.#mounted.delete(path)
  }
}
