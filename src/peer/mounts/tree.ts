// The directories that a mount shows: the folder's present files, and a virtual directory with its snapshots and the
// versions of each path. They are read from the folder's *map*, its tree of names. A *row* is one name there, with its
// `live` and `past` versions, and a *dot* identifies the write that made a version. *Frozen* entries are read-only.
import { extname } from 'node:path'
import { timeInName } from '../../folders/map/conflict-names.ts'
import { compareTexts, keyOfDot, machineOf } from '../../folders/map/entries.ts'
import type { Nodes } from '../../folders/map/nodes.ts'
import { rowsAt } from '../../folders/map/paths.ts'
import { isEntangled } from '../../folders/map/related.ts'
import { type Shown, shownIn } from '../../folders/map/shown.ts'
import { tagOf } from '../../folders/map/tags.ts'
import type { Directory, NamedRow, Row, Snapshot, State } from '../../folders/map/types.ts'
import { isMarkerIn } from '../../folders/objects/markers.ts'
import { mayBeUnlisted } from '../fuse/entry-cache.ts'
import { mountLimits } from '../fuse/limits.ts'
import { nameOf, parentOf } from '../fuse/paths.ts'
import type { Entry, NamedEntry, PeerCalls } from '../fuse/protocol.ts'

const extensionLengthMax = 12

export interface Tree {
  nodes: Nodes
  state: State
  isFrozen: boolean
}

interface View {
  pages(): AsyncIterable<NamedEntry[]> | Iterable<NamedEntry[]>
  /** Looks up one name. Set only for a directory that is too large to list for each lookup. */
  find?: ((name: string) => Promise<NamedEntry[]>) | undefined
}

export async function lookUp(tree: Tree, path: string): ReturnType<PeerCalls['lookup']> {
  const { nodes, state, isFrozen } = tree
  // The root and the virtual directory (`.versions`) are in no listing, so they get a made-up entry, unless the folder
  // has a real one of that name.
  const isVirtual = mayBeUnlisted(path) && !(await nodes.shownAt(state.top, [path]))
  if (isVirtual) {
    const isRoot = path === ''
    const isReadOnly = isFrozen || !isRoot
    const entry = directoryEntry(state.top?.latestMs, { isFrozen: isReadOnly })
    return { entries: [[path, entry]], isAll: false }
  }

  const view = await viewOf(tree, parentOf(path))
  if (view.find) return { entries: await view.find(nameOf(path)), isAll: false }

  // A small directory is returned whole, which `isAll` tells the mount.
  return { entries: (await Array.fromAsync(view.pages())).flat(), isAll: true }
}

/** Lists a directory in pages. There are no entries if the path is not a directory. */
export async function* pagesOf(tree: Tree, path: string): AsyncGenerator<NamedEntry[]> {
  yield* (await viewOf(tree, path)).pages()
}

async function viewOf(tree: Tree, path: string): Promise<View> {
  const { nodes, state } = tree
  const names = path === '' ? [] : path.split('/')
  const [first, ...below] = names
  // A real entry hides the virtual directory of the same name.
  const isVirtual = first && mayBeUnlisted(first) && !(await nodes.shownAt(state.top, [first]))

  return isVirtual ? await virtualView(tree, below) : await filesView(tree, state.top, names)
}

/** A path below the virtual directory, which has `files/PATH` and `snapshots/NAME/PATH`. */
async function virtualView(tree: Tree, [kind, ...rest]: string[]): Promise<View> {
  const { state } = tree
  if (!kind) return fixedView(['files', 'snapshots'].map((name) => [name, directoryEntry(state.top?.latestMs)]))
  if (kind === 'files') return await versionsView(tree, rest.join('/'))
  if (kind === 'snapshots') return await snapshotsView(tree, rest)
  return fixedView([])
}

/** The list of snapshots, or a directory inside one of them. */
async function snapshotsView(tree: Tree, [snapshotName, ...below]: string[]): Promise<View> {
  const { state } = tree
  const stored = (state.snapshots ?? []).filter((entry): entry is Snapshot => entry.kind !== 'schedule')
  const snapshots = withUniqueNames(stored, ({ label }, suffix) => usableName(label) + suffix)
  if (snapshotName === undefined) {
    const entries = Array.from(snapshots, ([name, { atMs }]): NamedEntry => [name, directoryEntry(atMs)])
    return fixedView(entries)
  }

  return await filesView({ ...tree, isFrozen: true }, snapshots.get(snapshotName)?.top, below)
}

function fixedView(entries: NamedEntry[]): View {
  return { pages: () => [entries] }
}

async function filesView({ nodes, isFrozen }: Tree, top: Directory | undefined, pathNames: string[]): Promise<View> {
  const directory = pathNames.length === 0 ? top : (await nodes.shownAt(top, pathNames))?.below
  const entriesOf = (all: Shown[]): NamedEntry[] =>
    all.filter((shown) => !isMarkerIn(pathNames, shown)).map((shown) => [shown.name, entryOf(shown, isFrozen)])
  const find: View['find'] = async (name) => {
    const found = await nodes.shownAtAll(directory, [name])
    return entriesOf([...found.values()])
  }

  async function* pages(): AsyncGenerator<NamedEntry[]> {
    // Rows that are involved in conflicts are listed last and together, because their displayed names depend on each
    // other.
    const conflictRows: NamedRow[] = []
    for await (const rows of nodes.groups(directory?.names)) {
      conflictRows.push(...rows.filter(mayAffectOthers))
      const ordinaryRows = rows.filter((row) => !mayAffectOthers(row))
      yield entriesOf(shownIn(ordinaryRows))
    }
    yield entriesOf(shownIn(conflictRows.sort(([a], [b]) => compareTexts(a, b))))
  }

  const needsFind = await isLarge(nodes, directory)
  return { pages, find: needsFind ? find : undefined }
}

