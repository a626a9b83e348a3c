// Collects a simulation's findings (violated guarantees), and counts the cases that each checker has evaluated. The
// absence of findings means something only if that count is above zero.
import type { Finding } from './history.ts'

export class Judged {
  readonly counts: Record<string, number> = {}
  readonly findings: Finding[] = []

  /**
   * Counts one case, and returns `holds`. If that is false, adds the finding `what`, unless the same sentence was added
   * before.
   */
  check(checker: string, holds: boolean, what: string | (() => string), key?: string): boolean {
    this.add(checker)
    if (holds) return true
    const sentence = typeof what === 'string' ? what : what()
    if (!this.findings.some((found) => found.sentence === sentence))
      this.findings.push({ checker, sentence, ...(key !== undefined && { key }) })
    return false
  }

  /** Counts cases for a checker. Adding 0 makes it appear in the report even if it gets no cases. */
  add(checker: string, cases = 1): void {
    this.counts[checker] = (this.counts[checker] ?? 0) + cases
  }

  /** Registers a checker. Call the returned function for each case, with the violation or a falsy value. */
  checker(name: string): (fault: string | false | undefined, key?: string) => void {
    this.add(name, 0)
    return (fault, key) => void this.check(name, !fault, `${fault}`, key)
  }
}
