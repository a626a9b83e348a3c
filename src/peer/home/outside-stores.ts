// The directories of the stores for fetches from outside the cluster. That of an unfinished fetch stays for the grace
// period of any other fetch (content/store/grace.ts), and the next fetch with the same purpose continues in it.
import { readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { Random } from '../../base/random.ts'
import type { KeptBeside } from '../../content/store/grace.ts'
import { storeTimes } from '../../content/store/limits.ts'
import { sha256Text } from '../../core/block.ts'

interface StoresDeps {
  directory: string
  clock: Clock
  random: Random
}

export class OutsideStores implements KeptBeside {
  readonly #deps: StoresDeps
  /** The stores that no fetch is using, by their names: a hash of the purpose, a dash and a random part. */
  readonly #idle = new Map<string, { bytes: number; writtenMs: number }>()

  constructor(deps: StoresDeps) {
    this.#deps = deps
  }

  /** Finds the stores that earlier runs have left. */
  async load(): Promise<void> {
    const names = await readdir(this.#deps.directory).catch((error: unknown) => {
      if (codeOf(error) !== 'ENOENT') throw error
      return []
    })

    for (const name of names) await this.#keep(name)
    await this.expire()
  }

  get bytes(): number {
    return this.#idle.values().reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** A directory for one fetch, which must call `release` after it has closed its store. */
  claim(purpose: string): { directory: string; release(options: { keeps: boolean }): Promise<void> } {
    const prefix = `${sha256Text(purpose, 'hex').slice(0, 32)}-`
    const earlier = this.#idle.keys().find((name) => name.startsWith(prefix))
    const name = earlier ?? prefix + Buffer.from(this.#deps.random.bytes(8)).toString('hex')
    this.#idle.delete(name)

    return {
      directory: join(this.#deps.directory, name),
      release: ({ keeps }) => (keeps ? this.#keep(name) : this.#delete(name)),
    }
  }

  async expire(): Promise<void> {
    const cutoffMs = this.#deps.clock.nowMs() - storeTimes.fetchGraceMs
    for (const [name, { writtenMs }] of this.#idle) if (writtenMs <= cutoffMs) await this.#delete(name)
  }

  async end(): Promise<void> {
    for (const name of this.#idle.keys()) await this.#delete(name)
  }

  async #keep(name: string): Promise<void> {
    const directory = join(this.#deps.directory, name)
    const kept = { bytes: 0, writtenMs: 0 }

    for (const path of await readdir(directory, { recursive: true })) {
      const { size, mtimeMs } = await stat(join(directory, path))
      kept.bytes += size
      kept.writtenMs = Math.max(kept.writtenMs, mtimeMs)
    }
    this.#idle.set(name, kept)
  }

  #delete(name: string): Promise<void> {
    this.#idle.delete(name)
    return rm(join(this.#deps.directory, name), { recursive: true, force: true })
  }
}
