// Estimates when a disk will be full, from past measurements of its free space. Pure.

const periodMs = 2 * 24 * 3_600_000

interface Reading {
  atMs: number
  freeBytes: number
}

/**
 * Uses the slower fill rate of two consecutive periods of at least two days, so that one large import causes no
 * warning. Undefined unless free space shrank in both. `earlier` is oldest first.
 */
export function fullInMs(earlier: readonly Reading[], now: Reading): number | undefined {
  const middle = earlier.findLast(({ atMs }) => atMs <= now.atMs - periodMs)
  const first = middle && earlier.findLast(({ atMs }) => atMs <= middle.atMs - periodMs)
  if (!first) return undefined

  const rate = (from: Reading, to: Reading): number => (from.freeBytes - to.freeBytes) / (to.atMs - from.atMs)
  const bytesPerMs = Math.min(rate(first, middle), rate(middle, now))
  return bytesPerMs > 0 ? now.freeBytes / bytesPerMs : undefined
}
