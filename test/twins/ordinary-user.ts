// Lets a test that runs as root act as an ordinary user. That user may have no access to the checkout, to the Node.js in it or to
// root's TMPDIR, and root's umask may close every new file to it. So it gets a directory and a copy of the program of its own.
import { execFileSync } from 'node:child_process'
import { chmod, chown, copyFile, mkdir, mkdtemp, readdir, realpath, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { root } from '../../tools/npm.js'

/** Options for `spawn`; undefined if the test does not run as root. */
export const ordinaryUser = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined

/** A new temporary directory that the ordinary user can enter. */
export async function reachableDirectory(prefix: string): Promise<string> {
  const path = await realpath(await mkdtemp(join(ordinaryUser ? '/tmp' : tmpdir(), prefix)))
  if (ordinaryUser) await chmod(path, 0o755)
  return path
}

export async function giveToUser(directory: string): Promise<void> {
  if (!ordinaryUser) return
  for (const path of ['', ...(await readdir(directory, { recursive: true }))])
    await chown(join(directory, path), ordinaryUser.uid, ordinaryUser.gid)
}

/** Copies Node.js and the files that the single executable carries, and returns the command that starts them. */
export async function installForUser(directory: string): Promise<string[]> {
  execFileSync(process.execPath, ['tools/bundle.js', '--if-stale'], { cwd: root })
  const { payloadFiles } = await import('../../tools/exe/payload.ts')
  for (const [path, content] of payloadFiles()) {
    await mkdir(dirname(join(directory, path)), { recursive: true })
    await writeFile(join(directory, path), content)
  }
  await copyFile(process.execPath, join(directory, 'node'))
  await giveToUser(directory)
  return [join(directory, 'node'), join(directory, 'src/cli/launch.js')]
}
