// Detects that a home directory was duplicated or restored from a backup. Each machine counts its writes under a writer
// ID. A duplicate lacks the original's later writes, so it must not keep the same IDs: its own writes would be mistaken
// for old ones and lost.
//
// The fingerprint of a home directory is the inode and birth time of its catalog (the database file), and the change
// time of its identity file. That file is written only for a new identity, so a new time usually means that a backup
// was copied over it. If the fingerprint differs, records and folders get new writer IDs, which is harmless after a
// false alarm. Overwriting only the catalog in place, or rolling back a whole disk, is not detected;
// folders/state/writers.ts and records/dots.ts make those cases harmless.

import type { BigIntStats } from 'node:fs'
import { stat } from 'node:fs/promises'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { hasBirthTime } from '../../content/files/system/birth-time.ts'
import { fileSystemAt } from '../../content/files/system/mounts.ts'
import { disownGroups } from '../../content/pins/pool.ts'
import { renewStore } from '../../content/records/dots.ts'
import type { Store } from '../../content/store/open.ts'
import { prefixed } from '../../core/prefixed.ts'
import { privateTables } from '../../folders/private/tables.ts'
import { renewAuthors } from '../../folders/registry/open-rows.ts'
import type { Home } from './home.ts'
import { clusterTables, vaultPrefix } from './tables.ts'

const fingerprintRow = 'place'

interface CopyDeps {
  home: Home
  store: Pick<Store, 'table'>
  random: Random
  log: Log
}

/** Takes new writer IDs if the home directory was duplicated. Throws if the catalog cannot be inspected or written. */
export async function noticeCopy({ home, store, random, log }: CopyDeps): Promise<void> {
  const homeTable = store.table('home')
  const fingerprint = await fingerprintOf(home, await catalogOf(home))
  const storedFingerprint = homeTable.get(fingerprintRow)
  if (storedFingerprint && fingerprint.equals(storedFingerprint)) return

  if (storedFingerprint) {
    log.warn(
      'this home directory seems to be a copy, was restored from a backup, or has a new identity; it now uses a new writer ID, so that its edits are not mistaken for old ones',
    )
    await renewWriterIds({ store, random })
  }

  // Written last, so that the duplicate is detected again after a crash in the steps above.
  await homeTable.write([{ put: fingerprintRow, value: fingerprint }])
}

async function renewWriterIds({ store, random }: Pick<CopyDeps, 'store' | 'random'>): Promise<void> {
  await renewStore(store.table('records'))
  await disownGroups(store.table(clusterTables.pins))

  const members = store.table(clusterTables.members)
  const folders = store.table('folders')
  await renewStore(prefixed(members, `${vaultPrefix}records/`))
  await disownGroups(prefixed(members, `${vaultPrefix}pins/`))

  for (const table of [folders, ...privateTables(folders)]) await renewAuthors(table, random)
}

/** Call when potluck itself has replaced the catalog's file `old`. A duplicate is still detected afterwards. */
export async function noteNewCatalog(
  { home, store }: Pick<CopyDeps, 'home' | 'store'>,
  old: BigIntStats,
): Promise<void> {
  const homeTable = store.table('home')
  const storedFingerprint = homeTable.get(fingerprintRow)
  if (!storedFingerprint || !(await fingerprintOf(home, old)).equals(storedFingerprint)) return

  await homeTable.write([{ put: fingerprintRow, value: await fingerprintOf(home, await catalogOf(home)) }])
}

function catalogOf(home: Home): Promise<BigIntStats> {
  return stat(home.at('catalog/data.mdb'), { bigint: true })
}

async function fingerprintOf(home: Home, catalog: BigIntStats): Promise<Buffer> {
  // Compare the inode if the file system keeps inodes stable. Also compare it if timestamps are coarse, as on FAT, even
  // though unstable inodes then cause false alarms: there a duplicate can have the same change time.
  const hasCoarseTimes = catalog.ctimeNs % 1_000_000n === 0n
  const needsInode = (await fileSystemAt(home.path)).stableInodes || hasCoarseTimes
  const ino = needsInode ? catalog.ino : 0
  const birthtimeNs = hasBirthTime(catalog) ? catalog.birthtimeNs : 0
  const { ctimeNs } = await stat(home.at('identity.key'), { bigint: true })

  return Buffer.from(`${ino} ${birthtimeNs} ${ctimeNs}`)
}
