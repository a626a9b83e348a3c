// Decides when a view repeats a request to stay current. Most lists are not in the event stream, so this polls.

const pauseMinMs = 2_000
const pauseMaxMs = 60_000

/** The pause after a request. A view keeps the peer busy for about a twentieth of the time at most. */
export const pauseAfter = (/** @type {number} */ tookMs) => Math.min(pauseMaxMs, Math.max(pauseMinMs, 20 * tookMs))

/**
 * @typedef {object} Ports
 * @property {() => Promise<void>} load Must not reject.
 * @property {() => boolean} isHidden
 * @property {() => number} nowMs
 * @property {(delayMs: number, fire: () => void) => () => void} after
 */

/** Runs one load at a time, and none while the page is hidden. Call `refresh` to start, and when the page is shown. */
export class Refresher {
  #ports
  #isLoading = false
  /** Whether something may have changed after the running load began. */
  #isOutdated = false
  #isClosed = false
  #cancelPause = () => {}

  /** @param {Ports} ports */
  constructor(ports) {
    this.#ports = ports
  }

  /** Loads now, or as soon as the running load has ended. */
  refresh = () => {
    this.#cancelPause()
    if (this.#isClosed || this.#ports.isHidden()) return

    if (this.#isLoading) this.#isOutdated = true
    else void this.#load()
  }

  close() {
    this.#isClosed = true
    this.#cancelPause()
  }

  async #load() {
    const { load, nowMs, after } = this.#ports
    const startMs = nowMs()

    this.#isLoading = true
    this.#isOutdated = false
    await load()
    this.#isLoading = false

    if (this.#isOutdated) this.refresh()
    else if (!this.#isClosed) this.#cancelPause = after(pauseAfter(nowMs() - startMs), this.refresh)
  }
}
