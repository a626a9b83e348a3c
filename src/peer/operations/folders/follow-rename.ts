// Updates this machine's access keys and links when a folder is renamed because an unrelated folder has its name. Keys
// and links need both the name and the ID of their folder to match.

import type { Records } from '../../../content/records/records.ts'
import type { Store } from '../../../content/store/open.ts'
import { pagesBelow, requireConclusive } from '../../../core/inconclusive.ts'
import { normalizeRef } from '../../../core/input/pasted-ref.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { TransactionalTable } from '../../../core/ports.ts'
import { decoded } from '../../../folders/registry/definitions.ts'
import { keyPrefix, storedKeys } from '../../access-keys/record.ts'
import type { BeforeFolderRename } from '../../node/folders.ts'
import { LinkTable } from '../../sharing/links/link-table.ts'

export function followingRenames(store: Pick<Store, 'table'>): BeforeFolderRename {
  return ({ records, members }, from, to) =>
    followRename({ records, self: members.self, links: store.table('links') }, from, to)
}

/** Can be repeated safely, for example after an interruption. */
async function followRename(
  { records, self, links }: { records: Records; self: PeerId; links: TransactionalTable },
  from: string,
  to: string,
): Promise<void> {
  // Update the links that follow a path in the folder.
  const table = new LinkTable(links)
  for (const link of table.all()) {
    const ref = normalizeRef(link.ref).normalize('NFC')
    const isInFolder = `${ref}/`.startsWith(`${from}/`)
    if (!link.follows || !isInFolder) continue

    const { source } = link
    if (source && (source.name !== from || !source.folderIds)) continue

    await table.put({ ...link, ref: to + ref.slice(from.length), source: source && { ...source, name: to } })
  }

  // Update the access keys that list the folder, if this machine wrote their record and no other version conflicts.
  for await (const page of pagesBelow(records, keyPrefix, {})) {
    for (const { key, siblings, context } of requireConclusive(page).entries) {
      const [version, conflictingVersion] = siblings
      const isOwn = version?.author === self && !conflictingVersion
      if (!isOwn || !version.value) continue

      const [stored] = decoded(storedKeys, version.value)
      if (!stored?.folders?.includes(from)) continue

      const folders = stored.folders.map((folder) => (folder === from ? to : folder))
      await records.put(key, storedKeys.encode({ ...stored, folders }), { context })
    }
  }
}
