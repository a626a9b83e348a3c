// Presents a mount's unshared files to the `IgnoreKeeper`, which searches them for files that must stay ignored
// although their directory has moved. Those are the local files, and the staged ones (written, but not shared yet).
import type { LocalTree } from '../../folders/ignore/keeper.ts'
import type { MovedRules } from '../../folders/ignore/moved-rules.ts'
import type { SystemFiles } from '../../folders/ignore/system-files.ts'
import { withAncestors } from '../../folders/map/moved-directories.ts'
import { isFragment } from './fragments.ts'
import type { LocalFiles } from './local-files.ts'
import type { Overlay } from './overlay.ts'
import { childOf, parentOf } from './paths.ts'

interface LocalTreeDeps {
  local: LocalFiles
  overlay: Overlay
  isShared: LocalTree['isShared']
  isSystemFile: SystemFiles['has']
}

/** The path of the mount's top directory. */
export const top = ''

export function localTreeOf(deps: LocalTreeDeps): LocalTree {
  const { local, overlay, isShared } = deps
  const written = [...overlay.changed].filter(({ inode }) => inode).map(({ path }) => path)
  const stagedByDirectory = Map.groupBy(withAncestors(written), parentOf)
  const isFolder = (path: string): boolean =>
    stagedByDirectory.has(path) || (overlay.placeAt(path)?.inode ?? local.entryAt(path))?.type === 'folder'

  const list: LocalTree['list'] = async (directory) => {
    const paths = new Set(stagedByDirectory.get(directory))
    for (const name of local.namesIn(directory)) paths.add(childOf(directory, name))
    return Array.from(paths, (path) => ({ path, isFolder: isFolder(path) }))
  }

  // If the keeper may have lost its list of moved paths, it asks where to search. One suspicious file is enough to have
  // the whole mount searched.
  const suspects: LocalTree['suspects'] = async (rules) => (hasSuspiciousFile(deps, rules, top) ? [top] : [])

  return { list, isShared, suspects }
}

/** True if no rule matches some local file below `directory`, but one would if the file were in another directory. */
function hasSuspiciousFile(deps: LocalTreeDeps, rules: MovedRules, directory: string): boolean {
  const { local, isSystemFile } = deps

  return local.namesIn(directory).some((name) => {
    const path = childOf(directory, name)
    const isFolder = local.entryAt(path)?.type === 'folder'
    if (isSystemFile(path, isFolder) || isFragment(path)) return false

    if (isFolder) {
      const isWhollyIgnored = rules.skips(path)
      return !isWhollyIgnored && hasSuspiciousFile(deps, rules, path)
    }

    const ignoredPathsAfterMove = rules.targetsOf(path, isFolder)
    return ignoredPathsAfterMove.length > 0
  })
}
