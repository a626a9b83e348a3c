// Decides which paths are excluded from a folder. Synchronized directories and mounts both use these rules. Pure.
import { isGuestState, isTemporary } from '../../content/files/write/temporary.ts'
import { isGitTransient } from '../git/transient.ts'
import { isNestedLine, nestedFilesIn, nestedMatcher } from './nested.ts'
import { matcherOf } from './patterns.ts'
import { syncthingMatcher } from './syncthing.ts'

/** The names under which FUSE, NFS and SMB keep a deleted file until the last program has closed it. */
const deletedButOpen = /(^|\/)\.(fuse_hidden[0-9a-f]{16}|nfs[0-9a-f]{24}|smbdelete[A-Z]{3}[0-9a-f.]+)(\/|$)/

/**
 * Paths that are local to one machine: Syncthing's rules, which would otherwise decide what another disk shares, and
 * the trash that a desktop creates at the top of a file system.
 */
const ofThisMachine = /^\.(stignore|Trash-\d+)(\/|$)/i

export type Ignores = (path: string, isFolder: boolean) => boolean

/** True for paths that are excluded regardless of the ignore rules. */
export function isNeverShared(path: string): boolean {
  if (isGitTransient(path) || deletedButOpen.test(path) || ofThisMachine.test(path)) return true

  // Exclude the names of potluck's temporary files. An uploaded file with such a name would be cleaned up as a
  // leftover, and then be reported as deleted.
  return path.includes('.potluck-') && path.split('/').some((name) => isTemporary(name) || isGuestState(name))
}

/**
 * Serializes the ignore files, as `placedRules` gives them, and Syncthing's rules. Equal rules give the same text. Blank lines separate the
 * files, and a NUL character precedes the JSON of Syncthing's rules.
 */
export function rulesText(files: readonly string[], syncthing: unknown): string {
  const own = [...new Set(files)].filter(Boolean).sort().join('\n\n')
  return syncthing === undefined ? own : `${own}\0${JSON.stringify(syncthing)}`
}

/** Builds a matcher from the result of `rulesText`. Ignoring a directory ignores everything in it. */
export function ignoring(text: string): Ignores {
  const [own, syncthing] = text.split('\0')
  const topFiles = own ? own.split('\n\n').filter((file) => !isNestedLine(file)) : []
  const matches = matcherOf(topFiles)
  const matchesNested = nestedMatcher(nestedFilesIn(text))
  const matchesSyncthing = syncthing ? syncthingMatcher(JSON.parse(syncthing)) : undefined

  return (path, isFolder) => {
    if (isNeverShared(path) || matchesSyncthing?.(path, isFolder)) return true

    const withSlash = isFolder ? `${path}/` : path
    return matches(withSlash) || matchesNested(withSlash)
  }
}
