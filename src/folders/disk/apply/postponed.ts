// Paths that could not be written, why, and when each is tried again. This is kept in memory only: after a restart
// every path is tried at once.

import * as syncAdvice from '../../../advice/sync.ts'
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { folderLimits } from '../../limits.ts'
import { longNamesIn } from '../../map/names.ts'
import { diskLimits } from '../limits.ts'

interface Failure {
  code: string | undefined
  why: string
  /** When the path is tried again, on the monotonic clock. 0 if a retry was requested. */
  untilMs: number
  /** The number of failed attempts. */
  failures: number
}

/** The characters that Windows file systems do not allow in a name, control characters included. */
const forbiddenInNames = /[\\:*?"<>|\p{Cc}]/u

/**
 * Explains a failed write. FAT, NTFS and SMB refuse bad names with an unhelpful "no such file" or "invalid argument".
 */
function reasonOf(path: string, error: unknown): string {
  if (!(error instanceof Error)) return sentenceOf(error)
  const code = codeOf(error.cause) ?? ''

  if (code === 'ENAMETOOLONG' && longNamesIn(path).length > 0)
    return `cannot write '${path}': the name is too long for this disk; ${syncAdvice.shortenName}`

  const isRefusal = ['ENOENT', 'EINVAL', 'EILSEQ'].includes(code)
  const forbiddenCharacter = isRefusal ? forbiddenInNames.exec(path)?.[0] : undefined
  if (forbiddenCharacter === undefined) return sentenceOf(error)
  return `cannot write '${path}': this disk does not allow ${JSON.stringify(forbiddenCharacter)} in a name; rename it on another machine`
}

export class Postponed extends Map<string, Failure> {
  readonly #clock: Clock
  readonly #isWanted: (path: string) => boolean

  constructor(clock: Clock, isWanted: (path: string) => boolean) {
    super()
    this.#clock = clock
    this.#isWanted = isWanted
  }

  get commonestReason(): string | undefined {
    const byReason = Map.groupBy(this.values(), ({ why }) => why)
    const commonestFirst = [...byReason.values()].sort((a, b) => b.length - a.length)
    return commonestFirst[0]?.[0]?.why
  }

  /** `full` if any postponed write found its disk full; undefined if no write is postponed. */
  get cause(): 'full' | 'other' | undefined {
    if (this.size === 0) return undefined
    return this.values().some(({ code }) => code === 'DISK_FULL') ? 'full' : 'other'
  }

  fail(path: string, error: unknown): void {
    // Ignore a path that left the queue during its write. It is never retried, so its failure would never be cleared.
    if (!this.#isWanted(path)) return

    const code = codeOf(error)
    const failures = (this.get(path)?.failures ?? 0) + 1

    // Retry a file in use more often, because no event reports that it has been closed.
    const mostMs = code === 'FILE_IN_USE' ? diskLimits.inUseMs : folderLimits.retryMostMs
    const untilMs = this.#clock.monotonicMs() + backOffMs(failures, { firstMs: diskLimits.retryFirstMs, mostMs })

    this.set(path, { code, why: reasonOf(path, error), untilMs, failures })
  }

  /** The paths that failed with one of these codes. */
  failedWith(...codes: string[]): string[] {
    return [...this.keys()].filter((path) => codes.includes(this.get(path)!.code ?? ''))
  }

  isDue(path: string): boolean {
    return (this.get(path)?.untilMs ?? 0) <= this.#clock.monotonicMs()
  }

  /** Makes these paths due now. False if none was postponed. */
  retry(paths: Iterable<string>): boolean {
    const waiting = Array.from(paths).flatMap((path) => this.get(path) ?? [])
    for (const failure of waiting) failure.untilMs = 0
    return waiting.length > 0
  }
}
