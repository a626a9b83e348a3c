// The budget from which all fetches of a peer take the extra bytes of their windows (extra-window.ts).
import type { PeerId } from '../../core/peer.ts'
import { exchangeLimits } from './limits.ts'

export interface ExtraWindow {
  readonly peer: PeerId
  /** Identifies the fetch. */
  readonly fetch: object
  readonly extraBytes: number
}

export class WindowBudget {
  /** The windows that have extra bytes. */
  readonly #windows = new Set<ExtraWindow>()

  /** Must be called whenever a window's `extraBytes` has changed. */
  update(window: ExtraWindow): void {
    if (window.extraBytes > 0) this.#windows.add(window)
    else this.#windows.delete(window)
  }

  /** How many more bytes this window may take. */
  freeBytesFor({ peer, fetch }: ExtraWindow): number {
    const { all, perFetch, perPeer } = exchangeLimits.extraBytesMax
    const freeForPeer = perPeer - this.#sum((window) => window.peer === peer)
    return Math.min(all - this.takenBytes, perFetch - this.takenBy(fetch), freeForPeer)
  }

  get takenBytes(): number {
    return this.#sum(() => true)
  }

  takenBy(fetch: object): number {
    return this.#sum((window) => window.fetch === fetch)
  }

  #sum(isCounted: (window: ExtraWindow) => boolean): number {
    let bytes = 0
    for (const window of this.#windows) {
      if (isCounted(window)) bytes += window.extraBytes
    }
    return bytes
  }
}
