// The Windows counterpart of modes 0700 and 0600: an access control list for the current user and SYSTEM, with nothing
// inherited.
import { windowsProgram } from '../../base/platform.ts'
import { programOutput } from '../../content/store/program-output.ts'

/** Accounts are given by security identifier because their names depend on the language. */
const systemSid = 'S-1-5-18'
let userSid: string | undefined

/** Returns false if the list could not be set, as on FAT. New entries in a directory inherit its list. */
export async function restrictToUser(path: string, kind: 'file' | 'directory'): Promise<boolean> {
  if (userSid === undefined) {
    const account = await programOutput(windowsProgram('whoami'), ['/user', '/fo', 'csv', '/nh'])
    // The security identifier, such as S-1-5-21-…, is the last field of the output.
    userSid = account?.match(/S-1-\d+(-\d+)+/g)?.at(-1)
  }
  if (userSid === undefined) return false

  // `F` is full control. `(OI)(CI)` lets files and subdirectories inherit it.
  const rights = kind === 'directory' ? '(OI)(CI)F' : 'F'
  const grants = [userSid, systemSid].flatMap((sid) => ['/grant:r', `*${sid}:${rights}`])
  const output = await programOutput(windowsProgram('icacls'), [path, '/inheritance:r', ...grants])
  return output !== undefined
}
