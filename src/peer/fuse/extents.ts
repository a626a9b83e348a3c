// Represents a file that is being changed as sorted byte ranges (extents). Each is read from its source, a CID or a
// staged file, at the offsets that it has in the file. Gaps are zeros. A write therefore never has to fetch anything.
// Pure.
import { bisect } from '../../base/bisect.ts'

export type Extent = readonly [start: number, end: number, source: string]

export const stagedPrefix = 'data-'
export const isStaged = (source: string): boolean => source.startsWith(stagedPrefix)

/** Returns the extents that overlap a range, clipped to it. */
export function within(extents: readonly Extent[], from: number, to: number): Extent[] {
  const found: Extent[] = []
  if (from >= to) return found

  for (let at = firstEndingAfter(extents, from); at < extents.length; at++) {
    const [start, end, source] = extents[at]!
    if (start >= to) break
    found.push([Math.max(start, from), Math.min(end, to), source])
  }

  return found
}

/** Inserts `added` into `extents` in place, trimming or removing the extents that it overlaps. */
export function overwrite(extents: Extent[], added: Extent): void {
  const [start, end] = added

  // Take the extents that overlap the new one or border on it, so that neighbors with the same source are merged.
  const first = firstEndingAfter(extents, start - 1)
  const last = firstEndingAfter(extents, end)
  const touched = extents.slice(first, last + 1)

  const replacing = [...within(touched, 0, start), added, ...within(touched, end, Number.POSITIVE_INFINITY)]
  extents.splice(first, touched.length, ...withAdjacentMerged(replacing))
}

/** Points the extents from `sources` at `cid` instead, once the content made of those sources is stored as `cid`. */
export function rebased(extents: readonly Extent[], sources: ReadonlySet<string>, cid: string): Extent[] {
  return withAdjacentMerged(extents.map(([start, end, source]) => [start, end, sources.has(source) ? cid : source]))
}

function withAdjacentMerged(extents: readonly Extent[]): Extent[] {
  const result: Extent[] = []
  for (const extent of extents) {
    const [start, end, source] = extent
    const previous = result.at(-1)
    const [previousStart, previousEnd, previousSource] = previous ?? []
    const continuesPrevious = previousEnd === start && previousSource === source
    if (continuesPrevious) result[result.length - 1] = [previousStart!, end, source]
    else result.push(extent)
  }

  return result
}

function firstEndingAfter(extents: readonly Extent[], offset: number): number {
  return bisect(0, extents.length, (at) => extents[at]![1] <= offset)
}
