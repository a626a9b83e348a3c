// Checks where a folder may be mounted. The peer must never access files in its own mounts: its I/O threads would block
// on requests that need those same threads to be answered.
import { mkdir, opendir } from 'node:fs/promises'
import { resolve } from 'node:path'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import type { Sentence } from '../../base/suggestions.ts'
import { isInside } from '../../content/store/disks/adding.ts'
import { privateTables } from '../../folders/private/tables.ts'
import { openRows } from '../../folders/registry/open-rows.ts'
import { NodeError } from '../home/errors.ts'
import type { OnlineDeps } from '../node/online.ts'
import { systemMounts } from './kernel.ts'
import { type MountRow, mountRows } from './rows.ts'

type Deps = Pick<OnlineDeps, 'store' | 'environment'>

export const refused = (why: Sentence): NodeError => new NodeError('MOUNT_REFUSED', why)

function requireApart(path: string, other: string, what: string, advice = 'use another directory'): void {
  const relation = relationOf(path, other)
  if (relation) throw refused(`'${path}' ${relation} ${what}; ${advice}`)
}

function relationOf(path: string, other: string): 'is' | 'is inside' | 'contains' | undefined {
  if (path === other) return 'is'
  if (isInside(path, other)) return 'is inside'
  if (isInside(other, path)) return 'contains'
  return undefined
}

/** Throws MOUNT_REFUSED for a path in or above a mount of this peer. */
export async function requireNoMount({ store, environment }: Deps, path: string, advice?: string): Promise<void> {
  const rows = mountRows(store).filter(({ isWanted }) => isWanted)
  if (rows.length === 0) return

  const check = (full: string): void => {
    for (const row of rows) requireApart(full, row.path, `the mount of '${row.name}' at ${row.path}`, advice)
  }

  // Check the literal path first, because resolving symbolic links could access the mount.
  check(resolve(path))
  check(await environment.futurePath(path))
}

/** The mount point of the file system that has the parent of a path. */
export async function volumeOf(path: string): Promise<string | undefined> {
  const mountPoints = (await systemMounts()).map((mount) => mount.path)
  const above = mountPoints.filter((mountPoint) => mountPoint !== path && isInside(path, mountPoint))

  return above.sort((a, b) => b.length - a.length)[0]
}

/** Creates the directory if it is missing. Returns whether it is empty. Throws MOUNT_REFUSED. */
export async function prepareDirectory(
  { store, environment, home }: Deps & Pick<OnlineDeps, 'home'>,
  { path, volume }: MountRow,
  { withParents }: { withParents: boolean },
): Promise<boolean> {
  requireApart(path, await environment.realPath(home.path), 'the home directory of this peer')
  for (const { directory } of store.disks.places()) requireApart(path, directory, 'a disk of this peer')

  const table = store.table('folders')
  const folders = [table, ...privateTables(table)].flatMap(openRows)
  for (const folder of folders) {
    if (folder.path !== undefined) requireApart(path, folder.path, `the directory of the folder '${folder.name}'`)
  }
  for (const other of await systemMounts()) {
    if (other.isPotluck || other.path === path) requireApart(path, other.path, 'another mount')
  }

  if ((await environment.futurePath(path)) !== path)
    throw refused(`'${path}' cannot be used, because part of that path has become a symbolic link`)
  if (!withParents && volume !== undefined) {
    // If the disk is not mounted, the path belongs to a file system further up, whose mount point is shorter.
    const currentVolume = (await volumeOf(path)) ?? volume
    if (currentVolume.length < volume.length) throw refused(`the disk at '${volume}' is not mounted`)
  }

  return await createOrInspect(path, { withParents }).catch((error: unknown) => {
    if (codeOf(error) === 'ENOTDIR') throw refused(`'${path}' is not a directory`)
    throw refused(`'${path}' cannot be used: ${sentenceOf(error)}`)
  })
}

/** Returns whether the directory is empty. */
async function createOrInspect(path: string, { withParents }: { withParents: boolean }): Promise<boolean> {
  await mkdir(path, { recursive: withParents }).catch((error: unknown) => {
    if (codeOf(error) !== 'EEXIST') throw error
  })

  await using directory = await opendir(path)
  return (await directory.read()) === null
}

export const notEmpty = (path: string): NodeError => refused(`'${path}' is not empty, and a mount would hide its files`)
