// What an append-only access key may write: new objects, and restic's lock files, which each backup creates and
// deletes.
import { CoreError } from '../../core/block.ts'
import type { KeyVersions } from '../../folders/bucket/key-versions.ts'
import type { Nodes } from '../../folders/map/nodes.ts'
import type { State } from '../../folders/map/types.ts'

export const appendOnly = (what: string): CoreError =>
  new CoreError('ROLE_REFUSED', `this key is append-only, and cannot ${what}`)

/**
 * True for a file in the top-level `locks/`. In a deeper `locks/`, which may be an ordinary directory, the name must
 * also be 64 hex digits, like restic's.
 */
export function isResticLock(key: string): boolean {
  return /^locks\/[^/]+$|\/locks\/[0-9a-f]{64}$/.test(key)
}

/**
 * True if writing the object would replace a version or a file. Writing `a/b` replaces a file `a` by a directory.
 * Overwriting one of restic's lock files does not count.
 */
export async function displaces(nodes: Nodes, { top }: State, versions: KeyVersions): Promise<boolean> {
  const { names } = versions.place
  const isLock = isResticLock(versions.key)
  const checkedNames = isLock ? names.slice(0, -1) : names

  let directory = top
  for (const name of checkedNames) {
    const row = await nodes.row(directory?.names, name)
    if (row?.live.some(({ item }) => item.type !== 'folder')) return true
    directory = row?.below
  }

  if (isLock || versions.settings.versioning !== 'Suspended') return false

  // While versioning is suspended, a write replaces the version 'null'.
  const replaced = await versions.find('null')
  return replaced?.isMarker === false
}
