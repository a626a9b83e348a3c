// The admin's part of making a folder private: it creates the private folder, fills it, grants it to the members and
// announces it in the plain folder's record. Until that record is written, the plain folder works as before everywhere.
import type { Abortable } from '../../base/abort.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Reporting } from '../../core/progress.ts'
import { may } from '../../core/rights.ts'
import { readersIn } from '../../network/rights/state.ts'
import { FoldersError } from '../errors.ts'
import { readPolicyOf, setReadPolicy } from '../objects/read-policy.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import { setAccess } from '../private/access.ts'
import type { PrivateFolder } from '../private/private-folder.ts'
import type { Definition } from '../registry/definitions.ts'
import { lastLocalState } from '../state/roots.ts'
import { claimRoom, copyNeeded } from './copy-blocks.ts'
import type { ConversionDeps, Job, Obstacle } from './jobs.ts'
import type { Successor } from './successor.ts'

/** The machines that may read plain folders now. */
export function futureReaders(deps: ConversionDeps): PeerId[] {
  const privateDeps = deps.private.deps

  return deps.membership
    .members()
    .filter(({ peer, state }) => state !== 'left' && may(privateDeps.ledger, peer, 'writeRecords'))
    .map(({ peer }) => peer)
}

/**
 * Creates the private folder and copies the blocks into it. A failure leaves only unreferenced blocks and an empty
 * private folder; the next attempt reuses that folder. `commit` runs while the copied blocks are leased. Throws
 * DISK_FULL.
 */
export async function copyFirst(
  deps: ConversionDeps,
  folder: OpenFolder,
  { commit, ...options }: Abortable & Reporting & { commit: (target: PrivateFolder) => Promise<void> },
): Promise<void> {
  const { name } = folder.options
  let target = await unusedFolder(deps, name, options)
  if (!target) {
    // Check for room first: the ledger keeps a folder forever, so none is created for an attempt that cannot succeed.
    const folderBytes = folder.state.state.top?.bytes ?? 0
    const room = await claimRoom(deps, folderBytes)
    // This is only a check, so release the space at once.
    room?.[Symbol.dispose]()

    const { keys } = deps.private.deps
    const id = await keys.create(name)
    const current = await deps.private.current()
    target = current.find((created) => created.id === id)!
  }

  using lease = target.store.lease('making a folder private')
  if (folder.state.cid) await copyNeeded(deps, target, folder.state.cid, { ...options, lease })
  await commit(target)
}

/**
 * Finds a private folder that an interrupted attempt has left behind. It has this name, is granted to no other machine,
 * and has neither a state nor a definition.
 */
async function unusedFolder(
  deps: ConversionDeps,
  name: string,
  options: Abortable,
): Promise<PrivateFolder | undefined> {
  const { state } = deps.private.deps.ledger
  for (const folder of await deps.private.current()) {
    const isOnlyOurs = folder.name === name && folder.access === 'write' && readersIn(state, folder.id).length === 1
    if (!isOnlyOurs || lastLocalState(folder.store.pins, folder.id)) continue

    const definition = await folder.records.get(name, options)
    if (!definition) return folder
  }
  return undefined
}

/**
 * Publishes the private folder, grants access and records the conversion; returns an obstacle if it must wait. Throws
 * ROLE_REFUSED, DISK_FULL, FOLDER_PAUSED and the errors of writing a record.
 *
 * `successor.target` has the private folder's keys, store and records. `successor.open()` returns the folder with its
 * files, and opens it only if it is not open yet.
 */
export async function announce(
  deps: ConversionDeps,
  successor: Successor,
  { job, known: plainDefinition, signal }: { job: Job; known: Definition; signal: AbortSignal },
): Promise<Obstacle | undefined> {
  const { name } = job
  const { target } = successor
  const plain = await deps.plain.attach(name, signal)

  // Define the private folder, unless an earlier attempt has.
  const privateDefinition = await target.records.get(name, { signal })
  if (!privateDefinition)
    await target.folders.share({
      name,
      id: target.id,
      path: undefined,
      mode: 'both',
      keepMs: plainDefinition.keepMs,
      signal,
    })

  await copySettings(plain, await successor.open(), target, signal)

  // Merge the plain state only once, or a busy folder might never finish. Later edits follow when the directory moves.
  if (plain.state.cid) {
    const { state } = await successor.open()
    if (!state.cid) await successor.mergePlain(plain.state.cid)
  }

  const openTarget = await successor.open()
  // `takeOver` waits for a state to be encrypted and added to the private folder's groups.
  const isTakenOver = await openTarget.takeOver(signal)
  if (!isTakenOver) {
    const { cause, why } = await openTarget.replication.status({ signal })
    if (cause === 'failing') throw new FoldersError('FOLDER_PAUSED', `the folder's blocks cannot be encrypted: ${why}`)

    // Encryption is still running, so this machine cannot move to the private folder yet.
    return { waitingFor: 'move' }
  }

  // Publish the head before announcing. If this machine is then lost, the head is how other readers find the state.
  await openTarget.publishNow(signal)

  await grantToReaders(deps, target, signal)

  // Announce the conversion in the plain folder's definition.
  const converted = { ids: job.ids, to: target.id }
  const definition = { id: job.ids[0]!, keepMs: plainDefinition.keepMs, converted }
  await deps.records.set(name, definition, plainDefinition.version, { signal })
  return undefined
}

/** Lets every machine that may read plain folders write to the private one. Earlier decisions about a machine stay. */
async function grantToReaders(deps: ConversionDeps, target: PrivateFolder, signal: AbortSignal): Promise<void> {
  deps.plain.guard.requireRight('makePrivate')

  const privateDeps = deps.private.deps
  for (const peer of futureReaders(deps)) {
    const isListed = privateDeps.ledger.state.folders.get(target.id)?.readers.has(peer)
    if (isListed) continue

    await setAccess(privateDeps, target, { peer, level: 'write', signal })
    await privateDeps.ledger.links?.push()
  }
}

async function copySettings(
  plain: OpenFolder,
  openTarget: OpenFolder,
  { folders, name }: PrivateFolder,
  signal: AbortSignal,
): Promise<void> {
  await plain.retention.refresh(plain.ids, { signal })
  const { keepMs, historyMaxBytes } = plain.retention
  if (keepMs !== openTarget.retention.keepMs || historyMaxBytes !== openTarget.retention.historyMaxBytes)
    await folders.setRetention(name, { keepMs, historyMaxBytes: historyMaxBytes ?? 0 }, { signal })

  const reads = await readPolicyOf(plain, { signal })
  if (reads !== (await readPolicyOf(openTarget, { signal }))) await setReadPolicy(openTarget, reads, { signal })

  // Copy the list of removed snapshots, or the state of an offline machine would bring them back.
  await plain.kept.snapshots.removals.refresh({ signal })
  const { removed, dismissedMs } = plain.kept.snapshots.removals
  const { removals } = openTarget.kept.snapshots
  if (!removed.isSubsetOf(removals.removed)) await removals.add([...removed], { dismissedMs, signal })
}
