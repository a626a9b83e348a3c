// Binds a link into a folder to one file or directory. The link stores a *mark* of that item beside its path, and each
// lookup moves both to where the item is now. src/folders/map/item-marks.ts decides what counts as the same item.
import type { CID } from 'multiformats/cid'
import { saveMs } from '../../../folders/map/discarded-paths.ts'
import {
  earlierMarkOf,
  type ItemMark,
  type MapView,
  markOf,
  newMark,
  type Whereabouts,
  wasEmptied,
  whereaboutsOf,
} from '../../../folders/map/item-marks.ts'
import { isHiddenPath } from '../../ground/local-paths/hidden.ts'
import type { Link } from './link-table.ts'

export interface Times {
  nowMs: number
  /** When this process began. A link from before potluck 0.7.0 has no mark, and is for what its path had then. */
  startedMs: number
}

export interface Followed {
  isPresent: boolean
  /** The item's present path, or the one that goes with the unchanged mark of a missing item. */
  path: string
  item: ItemMark
}

/** Finds the item of a stored link, which was last at `path`. */
export async function followItem(view: MapView, link: Link, path: string, times: Times): Promise<Followed> {
  const mark = link.item ?? (await inferredMark(view, link, path, times))
  const whereabouts = await whereaboutsOfShown(viewFor(link, view, path), path, mark, link.madeMs)

  // Whatever the history says, the content that visitors have been getting reveals nothing new.
  const isPresent = whereabouts.isPresent || (await hasContent(view, path, link.shown))
  const presentPath = whereabouts.isPresent ? whereabouts.path : path
  const item = isPresent ? await markOf(view, presentPath) : undefined
  if (item) {
    const sinceMs = item.dot === undefined ? Math.max(item.sinceMs, await latestIn(view, presentPath)) : item.sinceMs
    return { isPresent, path: presentPath, item: { ...item, sinceMs } }
  }

  const isGone = !whereabouts.isPresent && times.nowMs - whereabouts.sinceMs > saveMs
  return { isPresent: false, path, item: { ...mark, isGone: mark.isGone || isGone || undefined } }
}

/** A link that only browsers can open treats hidden paths as ignored, unless it shows hidden files or is at one. */
function viewFor(link: Link, view: MapView, path: string): MapView {
  if (link.hidden || link.ticket || isHiddenPath(path)) return view
  return { ...view, ignores: (other, isFolder) => isHiddenPath(other) || view.ignores(other, isFolder) }
}

/** Like `whereaboutsOf`, but a directory without an entry of its own also ends when it loses all its contents. */
async function whereaboutsOfShown(view: MapView, path: string, mark: ItemMark, madeMs: number): Promise<Whereabouts> {
  const whereabouts = await whereaboutsOf(view, path, mark, madeMs)
  const isImplied = mark.isFolder && mark.dot === undefined
  if (!isImplied || !whereabouts.isPresent || whereabouts.path !== path) return whereabouts

  const sinceMs = Math.max(mark.sinceMs, madeMs)
  const hasEnded = (await latestIn(view, path)) > sinceMs && (await wasEmptied(view, path, sinceMs))
  return hasEnded ? { isPresent: false, path, sinceMs } : whereabouts
}

/** The time of the last change in a directory. */
async function latestIn({ nodes, top }: MapView, path: string): Promise<number> {
  const shown = await nodes.shownAt(top, path.split('/'))
  return shown?.below?.latestMs ?? 0
}

/**
 * Finds the directory of an upload link. One that does not exist is made at its last path, unless another item has
 * taken that.
 */
export async function followInbox(view: MapView, link: Link, path: string, times: Times): Promise<Followed> {
  const unmade = (atMs: number): ItemMark => newMark(undefined, { isFolder: true, sinceMs: Math.floor(atMs) })
  const sinceMs = Math.max(times.startedMs, link.madeMs)
  const mark = link.item ?? (await earlierMarkOf(view, path, sinceMs)) ?? unmade(sinceMs)

  const whereabouts = await whereaboutsOf(view, path, mark, link.madeMs)
  const item = await markOf(view, whereabouts.path)
  if (whereabouts.isPresent && item) return { isPresent: true, path: whereabouts.path, item }
  if (item) return { isPresent: false, path, item: mark }

  const hasStayed = !whereabouts.isPresent && whereabouts.path === path
  return { isPresent: true, path: whereabouts.path, item: unmade(hasStayed ? whereabouts.sinceMs : times.nowMs) }
}

async function inferredMark(view: MapView, link: Link, path: string, { startedMs }: Times): Promise<ItemMark> {
  const sinceMs = Math.max(startedMs, link.madeMs)
  const mark = await earlierMarkOf(view, path, sinceMs)
  return mark ?? { ...newMark(undefined, { isFolder: link.isFolder, sinceMs }), isGone: true }
}

/** Empty files and directories are all alike, and so prove nothing. */
async function hasContent({ nodes, top }: MapView, path: string, cid: CID | undefined): Promise<boolean> {
  const shown = await nodes.shownAt(top, path.split('/'))
  if (shown?.item.type === 'file') return shown.item.sizeBytes > 0 && shown.item.cid.equals(cid)

  return shown?.below !== undefined && shown.below.files > 0 && shown.below.unixfsRoot.equals(cid)
}
