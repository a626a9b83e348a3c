// Changing a folder without a disk: somebody puts content at a path or takes away what is there, and the disks follow, as they do when
// another machine has changed it. What was there becomes a version.

import type { Edit, Item } from '../types.ts'
import type { DirectoriesDeps } from './directories.ts'
import type { Author } from './edits.ts'
import type { Nodes } from './nodes.ts'
import { type Shown, shownIn } from './shown.ts'
import { editAndFollow } from './stranded.ts'
import { tagOf } from './tags.ts'
import type { Directory, State } from './types.ts'

/** What shall be at a path; undefined: nothing. */
export interface Put {
  names: readonly string[]
  item: Item | undefined
  /** The tag of what is replaced, or null for nothing. Default: what is shown at the path. */
  before?: string | null | undefined
  /** Marks the item as a conflict copy of content that was written at this time. */
  copyOfMs?: number | undefined
  from?: Edit['from']
}

export async function putState(
  deps: DirectoriesDeps,
  state: State,
  puts: readonly Put[],
  author: Author,
): Promise<State> {
  return (await putTagged(deps, state, puts, author)).state
}

export interface PutOptions {
  /** The puts edit the versions in `before`: they follow their renames, and replace nothing that this machine wrote since. */
  isExact?: boolean | undefined
}

/** The same, with the tags of what was put. */
export async function putTagged(
  deps: DirectoriesDeps,
  state: State,
  puts: readonly Put[],
  author: Author & PutOptions,
): Promise<{ state: State; result: (string | undefined)[]; items: Put['item'][] }> {
  const unknown = puts.filter(({ before }) => before === undefined).map(({ names }) => names.join('/'))
  const shown = await deps.nodes.shownAtAll(state.top, unknown)
  const edits = puts.map(({ names, item, before, copyOfMs, from }) => {
    const path = names.join('/')
    const replaced = before === undefined ? shown.get(path) : undefined
    return { path, before: replaced ? tagOf(replaced) : (before ?? undefined), now: item, copyOfMs, from }
  })
  const by = author.isExact ? { ...author, disk: { isFromDisk: () => false } } : author
  const edited = await editAndFollow(deps, state, edits, {
    author: by,
    mover: author.isExact ? () => author : undefined,
  })
  return { state: edited.state, result: edited.tags, items: puts.map(({ item }) => item) }
}

/** All that is in a directory, in the order of its names; undefined if the path leads to none. */
export async function listShown(
  nodes: Nodes,
  top: Directory | undefined,
  names: readonly string[],
): Promise<Shown[] | undefined> {
  const directory = names.length === 0 ? top : (await nodes.shownAt(top, names))?.below
  if (!directory) return names.length === 0 ? [] : undefined
  return shownIn(await nodes.rows(directory.names))
}
