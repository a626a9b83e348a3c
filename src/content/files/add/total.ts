// How much there is to add: who waits wants to know how long. It is counted while the work goes on, and only when that takes long;
// what cannot be read is no matter here, since the work itself will say so.
import { join } from 'node:path'
import { type Abortable, linkedController } from '../../../base/abort.ts'
import { limits } from '../../../core/limits.ts'
import type { OnProgress } from '../../../core/ports.ts'
import { describe, type FolderEntry, readFolder } from '../system/disk.ts'

/** Whether an entry is not taken; `relative` to the added folder. */
export type LeftOut = (entry: FolderEntry, relative: string) => boolean

export class Total implements AsyncDisposable {
  readonly #root: string
  readonly #isLeftOut: LeftOut
  readonly #stop: ReturnType<typeof linkedController>
  #told = 0
  #counting: Promise<void> | undefined
  #bytes: number | undefined

  constructor(root: string, isLeftOut: LeftOut, { signal }: Abortable) {
    this.#root = root
    this.#isLeftOut = isLeftOut
    this.#stop = linkedController(signal)
  }

  /** Adds the total to what is told of the work, as soon as it is known. */
  telling(onProgress: OnProgress | undefined): OnProgress | undefined {
    if (!onProgress) return undefined
    return (progress) => {
      const { pieces, bytes } = limits.addedBeforeCounting
      if (++this.#told >= pieces || progress.done >= bytes) this.#counting ??= this.#count()
      onProgress({ ...progress, total: this.#bytes && Math.max(this.#bytes, progress.done) })
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.controller.abort()
    this.#stop.detach()
    await this.#counting
  }

  async #count(): Promise<void> {
    this.#bytes = await bytesBelow(this.#root, this.#isLeftOut, this.#stop.controller).catch(() => undefined)
  }
}

async function bytesBelow(root: string, isLeftOut: LeftOut, { signal }: { signal: AbortSignal }): Promise<number> {
  let bytes = 0
  const folders = ['']
  for (let folder = folders.pop(); folder !== undefined; folder = folders.pop()) {
    for (const entry of (await readFolder(join(root, folder))).entries) {
      signal.throwIfAborted()
      const relative = folder === '' ? entry.name : `${folder}/${entry.name}`
      if (isLeftOut(entry, relative)) continue
      if (entry.isDirectory()) folders.push(relative)
      else if (entry.isFile()) bytes += (await describe(join(root, relative)))?.size ?? 0
    }
  }
  return bytes
}
