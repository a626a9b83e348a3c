// Loads the entries of a directory page by page, as they are needed. The peer sorts them, and resends loaded entries
// only if the directory has changed.
import { useEffect, useMemo, useState } from 'preact/hooks'
import { after, nowMs } from './clock.js'
import { ask } from './peer.js'

/** @typedef {Awaited<ReturnType<import('../../api/operations.ts').PeerFolders['browse']>>} Listing */
/** @typedef {{ sort: string, descending: boolean }} Order */
/** @typedef {{ listing?: Listing | undefined, failure?: { code: string, message: string } }} State */

const firstPageSize = 500

export class Pager {
  /** @type {Listing | undefined} */
  #listing
  #wantedCount = firstPageSize
  /** Loads run one after another: each is chained to this promise. */
  #lastLoad = Promise.resolve()
  #isRefreshQueued = false
  /** The earliest time of the next automatic refresh, so that at most about a tenth of the time is spent loading. */
  #restUntilMs = 0
  #stop = new AbortController()
  #args
  #onChange

  /**
   * @param {Order & { name: string, file: string }} args
   * @param {(state: State) => void} onChange
   */
  constructor(args, onChange) {
    this.#args = args
    this.#onChange = onChange
  }

  /** Never throws. */
  refresh() {
    this.#lastLoad = this.#lastLoad.then(() => this.#load())
    return this.#lastLoad
  }

  /** Schedules one refresh, for when the running load and the pause after it have ended. */
  refreshSoon() {
    if (this.#isRefreshQueued) return
    this.#isRefreshQueued = true

    void this.#lastLoad.then(() =>
      after(this.#restUntilMs - nowMs(), () => {
        this.#isRefreshQueued = false
        void this.refresh()
      }),
    )
  }

  /** Doubles the number of loaded entries, unless all are loaded or an earlier request for more is unfinished. */
  more() {
    const { entries = [], total = 0 } = this.#listing ?? {}
    if (entries.length >= total || entries.length < this.#wantedCount) return

    this.#wantedCount = 2 * entries.length
    void this.refresh()
  }

  /** Loads the remaining entries and returns all of them. If loading fails, the result is incomplete or empty. */
  async all() {
    this.#wantedCount = Math.max(this.#wantedCount, this.#listing?.total ?? 0)
    await this.refresh()
    return this.#listing?.entries ?? []
  }

  close() {
    this.#stop.abort()
  }

  async #load() {
    const { signal } = this.#stop
    const { entries: loadedEntries = [], version } = this.#listing ?? {}
    const range = {
      offset: loadedEntries.length,
      limit: Math.max(0, this.#wantedCount - loadedEntries.length),
      version,
    }
    const startMs = nowMs()

    try {
      /** @type {Listing} */
      const page = await ask('folder/browse', { ...this.#args, ...range }, { signal })
      // `page.offset` is 0 if the directory has changed, so that the page replaces all loaded entries.
      this.#listing = { ...page, entries: [...loadedEntries.slice(0, page.offset), ...page.entries] }
      if (!signal.aborted) this.#onChange({ listing: this.#listing })
    } catch (error) {
      const failure = /** @type {{ code: string, message: string }} */ (error)
      if (failure.code !== 'NO_PEER') this.#listing = undefined
      if (!signal.aborted) this.#onChange({ listing: this.#listing, failure })
    }

    const tookMs = nowMs() - startMs
    this.#restUntilMs = nowMs() + Math.min(10_000, 9 * tookMs)
  }
}

/**
 * Loads a directory's listing, and refreshes it whenever the string `mark` changes.
 * @param {{ name: string, path: string[], order: Order, mark?: string }} place
 */
export function useListing({ name, path, order, mark }) {
  const [state, setState] = useState(/** @type {State} */ ({}))
  const file = path.join('/')
  const { pager, lastSeen } = useMemo(
    () => ({ pager: new Pager({ name, file, ...order }, setState), lastSeen: { mark } }),
    [name, file, order.sort, order.descending],
  )

  useEffect(() => {
    void pager.refresh()
    return () => pager.close()
  }, [pager])
  // A new pager has just loaded the listing, so refresh only if `mark` has changed since it was created.
  useEffect(() => {
    if (mark !== lastSeen.mark) pager.refreshSoon()
    lastSeen.mark = mark
  }, [mark])

  return { ...state, pager }
}
