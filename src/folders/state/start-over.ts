// Gives up a folder's state on this machine when it cannot be read any more. The machine goes on as if the folder had been
// closed and opened again over the same files: as a new writer, since the lost state may have counted further than others know.
import { codeOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { Table } from '../../core/ports.ts'
import { baselineOver, saveIndex } from '../disk/index/closed-index.ts'
import { Memory } from '../disk/index/file-index.ts'
import type { OpenFolderOptions } from '../registry/open-options.ts'
import { newWriter, putOpenRow } from '../registry/open-rows.ts'
import { readState, type StateDeps } from './state.ts'
import { dropState, keptState, StateRoots } from './roots.ts'
import type { FolderDisk } from '../types.ts'

export interface StartOverPorts {
  /** Throws FOLDER_PAUSED unless the folder's directory is there. Without the index, a bare mount point would pass for it. */
  requireDirectory?: ((table: Table, options: OpenFolderOptions) => Promise<void>) | undefined
}

interface Deps extends Pick<StateDeps, 'store'>, StartOverPorts {
  table: Table
  machine: () => string
  random: Random
  log: Log
}

/** True if the block of the state that is kept here has rotted, so that the folder cannot be opened with it. */
export async function isStateLost({ store }: Deps, id: string): Promise<boolean> {
  const cid = keptState(store.pins, id)
  const failure = cid && (await readState(store, cid).then(() => undefined, codeOf))
  return failure === 'NOT_FOUND' || failure === 'CORRUPT'
}

/** Returns the options with which to open it again. `disk`: its directory, if the folder was open. Throws FOLDER_PAUSED. */
export async function withoutState(
  { store, table, machine, random, log, requireDirectory }: Deps,
  before: OpenFolderOptions,
  disk?: FolderDisk,
): Promise<OpenFolderOptions> {
  await requireDirectory?.(table, before)
  log.warn(
    `the file list of the folder '${before.name}' cannot be used here; it is taken from the other machines again`,
  )
  const after = { ...before, writer: newWriter(machine(), random), author: undefined }
  await new StateRoots(store.pins, before).leaveDisk()
  // The row changes before the state: with its old index and an earlier state, the disk would take its newer files for deleted ones.
  await table.write([putOpenRow(after)])
  await dropState(store.pins, before.id, { kind: 'damaged' })
  await (disk?.forget() ?? forgetUnopened(table, before, after.writer))
  return after
}

/** Without the index and the time of the last write, a file that a crash has damaged would count as an edit. */
async function forgetUnopened(table: Table, { id, writer }: OpenFolderOptions, next: string): Promise<void> {
  const memory = new Memory(table, writer)
  await saveIndex({ table, memory }, writer, id)
  await table.write(baselineOver(writer))
  if (memory.lastWrite) await new Memory(table, next).write([{ lastWrite: memory.lastWrite }])
  await memory.clear()
}
