// Persists this machine's progress in making folders private, as rows of the table of all folders. Each stage is
// idempotent, so a restart resumes at the stage that was stored last.

import type { Store } from '../../content/store/open.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Fetcher, Table } from '../../core/ports.ts'
import { flag, list, message, row, type TypeOf, text, word } from '../../core/shapes.ts'
import { invalid } from '../errors.ts'
import type { PrivateFolders } from '../private/private-folders.ts'
import type { Folders } from '../registry/folders.ts'
import type { FoldersDeps } from '../registry/folders-deps.ts'

/**
 * `preparing`: the admin fills the private folder and announces it. `moving`: this machine moves its state and
 * directory there. `proving`: it waits for the encrypted copies to be proven, then releases its plain state.
 * `releasing`: it does the same for the plain groups.
 */
const stages = ['preparing', 'moving', 'proving', 'releasing', 'done'] as const

const id = text('id', limits.folderWriterCharactersMax)
const job = row('conversion', {
  name: text('name', limits.recordKeyBytesMax),
  /** The IDs of the plain folder. */
  ids: list('list of ids', id, limits.recordSiblingsHeldMax),
  /** The ID of the private folder. */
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

export function storeJob(table: Table, job: Job): Promise<void> {
  return table.write([{ put: prefix + job.to, value: rows.encode(job) }])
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

/** All dependencies except `private` are those that the plain folders use. */
export interface ConversionDeps
  extends Pick<FoldersDeps, 'records' | 'table' | 'pins' | 'membership' | 'headroom'>,
    Pick<FoldersDeps, 'machine' | 'clock' | 'random' | 'log'> {
  plain: Folders
  private: PrivateFolders
  store: Store
  fetcher: Fetcher
}
