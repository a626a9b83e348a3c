// The operation `list`: the cluster's folders, with the path and size of those that are open here.
import type { ListedFolder } from '../../../api/folders.ts'
import { acceptPartial, requireConclusive } from '../../../core/inconclusive.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { typedIdOf } from '../../../folders/registry/namesakes.ts'
import { isPrivateId } from '../../../network/rights/statement.ts'

const privateIdIn = (ids: readonly string[]): string | undefined => ids.find(isPrivateId)

interface ListEntry {
  name: string
  ids: readonly string[]
  /** Set if the folder is open here. */
  folder: OpenFolder | undefined
}

export async function* listFolders(
  folders: AllFolders,
  { partial, signal }: { partial?: boolean | undefined; signal: AbortSignal },
): AsyncGenerator<ListedFolder> {
  // Begin with the folders that the cluster lists. Then add those that are open here and missing from that list.
  const unlistedFolders = new Set(folders.all())
  const entries: ListEntry[] = []
  const listing = await folders.known({ signal })

  for (const { name, ids } of acceptPartial(listing)) {
    const id = privateIdIn(ids)
    const folder = id === undefined ? folders.plain.get(name) : folders.get(id)
    if (folder) unlistedFolders.delete(folder)
    entries.push({ name, ids, folder })
  }
  for (const folder of unlistedFolders) entries.push({ name: folder.options.name, ids: folder.ids, folder })

  const byName = Map.groupBy(entries, ({ name }) => name)
  for (const entry of entries) {
    const hasNamesake = byName.get(entry.name)!.length > 1
    yield await listedFolder(folders, entry, { hasNamesake, signal })
  }

  if (!partial) requireConclusive(listing)
}

/** A private folder always shows its ID. A plain one shows it only if another folder has the same name. */
async function listedFolder(
  folders: AllFolders,
  { name, ids, folder }: ListEntry,
  { hasNamesake, signal }: { hasNamesake: boolean; signal: AbortSignal },
): Promise<ListedFolder> {
  const top = folder?.state.state.top
  const privateId = privateIdIn(ids)
  const incomplete = await folder?.completeness.why(signal)
  const isReadOnly = folders.private.all().some(({ id, access }) => id === privateId && access !== 'write')

  return {
    name,
    path: folder?.options.path ?? null,
    files: folder ? (top?.files ?? 0) : null,
    size: folder ? (top?.bytes ?? 0) : null,
    ...(incomplete && { incomplete }),
    ...(privateId === undefined && hasNamesake && { id: typedIdOf(ids[0]!) }),
    ...(privateId !== undefined && { private: true, id: privateId }),
    ...(isReadOnly && { readOnly: true }),
  }
}
