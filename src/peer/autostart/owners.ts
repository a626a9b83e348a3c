// For root: whose a home is, and acting as that user, so that the home gets no files that its peer cannot change.
import { existsSync, lstatSync, readdirSync, statSync } from 'node:fs'
import { userInfo } from 'node:os'
import { dirname, join } from 'node:path'
import { NodeError } from '../home/errors.ts'

export interface Owner {
  name: string
  uid: number
  gid: number
  userHome: string
}

/** Undefined if it is root's. A missing home belongs to the owner of the directory that it will be in. */
export function ownerOf(path: string): Owner | undefined {
  if (!existsSync(path)) return ownerOf(dirname(path))
  const { uid } = statSync(path)
  return uid === 0 ? undefined : accountOf(uid)
}

export function sudoUser(): Owner | undefined {
  const uid = Number(process.env.SUDO_UID)
  try {
    return process.getuid?.() === 0 && uid > 0 ? accountOf(uid) : undefined
  } catch {
    // The variable was inherited from another system, as in a container.
    return undefined
  }
}

export function hasFilesOfRoot(home: string): boolean {
  const names = existsSync(home) ? readdirSync(home).filter((name) => name !== 'lost+found') : []
  return names.some((name) => lstatSync(join(home, name), { throwIfNoEntry: false })?.uid === 0)
}

/** Node.js looks up only the effective user. */
function accountOf(uid: number): Owner {
  process.seteuid?.(uid)
  try {
    const { username: name, gid, homedir: userHome } = userInfo()
    return { name, uid, gid, userHome }
  } catch (cause) {
    throw new NodeError('SERVICE_FAILED', `the home belongs to the user ID ${uid}, which has no account here`, {
      cause,
    })
  } finally {
    process.seteuid?.(0)
  }
}

/** It changes the whole process, so no peer may be running in it. */
export async function asOwner<T>(owner: Owner | undefined, work: () => Promise<T>): Promise<T> {
  if (!owner) return await work()
  const gid = process.getegid?.() ?? 0
  process.setegid?.(owner.gid)
  process.seteuid?.(owner.uid)
  try {
    return await work()
  } finally {
    process.seteuid?.(0)
    process.setegid?.(gid)
  }
}
