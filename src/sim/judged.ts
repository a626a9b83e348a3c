// How many cases each checker judged. A checker that finds nothing proves something only if this is more than zero.
import type { Finding } from './history.ts'

export class Judged {
  readonly counts: Record<string, number> = {}
  readonly findings: Finding[] = []

  /** Judges one case, and returns `holds`. The same finding is listed once. */
  check(checker: string, holds: boolean, what: string | (() => string)): boolean {
    this.add(checker)
    if (holds) return true
    const sentence = typeof what === 'string' ? what : what()
    if (!this.findings.some((found) => found.sentence === sentence)) this.findings.push({ checker, sentence })
    return false
  }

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
