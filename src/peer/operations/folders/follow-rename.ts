// Access keys and links name a folder. When it gives up its name to an unrelated folder, those of this machine follow it, or they
// would open the other one.
import { normalizeRef } from '../../../core/input/pasted-ref.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { TransactionalTable } from '../../../core/ports.ts'
import { decoded } from '../../../folders/registry/definitions.ts'
import type { BeforeFolderRename } from '../../node/folders.ts'
import type { Records } from '../../../content/records/records.ts'
import type { Store } from '../../../content/store/open.ts'
import { keyPrefix, storedKeys } from '../../access-keys/record.ts'
import { KeptLinks } from '../../links/link-table.ts'

export function followingRenames(store: Pick<Store, 'table'>): BeforeFolderRename {
  return ({ records, members }, from, to) =>
    followRename({ records, self: members.self, links: store.table('links') }, from, to)
}

/** Can be repeated. */
async function followRename(
  { records, self, links }: { records: Records; self: PeerId; links: TransactionalTable },
  from: string,
  to: string,
): Promise<void> {
  const kept = new KeptLinks(links)
  for (const link of kept.all()) {
    const ref = normalizeRef(link.ref).normalize('NFC')
    if (link.follows && `${ref}/`.startsWith(`${from}/`)) await kept.put({ ...link, ref: to + ref.slice(from.length) })
  }
  let after: string | undefined
  do {
    const page = await records.list(keyPrefix, after === undefined ? {} : { after })
    for (const { key, siblings, context } of page.entries) {
      const [only, second] = siblings
      const [stored] = only?.value && only.author === self && !second ? decoded(storedKeys, only.value) : []
      if (!stored?.folders?.includes(from)) continue
      const folders = stored.folders.map((folder) => (folder === from ? to : folder))
      await records.put(key, storedKeys.encode({ ...stored, folders }), { context })
    }
    after = page.next
  } while (after !== undefined)
}
