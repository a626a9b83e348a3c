// Computes the total size of a directory that is being added, so that progress can show how much is left. The count
// runs concurrently, and starts only once the add has proved to be large. Read errors are ignored, because the add
// itself reports them.
import { join } from 'node:path'
import { type Abortable, linkedController } from '../../../base/abort.ts'
import type { OnProgress } from '../../../core/ports.ts'
import { fileIoLimits } from '../limits.ts'
import { describe, type FolderEntry, readFolder } from '../system/disk.ts'

/** True if an entry is excluded. `relative` is its path within the added directory. */
export type LeftOut = (entry: FolderEntry, relative: string) => boolean

export class Total implements AsyncDisposable {
  readonly #root: string
  readonly #isLeftOut: LeftOut
  readonly #stop: ReturnType<typeof linkedController>
  #reportCount = 0
  #counting: Promise<void> | undefined
  #totalBytes: number | undefined

  constructor(root: string, isLeftOut: LeftOut, { signal }: Abortable) {
    this.#root = root
    this.#isLeftOut = isLeftOut
    this.#stop = linkedController(signal)
  }

  /** Wraps a progress callback, so that its reports include the total as soon as that is known. */
  withTotal(onProgress: OnProgress | undefined): OnProgress | undefined {
    if (!onProgress) return undefined

    return (progress) => {
      const { pieces, bytes } = fileIoLimits.addedBeforeCounting
      this.#reportCount++
      const isLarge = this.#reportCount >= pieces || progress.done >= bytes
      if (isLarge) this.#counting ??= this.#count()

      const total = this.#totalBytes && Math.max(this.#totalBytes, progress.done)
      onProgress({ ...progress, total })
    }
  }

  async bytes(): Promise<number | undefined> {
    this.#counting ??= this.#count()
    await this.#counting
    return this.#totalBytes
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.controller.abort()
    this.#stop.detach()
    await this.#counting
  }

  async #count(): Promise<void> {
    // An add works without a total.
    this.#totalBytes = await bytesBelow(this.#root, this.#isLeftOut, this.#stop.controller).catch(() => undefined)
  }
}

async function bytesBelow(root: string, isLeftOut: LeftOut, { signal }: { signal: AbortSignal }): Promise<number> {
  let bytes = 0
  const folders = ['']

  while (folders.length > 0) {
    const folder = folders.pop()!
    const { entries } = await readFolder(join(root, folder))
    for (const entry of entries) {
      signal.throwIfAborted()
      const relative = folder === '' ? entry.name : `${folder}/${entry.name}`
      if (isLeftOut(entry, relative)) continue

      if (entry.isDirectory()) {
        folders.push(relative)
      } else if (entry.isFile()) {
        const stats = await describe(join(root, relative))
        bytes += stats?.size ?? 0
      }
    }
  }

  return bytes
}
