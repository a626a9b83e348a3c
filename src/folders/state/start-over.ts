// Discards a folder's local state when it is unreadable. The machine continues as if the folder had been closed and
// reopened over the same files. It uses a new writer ID, because the lost state may have used counters that other
// machines have not seen.
//
// The *file index* lists the files as this machine last saw them on its disk. It is stored under the writer ID.
import { codeOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { Table } from '../../core/ports.ts'
import { baselineOver, saveIndex } from '../disk/index/closed-index.ts'
import { FileIndex } from '../disk/index/file-index.ts'
import type { OpenFolderOptions } from '../registry/open-options.ts'
import { newWriter, putOpenRow } from '../registry/open-rows.ts'
import type { FolderDisk } from '../types.ts'
import { dropState, lastLocalState, StateRoots } from './roots.ts'
import { readState, type StateDeps } from './state.ts'

export interface StartOverPorts {
  /**
   * Throws FOLDER_PAUSED unless the folder's directory is there. Once the file index is gone, the bare mount point of a
   * missing disk would be mistaken for that directory.
   */
  requireDirectory?: ((table: Table, options: OpenFolderOptions) => Promise<void>) | undefined
}

interface Deps extends Pick<StateDeps, 'store'>, StartOverPorts {
  table: Table
  machine: () => string
  random: Random
  log: Log
}

/** True if the root block of the local state is missing or corrupt, so that the folder cannot be opened. */
export async function isStateLost({ store }: Deps, id: string): Promise<boolean> {
  const cid = lastLocalState(store.pins, id)
  if (!cid) return false

  const errorCode = await readState(store, cid).then(
    () => undefined,
    (error: unknown) => codeOf(error),
  )
  return errorCode === 'NOT_FOUND' || errorCode === 'CORRUPT'
}

/**
 * Discards the state, and returns the options with which to reopen the folder. `disk` is given if the folder was open.
 * Throws FOLDER_PAUSED.
 */
export async function withoutState(
  { store, table, machine, random, log, requireDirectory }: Deps,
  before: OpenFolderOptions,
  disk?: FolderDisk,
): Promise<OpenFolderOptions> {
  await requireDirectory?.(table, before)
  log.warn(
    `this machine's file list of the folder '${before.name}' is damaged or has rejected changes; it is discarded and taken from the other machines again`,
  )

  // `author` would override the new writer ID, so it is cleared.
  const after = { ...before, writer: newWriter(machine(), random), author: undefined }

  // Release the states that described the directory under the old writer ID, so that their blocks can be collected.
  await new StateRoots(store.pins, before).leaveDisk()

  // Store the new writer ID, which has an empty file index, before dropping the state. With the old index and an
  // earlier state, the disk would conclude that its newer files had been deleted from the folder.
  await table.write([putOpenRow(after)])
  await dropState(store.pins, before.id, { kind: 'damaged' })
  if (disk) await disk.forget()
  else await forgetUnopened(table, before, after.writer)
  return after
}

/**
 * Saves the old writer's index and last write time before clearing them. Without them, a file damaged by a crash would
 * count as an edit.
 */
async function forgetUnopened(table: Table, { id, writer }: OpenFolderOptions, newWriterId: string): Promise<void> {
  const index = new FileIndex(table, writer)

  // Keep a copy under the folder's ID. Reopening compares the directory's files with it, which is called the baseline.
  await saveIndex({ table, index }, writer, id)
  // Cancel any baseline or move of the directory that the old writer had not finished.
  await table.write(baselineOver(writer))

  if (index.lastWrite) await new FileIndex(table, newWriterId).write([{ lastWrite: index.lastWrite }])
  await index.clear()
}
