// Lists the records of IPNS keys (record.ts). An open peer is the only admin of a cluster of one.
import type { Abortable } from '../../../base/abort.ts'
import type { Records } from '../../../content/records/records.ts'
import type { Found } from '../../../content/records/types.ts'
import { type Concluded, joinReads, mapRead, pagesBelow } from '../../../core/inconclusive.ts'
import { ipnsKeyPrefix } from '../../../core/ipns-name.ts'
import type { PeerId } from '../../../core/peer.ts'
import { equalRights, type Rights } from '../../../core/rights.ts'
import { type StoredKey, storedKeyOf } from './record.ts'

export interface ListedKey extends StoredKey {
  /** The members that answered and store a version of the record. */
  holders: PeerId[]
}

export interface KeyRecords {
  readonly isAlone: boolean
  readonly ledger: Pick<Rights, 'wasAdmin'>
  readonly records: Records
}

export function keyIn({ isAlone, ledger }: KeyRecords, found: Found): StoredKey | undefined {
  return storedKeyOf(found, isAlone ? equalRights : ledger)
}

export async function listKeys(
  components: KeyRecords,
  { signal, prefix = ipnsKeyPrefix }: Abortable & { prefix?: string },
): Promise<Concluded<ListedKey[]>> {
  const pages = pagesBelow(components.records, prefix, { signal, withCopies: true })

  const keysByPage = await Array.fromAsync(pages, (page) =>
    mapRead(page, ({ entries, copies }) =>
      entries.flatMap((found) => {
        const key = keyIn(components, found)
        const holders = copies?.get(found.key)?.map(({ peer }) => peer) ?? []
        return key ? [{ ...key, holders }] : []
      }),
    ),
  )
  return joinReads(keysByPage)
}
