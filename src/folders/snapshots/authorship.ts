// Tells what a mass change (a mass deletion or rewrite) wrote from what users wrote afterwards, by the times of the
// writes. A row's `live` has its current entries, and `past` its earlier versions, each ended by the write `by`. Pure.
import { isSameContent, isSameDot } from '../map/entries.ts'
import type { Entry, Row } from '../map/types.ts'
import { type Extent, isUndo } from './extent.ts'
import { massLimits } from './limits.ts'

/** The time from the first to the last loss of a mass change. */
export interface Span {
  atMs: number
  endMs: number
}

/** True if all of the row's current content was written by one of the mass changes, or if it has none. */
export function hasOnlyMassContent({ live, past }: Row, spans: readonly Span[]): boolean {
  const isDuring = (timeMs: number): boolean => spans.some(({ atMs, endMs }) => timeMs >= atMs && timeMs <= endMs)

  // If its writer's clock was behind, an entry's own time is too early. So also check when the version that it replaced
  // ended.
  const isFromMassChange = ({ dot, atMs }: Entry): boolean =>
    isDuring(atMs) || past.some(({ by, untilMs }) => by && isSameDot(by, dot) && isDuring(untilMs))

  // The earlier versions count too, since a later write may have repeated the content that a mass change wrote.
  const hasMassContent = (entry: Entry): boolean =>
    [entry, ...past].some((other) => isSameContent(other.item, entry.item) && isFromMassChange(other))

  return live.every(hasMassContent)
}

/** True if an entry that the snapshot lacks belongs to the mass change, and not to later work. */
export function isAddedBy(extent: Extent, { dot, atMs }: Entry): boolean {
  const isByEndOfMassChange = atMs <= extent.endMs + massLimits.pauseMs
  // A restore that undoes an older mass change also adds entries, but is not part of this one.
  return isByEndOfMassChange && !isUndo(extent, dot, atMs)
}
