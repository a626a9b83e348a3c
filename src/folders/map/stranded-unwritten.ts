// Makes other machines' changes follow a directory that this disk has moved before it received them.
//
// Suppose that another machine adds `a/x` and edits `a/y`. These changes are in the folder's state, but still
// *unwritten*: this disk does not have them yet. Now the user renames `a` to `b` and creates a new `a`. Both changes
// were made in the old directory, so they must move to `b`. moved-directories.ts explains rows, dots and tags.

import type { Edit, TaggedPath } from '../types.ts'
import { isDiscarded } from './discarded-paths.ts'
import { hasSeen, isAmong, isSameContent, keyOfDot } from './entries.ts'
import { departuresOfReplaced } from './moved-directories.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { type Move, movesOfAdded, type ReplacedDirectory, type Transition } from './stranded-additions.ts'
import { parseTag } from './tags.ts'
import type { Directory, Entry, Row } from './types.ts'

/** The moves for the unwritten changes in directories that `edits` move and replace. */
export async function movesOfUnwritten(
  nodes: Nodes,
  { before, after }: Transition,
  edits: readonly Edit[],
  isUnwritten: (path: string) => boolean,
): Promise<Move[]> {
  const directories = directoriesReplacedBy(edits)
  if (directories.length === 0) return []

  // Consider only directories of which the disk had the current version. The state then had no other one at that path.
  const rows = await rowsAt(nodes, before.top, new Set(directories.map(({ path }) => path)))
  const currentDirectories = directories.filter(({ path, tag }) => isCurrentVersion(rows.get(path), tag))

  const search = new UnwrittenSearch(nodes, edits, isUnwritten)
  const replaced: ReplacedDirectory[] = []
  for (const departure of await departuresOfReplaced(nodes, after.top, currentDirectories)) {
    // The search fills `added` for this directory, and `search.changed` for all of them.
    const added: ReplacedDirectory['added'] = new Map()
    await search.collect(departure.path, rows.get(departure.path)!.below, added)
    if (added.size > 0) replaced.push({ ...departure, added })
  }

  // An edited file can have a move in both lists. The caller makes only an entry's first move, so the file's own rename
  // takes priority over the move of its directory.
  const ofChanged = await movesOfChanged(nodes, { before, after }, edits, search.changed)
  const ofAdded = await movesOfAdded(nodes, after.top, replaced)
  const moves = [...ofChanged, ...ofAdded]

  // Move only the entries that are still current. The edits may have ended some, such as conflict copies.
  const rowsAfter = await rowsAt(nodes, after.top, new Set(moves.map(({ path }) => path)))
  return moves.map((move) => {
    const live = rowsAfter.get(move.path)?.live ?? []
    return { ...move, entries: move.entries.filter((entry) => isAmong(live, entry)) }
  })
}

/** The directories that the edits replace with unrelated ones. */
function directoriesReplacedBy(edits: readonly Edit[]): TaggedPath[] {
  const directories: TaggedPath[] = []
  // `isDistinct` says that a different item has taken over the path from the version with the tag `before`.
  for (const { path, before: tag, now, isDistinct } of edits) {
    if (isDistinct && tag && now?.type === 'folder') directories.push({ path, tag })
  }
  return directories
}

/** True if a row has live entries, and the tag names all of them. */
function isCurrentVersion(row: Row | undefined, tag: string): boolean {
  const live = row?.live ?? []
  return live.length > 0 && live.every(({ dot }) => parseTag(tag).dots.has(keyOfDot(dot)))
}

/** Searches moved directories for the additions and edits of other machines that the moving disk had not written. */
class UnwrittenSearch {
  /** The rows of files that other machines have edited, with only those edits as live entries. */
  readonly changed = new Map<string, Row>()
  readonly #nodes: Nodes
  readonly #edits: ReadonlyMap<string, Edit>
  readonly #isUnwritten: (path: string) => boolean

  constructor(nodes: Nodes, edits: readonly Edit[], isUnwritten: (path: string) => boolean) {
    this.#nodes = nodes
    this.#edits = new Map(edits.map((edit) => [edit.path, edit]))
    this.#isUnwritten = isUnwritten
  }

  /** Adds the entries that follow the directory at `parentPath` to `added`. */
  async collect(
    parentPath: string,
    directory: Directory | undefined,
    added: ReplacedDirectory['added'],
  ): Promise<void> {
    const names = directory?.items ? directory.names : undefined

    for await (const group of this.#nodes.groups(names)) {
      for (const [name, row] of group) {
        const path = `${parentPath}/${name}`
        const edit = this.#edits.get(path)
        const unwritten = row.live.filter((entry) => !edit || isUnknownTo(edit, entry))
        const areAllFiles = unwritten.length > 0 && unwritten.every(({ item }) => item.type !== 'folder')
        const wasOnDisk = edit?.before !== undefined

        if (!wasOnDisk && this.#isUnwritten(path)) {
          // Another machine has added this path. It follows the directory, with whatever was added below it.
          if (unwritten.length > 0) added.set(path, unwritten)
          await this.collect(path, row.below, added)
        } else if (edit?.isDistinct && areAllFiles) {
          // Another machine has edited a file that has left this path on the disk. The edit follows the file's own
          // rename if there is one, and otherwise the directory.
          this.changed.set(path, { ...row, live: unwritten })
          added.set(path, unwritten)
        }
      }
    }
  }
}

/** True if an entry is neither the version that the disk had before an edit, nor equal to what it has afterwards. */
function isUnknownTo({ before: oldTag, now: newItem }: Edit, { dot, item }: Entry): boolean {
  if (oldTag && parseTag(oldTag).dots.has(keyOfDot(dot))) return false
  if (newItem && isSameContent(newItem, item)) return false
  return true
}

/** The moves of other machines' edits (the live entries of `changed`) to where `edits` rename those files. */
async function movesOfChanged(
  nodes: Nodes,
  { before, after }: Transition,
  edits: readonly Edit[],
  changed: ReadonlyMap<string, Row>,
): Promise<Move[]> {
  const renames: (TaggedPath & { to: string })[] = []
  for (const { path: to, from, now } of edits) {
    if (!from || !changed.has(from.path)) continue

    // An edit does not follow its file into the trash or to a backup name.
    if (now?.type !== 'folder' && !isDiscarded(from.path, to)) renames.push({ ...from, to })
  }

  const rows = await rowsAt(nodes, after.top, new Set(renames.map(({ to }) => to)))

  return renames.map(({ path, tag, to }) => {
    const { live, past } = changed.get(path)!
    const { dots } = parseTag(tag)
    const renamedVersion = past.find(({ dot }) => dots.has(keyOfDot(dot)))

    // The rename has just written the file's old content at the target. The other machine's edit replaces that.
    const isOutdated = ({ dot, item }: Entry): boolean => {
      if (!renamedVersion) return false
      const isFromEdits = !hasSeen(before.vector, dot)
      return isFromEdits && isSameContent(item, renamedVersion.item)
    }

    const atTarget = rows.get(to)?.live ?? []
    return { path, to, entries: live, outdated: atTarget.filter(isOutdated) }
  })
}
