// The steps that COPY and MOVE have in common, whether they stay within one shared folder or not: checking the request,
// listing the entries to transfer, and clearing the destination.

import { limits } from '../../core/limits.ts'
import { requireOutsideRules } from '../../folders/ignore/protection.ts'
import type { Put } from '../../folders/map/put.ts'
import type { DavCall } from './call.ts'
import { requireConditions, requireUnlocked } from './conditions.ts'
import { davLimits } from './limits.ts'
import type { Path } from './paths.ts'
import { Refusal } from './refusal.ts'
import {
  type Entry,
  entriesIn,
  placeOf,
  type Resource,
  remove,
  requireBelowTop,
  requireCreatable,
  requireEntry,
} from './resources.ts'

export interface Transfer {
  readonly call: DavCall
  /** The destination, beginning with the name of its shared folder. */
  readonly to: Path
  readonly isMove: boolean
  /** A directory is transferred with everything below it. */
  readonly isDeep: boolean
  readonly overwrites: boolean
}

/** An entry to transfer. */
export interface TransferEntry {
  /** Relative to the source. */
  readonly path: Path
  readonly entry: Entry
}

/** An item to add, with its path relative to the destination. */
export interface CopiedItem {
  readonly path: Path
  readonly item: Entry['item']
}

/** Makes all checks, and lists what is transferred, with each directory before its entries. */
export async function checkAndList(request: Transfer, source: Resource, target: Resource): Promise<TransferEntry[]> {
  const { call, isMove, isDeep } = request
  const top = requireEntry(source)
  if (isMove) requireBelowTop(source)
  await requireConditions(call, source)
  if (isMove) requireUnlocked(call, source, 'name')
  requireTarget(request, target)

  const requireArrival = ({ path, entry }: TransferEntry): Promise<void> => {
    const arriving = { names: [...target.names, ...path], isFolder: entry.item.type === 'folder' }
    return target.folder.uploadCheck.require(arriving, { signal: call.signal })
  }

  const entries: TransferEntry[] = [{ path: [], entry: top }]
  await requireArrival(entries[0]!)
  if (!isDeep) return entries
  if ((top.below?.items ?? 0) > davLimits.transferItemsMax)
    throw new Refusal(507, `at most ${davLimits.transferItemsMax} entries can be copied or moved in one request`)

  // The loop also visits the entries that it adds.
  for (const { path, entry } of entries) {
    if (target.names.length + path.length >= limits.pathDepthMax)
      throw new Refusal(403, `a path has at most ${limits.pathDepthMax} levels`)
    if (!entry.below) continue

    for await (const child of entriesIn(source.folder, entry.below)) {
      requireOutsideRules([...path, child.name])
      entries.push({ path: [...path, child.name], entry: child })
    }
  }

  // Within a folder, a directory takes along the ignored files that were shared before their rule.
  if (source.folder.options.id !== target.folder.options.id) {
    for (const entry of entries) await requireArrival(entry)
  }

  return entries
}

export function requireTarget({ call, overwrites }: Transfer, target: Resource): void {
  requireBelowTop(target)
  requireCreatable(target)
  if (target.entry && !overwrites) throw new Refusal(412, 'the destination exists')
  requireUnlocked(call, target, 'name')
}

/**
 * Deletes an existing destination. Does nothing if both the source and the destination are files: the caller then
 * overwrites the destination in one change, so that readers never find it missing.
 */
export async function clearDestination(call: DavCall, source: Entry, target: Resource): Promise<void> {
  const replacesFile = source.item.type === 'file' && target.entry?.item.type === 'file'
  if (!target.entry || replacesFile) return

  await remove(target, call.signal)
  call.services.locks.releaseBelow(placeOf(target), { andOwn: false })
}

/** The changes (`Put`) that add the items below `target`. */
export function putsBelow(target: Resource, items: readonly CopiedItem[]): Put[] {
  return items.map(({ path, item }) => ({ names: [...target.names, ...path], item }))
}
