// Counts the files of a folder that no machine is known to have in a directory. Only the stores keep those, so removing
// the folder deletes them. This machine's directory is examined. Of other machines only their heads are known.
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { wantedBetween } from '../map/differences.ts'
import type { Directory } from '../map/types.ts'
import type { Head } from '../registry/records.ts'
import { readRules } from '../state/lookup.ts'
import { readState } from '../state/state.ts'
import type { Item } from '../types.ts'
import type { OpenFolder } from './open-folder.ts'

export interface StoredOnly {
  files: number
  /** The machines that may have some of these files in a directory after all. */
  unverified: string[]
}

export async function storedOnlyFiles(folder: OpenFolder, clock: Clock, options: Abortable): Promise<StoredOnly> {
  const { nodes, state } = folder.state
  const filesLackingIn = async (top: Directory | undefined): Promise<Map<string, Item>> => {
    const files = new Map<string, Item>()
    for await (const { path, item } of wantedBetween(nodes, top, state.top)) {
      options.signal?.throwIfAborted()
      if (item && item.type !== 'folder') files.set(path, item)
    }
    return files
  }

  // No directory receives a file that the shared rules ignore, and no head counts it as missing.
  const lacking = await filesLackingIn(undefined)
  const ignored = await ignoredAmong(folder, clock, lacking.keys(), options)

  const unverified: string[] = []
  for (const head of folder.others.filter(({ keeps }) => keeps !== 'nothing')) {
    const theirs = isWholeDirectory(head) && !folder.isAway(head.peer) && (await stateOf(folder, head, options))
    if (!theirs || ignored.size > 0) unverified.push(head.machine)
    if (!theirs) continue

    const lackingThere = await filesLackingIn(theirs.top)
    for (const path of lacking.keys()) {
      if (!lackingThere.has(path) && !ignored.has(path)) lacking.delete(path)
    }
  }

  return { files: await countLackingHere(folder, lacking, options), unverified }
}

async function ignoredAmong(
  { state: shared }: OpenFolder,
  clock: Clock,
  paths: IteratorObject<string>,
  options: Abortable,
): Promise<Set<string>> {
  const { nodes, reader, state } = shared
  const ignores = await readRules({ nodes, reader, state, fetchDag: shared.fetchDag.bind(shared) }, clock, options)
  return new Set(paths.filter((path) => ignores(path, false)))
}

/** A head does not say which files are missing, and is the same for a lean directory as for a partial one. */
function isWholeDirectory({ keeps, files, why, trouble }: Head): boolean {
  return keeps !== 'files' && files === 0 && why === undefined && trouble === undefined
}

/** Undefined if that machine's state cannot be read. */
async function stateOf({ state }: OpenFolder, { root }: Head, options: Abortable) {
  try {
    state.remote.requireSound(root)
    return await readState(state.reader, root, options)
  } catch {
    options.signal?.throwIfAborted()
    return undefined
  }
}

async function countLackingHere(
  { disk }: OpenFolder,
  files: Map<string, Item>,
  { signal }: Abortable,
): Promise<number> {
  if (!(await disk.hasRoot?.())) return files.size

  let count = 0
  for (const [path, item] of files) {
    signal?.throwIfAborted()
    if (!(await disk.hasContent?.(path, item))) count++
  }
  return count
}
