// Unlocks read-only directories: makes them writable while files are written into them, and then restores their modes.
// The real mode is recorded first, so that the temporary mode is never shared as a change, even after a crash.
import { TurnsByKey } from '../../../base/turns.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import type { FileIndex } from '../index/file-index.ts'

/** The mode bit that lets the owner write. */
const writable = 0o200

interface ReadOnlyDeps {
  files: UserFiles
  index: FileIndex
  root: Root
}

export class ReadOnlyDirectories {
  readonly #deps: ReadOnlyDeps
  /** The real modes of the unlocked directories, by path. */
  readonly #realModes: Map<string, number>
  readonly #turns = new TurnsByKey<string>()

  constructor(deps: ReadOnlyDeps) {
    this.#deps = deps
    this.#realModes = new Map(deps.index.unlocked())
  }

  get paths(): string[] {
    return [...this.#realModes.keys()]
  }

  /** Replaces the temporary mode of an unlocked directory with its real one. */
  shown(path: string, stat: FileStat): FileStat {
    const mode = stat.kind === 'folder' ? this.#realModes.get(path) : undefined
    return mode !== undefined && stat.mode === (mode | writable) ? { ...stat, mode } : stat
  }

  /** Makes a read-only directory writable. The root is left alone, since its mode is not part of the folder. */
  async unlock(path: string, stat: FileStat | undefined): Promise<void> {
    if (path !== '' && stat && !(stat.mode & writable)) await this.setMode(path, stat.mode)
  }

  /** True if `setMode` would change nothing. */
  hasMode(path: string, stat: FileStat, mode: number): boolean {
    return stat.mode === mode && (mode & writable) === writable && !this.#realModes.has(path)
  }

  /** Sets a directory's mode, but keeps the directory writable until `lock` is called. */
  setMode(path: string, mode: number): Promise<void> {
    const { files, root } = this.#deps
    return this.#turns.run(path, async () => {
      const modeToRestore = mode & writable ? undefined : mode
      await this.#record(path, modeToRestore)
      await files.setAttributes(root.at(path), { mode: mode | writable })
    })
  }

  /** Restores the real mode. `stat` is the current one, as `shown` returns it. */
  lock(path: string, stat: FileStat | undefined): Promise<void> {
    const { files, root } = this.#deps
    return this.#turns.run(path, async () => {
      if (stat?.kind === 'folder' && stat.mode === this.#realModes.get(path)) {
        await files.setAttributes(root.at(path), { mode: stat.mode })
        await files.sync(root.at(path))
      }
      await this.#record(path, undefined)
    })
  }

  async #record(path: string, mode: number | undefined): Promise<void> {
    if (this.#realModes.get(path) === mode) return
    await this.#deps.index.write([{ unlocked: path, mode }])
    if (mode === undefined) this.#realModes.delete(path)
    else this.#realModes.set(path, mode)
  }
}
