// COPY and MOVE. Within one shared folder only its tree of names changes; transfer-between.ts handles the other case.
// A `Put` changes one path of a folder, and one without an `item` deletes it. A *tag* identifies a version of an entry.
import type { Put } from '../../folders/map/put.ts'
import { tagOf } from '../../folders/map/tags.ts'
import { planMove } from '../../folders/state/move.ts'
import type { DavCall } from './call.ts'
import { isWithin } from './paths.ts'
import { Refusal, refusalOf } from './refusal.ts'
import { keepingParent, placeOf, type Resource, requireEntry, resourceIn } from './resources.ts'
import { betweenFolders } from './transfer-between.ts'
import {
  type CopiedItem,
  checkAndList,
  clearDestination,
  putsBelow,
  type Transfer,
  type TransferEntry,
} from './transfer-steps.ts'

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
    const [_folderName, ...targetNames] = to
    const target = await resourceIn(source.folder, targetNames)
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

/** `keepingParent` keeps the source's directory from vanishing when its last entry is moved away. */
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
