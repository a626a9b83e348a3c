// Lists this machine's links that serve or receive unencrypted content, without the secret part of their URLs.
// An admin requests this list before it makes a folder private.
import type { Clock } from '../../base/clock.ts'
import type { Store } from '../../content/store/open.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import type { PlainLink } from '../node/link-lists.ts'
import { LinkTable } from './link-table.ts'

export function plainLinks({ store, clock }: { store: Store; clock: Clock }): PlainLink[] {
  return new LinkTable(store.table('links'))
    .all()
    .filter(({ expiresMs = Number.POSITIVE_INFINITY }) => expiresMs > clock.nowMs())
    .flatMap(({ ref, shown, inbox }): PlainLink[] => {
      if (inbox)
        return isPrivateId(inbox.folderId) ? [] : [{ ref: `${inbox.folder}/${inbox.directory}`, shown: undefined }]
      return shown && store.readable.has(shown) ? [{ ref, shown }] : []
    })
}
