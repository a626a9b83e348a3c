// COPY and MOVE between two shared folders. The content is read and stored again, because the folders may be encrypted
// differently. A move deletes its source only after all of it has been copied.
import { Scope } from '../../base/scope.ts'
import { tagOf } from '../../folders/map/tags.ts'
import type { DavCall } from './call.ts'
import { requireUnlocked } from './conditions.ts'
import { davLimits } from './limits.ts'
import { Refusal } from './refusal.ts'
import { keepingParent, placeOf, type Resource, requireEntry } from './resources.ts'
import { requireRoom } from './space.ts'
import {
  type CopiedItem,
  checkAndList,
  clearDestination,
  putsBelow,
  requireTarget,
  type Transfer,
  type TransferEntry,
} from './transfer-steps.ts'

/**
 * Returns whether an existing destination was replaced. It works in batches: each stores its files' content, and then
 * adds their entries in one change. Only the first batch replaces the destination.
 */
export async function betweenFolders(request: Transfer, source: Resource, destination: Resource): Promise<boolean> {
  const { call, isMove } = request
  const { space } = call.services

  const entries = await checkAndList(request, source, destination)
  if (isMove && entries.some(({ entry }) => entry.item.type === 'link'))
    throw new Refusal(403, 'a directory with symbolic links cannot be moved to another folder')
  requireRoom(totalBytes(entries), await space.availableBytes(destination.folder))

  let hasReplaced = false
  for (let start = 0; start < entries.length; start += davLimits.transferBatchItems) {
    await using leases = new Scope()
    const batch = entries.slice(start, start + davLimits.transferBatchItems)
    const items = await copyContent(call, batch, { source, destination, leases })

    if (start === 0) hasReplaced = await addFirstBatch(request, source, items)
    else await addLaterBatch(request, items)
  }

  if (isMove) await removeCopied(call, entries)
  return hasReplaced
}

/**
 * Stores the files' content for the destination's folder, and returns the items to add there. `leases` protects the
 * content from garbage collection until then. Symbolic links are skipped.
 */
async function copyContent(
  { services: { served }, signal }: DavCall,
  entries: readonly TransferEntry[],
  { source, destination, leases }: { source: Resource; destination: Resource; leases: Scope },
): Promise<CopiedItem[]> {
  const items: CopiedItem[] = []

  for (const { path, entry } of entries) {
    const { item } = entry
    if (item.type === 'folder') items.push({ path, item })
    if (item.type !== 'file') continue

    const content = served.read(source.folder, item.cid, { signal })
    const { cid, dagBytes, sizeBytes } = leases.use(await served.ingest(destination.folder, content, { signal }))
    items.push({ path, item: { ...item, cid, dagBytes, sizeBytes } })
  }

  return items
}

/** Checks the destination again, and replaces it. Returns whether it existed. */
function addFirstBatch(request: Transfer, source: Resource, items: readonly CopiedItem[]): Promise<boolean> {
  const { call, isDeep } = request

  return changeDestination(request, async (target) => {
    requireTarget(request, target)
    const hasReplaced = target.entry !== undefined
    const writeProperties = call.services.properties.prepareTransfer(placeOf(source), placeOf(target), {
      isDeep,
      removesSource: false,
    })

    await clearDestination(call, requireEntry(source), target)
    await target.folder.state.put(putsBelow(target, items), { signal: call.signal })
    await writeProperties()
    return hasReplaced
  })
}

function addLaterBatch(request: Transfer, items: readonly CopiedItem[]): Promise<void> {
  const { call } = request

  return changeDestination(request, async (target) => {
    requireUnlocked(call, target, 'name')

    // `before: null` replaces nothing. If another client has written a file there meanwhile, the two files conflict.
    const creations = putsBelow(target, items).map((put) => ({ ...put, before: null }))
    await target.folder.state.put(creations, { signal: call.signal })
  })
}

function totalBytes(entries: readonly TransferEntry[]): number {
  let sizeBytes = 0
  for (const { entry } of entries) {
    if (entry.item.type === 'file') sizeBytes += entry.item.sizeBytes
  }
  return sizeBytes
}

/** Deletes the source of a move, except for entries that were changed or added during the copy. */
function removeCopied(call: DavCall, entries: readonly TransferEntry[]): Promise<void> {
  const { locks, properties } = call.services
  return call.change(async (source) => {
    requireUnlocked(call, source, 'name')

    const { state } = source.folder
    // A tag identifies a version of an entry, so an equal tag means that the entry is unchanged.
    const copiedTags = new Map(entries.map(({ path, entry }) => [[...source.names, ...path].join('/'), tagOf(entry)]))
    const current = await state.nodes.shownAtAll(state.state.top, [...copiedTags.keys()])
    const unchanged = [...current].filter(([path, shown]) => tagOf(shown) === copiedTags.get(path))

    const removals = unchanged.map(([path]) => ({ names: path.split('/'), item: undefined }))
    await state.put([...keepingParent(source), ...removals], { signal: call.signal })

    const remaining = await state.nodes.shownAt(state.state.top, source.names)
    if (remaining) return
    locks.releaseBelow(placeOf(source), { andOwn: true })
    await properties.remove(placeOf(source))
  })
}

/** Runs `work` on the destination as it is now, while no other request changes its folder. */
function changeDestination<T>({ call, to }: Transfer, work: (target: Resource) => Promise<T>): Promise<T> {
  return call.change(work, to)
}
