// Moves this machine from the plain folder to the private one. The directory keeps its file index, so no file is read,
// written or compared, and edits that were never scanned are found as usual. The directory is attached only once the
// private folder's state includes the plain state.
//
// `job.ids` are the IDs of the plain folder, and `job.to` is the ID of the private one. `successor` merges states into
// the private folder, and `successor.target` has that folder's name, store and registry.
import { join } from 'node:path'
import { chunksOf } from '../../base/parallel.ts'
import { limits } from '../../core/limits.ts'
import type { Table } from '../../core/ports.ts'
import { prefixed } from '../../core/prefixed.ts'
import { pendingKey, relocationOf, setRelocation } from '../disk/index/closed-index.ts'
import { FileIndex } from '../disk/index/file-index.ts'
import { folderLimits } from '../limits.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import { privateTable } from '../private/tables.ts'
import { keepsOf, type OpenFolderOptions, requireApart } from '../registry/open-options.ts'
import { newWriter, openRows, putOpenRow } from '../registry/open-rows.ts'
import { lastLocalState, StateRoots } from '../state/roots.ts'
import type { ConversionDeps, Job } from './jobs.ts'
import type { Successor } from './successor.ts'

/** The table prefix under which a directory's options are stored while it belongs to neither folder. */
const movingPrefix = ({ to }: Job): string => `moving/${to}/`

export function openPlain({ plain }: Pick<ConversionDeps, 'plain'>, { ids }: Pick<Job, 'ids'>): OpenFolder | undefined {
  return plain.all().find(({ options }) => ids.includes(options.id))
}

/** Moves this machine's state, snapshots and directory. Idempotent. Throws DISK_FULL and errors of opening a folder. */
export async function moveOver(deps: ConversionDeps, job: Job, successor: Successor): Promise<void> {
  const folder = openPlain(deps, job)
  if (folder) await closePlain(deps, job, successor, folder)
  if (openRows(deps.table).some(({ id }) => job.ids.includes(id)))
    throw new Error('the folder could not be opened when this peer started; see the log for the reason')

  for (const id of job.ids) await takeOverClosed(deps, job, successor, id)
  await takeOverDirectory(deps, job, successor)
}

/** Closes the plain folder, and sets the options of its directory or selection aside under `movingPrefix`. */
async function closePlain(deps: ConversionDeps, job: Job, successor: Successor, folder: OpenFolder): Promise<void> {
  // Copy and merge the state first, while the plain folder still serves its users, since this takes longest.
  await folder.state.storeRoot()
  const isWhole = folder.state.roots.keeps === 'all'
  if (folder.state.cid) await successor.mergePlain(folder.state.cid, { isWhole })

  await successor.open()
  await deps.plain.handOver(folder.options.name, (options) => {
    const { put, value } = putOpenRow(options)
    const hasDirectoryOrSelection = options.path !== undefined || options.only
    return hasDirectoryOrSelection ? [{ put: movingPrefix(job) + put, value }] : []
  })
}

/** Takes over what this machine keeps of the closed plain folder `id`: its state, its snapshots and its disk rows. */
async function takeOverClosed(
  { table, store }: ConversionDeps,
  job: Job,
  successor: Successor,
  id: string,
): Promise<void> {
  const root = lastLocalState(store.pins, id)
  if (root) await successor.mergePlain(root)
  await successor.takeLocalSnapshots(id)

  // These rows hold the file index from when the folder was last closed, and what it remembers of its ignore rules.
  const plainRows = prefixed(table, `disk/closed.${id}/`)
  const privateRows = prefixed(privateTable(table, job.to), `disk/closed.${job.to}/`)
  await copyRows(plainRows, privateRows)
  await deleteRows(plainRows)
}

