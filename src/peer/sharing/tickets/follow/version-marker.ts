// An empty directory inside a followed directory's own state names the version that it has. It moves with the followed
// directory, also to another disk, and so leads back to that directory's records.
import { join } from 'node:path'
import type { CID } from 'multiformats/cid'
import { describe, makeFolder, readFolder, removeFolder } from '../../../../content/files/system/disk.ts'
import { followDirectory } from '../../../../content/files/write/temporary.ts'
import { sha256Text } from '../../../../core/block.ts'

interface Held {
  /** Where the directory was first followed. */
  firstPath: string
  version: CID | undefined
}

const prefix = 'version-'
const nameOf = ({ firstPath, version }: Held): string =>
  prefix + sha256Text(`${version} ${firstPath}`, 'hex').slice(0, 32)

export async function markVersion(top: string, held: Held): Promise<void> {
  const state = join(top, followDirectory)
  await makeFolder(join(state, nameOf(held)))

  for (const { name } of (await readFolder(state)).entries)
    if (name.startsWith(prefix) && name !== nameOf(held)) await removeFolder(join(state, name))
}

export async function hasVersionMarker(top: string, held: Held): Promise<boolean> {
  return (await describe(join(top, followDirectory, nameOf(held)))) !== undefined
}
