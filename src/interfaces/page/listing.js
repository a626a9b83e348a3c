// Loads the entries of a directory page by page, as they are needed. The peer sorts them, and resends loaded entries
// only if the directory has changed.
import { useEffect, useMemo, useState } from 'preact/hooks'
import { after, nowMs } from './clock.js'
import { ask } from './peer.js'

/** @typedef {Awaited<ReturnType<import('../../api/operations.ts').PeerFolders['browse']>>} Listing */
/** @typedef {{ sort: string, descending: boolean }} Order */
/** @typedef {{ listing?: Listing | undefined, failure?: { code: string, message: string } }} State */

const firstPage = 500

export class Pager {
  /** @type {Listing | undefined} */
  #listing
  #wanted = firstPage
  #turn = Promise.resolve()
  #isQueued = false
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
    this.#turn = this.#turn.then(() => this.#load())
    return this.#turn
  }

  refreshSoon() {
    if (this.#isQueued) return
    this.#isQueued = true

    void this.#turn.then(() =>
      after(this.#restUntilMs - nowMs(), () => {
        this.#isQueued = false
        void this.refresh()
      }),
    )
  }

  more() {
    const { entries = [], total = 0 } = this.#listing ?? {}
    if (entries.length >= total || entries.length < this.#wanted) return

    this.#wanted = 2 * entries.length
    void this.refresh()
  }

  /** Loads the remaining entries and returns all of them. If loading fails, the result is incomplete or empty. */
  async all() {
    this.#wanted = Math.max(this.#wanted, this.#listing?.total ?? 0)
    await this.refresh()
    return this.#listing?.entries ?? []
  }

  close() {
    this.#stop.abort()
  }

  async #load() {
    const { signal } = this.#stop
    const { entries: known = [], version } = this.#listing ?? {}
    const range = { offset: known.length, limit: Math.max(0, this.#wanted - known.length), version }
    const startMs = nowMs()

    try {
      /** @type {Listing} */
      const page = await ask('folder/browse', { ...this.#args, ...range }, { signal })
      this.#listing = { ...page, entries: [...known.slice(0, page.offset), ...page.entries] }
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
  const { pager, first } = useMemo(
    () => ({ pager: new Pager({ name, file, ...order }, setState), first: { mark } }),
    [name, file, order.sort, order.descending],
  )

  useEffect(() => {
    void pager.refresh()
    return () => pager.close()
  }, [pager])
  useEffect(() => {
    if (mark !== first.mark) pager.refreshSoon()
    first.mark = mark
  }, [mark])

  return { ...state, pager }
}
