// The stored mounts of this machine. A row stays after its unmount for as long as its staging directory may have changes or local files.
import type { Pending } from '../../interfaces/mount/protocol.ts'
import type { Store } from '../../content/store/open.ts'

export interface MountRow {
  /** Names its staging directory. */
  id: string
  /** Identifies the folder. Its name is only for people, since another folder can take it. */
  folderId: string
  name: string
  /** Without symbolic links. */
  path: string
  isReadOnly: boolean
  isWanted: boolean
  /** Changed paths in the staging directory. Null from the start of a process until its orderly end. */
  staged: number | null
  /** As the last process reported it. */
  local?: Pending['local']
  /** The mode that the directory had before it was made to refuse writes. */
  mode?: number | undefined
  /** The mount point of the file system that had the directory. */
  volume?: string | undefined
  /** The last one that was given the staging directory, unless it was seen to end. */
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
