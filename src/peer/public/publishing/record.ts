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
import { cid, map, message, text } from '../../../core/shapes.ts'
import { lastDateMs } from '../../../core/units.ts'
import { NodeError } from '../../home/errors.ts'

export interface Publication {
  cid: CID
  ref: string
  sinceMs: number
}

export const publicationValues = message(
  map('publication', { cid: cid('CID'), ref: text('REF', limits.refCharactersMax) }),
  { refuse: (what) => new NodeError('REQUEST_INVALID', `a publication has ${what}`) },
)

/**
 * Undefined unless the record has a valid value by an admin. Receivers check the author too, but may have accepted the
 * write before they learned of a change of roles.
 */
export function publicationOf({ key, siblings }: Found, rights: Pick<Rights, 'wasAdmin'>): Publication | undefined {
  for (const { value, author, atMs } of siblings) {
    if (!value || !rights.wasAdmin(author, atMs)) continue

    try {
      const { cid, ref } = publicationValues.decode(value)
      const sinceMs = Math.min(atMs, lastDateMs)
      if (publicationKey(cid) === key && !isPrivateBlock(cid)) return { cid, ref, sinceMs }
    } catch {
      // An unreadable value publishes nothing.
    }
  }

  return undefined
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
