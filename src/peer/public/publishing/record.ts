// The replicated record of one publication. Its author and time are those of the signed write. A record can have
// several concurrent values, its *siblings*.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { publicationKey, publicationPrefix } from '../../../content/pins/pin.ts'
import type { Records } from '../../../content/records/records.ts'
import type { Found } from '../../../content/records/types.ts'
import { isPrivateBlock } from '../../../core/block.ts'
import { type Concluded, joinReads, mapRead, pagesBelow } from '../../../core/inconclusive.ts'
import { limits } from '../../../core/limits.ts'
import type { Rights } from '../../../core/rights.ts'
import { cid, list, map, maybe, message, text } from '../../../core/shapes.ts'
import { lastDateMs } from '../../../core/units.ts'
import { NodeError } from '../../home/errors.ts'

export interface Publication {
  cid: CID
  ref: string
  sinceMs: number
}

/** With more publishers than this, a publication stays until an admin ends it. */
export const publishersMax = 64

export const publicationValues = message(
  map('publication', {
    cid: cid('CID'),
    ref: text('REF', limits.refCharactersMax),
    /** The deploy keys, or pin requests of theirs, that keep it published. Absent if an admin does. */
    publishers: maybe(list('list of publishers', text('publisher', 64), publishersMax)),
  }),
  { refuse: (what) => new NodeError('REQUEST_INVALID', `a publication has ${what}`) },
)

/**
 * Undefined unless the record has a valid value by an admin. Receivers check the author too, but may have accepted the
 * write before they learned of a change of roles.
 */
export function publicationOf(found: Found, rights: Pick<Rights, 'wasAdmin'>): Publication | undefined {
  for (const { cid, ref, sinceMs } of validValues(found, rights)) return { cid, ref, sinceMs }
  return undefined
}

/** Who keeps the content published. The list is empty if nobody does. An admin prevails over concurrent writes. */
export function publishersOf(found: Found, rights: Pick<Rights, 'wasAdmin'>): string[] | 'admin' {
  const lists = Array.from(validValues(found, rights), ({ publishers }) => publishers)
  if (!lists.every((list) => list !== undefined)) return 'admin'

  const publishers = [...new Set(lists.flat())]
  return publishers.length > publishersMax ? 'admin' : publishers
}

function* validValues(
  { key, siblings }: Found,
  rights: Pick<Rights, 'wasAdmin'>,
): Generator<Publication & { publishers: readonly string[] | undefined }> {
  for (const { value, author, atMs } of siblings) {
    if (!value || !rights.wasAdmin(author, atMs)) continue

    try {
      const decoded = publicationValues.decode(value)
      const isValid = publicationKey(decoded.cid) === key && !isPrivateBlock(decoded.cid)
      if (isValid) yield { ...decoded, sinceMs: Math.min(atMs, lastDateMs) }
    } catch {
      // An unreadable value publishes nothing.
    }
  }
}

/** The records of all publications, including ended ones. The result is inconclusive if that of any page is. */
export async function listRecords(records: Records, options: Abortable): Promise<Concluded<Found[]>> {
  return joinReads(await Array.fromAsync(recordPages(records, options)))
}

/** Like `listRecords`, one page at a time. */
export async function* recordPages(records: Records, options: Abortable): AsyncGenerator<Concluded<Found[]>> {
  // `pagesBelow` calls `list` for each page. Give it `listVersions`, which includes removed records.
  const withRemoved: Pick<Records, 'list'> = { list: (prefix, page = {}) => records.listVersions(prefix, page) }

  for await (const page of pagesBelow(withRemoved, publicationPrefix, options))
    yield mapRead(page, ({ entries }) => entries)
}
