// The operations of a paired device that are not about one folder: status, events, search and the lists of folders.
// Their results are filtered to the folders that the device may read.
import type { PeerEvent } from '../../../api/events.ts'
import type { FolderInfo, ListedFolder } from '../../../api/folders.ts'
import type { Match, Usable } from '../../../api/overview.ts'
import type { Status } from '../../../api/peer.ts'
import { covers } from '../../buckets/grants.ts'
import { version } from '../../home/version.ts'
import { matchesInFolder, wordMatcher } from '../overview/search.ts'
import { folderRules, shownStatus } from './allowlist.ts'
import { type Access, openFolder } from './device-access.ts'

export type Args = Record<string, unknown>
type Handler = (access: Access, args: Args) => AsyncIterable<unknown>

/** Operations that are not about one folder, with the arguments that they accept. */
export const filteredOperations: Readonly<Record<string, { args: readonly string[]; run: Handler }>> = {
  status: { args: [], run: status },
  usable: { args: [], run: usable },
  events: { args: ['since'], run: events },
  search: { args: ['words', 'most'], run: search },
  'folder/ls': { args: ['partial'], run: list },
  'folder/status': { args: ['name'], run: statuses },
}

async function* status({ peer }: Access): AsyncGenerator<Pick<Status, 'name' | 'version'>> {
  yield { name: peer.settings.name, version }
}

async function* usable({ peer, grant, signal }: Access): AsyncGenerator<Usable> {
  const isAllowed = (path: string): boolean =>
    Object.hasOwn(filteredOperations, path) ||
    folderRules[path]?.use === 'read' ||
    (folderRules[path]?.use === 'write' && !grant.isReadOnly)

  const { operations } = await peer.overview.usable({ signal })
  yield { operations: operations.filter(isAllowed), isOpen: false, isHub: false }
}

async function* list({ peer, grant, signal }: Access, { partial }: Args): AsyncGenerator<ListedFolder> {
  const all = peer.folders.list({ partial: partial === true, signal })
  for await (const { name, id, files, size, private: isPrivate } of all) {
    // A grant lists a private folder by its ID, and a plain one by its name.
    const isCovered = isPrivate ? covers(grant, id!) : await peer.served.coversPlain(grant, name, { signal })
    if (isCovered) yield { name, path: null, files, size, private: isPrivate }
  }
}

async function* statuses(access: Access, { name }: Args): AsyncGenerator<FolderInfo> {
  if (name !== undefined) await openFolder(access, name, 'read')
  const all = await Array.fromAsync(access.peer.folders.status(name as string | undefined, { signal: access.signal }))
  yield* ownStatuses(access, all)
}

function ownStatuses({ peer, grant }: Access, all: FolderInfo[]): FolderInfo[] {
  return all.filter((folder) => peer.served.coversOpen(grant, folder)).map(shownStatus)
}

/** Yields every `status` event, as a sign of life, and a `folders` event only if the device's folders have changed. */
async function* events(access: Access): AsyncGenerator<Pick<PeerEvent, 'id' | 'topic'> & { value: unknown }> {
  let lastSentText = ''
  for await (const event of access.peer.events({ signal: access.signal })) {
    if (event.topic === 'status') {
      for await (const value of status(access)) yield { id: '', topic: 'status', value }
    }
    if (event.topic !== 'folders') continue

    const value = ownStatuses(access, event.value)
    const text = JSON.stringify(value)
    if (text !== lastSentText) yield { id: '', topic: 'folders', value }
    lastSentText = text
  }
}

async function* search(access: Access, { words, most = 200 }: Args): AsyncGenerator<Match> {
  const { peer, grant } = access
  const matches = wordMatcher(String(words))

  const results = await peer.served.run(access, async (signal) => {
    const found: Match[] = []
    for (const name of await peer.served.names(grant, { signal })) {
      // Only an abort fails the search. Of a folder that cannot be opened, just the name is searched.
      const folder = await openFolder(access, name, 'read').catch(() => signal.throwIfAborted())
      const liveState = folder?.state
      const top = liveState?.state.top

      if (matches(name))
        found.push({ kind: 'folder', name, ref: name, folder: name, path: '', size: top?.bytes ?? null })
      if (!liveState || !top) continue

      for await (const match of matchesInFolder(liveState.reader, { name, root: top.unixfsRoot }, matches, {
        signal,
      })) {
        found.push(match)
        if (found.length >= Number(most)) return found.slice(0, Number(most))
      }
    }

    return found.slice(0, Number(most))
  })

  yield* results
}
