// COPY and MOVE. Within a folder only the map changes. Between folders the content is read and stored again, because the folders
// may be encrypted differently, and a move deletes its source only after all of it has been copied.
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

/** An entry, and its path relative to the source. */
type Found = readonly [below: Path, Entry]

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
  const isDeep = !isDirectory || (isMove ? call.depth('infinity') : call.depth('0', 'infinity')) === 'infinity'
  const target = await call.locate('write', to).catch((error: unknown) => {
    throw refusalOf(error).status === 404 ? new Refusal(409, 'the folder of the destination does not exist') : error
  })
  const asked = { call, to, isMove, isDeep, overwrites: overwrite === 'T' }
  const isSameFolder = source.folder.options.id === target.folder.options.id
  const hasReplaced = isSameFolder ? await withinFolder(asked) : await betweenFolders(asked, source, target)
  call.end(hasReplaced ? 204 : 201)
}

function withinFolder(asked: Transfer): Promise<boolean> {
  const { call, to, isMove, isDeep } = asked
  const { locks, properties } = call.services
  return call.change(async (source) => {
    const { state } = source.folder
    const target = await resourceIn(source.folder, to.slice(1))
    if (isWithin(target.names, source.names) || isWithin(source.names, target.names))
      throw new Refusal(403, 'source and destination must not be the same, or contain each other')
    const found = await plan(asked, source, target)
    const writeProperties = properties.prepareTransfer(placeOf(source), placeOf(target), {
      isDeep,
      removesSource: isMove,
    })
    await clear(call, requireEntry(source), target)
    const isDirectoryMove = isMove && source.entry?.item.type === 'folder'
    const paths = { from: source.names, to: target.names }
    const puts: Put[] = isDirectoryMove
      ? (await planMove(state.nodes, state.state.top, paths)).puts
      : found.map(([below, { item }]) => ({ names: [...target.names, ...below], item }))
    if (isMove && !isDirectoryMove) {
      const shown = await state.nodes.shownAt(state.state.top, source.names)
      puts[0]!.from = shown && { path: source.names.join('/'), tag: tagOf(shown) }
      puts.unshift({ names: source.names, item: undefined })
    }
    await state.put([...(isMove ? keepingParent(source) : []), ...puts], { signal: call.signal })
    if (isMove) locks.releaseBelow(placeOf(source), { andOwn: true })
    await writeProperties()
    return target.entry !== undefined
  })
}

async function betweenFolders(asked: Transfer, source: Resource, first: Resource): Promise<boolean> {
  const { call, to, isMove, isDeep } = asked
  const { served, properties, space } = call.services
  const { signal } = call
  const found = await plan(asked, source, first)
  if (isMove && found.some(([, { item }]) => item.type === 'link'))
    throw new Refusal(403, 'a directory with symbolic links cannot be moved to another folder')
  const sizeBytes = found.reduce((sum, [, { item }]) => sum + (item.type === 'file' ? item.sizeBytes : 0), 0)
  requireRoom(sizeBytes, await space.availableBytes(first.folder))
  let hasReplaced = false
  for (let at = 0; at < found.length; at += davLimits.transferBatchItems) {
    await using leases = new Scope()
    const batch: [Path, Entry['item']][] = []
    for (const [below, { item }] of found.slice(at, at + davLimits.transferBatchItems)) {
      if (item.type === 'folder') batch.push([below, item])
      if (item.type !== 'file') continue
      const content = served.read(source.folder, item.cid, { signal })
      const { cid, dagBytes, sizeBytes } = leases.use(await served.ingest(first.folder, content, { signal }))
      batch.push([below, { ...item, cid, dagBytes, sizeBytes }])
    }
    await call.change(async (target) => {
      const puts = batch.map(([below, item]) => ({ names: [...target.names, ...below], item }))
      if (at > 0) {
        requireUnlocked(call, target, 'name')
        // A file that another client has written there meanwhile is not overwritten; the two files conflict.
        return await target.folder.state.put(
          puts.map((put) => ({ ...put, before: null })),
          { signal },
        )
      }
      requireTarget(asked, target)
      hasReplaced = target.entry !== undefined
      const writeProperties = properties.prepareTransfer(placeOf(source), placeOf(target), {
        isDeep,
        removesSource: false,
      })
      await clear(call, requireEntry(source), target)
      await target.folder.state.put(puts, { signal })
      await writeProperties()
    }, to)
  }
  if (isMove) await removeCopied(call, found)
  return hasReplaced
}

/** Deletes the source of a move, except for entries that were changed or added during the copy. */
function removeCopied(call: DavCall, found: readonly Found[]): Promise<void> {
  const { locks, properties } = call.services
  return call.change(async (source) => {
    requireUnlocked(call, source, 'name')
    const { state } = source.folder
    const copied = new Map(found.map(([below, entry]) => [[...source.names, ...below].join('/'), tagOf(entry)]))
    const current = await state.nodes.shownAtAll(state.state.top, [...copied.keys()])
    const unchanged = [...current].filter(([path, shown]) => tagOf(shown) === copied.get(path))
    const puts = unchanged.map(([path]) => ({ names: path.split('/'), item: undefined }))
    await state.put([...keepingParent(source), ...puts], { signal: call.signal })
    if (await state.nodes.shownAt(state.state.top, source.names)) return
    locks.releaseBelow(placeOf(source), { andOwn: true })
    await properties.remove(placeOf(source))
  })
}

/** Makes all checks, and lists what is transferred, with each directory before its entries. */
async function plan(asked: Transfer, source: Resource, target: Resource): Promise<Found[]> {
  const { call, isMove, isDeep } = asked
  const entry = requireEntry(source)
  if (isMove) requireBelowTop(source)
  await requireConditions(call, source)
  if (isMove) requireUnlocked(call, source, 'name')
  requireTarget(asked, target)
  const found: Found[] = [[[], entry]]
  if (!isDeep) return found
  if ((entry.below?.items ?? 0) > davLimits.transferItemsMax)
    throw new Refusal(507, `at most ${davLimits.transferItemsMax} entries can be copied or moved in one request`)
  // The loop also visits the entries that it adds.
  for (const [below, { below: directory }] of found) {
    if (target.names.length + below.length >= limits.pathDepthMax)
      throw new Refusal(403, `a path has at most ${limits.pathDepthMax} levels`)
    if (directory)
      for await (const child of entriesIn(source.folder, directory)) found.push([[...below, child.name], child])
  }
  return found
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
async function clear(call: DavCall, source: Entry, target: Resource): Promise<void> {
  if (!target.entry || (source.item.type === 'file' && target.entry.item.type === 'file')) return
  await remove(target, call.signal)
  call.services.locks.releaseBelow(placeOf(target), { andOwn: false })
}
