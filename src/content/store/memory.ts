// The store on a disk in memory, for simulations. The catalog, writer, pins, references and garbage collection are the
// real ones; only the disk is replaced. It therefore behaves like the real store, including the loss of unflushed
// blocks in a crash, but persists nothing beyond the process.
import type { Clock } from '../../base/clock.ts'
import { systemClock } from '../../base/clock.ts'
import { type Log, silentLog } from '../../base/log.ts'
import { seededRandom } from '../../base/random.ts'
import type { LinksOf, Table } from '../../core/ports.ts'
import { Catalog } from './catalog.ts'
import { type Commit, MemoryDisk, type UserFile } from './memory-disk.ts'
import { Store } from './open.ts'
import { openMemoryDisk } from './open-memory-disk.ts'
import { CatalogTable } from './table.ts'
import { memoryUserFiles } from './user-files.ts'

const place = 'memory'

interface MemoryStoreOptions {
  disk: MemoryDisk
  linksOf: LinksOf
  clock?: Clock
  commit?: Commit
  /** Reads a simulated user's file. Without it, blocks in users' files are read from the real disk. */
  userFile?: UserFile
  /** Whether the disk can clone those files. */
  clones?: boolean
  log?: Log
}

/**
 * Opens the store of a disk. A write of blocks, pins or tables resolves only after `commit` has; until then it can be
 * seen in this store, and is lost if `commit` throws or the disk crashes. Open one store of a disk at a time.
 */
export async function openMemoryStore(options: MemoryStoreOptions): Promise<Store> {
  const {
    disk,
    linksOf,
    userFile,
    clock = systemClock,
    commit = async () => {},
    clones = true,
    log = silentLog,
  } = options
  const cloneableFile = clones ? userFile : undefined
  const { environment, files, host } = openMemoryDisk(disk, commit, cloneableFile)

  const userFiles = userFile && memoryUserFiles(userFile)
  const deps = { clock, linksOf, userFiles, host, log, random: seededRandom(disk.life) }
  const store = new Store(deps, new Catalog(environment, place), files)
  await store.disks.open()
  return store
}

/** A table by itself, on a disk of its own. */
export function memoryTable({ commit = async () => {} }: { commit?: Commit } = {}): Table {
  const { environment } = openMemoryDisk(new MemoryDisk(), commit)
  return new CatalogTable(new Catalog(environment, place), place)
}
