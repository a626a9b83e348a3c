// Translates an edit of a path on this disk into edits of the paths in the shared state that it stands for, which may
// be spelled in other Unicode forms (see twins.ts). Also translates the resulting version tags back. Pure.
import type { Edit } from '../../types.ts'
import { pathIn } from '../fs/inspector.ts'
import { nameOf, parentOf } from '../index/file-index.ts'
import { isAlike, type TwinSets } from './twin-sets.ts'
import { joinTags, type StoredVersion, splitTag } from './twin-tags.ts'

/** Translates a local edit into one edit for each stored path that it affects. */
export function storedEditsOf(edit: Edit, twinSets: TwinSets): Edit[] {
  const { path: localPath, before, now, from } = edit

  // A rename has one origin for each twin at the old path. If the new path has twins already, the first of them gets
  // the first origin, the second gets the second, and so on.
  const origins = from ? splitTag(from.path, from.tag) : [undefined]

  // The path is in the index, so the edit applies to every twin that its tag lists.
  if (before !== undefined) {
    const indexedTwins = splitTag(localPath, before)
    return indexedTwins.map(({ path, tag }, at) => ({ ...edit, path, before: tag, from: origins[at] }))
  }

  // The path is new on this disk, but the shared state has twins that are like it. The edit applies to those.
  const alikeTwins = twinSets(localPath).twins.filter(({ item }) => now && isAlike(item, now))
  if (alikeTwins.length > 0) return alikeTwins.map(({ path }, at) => ({ ...edit, path, from: origins[at] }))

  // The path is new in the shared state too. Choose a stored path for each origin, and make one edit for each path.
  const originsByPath = Map.groupBy(origins, (origin) => storedPathOf(localPath, origin?.path ?? '', twinSets))
  return Array.from(originsByPath, ([path, originsOfPath]) => editFrom(originsOfPath, { ...edit, path }))
}

/** Gives an edit its origins. `from` takes only the last one. A directory lists the others in `alsoFrom`. */
function editFrom(origins: readonly (StoredVersion | undefined)[], edit: Edit): Edit {
  const otherOrigins = origins.slice(0, -1).filter((origin) => origin !== undefined)
  const alsoFrom = edit.now?.type === 'folder' ? otherOrigins : undefined
  return { ...edit, from: origins.at(-1), alsoFrom }
}

/**
 * The new tag of each local edit, joined from the tags of its stored edits. `storedEdits` has one list for each local
 * edit, while `storedTags` is flat and has one tag for each stored edit.
 */
export function localTagsOf(
  edits: readonly Edit[],
  storedEdits: readonly Edit[][],
  storedTags: readonly (string | undefined)[],
): (string | undefined)[] {
  const localTags: (string | undefined)[] = []
  let tagIndex = 0

  for (const [editIndex, edit] of edits.entries()) {
    const versions: StoredVersion[] = []
    for (const { path } of storedEdits[editIndex]!) {
      const tag = storedTags[tagIndex]
      tagIndex++
      if (tag !== undefined) versions.push({ path, tag })
    }
    localTags.push(joinTags(edit.path, versions))
  }
  return localTags
}

/**
 * The stored path for a new entry. Each name keeps the spelling that the shared state already has for it. Failing that,
 * it keeps its spelling in `origin`, the entry's path before a move.
 */
function storedPathOf(path: string, origin: string, twinSets: TwinSets): string {
  // The recursion ends at the first ASCII ancestor at the latest, since such a path is its own stored path.
  const { storedPaths } = twinSets(path)
  if (storedPaths.length > 0) {
    const spelledLikeOrigin = storedPaths.find((storedPath) => nameOf(storedPath) === nameOf(origin))
    return spelledLikeOrigin ?? storedPaths[0]!
  }

  const isNameKept = nameOf(origin).normalize() === nameOf(path).normalize()
  const name = isNameKept ? nameOf(origin) : nameOf(path)
  const parent = storedPathOf(parentOf(path), parentOf(origin), twinSets)
  return pathIn(parent, name)
}
