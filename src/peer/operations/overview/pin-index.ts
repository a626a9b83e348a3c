// The pins in the order of their creation, in memory. Records and roots are stored by CID, so the order takes a listing
// of all of them. After that the index follows their changes, and lists again only when it may have missed one.
import type { CID } from 'multiformats/cid'
import { abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { handledElsewhere } from '../../../base/failures.ts'
import type { Gap } from '../../../content/records/watchers.ts'
import { otherVersionOf } from '../../../core/cid.ts'
import { wordMatcher } from './search.ts'

export interface IndexedPin {
  cid: string
  label: string | undefined
  /** When it was pinned; 0 if that is unknown. */
  atMs: number
  /** Only for a pin in the trash, of which no coordinator is asked. */
  trash?: { sizeBytes: number; endMs: number | undefined }
}

/** The pin with a key; undefined if it has ended. */
export type PinListener = (key: string, pin: IndexedPin | undefined) => void

export interface PinFeed {
  /** Reports every pin. Resolves with false if some may be missing. */
  list(onPin: PinListener): Promise<boolean>
  /** Reports changes until the returned function is called. */
  watch(onPin: PinListener, onGap: (gap: Gap) => void): () => void
}

/** Up to this many pins are listed again for each request, which is cheap and leaves nothing to chance. */
const relistedPinsMax = 256

/** The pause after a listing, as a multiple of its duration. A busy cluster reports `possible` gaps constantly. */
const pauseFactors: Record<Gap, number> = { likely: 4, possible: 50 }

/** Newest first. Pure. */
export function byAge(a: Pick<IndexedPin, 'atMs' | 'cid'>, b: Pick<IndexedPin, 'atMs' | 'cid'>): number {
  if (a.atMs !== b.atMs) return b.atMs - a.atMs
  if (a.cid === b.cid) return 0
  return a.cid < b.cid ? -1 : 1
}

export class PinIndex implements Disposable {
  readonly #feed: PinFeed
  readonly #clock: Clock
  readonly #stopWatching: () => void
  readonly #pins = new Map<string, IndexedPin>()
  #sorted: IndexedPin[] | undefined
  #lastSearch: { query: string; among: IndexedPin[]; found: IndexedPin[] } | undefined
  /** `changed` has the keys that were reported meanwhile, whose listed versions may be older. */
  #listing: { done: Promise<void>; changed: Set<string> } | undefined
  #lastListing: { endedMs: number; tookMs: number; isComplete: boolean } | undefined
  #gap: Gap | undefined

  constructor(feed: PinFeed, clock: Clock) {
    this.#feed = feed
    this.#clock = clock

    const onPin: PinListener = (key, pin) => {
      this.#listing?.changed.add(key)
      this.#set(key, pin)
    }
    this.#stopWatching = feed.watch(onPin, (gap) => {
      if (this.#gap !== 'likely') this.#gap = gap
    })
  }

  /** The pins, or with `removed` the trash, whose label or CID has all the words, and the pin of `root`. */
  async search(
    { words, root, removed }: { words: string; root?: CID | undefined; removed: boolean },
    signal: AbortSignal,
  ): Promise<{ found: readonly IndexedPin[]; isPartial: boolean }> {
    await abortable(this.#update(), signal)
    this.#sorted ??= [...this.#pins.values()].sort(byAge)

    const query = `${removed} ${words}`
    if (this.#lastSearch?.query !== query || this.#lastSearch.among !== this.#sorted) {
      const hasWords = wordMatcher(words)
      const spellings = root ? [root.toString(), otherVersionOf(root)?.toString()] : []
      const isMatch = ({ cid, label = '', trash }: IndexedPin): boolean =>
        removed === (trash !== undefined) && (words === '' || spellings.includes(cid) || hasWords(`${label} ${cid}`))
      this.#lastSearch = { query, among: this.#sorted, found: this.#sorted.filter(isMatch) }
    }

    return { found: this.#lastSearch.found, isPartial: !this.#lastListing?.isComplete }
  }

  [Symbol.dispose](): void {
    this.#stopWatching()
  }

  /** A large index answers from what it has, while it is listed again. */
  async #update(): Promise<void> {
    const last = this.#lastListing
    if (!last || this.#pins.size <= relistedPinsMax) return await this.#list()

    const isDue = this.#gap && this.#clock.monotonicMs() >= last.endedMs + last.tookMs * pauseFactors[this.#gap]
    // A failed listing marks the answers as partial.
    if (isDue) this.#list().catch(handledElsewhere)
  }

  #list(): Promise<void> {
    if (this.#listing) return this.#listing.done

    const changed = new Set<string>()
    const done = this.#merge(changed).finally(() => {
      this.#listing = undefined
    })
    this.#listing = { done, changed }
    return done
  }

  async #merge(changed: ReadonlySet<string>): Promise<void> {
    const startMs = this.#clock.monotonicMs()
    const unlisted = new Set(this.#pins.keys())
    let isComplete = false
    this.#gap = undefined

    try {
      isComplete = await this.#feed.list((key, pin) => {
        unlisted.delete(key)
        if (!changed.has(key)) this.#set(key, pin)
      })
    } finally {
      const endedMs = this.#clock.monotonicMs()
      this.#lastListing = { endedMs, tookMs: endedMs - startMs, isComplete }
      if (!isComplete) this.#gap = 'likely'
    }

    // Only a complete listing proves that a pin has ended.
    if (isComplete) for (const key of unlisted.difference(changed)) this.#set(key, undefined)
  }

  /** Most changes of a record concern its holders, and leave the order as it is. */
  #set(key: string, pin: IndexedPin | undefined): void {
    if (isSame(this.#pins.get(key), pin)) return

    if (pin) this.#pins.set(key, pin)
    else this.#pins.delete(key)
    this.#sorted = undefined
  }
}

function isSame(a: IndexedPin | undefined, b: IndexedPin | undefined): boolean {
  if (!a || !b) return a === b

  const isSameTrash = a.trash?.sizeBytes === b.trash?.sizeBytes && a.trash?.endMs === b.trash?.endMs
  return a.cid === b.cid && a.label === b.label && a.atMs === b.atMs && isSameTrash
}
