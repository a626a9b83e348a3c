// Binary search over a range of indexes. The caller does the comparison, so it works for any sorted collection.

/**
 * The first index from `low` on at which `isBefore` is false, or `high` if there is none. Once `isBefore` is false, it
 * must be false for all later indexes.
 */
export function bisect(low: number, high: number, isBefore: (index: number) => boolean): number {
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isBefore(middle)) low = middle + 1
    else high = middle
  }
  return low
}
