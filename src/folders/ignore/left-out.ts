// Which of the paths that a program writes stay out of a folder. Directories and mounts both decide it here. Pure.
import { isTemporary } from '../../content/files/write/temporary.ts'
import { isGitTransient } from '../git/transient.ts'
import { matcherOf } from './patterns.ts'
import { syncthingMatcher } from './syncthing.ts'

/** The names under which FUSE, NFS and SMB keep a deleted file until the last program has closed it. */
const deletedButOpen = /(^|\/)\.(fuse_hidden[0-9a-f]{16}|nfs[0-9a-f]{24}|smbdelete[A-Z]{3}[0-9a-f.]+)(\/|$)/

/** Syncthing's rules would decide what another disk shares. A desktop makes its trash at the top of a file system. */
const ofThisMachine = /^\.(stignore|Trash-\d+)(\/|$)/i

export type Ignores = (path: string, isFolder: boolean) => boolean

/** Whatever the rules say. */
export function isNeverShared(path: string): boolean {
  if (isGitTransient(path) || deletedButOpen.test(path) || ofThisMachine.test(path)) return true
  // An uploaded file with such a name would be cleaned up as a leftover, and then be reported as deleted.
  return path.includes('.potluck-') && path.split('/').some(isTemporary)
}

/** One text for the parsed ignore files and Syncthing's rules, which is the same whenever they are. */
export function rulesText(files: readonly string[], syncthing: unknown): string {
  const own = [...new Set(files)].filter(Boolean).sort().join('\n\n')
  return syncthing === undefined ? own : `${own}\0${JSON.stringify(syncthing)}`
}

/** A directory that is left out is left out with all in it. */
export function ignoring(text: string): Ignores {
  const [own, syncthing] = text.split('\0')
  const matches = own ? matcherOf(own.split('\n\n')) : undefined
  const matchesSyncthing = syncthing ? syncthingMatcher(JSON.parse(syncthing)) : undefined
  return (path, isFolder) =>
    isNeverShared(path) || Boolean(matchesSyncthing?.(path, isFolder) || matches?.(isFolder ? `${path}/` : path))
}
