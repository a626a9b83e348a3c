// Lists the operating system's mounts and unmounts potluck's. Listing reads only the system's mount table, so it does
// not block on a mount that hangs.

import { execFile } from 'node:child_process'
import { readFile, statfs } from 'node:fs/promises'
import { option } from '../../advice/option.ts'
import { codeOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'
import { advise } from '../../base/suggestions.ts'
import { parseMounts } from '../../content/files/system/mounts.ts'
import { programOutput } from '../../content/store/program-output.ts'
import { NodeError } from '../home/errors.ts'
import { mountTimes } from './limits.ts'

/**
 * All mounts, oldest first. `isPotluck` is true for the mounts of any potluck peer. Throws if the table cannot be read.
 */
export async function systemMounts(): Promise<{ path: string; isPotluck: boolean }[]> {
  if (platform.name === 'darwin') {
    const table = await programOutput('/sbin/mount', [])
    if (table === undefined) throw new NodeError('MOUNT_FAILED', 'cannot list the mounts, because /sbin/mount failed')

    // A line has the form `SOURCE on /PATH (OPTIONS)`.
    const lines = table.matchAll(/^(.+?) on (\/.*) \(.*\)$/gm)
    return Array.from(lines, ([, source, path]) => ({ path: path!, isPotluck: source === 'potluck' }))
  }

  const lines = platform.hasLinuxCalls ? (await readFile('/proc/self/mountinfo', 'utf8')).split('\n') : []
  return lines.flatMap((line) =>
    Array.from(parseMounts(line).keys(), (path) => ({ path, isPotluck: line.includes(' - fuse.potluck ') })),
  )
}

export async function isPotluckMount(path: string): Promise<boolean> {
  return (await systemMounts()).findLast((mount) => mount.path === path)?.isPotluck === true
}

/** Unmounts `path`. Does nothing unless it is a potluck mount. Throws MOUNT_BUSY and MOUNT_FAILED. */
export async function unmount(path: string, { force }: { force: boolean }): Promise<void> {
  if (!(await isPotluckMount(path))) return

  const { program, flags } = unmountCommand({ force })
  const options = { env: { ...process.env, LC_ALL: 'C' }, timeout: mountTimes.flushMs }
  const failure = await new Promise<string | null>((resolve) => {
    execFile(program, [...flags, path], options, (error, _, stderr) =>
      resolve(error && (stderr.trim() || error.message)),
    )
  })
  if (failure === null || !(await isPotluckMount(path))) return

  // `umount` and `fusermount3` exit with 1 for every failure, so only the message shows that the mount is busy.
  if (!/resource busy/i.test(failure)) throw new NodeError('MOUNT_FAILED', `cannot unmount ${path}: ${failure}`)
  throw new NodeError(
    'MOUNT_BUSY',
    advise`${path} is in use: close the files and leave the directories in it, or unmount it with ${option('force')}`,
  )
}

function unmountCommand({ force }: { force: boolean }): { program: string; flags: string[] } {
  if (platform.name === 'darwin') return { program: '/sbin/umount', flags: force ? ['-f'] : [] }
  return { program: 'fusermount3', flags: force ? ['-uz'] : ['-u'] }
}

/** Removes a mount whose process has ended. It probes with `statfs`, because the kernel caches `stat`. */
export async function clearDeadMount(path: string): Promise<void> {
  if (!(await isPotluckMount(path))) return

  const code = await statfs(path).then(() => undefined, codeOf)
  if (code === 'ENOTCONN' || code === 'ECONNABORTED' || code === 'ENXIO') await unmount(path, { force: true })
}
