// The replicated record of one entry: a single rule, a place (places.ts), or a whole list whose text is stored as
// content. A member on 0.8.0 cannot read a place, and ignores it.
import type { Found } from '../../../content/records/types.ts'
import { sha256Text } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { Rights } from '../../../core/rights.ts'
import { cid, count, list, maps, maybe, message, row, type TypeOf, text } from '../../../core/shapes.ts'
import { lastDateMs } from '../../../core/units.ts'
import { NodeError } from '../../home/errors.ts'
import { parseRule } from './format.ts'
import { keyOfRule } from './rule-set.ts'

export const denyPrefix = 'release/deny/'

const entry = maps('entry', 'kind', {
  // Percent-encoding makes a path up to nine times as long.
  rule: { rule: text('rule', 9 * limits.refCharactersMax), ref: text('REF', limits.refCharactersMax) },
  list: { name: text('name', limits.refCharactersMax), cid: cid('CID'), rules: count('number of rules') },
  place: {
    source: text('name', limits.refCharactersMax),
    folderIds: maybe(list('list of IDs', text('folder ID', limits.refCharactersMax), limits.recordSiblingsHeldMax)),
    names: list('path', text('name', limits.refCharactersMax), limits.pathDepthMax),
    ref: text('REF', limits.refCharactersMax),
  },
})
export type Entry = TypeOf<typeof entry>

const datedEntry = row('dated entry', { entry, sinceMs: count('time') })
export type DatedEntry = TypeOf<typeof datedEntry>

const refuse = (what: string): NodeError => new NodeError('REQUEST_INVALID', `a takedown has ${what}`)
export const entryValues = message(entry, { refuse })
export const entryRows = message(datedEntry, { refuse })

/** What follows `denyPrefix` in the key. A rule shares it with its exception, which therefore replaces it. */
export function idOf(entry: Entry): string | undefined {
  if (entry.kind === 'list') return `list-${sha256Text(entry.name, 'hex')}`
  if (entry.kind === 'place') return `place-${sha256Text(JSON.stringify([entry.source, ...entry.names]), 'hex')}`

  const rule = parseRule(entry.rule)
  return rule && `rule-${Buffer.from(keyOfRule(rule), 'latin1').toString('hex')}`
}

/** The latest valid value by an admin. A concurrent removal does not end it. */
export function entryOf({ key, siblings }: Found, rights: Pick<Rights, 'wasAdmin'>): DatedEntry | undefined {
  for (const { value, author, atMs } of siblings.toSorted((a, b) => b.atMs - a.atMs)) {
    if (!value || !rights.wasAdmin(author, atMs)) continue

    try {
      const entry = entryValues.decode(value)
      if (denyPrefix + idOf(entry) === key) return { entry, sinceMs: Math.min(atMs, lastDateMs) }
    } catch {
      // An unreadable value is no entry.
    }
  }

  return undefined
}