/** Gives the private folder the directory, or the selection, that `closePlain` has set aside. */
async function takeOverDirectory(deps: ConversionDeps, job: Job, successor: Successor): Promise<void> {
  const { table } = deps
  const movingTable = prefixed(table, movingPrefix(job))

  // There is a row only if `closePlain` has set something aside that has not been taken over yet.
  for (const options of openRows(movingTable)) {
    // The user may have opened the private folder in a directory meanwhile, which then stays.
    const privateFolder = await successor.open()
    const hasOwnDirectory = privateFolder.options.path !== undefined
    if (!hasOwnDirectory) {
      if (options.path !== undefined) await attachDirectory(deps, successor, options)
      else await successor.target.folders.configure(successor.target.name, { only: options.only })
    }

    // Delete the table rows that the plain folder had for the directory.
    await deleteRows(movingTable)
    await deleteRows(indexOf(table, options))
    await table.write([{ delete: pendingKey(options.writer) }, setRelocation(options.writer, undefined)])
  }
}

async function attachDirectory(deps: ConversionDeps, successor: Successor, options: OpenFolderOptions): Promise<void> {
  const { table, store } = deps
  const { target } = successor
  const { writer } = options

  // The directory must not overlap that of any other open folder.
  const privateFolder = await successor.open()
  const registries = [deps.plain, ...deps.private.all().map(({ folders }) => folders)]
  for (const other of registries.flatMap((folders) => folders.all())) {
    if (other !== privateFolder) requireApart(options, other.options)
  }

  // Carry over the file index, with the rows that mark a pending first comparison (baseline) or relocation.
  const targetTable = privateTable(table, target.id)
  await copyRows(indexOf(table, options), indexOf(targetTable, options))
  const pendingRow = table.get(pendingKey(writer))
  const pendingPuts = pendingRow ? [{ put: pendingKey(writer), value: pendingRow }] : []
  await targetTable.write([...pendingPuts, setRelocation(writer, relocationOf(table, writer))])

  // Drop the locations of plain blocks in these files. The private folder records them again under its own local names
  // for the blocks.
  for (const files of chunksOf(new FileIndex(table, writer).all(), folderLimits.editsAtOnce))
    await store.references.forget(files.map(({ path }) => join(options.path!, path)))
  await carryOverAppliedState(deps, successor, options)

  // Use a new writer ID: a home directory that is rolled back to before the conversion would keep using the old one.
  const author = newWriter(deps.machine(), deps.random)
  await target.folders.adopt({ ...options, name: target.name, id: target.id, author })
}

/**
 * Carries over the last state that the directory had fully applied. A directory with only selected paths needs that
 * state to notice that they were renamed. If there is none, `leaveDisk` releases the roots that describe the directory.
 */
async function carryOverAppliedState(
  { store }: ConversionDeps,
  { target }: Successor,
  options: OpenFolderOptions,
): Promise<void> {
  const roots = new StateRoots(target.store.pins, { id: target.id, writer: options.writer, keeps: keepsOf(options) })
  const lastApplied = roots.lastApplied
  if (!lastApplied) return await roots.leaveDisk()

  const source = target.store.has(lastApplied) ? target.store : store
  // Garbage collection may have deleted that state, which must not block the conversion.
  const block = await source.get(lastApplied).catch(() => undefined)
  if (!block) return await roots.leaveDisk()

  using lease = target.store.lease('making a folder private')
  await using writer = target.store.writer(lease)
  await writer.put(block)
  await writer.flush()
  await roots.keepApplied(block.cid)
}

function indexOf(table: Table, { writer }: OpenFolderOptions): Table {
  return prefixed(table, `disk/${writer}/`)
}

async function copyRows(from: Table, to: Table): Promise<void> {
  let after = ''
  for (;;) {
    const batch = from.range({ from: after, limit: limits.tableBatchMax })
    const rows = Array.from(batch, ([put, value]) => ({ put, value: new Uint8Array(value) }))
    if (rows.length === 0) return

    await to.write(rows)
    // The smallest key after the last one that was copied.
    after = `${rows.at(-1)!.put}\u0001`
  }
}

async function deleteRows(table: Table): Promise<void> {
  for (;;) {
    const rows = Array.from(table.range({ limit: limits.tableBatchMax }), ([key]) => ({ delete: key }))
    if (rows.length === 0) return
    await table.write(rows)
  }
}
