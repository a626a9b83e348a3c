// Binary search over indexes, so that it serves arrays, typed arrays and any order of their elements.

/** The first index from `low` on at which `isBefore` is false, or `high` if there is none. It must be false for all later ones too. */
export function bisect(low: number, high: number, isBefore: (index: number) => boolean): number {
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isBefore(middle)) low = middle + 1
    else high = middle
  }
  return low
}
