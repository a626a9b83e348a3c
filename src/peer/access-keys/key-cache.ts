// Caches access keys by ID, so that a request need not read its key's replicated record. An expired entry still serves
// as a fallback while the record cannot be read.
import { Lru } from '../../base/lru.ts'
import type { Components } from '../node/assemble.ts'
import type { AccessKeysDeps } from './deps.ts'
import { withPlainIds } from './folders.ts'
import { type Known, keyLimits, keyPrefix } from './record.ts'
import { decodeKeyRecord, readKeyRecord } from './stored-keys.ts'

interface CachedKey {
  known: Promise<Known | undefined>
  /** On the monotonic clock. Afterwards the key is only a fallback for when its record cannot be read. */
  untilMs: number
}

export class KeyCache {
  readonly #deps: AccessKeysDeps
  readonly #onChange: (id: string) => void
  /** One key cache per `records` instance, that is, per cluster. Closing the records also ends the cache's watch. */
  readonly #caches = new WeakMap<Components['records'], Lru<string, CachedKey>>()

  /** `onChange` is called when the record of a key has changed. */
  constructor(deps: AccessKeysDeps, onChange: (id: string) => void) {
    this.#deps = deps
    this.#onChange = onChange
  }

  delete(id: string): void {
    this.#ofCurrentCluster().delete(id)
  }

  get(id: string): Promise<Known | undefined> {
    const cache = this.#ofCurrentCluster()
    const nowMs = this.#deps.clock.monotonicMs()
    const cached = cache.get(id)
    if (cached && nowMs < cached.untilMs) return cached.known

    const lookup = this.#lookUp(id, cached)
    cache.set(id, { known: lookup, untilMs: nowMs + keyLimits.cachedMs })

    // Do not cache a miss: a key that another machine has just created must work at once.
    const forget = (): void => {
      cache.delete(id)
    }
    lookup.then((found) => {
      if (!found) forget()
    }, forget)

    return lookup
  }

  /** If the record cannot be read, this uses the `expired` entry. */
  async #lookUp(id: string, expired: CachedKey | undefined): Promise<Known | undefined> {
    try {
      const entry = decodeKeyRecord(await readKeyRecord(this.#deps, id))
      if (!entry) return undefined

      return await withPlainIds(this.#deps.needFolders, entry)
    } catch (error) {
      if (!expired) throw error
      return await expired.known
    }
  }

  #ofCurrentCluster(): Lru<string, CachedKey> {
    const { records } = this.#deps.needRecords()
    const existing = this.#caches.get(records)
    if (existing) return existing

    const cache = new Lru<string, CachedKey>(keyLimits.keysMax)
    this.#caches.set(records, cache)

    records.watch(keyPrefix, (found) => {
      const id = found.key.slice(keyPrefix.length)
      const cached = cache.get(id)

      // If the key still exists, expire its entry instead of deleting it, so that it remains as a fallback while this
      // member is offline. Otherwise a late notification of the key's creation would remove that fallback.
      if (cached && decodeKeyRecord(found)) cache.set(id, { ...cached, untilMs: -Infinity })
      else cache.delete(id)
      this.#onChange(id)
    })

    return cache
  }
}
