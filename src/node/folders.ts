// Wires the folders of a member to its records, exchange, pins, store and disks.
// It decides nothing; the operations on folders are in src/operations/folders.
import type { Clock } from '../base/clock.ts'
import type { Log } from '../base/log.ts'
import type { Random } from '../base/random.ts'
import { measureDag, measureLaterDag } from '../files/read/dag.ts'
import type { WrittenPieces } from '../files/write/written-pieces.ts'
import { openDisk } from '../folders/disk/disk.ts'
import { Folders } from '../folders/folders.ts'
import { FolderRecords } from '../folders/records.ts'
import type { Config } from '../home/config.ts'
import type { Home } from '../home/home.ts'
import type { Store } from '../store/open.ts'
import type { Components } from './assemble.ts'

interface FoldersHome {
  home: Home
  store: Store
  pieces: Pick<WrittenPieces, 'halfWritten'>
  clock: Clock
  random: Random
  log: Log
}

/** Opens the folders of this machine; undefined where there are no members to share any with. */
export async function openFolders(
  { home, store, pieces, clock, random, log }: FoldersHome,
  { members, records, exchange, pins }: Pick<Components, 'members' | 'records' | 'exchange' | 'pins'>,
  settings: () => Pick<Config, 'copies' | 'name'>,
): Promise<Folders | undefined> {
  if (members.standing !== 'member') return undefined
  const table = store.table('folders')
  const begun = () => new Set(Array.from(pieces.halfWritten().values(), ({ path }) => path))
  const disk = { store, table, home: home.path, clock, random, log, begun }
  return await Folders.open({
    store,
    table,
    fetcher: exchange,
    pins,
    measure: async (cid, { earlier, ...options } = {}) =>
      earlier ? measureLaterDag(store, cid, earlier, options) : (await measureDag(store, cid, options)).dagBytes,
    copies: () => settings().copies,
    machine: () => settings().name,
    membership: members,
    records: new FolderRecords(records),
    openDisk: (state, options) => openDisk({ ...disk, state }, options),
    clock,
    random,
    log,
  })
}