/** True if the row has conflict copies, or has a name that a conflict copy could get. */
function mayAffectOthers([name, row]: NamedRow): boolean {
  return isEntangled(name, row)
}

/** Shows a path's history as a directory: a file per version, and a subdirectory per past or present child. */
async function versionsView({ nodes, state }: Tree, path: string): Promise<View> {
  const row = path === '' ? undefined : (await rowsAt(nodes, state.top, [path])).get(path)
  const directory = path === '' ? state.top : row?.below
  const versions = row ? versionsOf(nameOf(path), row) : []

  const find: View['find'] = async (name) => {
    const rows = await nodes.rowsOf(directory?.names, [name])
    return [...versions, ...historyDirectories(rows)]
  }

  async function* pages(): AsyncGenerator<NamedEntry[]> {
    yield versions
    for await (const rows of nodes.groups(directory?.names)) yield historyDirectories(rows)
  }

  const needsFind = await isLarge(nodes, directory)
  return { pages, find: needsFind ? find : undefined }
}

function historyDirectories(rows: Iterable<NamedRow>): NamedEntry[] {
  const entries: NamedEntry[] = []
  for (const [name, { live, past, below }] of rows) {
    const changedMs = below?.latestMs ?? live[0]?.atMs ?? past[0]?.untilMs
    if (changedMs !== undefined) entries.push([name, directoryEntry(changedMs)])
  }

  return entries
}

/** An entry for each version, named like `2026-12-24 18.05.11 laptop.jpg`. Times are UTC, as for conflict copies. */
function versionsOf(name: string, { live, past }: Row): NamedEntry[] {
  const all = [...live, ...past].filter(({ item }) => item.type !== 'folder')
  const extension = extname(name).length <= extensionLengthMax ? extname(name) : ''
  const versions = withUniqueNames(
    all,
    ({ atMs, dot }, suffix) => usableName(`${timeInName(atMs)} ${machineOf(dot)}`) + suffix + extension,
  )

  return Array.from(versions, ([versionName, version]) => {
    // Describe the version as if it were the only current one of its name.
    const shown = { name, row: name, item: version.item, entries: [version], below: undefined, isCopy: false }
    return [versionName, entryOf(shown, true)]
  })
}

/** Gives each item a unique name. Later duplicates get the suffixes `~2`, `~3` and so on. */
function withUniqueNames<T extends Pick<Snapshot, 'atMs' | 'dot'>>(
  all: readonly T[],
  nameWith: (item: T, suffix: string) => string,
): Map<string, T> {
  const oldestFirst = all.toSorted((a, b) => a.atMs - b.atMs || compareTexts(keyOfDot(a.dot), keyOfDot(b.dot)))

  const found = new Map<string, T>()
  for (const item of oldestFirst) {
    let name = nameWith(item, '')
    for (let number = 2; found.has(name); number++) name = nameWith(item, `~${number}`)
    found.set(name, item)
  }

  return found
}

/** Turns text into a valid file name, short enough to leave room for a number and an extension. */
function usableName(text: string): string {
  // `read` is the number of UTF-16 code units that fit into 200 bytes.
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(200))
  // Replace slashes and NUL, and the names '', '.' and '..'.
  return text.slice(0, read).replace(/[/\0]|^\.{0,2}$/g, '_')
}

async function isLarge(nodes: Nodes, directory: Directory | undefined): Promise<boolean> {
  return directory !== undefined && (await nodes.count(directory.names)) > mountLimits.pageEntries
}

function directoryEntry(changedMs = 0, { isFrozen = true } = {}): Entry {
  return { type: 'folder', mode: 0o755, mtimeMs: changedMs, changedMs, tag: '', isFrozen: isFrozen || undefined }
}

function entryOf(shown: Shown, isFrozen: boolean): Entry {
  const { item, entries, below, isCopy } = shown
  const changedMs = Math.max(below?.latestMs ?? 0, ...entries.map(({ atMs }) => atMs))

  return {
    type: item.type,
    mode: item.type === 'link' ? 0o777 : item.mode & 0o777,
    mtimeMs: item.type === 'file' ? item.mtimeMs : changedMs,
    changedMs,
    tag: tagOf(shown),
    writer: entries[0] && machineOf(entries[0].dot),
    stored:
      item.type === 'folder' ? undefined : { cid: `${item.cid}`, sizeBytes: item.sizeBytes, dagBytes: item.dagBytes },
    isFrozen: isFrozen || undefined,
    isImplied: entries.length === 0 || undefined,
    copyOfMs: isCopy ? entries[0]?.atMs : undefined,
  }
}
