// Lists the files that differ between two states of a folder. Directories with the same content are not read.
import { type Change, changesOf, newestFirst } from '../map/changes.ts'
import { intactMoves } from '../map/deleted.ts'
import { compareTexts, isSameContent } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory, Entry, Row, Snapshot } from '../map/types.ts'
import type { Item } from '../types.ts'

export type FileEntry = Entry & { item: Exclude<Item, { type: 'folder' }> }

export interface Differing {
  path: string
  before: Row | undefined
  now: Row | undefined
  /** One entry for each content that only `before` has. */
  gone: FileEntry[]
  /** One entry for each content that only `now` has. */
  come: FileEntry[]
}

export interface Pair {
  before: Directory | undefined
  now: Directory | undefined
  /** False for a directory that is to be left out. */
  enters?: (name: string, before: Directory | undefined, now: Directory | undefined) => boolean
}

/** Yields the differing files in unsorted batches. Throws if a node cannot be read. */
export async function* differingFiles(nodes: Nodes, pair: Pair, above = ''): AsyncGenerator<Differing[]> {
  if (pair.before?.unixfsRoot.equals(pair.now?.unixfsRoot)) return

  for await (const rows of nodes.differences(pair.before?.names, pair.now?.names)) {
    const all = rows.map(([name, before, now]) => {
      return { path: above + name, before, now, gone: onlyIn(before, now), come: onlyIn(now, before) }
    })
    yield all.filter(({ gone, come }) => gone.length + come.length > 0)

    for (const [name, rowBefore, rowNow] of rows) {
      const before = rowBefore?.below
      const now = rowNow?.below
      if (!before && !now) continue
      if (pair.enters?.(name, before, now) === false) continue
      yield* differingFiles(nodes, { ...pair, before, now }, `${above}${name}/`)
    }
  }
}

export function filesOf(row: Row | undefined): FileEntry[] {
  return (row?.live ?? []).filter((entry): entry is FileEntry => entry.item.type !== 'folder')
}

/** The files of `row` whose content `other` lacks, one for each content. */
function onlyIn(row: Row | undefined, other: Row | undefined): FileEntry[] {
  return filesOf(row).filter(({ item }, at, all) => {
    const alreadySeen = [...all.slice(0, at), ...filesOf(other)]
    return !alreadySeen.some((entry) => isSameContent(entry.item, item))
  })
}

function kindOfChange(before: Row | undefined, now: Row | undefined): 'added' | 'deleted' | 'changed' {
  if (filesOf(before).length === 0) return 'added'
  return filesOf(now).length === 0 ? 'deleted' : 'changed'
}

/** The newest deletion that a row records if `what` is a deletion, and otherwise its newest write. */
function newestLike(what: Change['what'], path: string, row: Row | undefined): Change | undefined {
  if (!row) return undefined

  const recorded = newestFirst(changesOf(path, row))
  if (what === 'deleted') return recorded.find((change) => change.what === 'deleted')
  return recorded.find((change) => change.what !== 'deleted')
}

/**
 * The changes since a snapshot, sorted by path. A deletion whose version has expired gets the time of the snapshot, and
 * no machine.
 */
export async function changedSinceSnapshot(
  nodes: Nodes,
  { top, atMs }: Snapshot,
  now: Directory | undefined,
): Promise<Change[]> {
  const changes: Change[] = []
  const missing = new Map<string, readonly Entry[]>()
  for await (const files of differingFiles(nodes, { before: top, now })) {
    for (const file of files) {
      const { path } = file
      const what = kindOfChange(file.before, file.now)
      const fallback = { path, atMs, machine: '', cid: undefined, sizeBytes: 0 }
      const recorded = newestLike(what, path, file.now)

      // The recorded change supplies the details, but `what` is relative to the snapshot.
      changes.push({ ...fallback, ...recorded, what })
      if (what === 'deleted') missing.set(path, file.gone)
    }
  }

  const moves = await intactMoves({ nodes, top: now }, missing)
  for (const change of changes) {
    const movedTo = moves.get(change.path)
    if (movedTo !== undefined) change.movedTo = movedTo
  }

  return changes.sort((a, b) => compareTexts(a.path, b.path))
}

/** True if `pair.before` has content at or below the path `names` that `pair.now` does not have there. */
export async function hasOtherContent(nodes: Nodes, pair: Pair, names: readonly string[]): Promise<boolean> {
  // Descend to the path in both trees, and compare the files at the path itself.
  let { before, now } = pair
  for (const [level, name] of names.entries()) {
    const rowBefore = await nodes.row(before?.names, name)
    const rowNow = await nodes.row(now?.names, name)
    const isLast = level === names.length - 1
    if (isLast && onlyIn(rowBefore, rowNow).length > 0) return true

    before = rowBefore?.below
    now = rowNow?.below
  }

  // Compare what is below the path. A directory that is new cannot have lost content, so it is not read.
  const enters: Pair['enters'] = (_name, directoryBefore) => directoryBefore !== undefined
  for await (const files of differingFiles(nodes, { before, now, enters })) {
    if (files.some(({ gone }) => gone.length > 0)) return true
  }
  return false
}
