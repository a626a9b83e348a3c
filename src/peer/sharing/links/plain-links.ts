// Lists this machine's links that serve or receive unencrypted content, without the secret part of their URLs.
// An admin requests this list before it makes a folder private.
import type { Clock } from '../../../base/clock.ts'
import type { Store } from '../../../content/store/open.ts'
import { isPrivateId } from '../../../network/rights/statement.ts'
import type { PlainLink } from '../../node/link-lists.ts'
import { LinkTable } from './link-table.ts'

export function plainLinks({ store, clock }: { store: Store; clock: Clock }): PlainLink[] {
  const links: PlainLink[] = []
  for (const { ref, shown, inbox, expiresMs = Number.POSITIVE_INFINITY } of new LinkTable(store.table('links')).all()) {
    if (expiresMs <= clock.nowMs()) continue

    // An upload link has an `inbox`. Any other has `shown`, the CID of its content.
    if (inbox) {
      if (!isPrivateId(inbox.folderId)) links.push({ ref: `${inbox.folder}/${inbox.directory}`, shown: undefined })
    } else if (shown && store.readable.has(shown)) {
      links.push({ ref, shown })
    }
  }

  return links
}
