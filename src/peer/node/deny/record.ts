// The replicated record of one entry: a single rule, a place (places.ts), a whole list whose text is stored as content,
// or a version of an IPNS name of which a list denies paths. A member on 0.8.0 ignores places and versions.
import type { Found } from '../../../content/records/types.ts'
import { sha256Text } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { Rights } from '../../../core/rights.ts'
import { cid, count, list, map, maps, maybe, message, row, type TypeOf, text } from '../../../core/shapes.ts'
import { lastDateMs } from '../../../core/units.ts'
import { itemMark } from '../../../folders/map/item-marks.ts'
import { NodeError } from '../../home/errors.ts'
import { parseRule } from './format.ts'
import { denyLimits } from './limits.ts'
import { keyOfRule } from './rule-set.ts'

export const denyPrefix = 'release/deny/'

const folderPath = text('path', limits.refCharactersMax)

/** A directory of a folder, which moved-places.ts finds again after a rename. */
const item = map('item', { path: folderPath, mark: itemMark })
export type PlaceItem = TypeOf<typeof item>

const entry = maps('entry', 'kind', {
  // Percent-encoding makes a path up to nine times as long.
  rule: { rule: text('rule', 9 * limits.refCharactersMax), ref: text('REF', limits.refCharactersMax) },
  list: { name: text('name', limits.refCharactersMax), cid: cid('CID'), rules: count('number of rules') },
  place: {
    source: text('name', limits.refCharactersMax),
    folderIds: maybe(list('list of IDs', text('folder ID', limits.refCharactersMax), limits.recordSiblingsHeldMax)),
    names: list('path', text('name', limits.refCharactersMax), limits.pathDepthMax),
    ref: text('REF', limits.refCharactersMax),
    item: maybe(item),
  },
  // `ref` is `/ipns/NAME` or a path below it, and has led to `names` below `cid`.
  version: {
    list: text('name', limits.refCharactersMax),
    ref: text('REF', limits.refCharactersMax),
    cid: cid('CID'),
    names: list('path', text('name', limits.refCharactersMax), limits.pathDepthMax),
  },
})
export type Entry = TypeOf<typeof entry>

/** Where this machine has last seen a place's item, and the paths to which it has seen it move. */
const moves = map('moves', { item, paths: list('list of paths', folderPath, denyLimits.movesMax) })
export type Moves = TypeOf<typeof moves>

const datedEntry = row('dated entry', { entry, sinceMs: count('time'), moves: maybe(moves) })
export type DatedEntry = TypeOf<typeof datedEntry>

const refuse = (what: string): NodeError => new NodeError('REQUEST_INVALID', `a takedown has ${what}`)
export const entryValues = message(entry, { refuse })
export const entryRows = message(datedEntry, { refuse })

/** What follows `denyPrefix` in the key. A rule shares it with its exception, which therefore replaces it. */
export function idOf(entry: Entry): string | undefined {
  if (entry.kind === 'list') return `list-${sha256Text(entry.name, 'hex')}`
  if (entry.kind === 'version')
    return `version-${sha256Text(JSON.stringify([entry.list, entry.ref, `${entry.cid}`, entry.names]), 'hex')}`
  if (entry.kind === 'place') {
    // The rule for another directory at that path must not replace that for one which has moved away.
    const mark = entry.item?.mark
    const identity = [entry.source, entry.names, mark?.dot ?? mark?.sinceMs]
    return `place-${sha256Text(JSON.stringify(identity), 'hex')}`
  }

  const rule = parseRule(entry.rule)
  return rule && `rule-${Buffer.from(keyOfRule(rule), 'latin1').toString('hex')}`
}

/** The entry, and for a place one more for each path to which its directory has moved. */
export function withMoves({ entry, moves }: DatedEntry): Entry[] {
  if (entry.kind !== 'place' || !moves) return [entry]
  return [entry, ...moves.paths.map((path) => ({ ...entry, names: path.split('/') }))]
}

/** The latest valid value by an admin. A concurrent removal does not end it. */
export function entryOf({ key, siblings }: Found, rights: Pick<Rights, 'wasAdmin'>): DatedEntry | undefined {
  for (const { value, author, atMs } of siblings.toSorted((a, b) => b.atMs - a.atMs)) {
    if (!value || !rights.wasAdmin(author, atMs)) continue

    try {
      const entry = entryValues.decode(value)
      if (denyPrefix + idOf(entry) === key) return { entry, sinceMs: Math.min(atMs, lastDateMs), moves: undefined }
    } catch {
      // An unreadable value is no entry.
    }
  }

  return undefined
}
