// Progress reports of long operations, for progress bars and event streams. Only the latest report matters, so
// consumers may drop any. The figures are for display, and no logic depends on them.

export type Phase =
  | 'reading'
  | 'looking up'
  | 'dialing'
  | 'fetching'
  | 'verifying'
  | 'writing'
  | 'marking'
  | 'sweeping'
  | 'announcing'
  | 'handing off'
  | 'copying'
  | 'waiting'

export interface Progress {
  phase: Phase
  /** Units done so far. Never falls within a phase. */
  done: number
  /** Units in all, as far as known by now; may grow. */
  total?: number | undefined
  unit: 'bytes' | 'blocks' | 'files' | 'peers' | 'partitions'
  /** The current detail: the path or peer that the operation is working on, or why it is waiting. */
  note?: string | undefined
}

export interface Reporting {
  /** Called as the work proceeds. */
  onProgress?: ((progress: Progress) => void) | undefined
}

/**
 * Runs work that fetches, and ends its progress at the total if it succeeds. The total is what the content's root
 * declares, which includes blocks that are repeated or already stored; some roots declare none.
 */
export async function endingAtTotal<T>(
  report: Reporting['onProgress'],
  work: (onProgress: Reporting['onProgress']) => Promise<T>,
): Promise<T> {
  if (!report) return await work(undefined)

  let last: Progress | undefined
  const result = await work((progress) => {
    last = progress
    report(progress)
  })

  if (last?.phase === 'fetching' && last.done !== last.total) {
    const total = Math.max(last.total ?? 0, last.done)
    report({ ...last, done: total, total })
  }
  return result
}

/**
 * Merges the reports of concurrent fetching and writing into one growing figure, so that the bar does not alternate.
 */
export function fetchingAndWriting(report: Reporting['onProgress']): Reporting['onProgress'] {
  if (!report) return undefined

  let fetching: Progress | undefined
  let done = 0
  let total = 0

  return (progress) => {
    if (progress.phase !== 'fetching' && progress.phase !== 'writing') return report(progress)

    if (progress.phase === 'fetching') fetching = progress
    done = Math.max(done, progress.done)
    total = Math.max(total, progress.total ?? 0)

    const knownTotal = total === 0 ? undefined : Math.max(total, done)
    report({ ...(fetching ?? progress), done, total: knownTotal })
  }
}
