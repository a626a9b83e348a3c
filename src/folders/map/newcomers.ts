// Tells an editor's save from a rename of another file onto the same path. The map records both as renames, so the
// difference is in the file that arrives: a *newcomer* has had a life under a name of its own.
import { posix } from 'node:path'
import { isNamedAfter, isTemporaryName, saveMs } from './discarded-paths.ts'
import { isSameDot, keyOfDot } from './entries.ts'
import { mapLimits } from './limits.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { type Located, originsOf } from './renames.ts'
import { isSameItem } from './replaced-entries.ts'
import type { Directory, Entry, Version } from './types.ts'

interface Tree {
  nodes: Nodes
  top: Directory | undefined
}

/**
 * The first of these entries of `path` that is a newcomer. A temporary file is none: it is named after the path, or
 * has a temporary name and was created within `saveMs` before its rename, and after `grantedMs`.
 */
export async function firstNewcomer(
  tree: Tree,
  path: string,
  entries: readonly Entry[],
  grantedMs: number,
): Promise<Entry | undefined> {
  if (entries.length === 0) return undefined
  const origins = await originsOf(tree.nodes, tree.top, path, entries)

  for (const entry of entries) {
    const origin = origins.get(keyOfDot(entry.dot))
    if (!origin || origin.found.isCopy || isNamedAfter(posix.basename(path), posix.basename(origin.path))) continue

    const isEstablished =
      !isTemporaryName(posix.basename(origin.path)) ||
      (await existedAt(tree, origin, Math.max(grantedMs, entry.atMs - saveMs)))
    if (isEstablished && !(await isStrandedEdit(tree, path, entry, origin))) return entry
  }
  return undefined
}

/** True if another machine has edited the file under its old name, and the edit has then followed the rename. */
async function isStrandedEdit(tree: Tree, path: string, entry: Entry, origin: Located<Version>): Promise<boolean> {
  const rows = await rowsAt(tree.nodes, tree.top, [path])
  const replaced = rows.get(path)?.past.find(({ by }) => by && isSameDot(by, entry.dot))
  if (!replaced || replaced.dot.writer === origin.found.dot.writer) return false

  // A file that has only taken the old name was created after the linked one had left.
  const base = origin.row.past.find(({ item }) => isSameItem(item, replaced.item))
  return base !== undefined && (await existedAt(tree, origin, base.untilMs - 1))
}

/** Follows a version back through its edits and renames. */
async function existedAt(tree: Tree, version: Located<Version>, atMs: number): Promise<boolean> {
  let step: Located<Version> | undefined = version

  for (let count = 0; step && count < mapLimits.renamesFollowedMax; count++) {
    if (step.found.atMs <= atMs) return true
    step = await predecessorOf(tree, step)
  }
  return step !== undefined
}

async function predecessorOf(
  tree: Tree,
  { path, row, found }: Located<Version>,
): Promise<Located<Version> | undefined> {
  const edited = row.past.find(({ by }) => by && isSameDot(by, found.dot))
  if (edited) return { path, row, found: edited }

  const origins = await originsOf(tree.nodes, tree.top, path, [found])
  return origins.get(keyOfDot(found.dot))
}
