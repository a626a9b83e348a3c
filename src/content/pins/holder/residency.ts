// Chooses which copies of ungrouped pins leave memory and become dormant: those that were changed or loaded longest
// ago, unless something is using them. Holdings does the loading and unloading.

export class Residency {
  /** Called when there are enough keys for `trim` to be worthwhile. */
  onCrowded = (): void => {}
  readonly #keysMax: number
  /** The oldest first. */
  readonly #recent = new Set<string>()
  /** Keys that were in use when it was their turn. */
  readonly #postponed = new Set<string>()
  readonly #inUseChecks = new Set<(key: string) => boolean>()

  constructor(most: number) {
    this.#keysMax = most
  }

  get isCrowded(): boolean {
    return this.#recent.size > 1.25 * this.#keysMax
  }

  has(key: string): boolean {
    return this.#recent.has(key) || this.#postponed.has(key)
  }

  touch(key: string): void {
    this.#postponed.delete(key)
    this.#recent.delete(key)
    this.#recent.add(key)
    if (this.isCrowded) this.onCrowded()
  }

  /** Keeps copies in memory while `isInUse` is true for their keys. Register what holds on to a `Replica`. */
  keepWhile(isInUse: (key: string) => boolean): void {
    this.#inUseChecks.add(isInUse)
  }

  /** Passes the surplus keys to `unload`, which returns false to be asked again later. */
  trim(unload: (key: string) => boolean): void {
    for (const key of this.#recent) {
      if (this.#recent.size <= this.#keysMax) break
      this.#recent.delete(key)
      this.#postponed.add(key)
    }

    for (const key of this.#postponed) {
      if (this.#inUseChecks.values().some((isInUse) => isInUse(key))) continue

      const isUnloaded = unload(key)
      if (isUnloaded) this.#postponed.delete(key)
    }
  }
}
