// Sentences about the state of a mount, and about what to do on a system that lacks FUSE. Pure.

import * as commands from '../../advice/commands.ts'
import * as systemCommands from '../../advice/system.ts'
import type { MountInfo } from '../../api/mounts.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'

export function stagedText({ staged, stagedWhy }: Pick<MountInfo, 'staged' | 'stagedWhy'>): string {
  return `${subjectOf(staged)} shared yet${inParentheses(stagedWhy)}`
}

function subjectOf(staged: number | null): string {
  if (staged === null) return 'some changes may not be'
  return staged === 1 ? '1 change is not' : `${staged} changes are not`
}

function inParentheses(reason: string | undefined): string {
  return reason ? ` (${reason})` : ''
}

const states: Record<MountInfo['state'], string> = {
  mounted: 'is mounted at',
  mounting: 'is being mounted at',
  failed: 'cannot be mounted at',
  stopped: 'is not mounted until the peer starts again, at',
  unmounted: 'is unmounted from',
}

export function mountLine(mount: MountInfo): string {
  const { name, state, path, readOnly, why, staged } = mount
  const access = readOnly ? ', read-only' : ''

  const parts = [`${name} ${states[state]} ${path}${access}${inParentheses(why)}`]
  if (staged !== 0) parts.push(stagedText(mount))
  if (mount.localIn) parts.push(localText(mount.localIn))
  if (mount.heldBack) parts.push(heldBackText(mount.heldBack))

  return parts.join('; ')
}

function heldBackText(paths: readonly string[]): string {
  const named = paths.map((path) => JSON.stringify(path)).join(', ')

  return `not shared, because an ignore rule for another directory may be meant for them: ${named} (add '!' and a path to .potluckignore to share it)`
}

const packages = `'${systemCommands.installFuseWithApt}' or '${systemCommands.installFuseWithDnf}'`

/** What is missing and how to install it, by error code of fuse-napi. */
const lacks: Record<string, string> = {
  EFUSEDEPENDENCY: `libfuse3 cannot be loaded: install it with ${packages}`,
  EFUSEHELPER: `fusermount3 is missing: install it with ${packages}`,
  EFUSEVERSION: 'libfuse3 is too old: upgrade it',
  EFUSEDEVICE: `/dev/fuse is missing, or this user may not use it: run '${systemCommands.loadFuse}' and check its permissions; a container needs '--device /dev/fuse --cap-add SYS_ADMIN'`,
}

/** What to install, and how to use WebDAV instead. Undefined on Linux and macOS unless `code` means FUSE is missing. */
export function missingFuseText(system: string, code = '', message = ''): Sentence | undefined {
  const lack = lackOf(system, code, message)
  if (!lack) return lack

  const clients: Record<string, string> = {
    darwin: 'open http://127.0.0.1:8081/ with Go > Connect to Server in the Finder',
    win32: `install rclone and WinFsp and run '${systemCommands.configureRclone}' and '${systemCommands.mountWithRclone}'`,
  }
  const client = clients[system] ?? 'open dav://127.0.0.1:8081/ in the file manager'

  return advise`${lack}. To use WebDAV instead, start the peer with '--webdav 127.0.0.1:8081', get a login with '${commands.keyCreateForFolder('files', 'NAME')}', then ${client}`
}

function lackOf(system: string, code: string, message: string): string | undefined {
  if (system !== 'linux' && system !== 'darwin') return 'mounts need Linux or macOS'
  if (code.startsWith('EMACFUSE'))
    return 'macFUSE is missing, too old or not enabled: install it from https://macfuse.github.io and allow it in System Settings'
  if (code === 'EFUSEMISSING' || code === 'EFUSEBINARY') return message

  return lacks[code]
}

export const stagedIn = (mount: MountInfo): string =>
  `in the mount of ${mount.name} at ${mount.path}, ${stagedText(mount)}`

export const stagedAdvice = ({ path }: MountInfo): string =>
  `changes stay on this machine and are shared once that is fixed; if the folder or the right to change it is gone for good, '${commands.unmountForce(path)}' saves them as ordinary files`

export const localText = (directory: string): string => `files that only this machine has are in ${directory}`

export function strandedIn({ name, path, stranded = [] }: MountInfo): string {
  const named = stranded.slice(0, 3).map((file) => JSON.stringify(file))
  const more = stranded.length > named.length ? ' and more' : ''

  return `in the mount of ${name} at ${path}, incomplete or unshared files have no copy: ${named.join(', ')}${more}`
}

export function strandedAdvice({ readOnly, state, localIn, stranded }: MountInfo): string {
  const isWritable = !readOnly && state === 'mounted'
  if (!isWritable) return `move them out of ${localIn}, or mount the folder for writing`

  if (stranded?.every((path) => path.endsWith('-wal')))
    return 'a SQLite log may have commits that its database lacks: open and close the database if they belong together, or else move the log away'

  return 'a file with "incomplete" in its name was left by a failed write: delete it, or rename it to share it'
}
