// Lets root find the owner of a home directory and act as that user, so that root creates no files there that the peer
// cannot change.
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

/** Undefined if root owns the path. A path that does not exist yet takes the owner of its nearest existing parent. */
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
    // SUDO_UID names no account here. It was inherited from another system, as in a container.
    return undefined
  }
}

export function hasFilesOfRoot(home: string): boolean {
  const names = existsSync(home) ? readdirSync(home).filter((name) => name !== 'lost+found') : []
  return names.some((name) => lstatSync(join(home, name), { throwIfNoEntry: false })?.uid === 0)
}

/** Looks up a user's account. It briefly becomes that user, because Node.js can look up only the effective user. */
function accountOf(uid: number): Owner {
  process.seteuid?.(uid)
  try {
    const { username: name, gid, homedir: userHome } = userInfo()
    return { name, uid, gid, userHome }
  } catch (cause) {
    const why = `potluck's home directory belongs to the user ID ${uid}, which has no account here`
    throw new NodeError('SERVICE_FAILED', why, { cause })
  } finally {
    process.seteuid?.(0)
  }
}

/** Runs `work` as `owner`. This changes the effective user of the whole process, so no peer may be running in it. */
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
