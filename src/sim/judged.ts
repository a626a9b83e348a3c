// How many cases each checker judged. A checker that finds nothing proves something only if this is more than zero.

export class Judged {
  readonly counts: Record<string, number> = {}

  /** Adding 0 lists a checker that may turn out to have no cases. */
  add(checker: string, cases = 1): void {
    this.counts[checker] = (this.counts[checker] ?? 0) + cases
  }

  /** Returns a function that counts one case. */
  counter(checker: string): () => void {
    this.add(checker, 0)
    return () => this.add(checker)
  }
}
