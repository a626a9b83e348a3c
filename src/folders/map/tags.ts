// A disk stores a tag for each item to remember which version it has. The tag has the form `DOT+DOT@ROW`. The dots
// identify the writes that created the item, and ROW is the name under which the folder's map stores it. Pure.
import { keyOfDot } from './entries.ts'
import type { Shown } from './shown.ts'

export interface Tag {
  dots: ReadonlySet<string>
  row: string
}

export function tagOf({ entries, row }: Pick<Shown, 'entries' | 'row'>): string {
  return `${entries.map(({ dot }) => keyOfDot(dot)).join('+')}@${row}`
}

export function parseTag(tag: string): Tag {
  const at = tag.indexOf('@')
  return { dots: new Set(tag.slice(0, at).split('+')), row: tag.slice(at + 1) }
}
