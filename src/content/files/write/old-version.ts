// Checks that a directory can be updated from an old version (update.ts). An update trusts the paths that do not
// change, so starting from the wrong version would leave a mixture of versions, and report success.
import { stat } from 'node:fs/promises'
import { option } from '../../../advice/option.ts'
import type { Abortable } from '../../../base/abort.ts'
import { platform } from '../../../base/platform.ts'
import { advise } from '../../../base/suggestions.ts'
import { diskError, FilesError } from '../errors.ts'
import { diffTrees, isSameContent, type Tree } from '../read/diff.ts'
import { contentOf, linksIn } from '../read/list.ts'
import { describe, readFolder } from '../system/disk.ts'
import { unixfsOf } from '../unixfs/unixfs.ts'
import { isOnDisk } from './already-there.ts'
import type { Mirror } from './mirror.ts'
import { joinNormalized, requireEntryName } from './names.ts'
import { isTemporary } from './temporary.ts'

export interface Versions {
  before: Tree
  after: Tree
}

/** How many names of a version are looked up to tell whether a directory has anything to do with it. */
const sampleSize = 8

const remedy = advise`get all of the content, without ${option('since')}`

/** `isResumed`: this very update was interrupted. Throws NOT_DIRECTORY, NOT_FOUND_PATH and TARGET_EXISTS. */
export async function requireOldVersion(
  { top: path, last }: Mirror,
  { before, after }: Versions,
  options: Abortable,
): Promise<{ isResumed: boolean }> {
  for (const { reader, root } of [before, after]) {
    const { type } = contentOf(unixfsOf(await reader.get(root, options)))
    if (type !== 'directory')
      throw new FilesError('NOT_DIRECTORY', advise`${option('since')} needs directories, and ${root} is none`)
  }
  await requireDirectory(path)

  const hadSameTarget = last !== undefined && isSameContent(last.root, after.root)
  const isResumed = hadSameTarget && !last.isDone && last.since !== undefined && isSameContent(last.since, before.root)
  if (isResumed) return { isResumed }

  const isExpected = !last || (last.isDone && (hadSameTarget || isSameContent(last.root, before.root)))
  if (isExpected) {
    if ((await resembles(before, path, options)) || (await resembles(after, path, options))) return { isResumed }
    throw new FilesError('TARGET_EXISTS', advise`'${path}' does not have ${before.root}; ${remedy}`)
  }

  // The record is outdated if another program has brought the directory to the old version.
  if (await isExactly(before, path, options)) return { isResumed }
  const found = last.isDone ? `it was last brought to ${last.root}` : `the get of ${last.root} has not finished there`
  throw new FilesError('TARGET_EXISTS', advise`'${path}' does not have ${before.root}: ${found}; ${remedy}`)
}

async function requireDirectory(path: string): Promise<void> {
  // The path itself may be a symbolic link, because the user chose it.
  const stats = await stat(path).catch((error: unknown) => {
    const failure = diskError(error, 'update', path)
    if (failure.code !== 'NOT_FOUND_PATH') throw failure
    throw new FilesError('NOT_FOUND_PATH', advise`there is no directory '${path}' to update; first ${remedy}`)
  })
  if (!stats.isDirectory()) throw new FilesError('NOT_DIRECTORY', `cannot update '${path}': it is not a directory`)
}

/** True if at least half of a sample of the version's top-level names exist. */
async function resembles({ reader, root }: Tree, path: string, options: Abortable): Promise<boolean> {
  let sampled = 0
  let present = 0
  for await (const { name } of linksIn(reader, await reader.get(root, options), options)) {
    requireEntryName(name, platform.name)
    if (!name.isWellFormed()) continue
    if (await describe(joinNormalized(path, name))) present++
    if (++sampled === sampleSize) break
  }
  return 2 * present >= sampled
}

/** Reads the whole directory. Further entries could be those of another version, and an update would not see them. */
async function isExactly(tree: Tree, top: string, options: Abortable): Promise<boolean> {
  let expectedCount = 0
  let foundCount = await countEntries(top)

  for await (const { names, after } of diffTrees(undefined, tree, options)) {
    if (names.length === 0) continue

    requireEntryName(names.at(-1)!, platform.name)
    const path = names.reduce(joinNormalized, top)
    const isDirectory = after!.type === 'directory'
    const isThere = isDirectory
      ? (await describe(path))?.isDirectory()
      : await isOnDisk(tree.reader, after!.cid, path, options)
    if (!isThere) return false

    expectedCount++
    if (isDirectory) foundCount += await countEntries(path)
  }
  return foundCount === expectedCount
}

async function countEntries(directory: string): Promise<number> {
  const { entries, misnamed } = await readFolder(directory)
  return entries.filter(({ name }) => !isTemporary(name)).length + misnamed.length
}
