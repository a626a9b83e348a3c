// Lists the records of IPNS keys (record.ts). An open peer is the only admin of a cluster of one.
import * as commands from '../../../advice/commands.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import type { Records } from '../../../content/records/records.ts'
import type { Found } from '../../../content/records/types.ts'
import {
  acceptPartial,
  type Concluded,
  joinReads,
  mapRead,
  pagesBelow,
  requireConclusive,
} from '../../../core/inconclusive.ts'
import { formatIpnsName, ipnsKeyPrefix } from '../../../core/ipns-name.ts'
import type { PeerId } from '../../../core/peer.ts'
import { equalRights, type Rights } from '../../../core/rights.ts'
import { NodeError } from '../../home/errors.ts'
import { ipnsLimits } from './limits.ts'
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

/** Undefined also for an outdated answer about a key whose removal this member has seen. */
export function keyIn({ isAlone, ledger, records }: KeyRecords, found: Found): StoredKey | undefined {
  return storedKeyOf(records.known.learnRemoval(found), isAlone ? equalRights : ledger)
}

export async function listKeys(
  components: KeyRecords,
  { signal, prefix = ipnsKeyPrefix }: Abortable & { prefix?: string },
): Promise<Concluded<ListedKey[]>> {
  // `listVersions` includes removed records, which `keyIn` must see.
  const withRemoved: Pick<Records, 'list'> = {
    list: (below, page = {}) => components.records.listVersions(below, page),
  }
  const pages = pagesBelow(withRemoved, prefix, { signal, withCopies: true })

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

/** Finds a key by its label or its IPNS name. Throws KEY_UNKNOWN, REQUEST_INVALID and QUORUM_UNAVAILABLE. */
export function findIpnsKey<Key extends StoredKey>(listing: Concluded<Key[]>, given: string): Key {
  const keys = acceptPartial(listing)
  const labeled = keys.filter(({ label }) => label === given.normalize('NFC'))

  // Two admins can have chosen the same label concurrently.
  if (labeled.length > 1) {
    const names = labeled.map(({ name }) => formatIpnsName(name)).join(' or ')
    throw new NodeError('REQUEST_INVALID', `${labeled.length} IPNS keys are called '${given}'; say ${names} instead`)
  }

  const bare = given.replace(/^\/ipns\//, '')
  const key = labeled[0] ?? keys.find(({ name }) => name === bare || formatIpnsName(name) === bare)
  if (key) return key

  requireConclusive(listing)
  const shown = given.slice(0, ipnsLimits.labelCharactersMax)
  throw new NodeError('KEY_UNKNOWN', advise`there is no IPNS key '${shown}'; '${commands.ipnsLs()}' lists them`)
}
