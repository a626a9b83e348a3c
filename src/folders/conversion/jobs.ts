// What this machine still has to do for a folder that is made private, as rows of the table of all folders.
// Each stage can be repeated, so a restart goes on with the stage that was stored last.
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Fetcher, Table } from '../../core/ports.ts'
import { flag, list, message, row, type TypeOf, text, word } from '../../core/shapes.ts'
import type { Store } from '../../content/store/open.ts'
import { invalid } from '../errors.ts'
import type { Folders } from '../registry/folders.ts'
import type { FoldersDeps } from '../registry/folders-deps.ts'
import type { PrivateFolders } from '../private/private-folders.ts'

/**
 * `preparing`: the admin fills the private folder, and announces it. `moving`: this machine's state and directory go there.
 * `proving`: its plain state waits for the encrypted copies. `releasing`: so do the plain groups.
 */
const stages = ['preparing', 'moving', 'proving', 'releasing', 'done'] as const

const id = text('id', limits.folderWriterCharactersMax)
const job = row('conversion', {
  name: text('name', limits.recordKeyBytesMax),
  /** Of the plain folder, and of the private one. */
  ids: list('list of ids', id, limits.recordSiblingsHeldMax),
  to: id,
  stage: word('stage', stages),
  /** The user had closed the folder here, so the private one is closed again in the end. */
  wasClosed: flag,
})
export type Job = TypeOf<typeof job>
const rows = message(job, { refuse: invalid })
const prefix = 'conversion/'

export function storedJobs(table: Table): Job[] {
  return Array.from(table.range({ from: prefix, to: 'conversion0' }), ([, value]) => rows.decode(value))
}

export function storeJob(table: Table, one: Job): Promise<void> {
  return table.write([{ put: prefix + one.to, value: rows.encode(one) }])
}

export function deleteJob(table: Table, { to }: Job): Promise<void> {
  return table.write([{ delete: prefix + to }])
}

/** Why a stage is not over. */
export interface Obstacle {
  waitingFor: 'access' | 'move' | 'copies' | 'lost' | 'machines'
  peers?: PeerId[]
  /** An error message. */
  why?: string
}

/** Everything but `private` is that of the plain folders. */
export interface ConversionDeps
  extends Pick<FoldersDeps, 'records' | 'table' | 'pins' | 'membership' | 'headroom'>,
    Pick<FoldersDeps, 'machine' | 'clock' | 'random' | 'log'> {
  plain: Folders
  private: PrivateFolders
  store: Store
  fetcher: Fetcher
}
