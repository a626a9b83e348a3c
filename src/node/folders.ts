// Wires the folders of a member to its records, exchange, pins, store and disks.
// It decides nothing; the operations on folders are in src/operations/folders.
import type { Clock } from '../base/clock.ts'
import type { Log } from '../base/log.ts'
import type { Random } from '../base/random.ts'
import { Scope } from '../base/scope.ts'
import { measureDag, measureLaterDag } from '../files/read/dag.ts'
import { linksOf } from '../files/unixfs/links.ts'
import type { WrittenPieces } from '../files/write/written-pieces.ts'
import { AllFolders } from '../folders/all-folders.ts'
import { openDisk } from '../folders/disk/disk.ts'
import { Folders, type FoldersDeps } from '../folders/folders.ts'
import type { OpenDisk } from '../folders/private/private-folder.ts'
import { PrivateFolders } from '../folders/private/private-folders.ts'
import { FolderRecords } from '../folders/records.ts'
import type { Config } from '../home/config.ts'
import type { Home } from '../home/home.ts'
import type { Store } from '../store/open.ts'
import type { Components } from './assemble.ts'

interface FoldersPorts extends Pick<FoldersDeps, 'copies' | 'machine'> {
  store: Store
  openDisk: OpenDisk
  clock: Clock
  random: Random
  log: Log
}

type FoldersHome = Pick<FoldersPorts, 'store' | 'clock' | 'random' | 'log'> & {
  home: Home
  pieces: Pick<WrittenPieces, 'halfWritten'>
}

/** Opens the folders of this machine; undefined where there are no members to share any with. */
export async function openFolders(
  { home, store, pieces, clock, random, log }: FoldersHome,
  components: Components,
  settings: () => Pick<Config, 'copies' | 'name'>,
): Promise<AllFolders | undefined> {
  if (components.members.standing !== 'member') return undefined
  const begun = () => new Set(Array.from(pieces.halfWritten().values(), ({ path }) => path))
  const disk = { home: home.path, clock, random, log, begun }
  return await assembleFolders(
    {
      ...{ store, clock, random, log },
      copies: () => settings().copies,
      machine: () => settings().name,
      openDisk: (parts, state, options) => openDisk({ ...disk, ...parts, state }, options),
    },
    components,
  )
}

/** The same over ports alone, so that simulations are wired like production. */
export async function assembleFolders(ports: FoldersPorts, components: Components): Promise<AllFolders> {
  const { store } = ports
  const { members, records, exchange, pins, circles, ledger, keys, sealed, openVault } = components
  const table = store.table('folders')
  const plainRecords = new FolderRecords(records)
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
      openDisk: (state, options) => ports.openDisk({ store, table }, state, options),
    }),
  )
  const isForgotten: Components['members']['isForgotten'] = (peer) => members.isForgotten(peer)
  const parts = { table, exchange, ledger, keys, sealed, openVault, isForgotten, linksOf }
  const all = new AllFolders(plain, plainRecords, await PrivateFolders.open({ ...ports, ...circles.vault, ...parts }))
  scope.move()
  return all
}
