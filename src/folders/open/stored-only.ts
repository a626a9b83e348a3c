// Counts the files of a folder that no machine is known to have in a directory. Only the stores keep those, so removing
// the folder deletes them. This machine's directory is examined. Of other machines only their heads are known.
import type { Abortable } from '../../base/abort.ts'
import { wantedBetween } from '../map/differences.ts'
import type { Directory } from '../map/types.ts'
import type { Head } from '../registry/records.ts'
import { readState } from '../state/state.ts'
import type { OpenFolder } from './open-folder.ts'

export interface StoredOnly {
  files: number
  /** The machines that may have some of these files in a directory after all. */
  unverified: string[]
}

export async function storedOnlyFiles(folder: OpenFolder, options: Abortable): Promise<StoredOnly> {
  const { nodes, state } = folder.state
  const pathsLackingIn = async (top: Directory | undefined): Promise<Set<string>> => {
    const paths = new Set<string>()
    for await (const { path, item } of wantedBetween(nodes, top, state.top)) {
      options.signal?.throwIfAborted()
      if (item && item.type !== 'folder') paths.add(path)
    }
    return paths
  }

  let lacking: Set<string> | undefined
  const unverified: string[] = []
  for (const head of folder.others.filter(({ keeps }) => keeps !== 'nothing')) {
    const theirs = isWholeDirectory(head) && !folder.isAway(head.peer) && (await stateOf(folder, head, options))
    if (!theirs) {
      unverified.push(head.machine)
      continue
    }

    const lackingThere = await pathsLackingIn(theirs.top)
    lacking = lacking?.intersection(lackingThere) ?? lackingThere
  }

  lacking ??= await pathsLackingIn(undefined)
  return { files: await countLackingHere(folder, lacking, options), unverified }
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

async function countLackingHere({ disk }: OpenFolder, paths: Set<string>, { signal }: Abortable): Promise<number> {
  if (!(await disk.hasRoot?.())) return paths.size

  let count = 0
  for (const path of paths) {
    signal?.throwIfAborted()
    if (!(await disk.has?.(path))) count++
  }
  return count
}
