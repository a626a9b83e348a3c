// The wants of a fetch that are not assigned to a supplier yet. Urgent wants are served before the others, and wants of
// one priority in the order in which they were added.

export class WantQueue<W> {
  readonly #urgent = new Set<W>()
  readonly #normal = new Set<W>()
  /** The queued wants of each priority, the urgent ones first. */
  readonly byPriority: readonly ReadonlySet<W>[] = [this.#urgent, this.#normal]

  add(want: W, { isUrgent }: { isUrgent: boolean }): void {
    if (isUrgent) this.#urgent.add(want)
    else this.#normal.add(want)
  }

  /** Does nothing if the want is not queued. */
  makeUrgent(want: W): void {
    const wasNormal = this.#normal.delete(want)
    if (wasNormal) this.#urgent.add(want)
  }

  /** Queues a want again after a failed request. It has waited once already, so it is now urgent. */
  putBack(want: W): void {
    const isStillQueued = this.#normal.has(want)
    if (!isStillQueued) this.#urgent.add(want)
  }

  delete(want: W): void {
    const wasNormal = this.#normal.delete(want)
    if (!wasNormal) this.#urgent.delete(want)
  }
}
