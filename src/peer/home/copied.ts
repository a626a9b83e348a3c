// Whether a home is a copy: what a backup brought back, or what somebody duplicated. Such a one does not know what the other has
// written since, and must not go on counting under the same name: its writes would be taken for old ones, and lost. So where the
// catalog lies on its disk is noted, and a home that finds itself elsewhere takes new names for its records and folders. So does one whose
// identity, which is written once, was written again: a backup was copied over its files. A catalog alone that was written over
// in place, or a whole disk that was set back, is not noticed; folders/writers.ts and records/dots.ts make that harmless.
// One that is taken for a copy and is none only counts anew.

import { stat } from 'node:fs/promises'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { prefixed } from '../../core/prefixed.ts'
import { hasBirthTime } from '../../content/files/system/birth-time.ts'
import { fileSystemAt } from '../../content/files/system/mounts.ts'
import { renewAuthors } from '../../folders/registry/open-rows.ts'
import { privateTables } from '../../folders/private/tables.ts'
import { disownGroups } from '../../content/pins/pool.ts'
import { renewStore } from '../../content/records/dots.ts'
import type { Store } from '../../content/store/open.ts'
import type { Home } from './home.ts'
import { clusterTables, vaultPrefix } from './tables.ts'

const placeRow = 'place'

interface CopyDeps {
  home: Home
  store: Pick<Store, 'table'>
  random: Random
  log: Log
}

/** Throws what keeps the catalog from being looked at or written. */
export async function noticeCopy({ home, store, random, log }: CopyDeps): Promise<void> {
  const places = store.table('home')
  const catalog = await stat(home.at('catalog/data.mdb'), { bigint: true })
  // Where change times are as coarse as on FAT a copy can have the same one, and an inode that changes too often is the safer sign.
  const needsInode = (await fileSystemAt(home.path)).stableInodes || catalog.ctimeNs % 1_000_000n === 0n
  const [ino, birthtimeNs] = [needsInode ? catalog.ino : 0, hasBirthTime(catalog) ? catalog.birthtimeNs : 0]
  const { ctimeNs } = await stat(home.at('identity.key'), { bigint: true })
  const place = Buffer.from(`${ino} ${birthtimeNs} ${ctimeNs}`)
  const noted = places.get(placeRow)
  if (noted && place.equals(noted)) return
  if (noted) {
    log.warn('this home seems to be a copy, or restored from one, or has a new identity: it now uses a new writer ID')
    await renewStore(store.table('records'))
    await disownGroups(store.table(clusterTables.pins))
    const [members, folders] = [store.table(clusterTables.members), store.table('folders')]
    await renewStore(prefixed(members, `${vaultPrefix}records/`))
    await disownGroups(prefixed(members, `${vaultPrefix}pins/`))
    for (const table of [folders, ...privateTables(folders)]) await renewAuthors(table, random)
  }
  // Last, or a crash in between would hide it.
  await places.write([{ put: placeRow, value: place }])
}
