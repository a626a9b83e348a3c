// The catalog table of this machine's mounts, with one row each. A row outlives the unmount for as long as the mount's
// staging directory may hold unshared changes or files.

import type { Store } from '../../content/store/open.ts'
import type { Pending } from '../fuse/protocol.ts'

export interface MountRow {
  /** The name of the mount's staging directory. */
  id: string
  /** Identifies the folder. `name` is only for display, since another folder can later take the same name. */
  folderId: string
  name: string
  /** The mount point, with symbolic links resolved. */
  path: string
  isReadOnly: boolean
  /** False once the user has unmounted the folder. */
  isWanted: boolean
  /**
   * The number of paths with unshared changes. Null (unknown) from the start of the mount's process until its clean
   * exit.
   */
  staged: number | null
  /** The files that exist only in this mount, as its last process reported them. */
  local?: Pending['local']
  /** The mode that the mount point had before it was made read-only. */
  mode?: number | undefined
  /** The mount point of the file system that contained `path`, to detect that its disk is not mounted. */
  volume?: string | undefined
  /** The last process that was given the staging directory, unless it is known to have exited. */
  process?: { pid: number; started: string | undefined } | undefined
}

type Tables = Pick<Store, 'table'>

export function mountRows(store: Tables): MountRow[] {
  return Array.from(store.table('mounts').range({}), ([, value]) => JSON.parse(Buffer.from(value).toString()))
}

export function putMountRow(store: Tables, row: MountRow): Promise<void> {
  return store.table('mounts').write([{ put: row.id, value: Buffer.from(JSON.stringify(row)) }])
}

export function deleteMountRow(store: Tables, { id }: MountRow): Promise<void> {
  return store.table('mounts').write([{ delete: id }])
}
