// Decides what a visitor may recover. A visitor is a peer that has proven possession of a *recovery key*, which opens
// one private folder, or of a *kit*, which opens several. Only ciphertext is sent, so a storage machine can serve it.
// The *ledger*, the signed history of a cluster's readers and keys, says which keys and kits are valid.

import { ByteReader } from '../../base/frames.ts'
import type { Channel } from '../../core/ports.ts'
import { foldersOpenedBy, kitIdOf } from '../../network/rights/kits.ts'
import type { Ledger } from '../../network/rights/ledger.ts'
import { lockedFolderIds, type RecoveryServerDeps } from './recovery-deps.ts'
import { send, sendFolder } from './recovery-sender.ts'
import { kitRequestBytesMax, kitRequests } from './recovery-stream.ts'
import { sendSurvey } from './recovery-survey.ts'

/** Chooses the newest ledger that knows the visitor. */
function depsForVisitor(deps: RecoveryServerDeps, find: (ledger: Ledger) => unknown): RecoveryServerDeps {
  const former = find(deps.ledger) ? undefined : deps.formerLedgers.find(find)
  return former ? { ...deps, ledger: former, isMember: false } : deps
}

function servedFolderIds(deps: RecoveryServerDeps): string[] {
  return deps.isMember ? [...deps.ledger.state.folders.keys()] : lockedFolderIds(deps)
}

/** The folders that a revoked key may still fetch. */
function rescuedFolderIds(deps: RecoveryServerDeps): string[] {
  return deps.rescues ? lockedFolderIds(deps) : []
}

/** Serves a visitor that has a folder's recovery key. `accept` is called once the visitor is authorized. */
export async function serveRecovery(allDeps: RecoveryServerDeps, channel: Channel, accept: () => void): Promise<void> {
  const folderIn = ({ state }: Ledger) => state.folders.entries().find(([, { recovery }]) => recovery.has(channel.peer))
  const deps = depsForVisitor(allDeps, folderIn)
  const [id, folder] = folderIn(deps.ledger) ?? []
  if (!id || !folder || !servedFolderIds(deps).includes(id))
    return await send(channel, { kind: 'refused', isRevoked: false })

  // Refuse the key of a revoked machine. The key of a lost machine stays valid, since it exists for that case.
  const owner = folder.recovery.get(channel.peer)!
  const isRevoked = folder.readers.get(owner)?.level === 'none'
  if (isRevoked && !rescuedFolderIds(deps).includes(id))
    return await send(channel, { kind: 'refused', isRevoked: true })

  accept()
  await sendFolder(deps, channel, id)
}

/** Like `serveRecovery`, for a visitor with a kit, which asks for one folder or for a survey of all. */
export async function serveKit(allDeps: RecoveryServerDeps, channel: Channel, accept: () => void): Promise<void> {
  const options = { signal: channel.gone }
  const request = await new ByteReader((options) => channel.read(options)).frame(kitRequestBytesMax, options)
  const { kit: kitId, folder, isDrill } = kitRequests.decode(request ?? new Uint8Array(0))

  // Match the kit's ID too: another member could name the same key in a kit of its own, and revoke that kit.
  const kitIn = ({ state }: Ledger) => {
    for (const [id, kit] of state.kits) {
      if (kit.key === channel.peer && kitIdOf(id) === kitId) return kit
    }
    return undefined
  }
  const deps = depsForVisitor(allDeps, kitIn)
  const kit = kitIn(deps.ledger)

  // A revoked kit, and any kit on a machine outside the cluster, gets only locked folders. There may be none.
  const isRevoked = kit?.isRevoked === true
  const servedIds = isRevoked ? rescuedFolderIds(deps) : servedFolderIds(deps)
  const hasFullAccess = deps.isMember && !isRevoked
  const isAdmitted = kit !== undefined && (hasFullAccess || servedIds.length > 0)
  if (!isAdmitted) return await send(channel, { kind: 'refused', isRevoked })

  // A kit may fetch only a folder that it can decrypt.
  const idsOpenedByKit = foldersOpenedBy([...deps.ledger.all()], channel.peer).intersection(new Set(servedIds))
  if (folder !== undefined && !idsOpenedByKit.has(folder))
    return await send(channel, { kind: 'refused', isRevoked: false })

  accept()
  if (folder === undefined) await sendSurvey(deps, channel, { ids: servedIds, idsOpenedByKit, isDrill })
  else await sendFolder(deps, channel, folder)
}
