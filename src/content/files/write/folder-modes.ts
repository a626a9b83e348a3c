// Lets `get` work in a directory that an earlier `get` has made read-only, by lifting that mode for a while. A mode
// that anybody else has set stays in force.
import { stat } from 'node:fs/promises'
import { useFallback } from '../../../base/failures.ts'
import { setAttributes } from '../system/disk.ts'
import type { Mirror } from './mirror.ts'

const ownerAccess = 0o700

export class FolderModes implements AsyncDisposable {
  readonly #mirror: Mirror
  /** Each with its mode from before, and its mark while lifted. */
  readonly #lifted: { path: string; mode: number; mark: string | undefined }[] = []

  constructor(mirror: Mirror) {
    this.#mirror = mirror
  }

  /** Call after setting a directory's mode. */
  async record(path: string, mode: number): Promise<void> {
    const mark = (mode & ownerAccess) === ownerAccess ? undefined : (await stateOf(path))?.mark
    if (mark !== this.#mirror.modeMarkOf(path)) await this.#mirror.recordMode(path, mark)
  }

  /** Call for a directory before its contents. */
  async lift(path: string): Promise<void> {
    const recorded = this.#mirror.modeMarkOf(path)
    const state = recorded === undefined ? undefined : await stateOf(path)
    if (!state || state.mark !== recorded) return

    await setAttributes(path, { mode: state.mode | ownerAccess })
    this.#lifted.push({ path, mode: state.mode, mark: (await stateOf(path))?.mark })
  }

  /** Skips the directories that have been removed, replaced or given another mode meanwhile. */
  async restore(): Promise<void> {
    for (const { path, mode, mark } of this.#lifted.splice(0).reverse()) {
      const state = await stateOf(path)
      if (state && state.mark === mark) await setAttributes(path, { mode })
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.restore()
  }
}

/** Follows a symbolic link, as the target of a `get` may be one. The mark has the inode, the type and the mode. */
async function stateOf(path: string): Promise<{ mode: number; mark: string } | undefined> {
  const stats = await stat(path, { bigint: true }).catch(useFallback)
  return stats && { mode: Number(stats.mode) & 0o7777, mark: `${stats.ino} ${stats.mode}` }
}
