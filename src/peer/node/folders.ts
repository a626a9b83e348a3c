// Wires the folders of a member to its records, exchange, pins, store and disks.
// It decides nothing; the operations on folders are in src/peer/operations/folders.

import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { Scope } from '../../base/scope.ts'
import { measureDag, measureLaterDag } from '../../content/files/read/dag.ts'
import { linksOf } from '../../content/files/unixfs/links.ts'
import { blockSpace, type DiskSpace } from '../../content/store/disk-space.ts'
import type { Store } from '../../content/store/open.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import type { PendingWrites } from '../../core/pending-writes.ts'
import type { Calls } from '../../core/ports.ts'
import { Conversions } from '../../folders/conversion/conversions.ts'
import type { BeforeSnapshot } from '../../folders/open/open-folder.ts'
import type { OpenDisk } from '../../folders/private/private-folder.ts'
import { PrivateFolders } from '../../folders/private/private-folders.ts'
import { AllFolders } from '../../folders/registry/all-folders.ts'
import { Folders } from '../../folders/registry/folders.ts'
import type { FoldersDeps } from '../../folders/registry/folders-deps.ts'
import { FolderRecords } from '../../folders/registry/records.ts'
import { Headroom } from '../../folders/space/headroom.ts'
import { leftAsAdmin, levelIn } from '../../network/rights/state.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import type { Config } from '../home/config.ts'
import type { Components } from './assemble.ts'
import type { Observer } from './observer.ts'

export type BeforeFolderRename = (components: Components, from: string, to: string) => Promise<void>

interface FoldersPorts extends ActivityDeps {
  settings: () => Pick<Config, 'copies' | 'name' | 'bootstrap' | 'limit.upload' | 'limit.download'>
  /** The calls of the staging protocol. Undefined at first, because they are opened after the folders. */
  staging: () => Calls | undefined
  store: Store
  onReleased: () => void
  home: { space(): Promise<DiskSpace> }
  openDisk: OpenDisk
  requireDirectory?: FoldersDeps['requireDirectory']
  beforeFolderRename?: BeforeFolderRename | undefined
  beforeSnapshot?: BeforeSnapshot | undefined
  observer?: Observer | undefined
  clock: Clock
  pendingWrites: PendingWrites
  random: Random
  log: Log
}

/** Opens the folders of this machine. Undefined if it is not a member of a cluster. */
export async function openFolders(deps: FoldersPorts, components: Components): Promise<AllFolders | undefined> {
  const { store, home, onReleased, settings, openDisk, beforeFolderRename, observer, clock, random, log } = deps
  if (components.members.standing !== 'member') return undefined
  const headroom = new Headroom({ ...deps, space: () => blockSpace({ home, store }), collect: onReleased })
  const ports = {
    store,
    headroom,
    activities: deps.activities,
    activity: deps.activities?.members,
    openDisk,
    requireDirectory: deps.requireDirectory,
    clock,
    random,
    log,
    copies: () => settings().copies,
    machine: () => settings().name,
    beforeSnapshot: deps.beforeSnapshot,
    onNews: () => observer?.folderChanged(),
  }
  const { members, records, exchange, pins, circles, ledger, keys, sealed, openVault } = components
  const staging: NonNullable<FoldersDeps['staging']> = {
    call: (...given) => deps.staging()?.call(...given) ?? Promise.reject(new Error('this peer is starting')),
    isLimited: () => settings()['limit.upload'] > 0 || settings()['limit.download'] > 0,
    isWriter: (id, peer) => !isPrivateId(id) || levelIn(ledger.state, id, peer) === 'write',
  }
  const table = store.table('folders')
  // If its author's clock was ahead, a conversion to a private folder can be dated after the author's removal. It is
  // still accepted if the ledger has that private folder, which proves that the conversion came first.
  const plainRecords = new FolderRecords(
    records,
    (author, atMs, to) =>
      ledger.wasAdmin(author, atMs) || (leftAsAdmin(ledger.state, author) && ledger.state.folders.has(to)),
  )
  await using scope = new Scope()
  const plain = scope.use(
    await Folders.open({
      ...ports,
      ...circles.readable,
      table,
      fetcher: exchange,
      pins,
      measure: async (cid, { earlier, ...options } = {}) =>
        earlier ? measureLaterDag(store, cid, earlier, options) : (await measureDag(store, cid, options)).dagBytes,
      records: plainRecords,
      staging,
      isJoining: () => settings().bootstrap.length > 0 && members.view().members.length < 2,
      beforeRename: async (from, to) => await beforeFolderRename?.(components, from, to),
      openDisk: (state, options) => ports.openDisk({ store, table }, state, options),
    }),
  )
  const isForgotten: Components['members']['isForgotten'] = (peer) => members.isForgotten(peer)
  const parts = { table, exchange, ledger, keys, sealed, openVault, isForgotten, linksOf, staging }
  const hidden = await PrivateFolders.open({ ...ports, ...circles.vault, ...parts })
  const both = { plain, private: hidden, table, records: plainRecords, fetcher: exchange, pins }
  const all = new AllFolders(plain, plainRecords, hidden, new Conversions({ ...ports, ...circles.readable, ...both }))
  scope.move()
  return all
}
