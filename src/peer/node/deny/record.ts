// The replicated record of one entry: a single rule, or a whole list whose text is stored as content.
import type { Found } from '../../../content/records/types.ts'
import { sha256Text } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { Rights } from '../../../core/rights.ts'
import { cid, count, maps, message, row, type TypeOf, text } from '../../../core/shapes.ts'
import { lastDateMs } from '../../../core/units.ts'
import { NodeError } from '../../home/errors.ts'
import { parseRule } from './format.ts'
import { keyOfRule } from './rule-set.ts'

export const denyPrefix = 'release/deny/'

const entry = maps('entry', 'kind', {
  // Percent-encoding makes a path up to nine times as long.
  rule: { rule: text('rule', 9 * limits.refCharactersMax), ref: text('REF', limits.refCharactersMax) },
  list: { name: text('name', limits.refCharactersMax), cid: cid('CID'), rules: count('number of rules') },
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
