// Caches the thumbnails of private folders, in memory only. Entries are not shared between folders, and are served only
// while this machine has access to their folder.
import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import type { Space } from '../../folders/private/private-folder.ts'
import { thumbnailLimits as limits } from './limits.ts'

type Folder = Pick<Space, 'access'>

export class PrivateCache implements Disposable {
  readonly #clock: Clock
  readonly #entries = new Lru<string, { folder: Folder; bytes: Uint8Array }>(
    limits.privateBytesMax,
    ({ bytes }) => bytes.byteLength,
  )
  #cancelSweep: (() => void) | undefined

  constructor({ clock }: { clock: Clock }) {
    this.#clock = clock
  }

  get size(): number {
    return this.#entries.size
  }

  /** `key` includes the ID of the folder. */
  get(key: string): Uint8Array | undefined {
    const entry = this.#entries.get(key)
    return entry?.folder.access === 'none' ? undefined : entry?.bytes
  }

  put(key: string, folder: Folder, bytes: Uint8Array): void {
    if (folder.access === 'none') return
    // Store a copy, because the bytes may be part of a larger buffer, and the caller may change them.
    this.#entries.set(key, { folder, bytes: new Uint8Array(bytes) })
    this.#sweepLater()
  }

  [Symbol.dispose](): void {
    this.#cancelSweep?.()
  }

  #sweepLater(): void {
    this.#cancelSweep ??= this.#clock.timer(limits.privateSweepMs, () => {
      this.#cancelSweep = undefined
      for (const [key, { folder }] of this.#entries) {
        if (folder.access === 'none') this.#entries.delete(key)
      }
      if (this.#entries.size > 0) this.#sweepLater()
    })
  }
}
