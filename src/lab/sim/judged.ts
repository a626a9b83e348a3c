// How many cases each checker judged. A checker that finds nothing proves something only if this is more than zero.
import type { Finding } from './history.ts'

export class Judged {
  readonly counts: Record<string, number> = {}
  readonly findings: Finding[] = []

  /** Judges one case, and returns `holds`. The same finding is listed once. */
  check(checker: string, holds: boolean, what: string | (() => string), key?: string): boolean {
    this.add(checker)
    if (holds) return true
    const sentence = typeof what === 'string' ? what : what()
    if (!this.findings.some((found) => found.sentence === sentence))
      this.findings.push({ checker, sentence, ...(key !== undefined && { key }) })
    return false
  }

  /** Adding 0 lists a checker that may turn out to have no cases. */
  add(checker: string, cases = 1): void {
    this.counts[checker] = (this.counts[checker] ?? 0) + cases
  }

  /** Lists a checker, and returns a function that judges one of its cases by what is wrong with it, if anything. */
  checker(name: string): (fault: string | false | undefined, key?: string) => void {
    this.add(name, 0)
    return (fault, key) => void this.check(name, !fault, `${fault}`, key)
  }
}
