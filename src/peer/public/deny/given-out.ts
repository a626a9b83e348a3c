// Lists what has been given out by a REF: this machine's links, and the cluster's publications.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Store } from '../../../content/store/open.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import type { GivenRef } from '../../node/deny/places.ts'
import type { Online } from '../../node/online.ts'
import { LinkTable } from '../../sharing/links/link-table.ts'
import { listRecords, publicationOf } from '../publishing/record.ts'

export interface GivenOut extends GivenRef {
  kind: 'link' | 'publication'
  root: CID
}

interface GivenOutDeps {
  store: Pick<Store, 'table'>
  needOnline: () => Online
  clock: Clock
}

export async function listGivenOut(
  { store, needOnline, clock }: GivenOutDeps,
  options: Abortable,
): Promise<GivenOut[]> {
  const { records, ledger, isAlone } = needOnline().components
  const given: GivenOut[] = []

  for (const { ref, source, shown, expiresMs } of new LinkTable(store.table('links')).all()) {
    const hasExpired = expiresMs !== undefined && expiresMs <= clock.nowMs()
    if (shown && !hasExpired) given.push({ kind: 'link', ref, source, root: shown })
  }
  if (isAlone) return given

  for (const found of acceptPartial(await listRecords(records, options))) {
    const publication = publicationOf(found, ledger)
    if (publication) given.push({ kind: 'publication', ref: publication.ref, root: publication.cid })
  }
  return given
}
