// A disk stores a tag for each item to remember which version it has. The tag lists the dots of the writes that created
// the item, and the name of its row in the map. Pure.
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
