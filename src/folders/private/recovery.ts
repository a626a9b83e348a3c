// Recovers a private folder from the streams of holders. Its blocks are decrypted into a private folder of this
// machine's own cluster, with new keys, and the newest states that arrived completely are merged. Holders are not
// trusted: the recovery key or kit identifies the folder, and the folder's keys authenticate everything else.
//
// A *state* is one version of the whole folder. recovery-download.ts fetches the blocks, and recovered-states.ts finds
// the states among them.
import type { CID } from 'multiformats/cid'
import * as recoveryAdvice from '../../advice/recovery.ts'
import type { Abortable } from '../../base/abort.ts'
import { sameBytes } from '../../base/bytes.ts'
import { advise } from '../../base/suggestions.ts'
import type { KeyRing } from '../../network/rights/keys.ts'
import { decodeStatement, folderIdOf } from '../../network/rights/statement.ts'
import { FoldersError, invalid } from '../errors.ts'
import { emptyState, joinStates } from '../map/join.ts'
import { Nodes } from '../map/nodes.ts'
import type { State } from '../map/types.ts'
import { setReadPolicy } from '../objects/read-policy.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { AllFolders } from '../registry/all-folders.ts'
import { StateRoots } from '../state/roots.ts'
import { readState } from '../state/state.ts'
import type { PrivateFolder } from './private-folder.ts'
import { Download, type Lease } from './recovery-download.ts'
import { folderHashOf, type RecoveryKey } from './recovery-key.ts'
import { RecoveredRecords } from './recovery-records.ts'
import type { NextFrame } from './recovery-stream.ts'
import type { Recovered, Source } from './recovery-types.ts'
import { substituteEarlier } from './substitutes.ts'
import { privateTable } from './tables.ts'

/** The table row in which a recovered folder stores the ID that it had in its former cluster. */
const sourceRow = 'recovered-from'

/** Reads a stream up to its keys. Throws RECOVERY_REFUSED, FOLDER_INVALID, and what the channel throws. */
export async function sourceOf(next: NextFrame, key: RecoveryKey, ring: KeyRing): Promise<Source> {
  const first = await next()
  if (first.kind === 'refused') {
    const why = first.isRevoked
      ? advise`the machine that printed this recovery key was revoked, so the key is revoked too. ${recoveryAdvice.rescueLocked}`
      : 'that machine holds no folder for this recovery key; try the address of another machine that stores the folder'
    throw new FoldersError('RECOVERY_REFUSED', why)
  }

  const statement = first.kind === 'folder' ? decodeStatement(first.statement) : undefined
  const id = statement ? folderIdOf(statement) : ''
  if (!statement || !sameBytes(folderHashOf(id), key.folder))
    throw invalid('a folder that does not belong to this recovery key')
  ring.read([statement])

  let frame = await next()
  while (frame.kind === 'envelope') {
    ring.take(id, frame.sealed)
    frame = await next()
  }

  const name = ring.nameOf(id)
  if (name === undefined) throw invalid('missing or altered keys')

  const records = new RecoveredRecords(ring, id)
  records.take(frame)
  return { id, name, ring, records, holders: [(receive) => receive(next)] }
}

/** The private folder at `path` that an earlier recovery of the folder `id` has created, if any. */
export function recoveredAt(folders: AllFolders, id: string, path: string): PrivateFolder | undefined {
  return folders.private.all().find((folder) => {
    const source = privateTable(folders.private.deps.table, folder.id).get(sourceRow)
    const isOpenThere = folder.access === 'write' && folder.folders.get(folder.name)?.options.path === path
    return isOpenThere && source !== undefined && Buffer.from(source).toString() === id
  })
}

/**
 * A second recovery into the same directory adds to the first. Throws FOLDER_EXISTS, FOLDER_INVALID,
 * RECOVERY_INCOMPLETE if nothing could be recovered, and what the channels and the store throw.
 */
export async function recoverFolder(
  folders: AllFolders,
  source: Source,
  request: { name: string; path: string },
): Promise<Recovered> {
  const chosen = { ...request, mode: 'both', signal: source.signal } as const
  const fill = (target: PrivateFolder): Promise<Recovered> => fillFolder(folders, source, target, chosen)

  const earlier = recoveredAt(folders, source.id, request.path)
  return await (earlier ? fill(earlier) : folders.createPrivate(chosen, fill))
}

/** Downloads the source into the private folder `target`, opens that if necessary, and merges what has arrived. */
async function fillFolder(
  folders: AllFolders,
  source: Source,
  target: PrivateFolder,
  request: Parameters<AllFolders['join']>[0],
): Promise<Recovered> {
  const { signal } = source
  using lease = target.store.lease('recover a folder')
  const { roots, ungrouped, ...outcome } = await new Download(folders, source, target).run(lease)

  const open = target.folders.get(target.name)
  const folder = open ?? (await createFolder(folders, source, target, roots[0], request))
  // A new folder begins with the first root. The others are merged into it.
  const unmerged = open ? roots : roots.slice(1)
  for (const root of [...unmerged, ...ungrouped]) await folder.state.join(root, { signal })

  const { table, clock } = folders.private.deps
  const deliveredState = await joinOf(target.store, lease, [...roots, ...ungrouped], { signal })
  const substituting = { folder, table: privateTable(table, target.id), clock, signal }
  const substituted = await substituteEarlier(substituting, deliveredState)
  return { folder, substituted, ...outcome }
}

/** Merges the states at `roots` into one, without changing any folder. */
async function joinOf(
  store: PrivateFolder['store'],
  lease: Lease,
  roots: readonly CID[],
  options: Abortable,
): Promise<State> {
  await using writer = store.writer(lease)
  const nodes = new Nodes({ reader: store, writer }, options)

  const states = await Promise.all(roots.map((root) => readState(store, root)))
  const [first = emptyState, ...others] = states
  let joined = first
  for (const other of others) joined = await joinStates({ nodes }, joined, other)
  await writer.flush(options)
  return joined
}

async function createFolder(
  folders: AllFolders,
  { id: sourceId, records }: Source,
  target: PrivateFolder,
  root: CID | undefined,
  request: Parameters<AllFolders['join']>[0],
): Promise<OpenFolder> {
  const { id, name } = target
  const { table, clock } = folders.private.deps
  const options = { signal: request.signal }
  const { keepMs, historyMaxBytes, readsAvailable } = records.settings

  // Store `root` as the folder's state before the folder is opened. It has no writer yet, and nothing is on its disk.
  if (root) {
    const stateRoots = new StateRoots(target.store.pins, { id, writer: '' })
    await stateRoots.keepState(root, { stillApplying: undefined, written: undefined, isOwn: false })
  }
  await privateTable(table, id).write([{ put: sourceRow, value: Buffer.from(sourceId) }])

  const atMs = Math.max(0, Math.round(clock.nowMs()))
  if (historyMaxBytes) await target.records.setRetention([id], { keepMs, historyMaxBytes, atMs }, options)
  if (readsAvailable) await setReadPolicy({ ids: [id], records: target.records.access }, 'available', options)

  await target.records.set(name, { id, keepMs }, undefined, options)
  const folder = await target.folders.join({ ...request, name })
  await folder.retention.refresh([id], options)
  return folder
}
