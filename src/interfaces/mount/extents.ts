// The bytes of a file that is being changed, as sorted ranges that each come from the same offsets of a source. A source is a CID or a
// staging file, and gaps are zeros. A write therefore never has to fetch anything. Pure.
import { bisect } from '../../base/bisect.ts'

export type Extent = readonly [start: number, end: number, source: string]

export const stagedPrefix = 'data-'
export const isStaged = (source: string): boolean => source.startsWith(stagedPrefix)

/** The parts that lie in a range. */
export function within(extents: readonly Extent[], from: number, to: number): Extent[] {
  const found: Extent[] = []
  for (let at = firstEndingAfter(extents, from); from < to && at < extents.length && extents[at]![0] < to; at++) {
    const [start, end, source] = extents[at]!
    found.push([Math.max(start, from), Math.min(end, to), source])
  }
  return found
}

/** Lays one extent over the others, in place. */
export function overwrite(extents: Extent[], added: Extent): void {
  const [start, end] = added
  const first = firstEndingAfter(extents, start - 1)
  const touched = extents.slice(first, firstEndingAfter(extents, end) + 1)
  const replacing = [...within(touched, 0, start), added, ...within(touched, end, Number.POSITIVE_INFINITY)]
  extents.splice(first, touched.length, ...joined(replacing))
}

/** After content was stored as `cid`, its later states read from there what they took from its sources. */
export function rebased(extents: readonly Extent[], sources: ReadonlySet<string>, cid: string): Extent[] {
  return joined(extents.map(([start, end, source]) => [start, end, sources.has(source) ? cid : source]))
}

function joined(extents: readonly Extent[]): Extent[] {
  const result: Extent[] = []
  for (const extent of extents) {
    const last = result.at(-1)
    if (last?.[1] === extent[0] && last[2] === extent[2]) result[result.length - 1] = [last[0], extent[1], last[2]]
    else result.push(extent)
  }
  return result
}

function firstEndingAfter(extents: readonly Extent[], offset: number): number {
  return bisect(0, extents.length, (at) => extents[at]![1] <= offset)
}
