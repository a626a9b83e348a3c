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
  // Search again if the comparison fails, since garbage collection may have deleted the earlier state.
  const isValid = last?.most === most && !(await mayDiffer(nodes, last.top, top).catch(() => true))
  const copies = isValid ? last.copies : sortedByPath(await search(nodes, top, '', most))

  lastLists.set(nodes, { top, most, copies })
  return [...copies]
}

function sortedByPath(copies: ConflictCopy[]): ConflictCopy[] {
  return copies.sort((a, b) => compareTexts(a.path, b.path))
}

async function search(nodes: Nodes, directory: Directory, path: string, most: number): Promise<ConflictCopy[]> {
  const namesWithCopies = new Set<string>()
  const found: ConflictCopy[] = []

  // Collect the names that have conflict copies here, and the copies in subdirectories, until there are enough.
  for await (const rows of nodes.groupsWhere(directory.names, ({ copies }) => copies > 0)) {
    for (const [name, row] of rows) {
      if (hasCopy([name, row]) && found.length + namesWithCopies.size < most) namesWithCopies.add(name)
      const remainingCount = most - found.length - namesWithCopies.size
      if (row.below?.copies && remainingCount > 0)
        found.push(...(await search(nodes, row.below, `${path}${name}/`, remainingCount)))
    }
    if (found.length + namesWithCopies.size >= most) break
  }

  // Find the names under which this directory's copies are shown. `row` is the name of the row that each comes from.
  for (const { name, row, entries, isCopy } of await nodes.related.shown(directory, namesWithCopies)) {
    const [first] = entries
    if (isCopy && first && namesWithCopies.has(row))
      found.push({ path: path + name, machine: machineOfCopy(name) ?? machineOf(first.dot), atMs: first.atMs })
  }
  return found.slice(0, most)
}

/** False only if both directories have the same conflict copies. */
async function mayDiffer(nodes: Nodes, before: Directory | undefined, now: Directory | undefined): Promise<boolean> {
  if (before?.copies !== now?.copies) return Boolean(before?.copies || now?.copies)
  if (!before?.copies || !now) return false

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
