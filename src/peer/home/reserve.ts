// A file in the home directory that reserves disk space. On a full disk not even the lock can be written, so `gc` could
// not run to free space. The file is then deleted to make room for urgent writes, and created again once there is
// enough space. Nothing depends on its existence.

import { open, rm, stat } from 'node:fs/promises'
import { codeOf } from '../../base/errors.ts'
import type { Random } from '../../base/random.ts'
import type { Roots } from '../../content/pins/ports.ts'
import { reserves } from '../../core/reserves.ts'
import type { Home } from './home.ts'

const name = 'reserve'
const pieceBytes = 65_536

/** Runs `work`. If it fails because the disk is full, deletes the reserve and runs it once more. */
export async function withReserve<T>(home: Home, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    if (!isDiskFull(error) || !(await deleteReserve(home))) throw error
    return await work()
  }
}

/** Wraps `roots` so that a root can be removed on a full disk, since pinned content is often what fills the disk. */
export function removable(roots: Roots, environment: { withReserve<T>(work: () => Promise<T>): Promise<T> }): Roots {
  return { ...roots, remove: (cid, more) => environment.withReserve(() => roots.remove(cid, more)) }
}

/** Creates the reserve if it is missing and twice its size is free. */
export async function makeReserve({ home, random }: { home: Home; random: Random }): Promise<void> {
  const path = home.at(name)
  try {
    // The reserve is usually just missing, and is created below.
    const present = await stat(path).catch(() => undefined)
    if (present?.size === reserves.homeFileBytes) return

    const { freeBytes } = await home.space()
    if (freeBytes < 2 * reserves.homeFileBytes) return

    await using file = await open(path, 'w', 0o600)
    // Random bytes, so that the file takes up space on a compressing file system too.
    for (let at = 0; at < reserves.homeFileBytes; at += pieceBytes) await file.write(random.bytes(pieceBytes))
  } catch {
    await deleteReserve(home)
  }
}

/** Returns false if there was no reserve to delete. */
async function deleteReserve(home: Home): Promise<boolean> {
  return await rm(home.at(name)).then(
    () => true,
    () => false,
  )
}

function isDiskFull(error: unknown): boolean {
  const codes = [error, (error as Error).cause].map(codeOf)
  return codes.some((code) => code !== undefined && ['ENOSPC', 'EDQUOT', 'STORE_FULL'].includes(code))
}
