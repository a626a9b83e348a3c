// COPY and MOVE. Within a folder only its tree of names changes. Between folders the content is read and stored again,
// because the folders may be encrypted differently, and a move deletes its source only after all of it has been copied.
// A `Put` changes one path of a folder, and one without an `item` deletes it. A *tag* identifies a version of an entry.
import { Scope } from '../../base/scope.ts'
import { limits } from '../../core/limits.ts'
import type { Put } from '../../folders/map/put.ts'
import { tagOf } from '../../folders/map/tags.ts'
import { planMove } from '../../folders/state/move.ts'
import type { DavCall } from './call.ts'
import { requireConditions, requireUnlocked } from './conditions.ts'
import { davLimits } from './limits.ts'
import { isWithin, type Path } from './paths.ts'
import { Refusal, refusalOf } from './refusal.ts'
import {
  type Entry,
  entriesIn,
  keepingParent,
  placeOf,
  type Resource,
  remove,
  requireBelowTop,
  requireCreatable,
  requireEntry,
  resourceIn,
} from './resources.ts'
import { requireRoom } from './space.ts'

interface Transfer {
  readonly call: DavCall
  readonly to: Path
  readonly isMove: boolean
  readonly isDeep: boolean
  readonly overwrites: boolean
}

/** An entry to transfer. */
interface TransferEntry {
  /** Relative to the source. */
  readonly path: Path
  readonly entry: Entry
}

/** An item to add, with its path relative to the destination. */
interface CopiedItem {
  readonly path: Path
  readonly item: Entry['item']
}

export async function transfer(call: DavCall): Promise<void> {
  const destination = call.header('destination')
  if (!destination) throw new Refusal(400, 'the Destination header is missing')
  const to = call.pathOf(destination)
  if (!to) throw new Refusal(502, 'the destination is not on this server')

  const overwrite = call.header('overwrite')?.toUpperCase() ?? 'T'
  if (overwrite !== 'T' && overwrite !== 'F') throw new Refusal(400, 'Overwrite must be T or F')

  const isMove = call.request.method === 'MOVE'
  const source = isMove ? await call.locateToRemove() : await call.locate('read')
  const isDirectory = requireEntry(source).item.type === 'folder'
  const isDeep = !isDirectory || directoryDepth(call, isMove) === 'infinity'

  const target = await call.locate('write', to).catch((error: unknown) => {
    throw refusalOf(error).status === 404 ? new Refusal(409, 'the folder of the destination does not exist') : error
  })

  const request = { call, to, isMove, isDeep, overwrites: overwrite === 'T' }
  const isSameFolder = source.folder.options.id === target.folder.options.id
  const hasReplaced = isSameFolder ? await withinFolder(request) : await betweenFolders(request, source, target)
  call.end(hasReplaced ? 204 : 201)
}

/** A directory can be copied without its entries, but not moved without them. */
function directoryDepth(call: DavCall, isMove: boolean): '0' | 'infinity' {
  return isMove ? call.depth('infinity') : call.depth('0', 'infinity')
}

/** Returns whether an existing destination was replaced. */
function withinFolder(request: Transfer): Promise<boolean> {
  const { call, to, isMove, isDeep } = request
  const { locks, properties } = call.services

  return call.change(async (source) => {
    const { state } = source.folder
    const target = await resourceIn(source.folder, to.slice(1))
    if (isWithin(target.names, source.names) || isWithin(source.names, target.names))
      throw new Refusal(403, 'source and destination must not be the same, or contain each other')

    const entries = await checkAndList(request, source, target)
    const writeProperties = properties.prepareTransfer(placeOf(source), placeOf(target), {
      isDeep,
      removesSource: isMove,
    })
    await clearDestination(call, requireEntry(source), target)

    const puts = isMove ? await putsToMove(source, target) : putsBelow(target, entries.map(withSameItem))
    await state.put(puts, { signal: call.signal })

    if (isMove) locks.releaseBelow(placeOf(source), { andOwn: true })
    await writeProperties()
    return target.entry !== undefined
  })
}

async function putsToMove(source: Resource, target: Resource): Promise<Put[]> {
  const { state } = source.folder

  if (source.entry?.item.type === 'folder') {
    const move = await planMove(state.nodes, state.state.top, { from: source.names, to: target.names })
    return [...keepingParent(source), ...move.puts]
  }

  // `from` marks the change as a rename, by naming the old path and version.
  const shown = await state.nodes.shownAt(state.state.top, source.names)
  const from = shown && { path: source.names.join('/'), tag: tagOf(shown) }
  const removal = { names: source.names, item: undefined }
  const arrival = { names: target.names, item: requireEntry(source).item, from }
  return [...keepingParent(source), removal, arrival]
}

function withSameItem({ path, entry }: TransferEntry): CopiedItem {
  return { path, item: entry.item }
}

function putsBelow(target: Resource, items: readonly CopiedItem[]): Put[] {
  return items.map(({ path, item }) => ({ names: [...target.names, ...path], item }))
}

/**
 * Returns whether an existing destination was replaced. It works in batches: each stores its files' content, and then
 * adds their entries in one change. Only the first batch replaces the destination.
 */
async function betweenFolders(request: Transfer, source: Resource, destination: Resource): Promise<boolean> {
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
  const { call, to, isDeep } = request

  return call.change(async (target) => {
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
  }, to)
}

function addLaterBatch({ call, to }: Transfer, items: readonly CopiedItem[]): Promise<void> {
  return call.change(async (target) => {
    requireUnlocked(call, target, 'name')

    // A file that another client has written there meanwhile is not overwritten; the two files conflict.
    const creations = putsBelow(target, items).map((put) => ({ ...put, before: null }))
    await target.folder.state.put(creations, { signal: call.signal })
  }, to)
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

/** Makes all checks, and lists what is transferred, with each directory before its entries. */
async function checkAndList(request: Transfer, source: Resource, target: Resource): Promise<TransferEntry[]> {
  const { call, isMove, isDeep } = request
  const top = requireEntry(source)
  if (isMove) requireBelowTop(source)
  await requireConditions(call, source)
  if (isMove) requireUnlocked(call, source, 'name')
  requireTarget(request, target)

  const entries: TransferEntry[] = [{ path: [], entry: top }]
  if (!isDeep) return entries
  if ((top.below?.items ?? 0) > davLimits.transferItemsMax)
    throw new Refusal(507, `at most ${davLimits.transferItemsMax} entries can be copied or moved in one request`)

  // The loop also visits the entries that it adds.
  for (const { path, entry } of entries) {
    if (target.names.length + path.length >= limits.pathDepthMax)
      throw new Refusal(403, `a path has at most ${limits.pathDepthMax} levels`)
    if (!entry.below) continue

    for await (const child of entriesIn(source.folder, entry.below)) {
      entries.push({ path: [...path, child.name], entry: child })
    }
  }

  return entries
}

function requireTarget({ call, overwrites }: Transfer, target: Resource): void {
  requireBelowTop(target)
  requireCreatable(target)
  if (target.entry && !overwrites) throw new Refusal(412, 'the destination exists')
  requireUnlocked(call, target, 'name')
}

/**
 * Deletes an existing destination. Does nothing if both the source and the destination are files: the caller then
 * overwrites the destination in one change, so that readers never find it missing.
 */
async function clearDestination(call: DavCall, source: Entry, target: Resource): Promise<void> {
  const replacesFile = source.item.type === 'file' && target.entry?.item.type === 'file'
  if (!target.entry || replacesFile) return

  await remove(target, call.signal)
  call.services.locks.releaseBelow(placeOf(target), { andOwn: false })
}
