// Writes or deletes paths of a folder directly, without a directory on a disk. Disks then apply the change as they
// would another machine's. The replaced content becomes a version.

import type { Block } from '../../core/block.ts'
import type { Edit, Item } from '../types.ts'
import type { DirectoriesDeps } from './directories.ts'
import type { Author } from './edits.ts'
import type { Nodes } from './nodes.ts'
import { type Shown, shownIn } from './shown.ts'
import { editAndFollow, type Mover } from './stranded.ts'
import { tagOf } from './tags.ts'
import type { Directory, State } from './types.ts'

/** The new item for a path; undefined deletes the path. */
export interface Put {
  names: readonly string[]
  item: Item | undefined
  /** The item's content, if that is one block that is not stored yet. `SharedState.put` stores it with the state. */
  block?: Block | undefined
  /** The tag of the version to replace, or null to replace nothing. Default: the visible item at the path. */
  before?: string | null | undefined
  /** Marks the item as a conflict copy of content that was written at this time. */
  copyOfMs?: number | undefined
  from?: Edit['from']
  isDistinct?: Edit['isDistinct']
  isRecreated?: Edit['isRecreated']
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

/** Like `putState`, but also returns the tag (`result`) and the item of each put. A tag identifies a version. */
export async function putTagged(
  deps: DirectoriesDeps,
  state: State,
  puts: readonly Put[],
  author: Author & PutOptions,
): Promise<{ state: State; result: (string | undefined)[]; items: Put['item'][] }> {
  const pathsWithoutTag = puts.filter(({ before }) => before === undefined).map(({ names }) => names.join('/'))
  const shown = await deps.nodes.shownAtAll(state.top, pathsWithoutTag)
  const edits = puts.map(({ names, item, before, copyOfMs, from, isDistinct, isRecreated }) => {
    const path = names.join('/')
    return { path, before: tagToReplace(before, shown.get(path)), now: item, copyOfMs, from, isDistinct, isRecreated }
  })

  const { editor, mover } = rolesOf(author)
  // If the puts replace a directory, the files that other machines have added to it stay at their paths, because a
  // mount has already shown them there. Only paths that count as unwritten would follow the old directory.
  const isUnwritten = () => false

  const edited = await editAndFollow(deps, state, edits, { author: editor, mover, isUnwritten })
  return { state: edited.state, result: edited.tags, items: puts.map(({ item }) => item) }
}

/** The author of the edits, and the author (if any) of the moves that take an edit to a renamed file's new name. */
function rolesOf(author: Author & PutOptions): { editor: Author; mover: Mover } {
  if (!author.isExact) return { editor: author, mover: undefined }

  // An edit normally also replaces the later writes that came from its author's disk. An exact one recognizes none.
  const diskWithoutWrites = { isFromDisk: () => false }
  return { editor: { ...author, disk: diskWithoutWrites }, mover: () => author }
}

/** Resolves `Put.before`, given the item that is visible at the path. Undefined if the put replaces nothing. */
function tagToReplace(before: Put['before'], visible: Shown | undefined): string | undefined {
  if (before === null) return undefined
  if (before !== undefined) return before
  return visible && tagOf(visible)
}

/**
 * The visible items of a directory, sorted by name. Conflict copies that have no row of their own come last. Undefined
 * if the map has nothing below the path.
 */
export async function listShown(
  nodes: Nodes,
  top: Directory | undefined,
  names: readonly string[],
): Promise<Shown[] | undefined> {
  const isTop = names.length === 0
  if (isTop && !top) return []

  const directory = isTop ? top : (await nodes.shownAt(top, names))?.below
  if (!directory) return undefined
  return shownIn(await nodes.rows(directory.names))
}
