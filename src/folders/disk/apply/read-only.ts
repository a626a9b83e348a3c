// Read-only directories. One is made writable while files are written into it, and gets its mode back afterwards. The mode is recorded
// first, so that neither a scan nor a crash can turn the temporary one into a change.
import { TurnsByKey } from '../../../base/turns.ts'
import type { Memory } from '../index/file-index.ts'
import type { Root } from '../fs/root.ts'
import type { Seen, UserFiles } from '../fs/user-files.ts'

const writable = 0o200

interface ReadOnlyDeps {
  files: UserFiles
  memory: Memory
  root: Root
}

export class ReadOnlyDirectories {
  readonly #deps: ReadOnlyDeps
  /** The real modes, by path. */
  readonly #unlocked: Map<string, number>
  readonly #turns = new TurnsByKey<string>()

  constructor(deps: ReadOnlyDeps) {
    this.#deps = deps
    this.#unlocked = new Map(deps.memory.unlocked())
  }

  get paths(): string[] {
    return [...this.#unlocked.keys()]
  }

  /** A directory with its real mode. */
  shown(path: string, seen: Seen): Seen {
    const mode = seen.kind === 'folder' ? this.#unlocked.get(path) : undefined
    return mode !== undefined && seen.mode === (mode | writable) ? { ...seen, mode } : seen
  }

  /** The root is left alone: its mode is not a part of the folder. */
  async unlock(path: string, seen: Seen | undefined): Promise<void> {
    if (path !== '' && seen && !(seen.mode & writable)) await this.setMode(path, seen.mode)
  }

  /** True if `setMode` would change nothing. */
  hasMode(path: string, seen: Seen, mode: number): boolean {
    return seen.mode === mode && (mode & writable) === writable && !this.#unlocked.has(path)
  }

  /** A mode without write permission takes effect with `lock`. */
  setMode(path: string, mode: number): Promise<void> {
    const { files, root } = this.#deps
    return this.#turns.run(path, async () => {
      await this.#record(path, mode & writable ? undefined : mode)
      await files.setAttributes(root.at(path), { mode: mode | writable })
    })
  }

  /** `seen`: what is at the path now, as `shown` gives it. */
  lock(path: string, seen: Seen | undefined): Promise<void> {
    const { files, root } = this.#deps
    return this.#turns.run(path, async () => {
      if (seen?.kind === 'folder' && seen.mode === this.#unlocked.get(path)) {
        await files.setAttributes(root.at(path), { mode: seen.mode })
        await files.sync(root.at(path))
      }
      await this.#record(path, undefined)
    })
  }

  async #record(path: string, mode: number | undefined): Promise<void> {
    if (this.#unlocked.get(path) === mode) return
    await this.#deps.memory.write([{ unlocked: path, mode }])
    if (mode === undefined) this.#unlocked.delete(path)
    else this.#unlocked.set(path, mode)
  }
}
