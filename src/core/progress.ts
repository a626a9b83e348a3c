// What a long operation tells while it runs, for progress bars and event streams. Only the latest matters: whoever shows
// it may drop any of them. Figures for people: nothing decides by them.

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
  /** What it is doing right now: a path, a peer, or why it waits. */
  note?: string | undefined
}

export interface Reporting {
  onProgress?: ((progress: Progress) => void) | undefined
}

/** For work that fetches and writes at the same time: one figure that only grows, where two would take turns. */
export function fetchingAndWriting(tell: Reporting['onProgress']): Reporting['onProgress'] {
  if (!tell) return undefined
  let fetching: Progress | undefined
  let [done, total] = [0, 0]
  return (progress) => {
    if (progress.phase === 'fetching') fetching = progress
    else if (progress.phase !== 'writing') return tell(progress)
    done = Math.max(done, progress.done)
    total = Math.max(total, progress.total ?? 0)
    tell({ ...(fetching ?? progress), done, total: total === 0 ? undefined : Math.max(total, done) })
  }
}
