// Lists the conflict copies of a folder. Map nodes without conflict copies are skipped. The folder's status needs the
// list after every change, so the last list is reused until a change may affect a conflict copy.
//
// A directory has one row for each name, and counts the conflict copies below it (`copies`). A row with several
// contents is shown as its own name plus conflict copies.
import { machineOfCopy } from './conflict-names.ts'
import { compareTexts, machineOf } from './entries.ts'
import type { Nodes } from './nodes.ts'
import { isEntangled } from './related.ts'
import { candidatesOf } from './shown.ts'
import type { Directory, NamedRow, Row } from './types.ts'

export interface ConflictCopy {
  path: string
  /** The machine that wrote its content. */
  machine: string
  atMs: number
}

const lastLists = new WeakMap<Nodes, { top: Directory; most: number; copies: readonly ConflictCopy[] }>()

/** The conflict copies, sorted by path. If there are more than `most`, it is unspecified which are returned. */
export async function conflictCopiesIn(nodes: Nodes, top: Directory, most: number): Promise<ConflictCopy[]> {
  const last = lastLists.get(nodes)
  let copies: readonly ConflictCopy[] | undefined
  if (last?.most === most) {
    // The comparison fails if garbage collection has deleted the earlier state. That counts as a change.
    const mayHaveChanged = await mayDiffer(nodes, last.top, top).catch(() => true)
    if (!mayHaveChanged) copies = last.copies
  }
  copies ??= sortedByPath(await search(nodes, top, '', most))

  lastLists.set(nodes, { top, most, copies })
  return [...copies]
}

function sortedByPath(copies: ConflictCopy[]): ConflictCopy[] {
  return copies.sort((a, b) => compareTexts(a.path, b.path))
}

async function search(nodes: Nodes, directory: Directory, path: string, most: number): Promise<ConflictCopy[]> {
  const namesWithCopies = new Set<string>()
  const found: ConflictCopy[] = []
  // Each of `namesWithCopies` will add at least one copy to `found`.
  const remainingCount = (): number => most - found.length - namesWithCopies.size

  // Collect the names that have conflict copies here, and the copies in subdirectories, until there are enough.
  for await (const rows of nodes.groupsWhere(directory.names, ({ copies }) => copies > 0)) {
    for (const [name, row] of rows) {
      if (hasCopy([name, row]) && remainingCount() > 0) namesWithCopies.add(name)

      if (row.below?.copies && remainingCount() > 0) {
        const copiesBelow = await search(nodes, row.below, `${path}${name}/`, remainingCount())
        found.push(...copiesBelow)
      }
    }
    if (remainingCount() <= 0) break
  }

  // Find the names under which this directory's own copies are shown.
  const shown = await nodes.related.shown(directory, namesWithCopies)
  for (const { name, row: originalName, entries, isCopy } of shown) {
    const [entry] = entries
    if (!isCopy || !entry || !namesWithCopies.has(originalName)) continue

    found.push({ path: path + name, machine: machineOfCopy(name) ?? machineOf(entry.dot), atMs: entry.atMs })
  }
  return found.slice(0, most)
}

/** False only if both directories have the same conflict copies. */
async function mayDiffer(nodes: Nodes, before: Directory | undefined, now: Directory | undefined): Promise<boolean> {
  const countBefore = before?.copies ?? 0
  const countNow = now?.copies ?? 0
  if (countBefore !== countNow) return true
  if (!before || !now || countNow === 0) return false

  // A row is entangled if it has a conflict, or if a conflict copy could compete for its name.
  const mayAffectCopies = (name: string, row: Row | undefined) =>
    row && (isEntangled(name, row) || hasCopy([name, row]))
  for await (const rows of nodes.differences(before.names, now.names)) {
    for (const [name, rowBefore, rowNow] of rows) {
      if (mayAffectCopies(name, rowBefore) || mayAffectCopies(name, rowNow)) return true
      if (await mayDiffer(nodes, rowBefore?.below, rowNow?.below)) return true
    }
  }
  return false
}

function hasCopy(row: NamedRow): boolean {
  return candidatesOf(row).some(({ isCopy }) => isCopy)
}
