// Writes or deletes paths of a folder directly, without a directory on a disk. Disks then apply the change as they
// would another machine's. The replaced content becomes a version.

import type { Edit, Item } from '../types.ts'
import type { DirectoriesDeps } from './directories.ts'
import type { Author } from './edits.ts'
import type { Nodes } from './nodes.ts'
import { type Shown, shownIn } from './shown.ts'
import { editAndFollow } from './stranded.ts'
import { tagOf } from './tags.ts'
import type { Directory, State } from './types.ts'

/** The new item for a path; undefined deletes the path. */
export interface Put {
  names: readonly string[]
  item: Item | undefined
  /** The tag of the version to replace, or null to replace nothing. Default: the visible item at the path. */
  before?: string | null | undefined
  /** Marks the item as a conflict copy of content that was written at this time. */
  copyOfMs?: number | undefined
  from?: Edit['from']
  isDistinct?: Edit['isDistinct']
}

export async function putState(
  deps: DirectoriesDeps,
  state: State,
  puts: readonly Put[],
  author: Author,
): Promise<State> {
  const tagged = await putTagged(deps, state, puts, author)
  return tagged.state
}

export interface PutOptions {
  /**
   * Each put replaces exactly the version in its `before`, not what this machine has written since. If that version was
   * renamed, the put moves to the new name.
   */
  isExact?: boolean | undefined
}

/** Like `putState`, but also returns the tags of the new entries. */
export async function putTagged(
  deps: DirectoriesDeps,
  state: State,
  puts: readonly Put[],
  author: Author & PutOptions,
): Promise<{ state: State; result: (string | undefined)[]; items: Put['item'][] }> {
  const pathsWithoutTag = puts.filter(({ before }) => before === undefined).map(({ names }) => names.join('/'))
  const shown = await deps.nodes.shownAtAll(state.top, pathsWithoutTag)
  const edits = puts.map(({ names, item, before, copyOfMs, from, isDistinct }) => {
    const path = names.join('/')
    const visible = before === undefined ? shown.get(path) : undefined
    const givenTag = before ?? undefined
    const tag = visible ? tagOf(visible) : givenTag
    return { path, before: tag, now: item, copyOfMs, from, isDistinct }
  })

  // If no write counts as this disk's own, an edit replaces only the version that its tag names.
  const editor = author.isExact ? { ...author, disk: { isFromDisk: () => false } } : author
  const edited = await editAndFollow(deps, state, edits, {
    author: editor,
    // With a mover, entries that were written under an old name are moved to the new one (stranded.ts).
    mover: author.isExact ? () => author : undefined,
    // Edits that arrived since a mount replaced a directory follow it. New files stay, as the mount has shown them.
    isUnwritten: () => false,
  })
  return { state: edited.state, result: edited.tags, items: puts.map(({ item }) => item) }
}

/**
 * The visible items of a directory, sorted by name, except that conflict copies without rows of their own come last.
 * Undefined if the path has no rows below it.
 */
export async function listShown(
  nodes: Nodes,
  top: Directory | undefined,
  names: readonly string[],
): Promise<Shown[] | undefined> {
  const isTop = names.length === 0
  const shown = isTop ? undefined : await nodes.shownAt(top, names)
  const directory = isTop ? top : shown?.below
  if (!directory) return isTop ? [] : undefined
  return shownIn(await nodes.rows(directory.names))
}
