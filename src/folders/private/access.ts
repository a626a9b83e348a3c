// Grants and revokes access to a private folder, and adds recovery keys. Each change is recorded as a statement in the
// ledger (the signed history of readers and keys); then the folder's keys are distributed or rotated to match.
// The statement is sent to the other machines only after that, as the last step.
import type { Abortable } from '../../base/abort.ts'
import type { PeerId } from '../../core/peer.ts'
import type { FolderKeys } from '../../network/rights/keys.ts'
import type { Ledger } from '../../network/rights/ledger.ts'
import { levelIn, readersIn } from '../../network/rights/state.ts'
import { FoldersError } from '../errors.ts'
import type { PrivateFolder } from './private-folder.ts'

interface AccessDeps {
  ledger: Ledger
  keys: FolderKeys
}

export interface Reader {
  peer: PeerId
  access: 'write' | 'read'
  /**
   * The machine has printed a recovery key for this folder, or has created or confirmed a *kit*: a printed page that
   * restores all private folders that its maker can read.
   */
  hasRecoveryKey: boolean
}

export function readersOf({ ledger: { state } }: Pick<AccessDeps, 'ledger'>, folder: string): Reader[] {
  const validKits = [...state.kits.values()].filter((kit) => !kit.isRevoked)
  // A kit's sponsors are its maker and the machines that have confirmed it.
  const kitSponsors = validKits.flatMap((kit) => kit.sponsors)
  const keyOwners = state.folders.get(folder)?.recovery.values() ?? []
  const recoveryKeyOwners = new Set([...keyOwners, ...kitSponsors])

  return readersIn(state, folder).map((peer) => ({
    peer,
    access: levelIn(state, folder, peer) === 'write' ? 'write' : 'read',
    hasRecoveryKey: recoveryKeyOwners.has(peer),
  }))
}

/**
 * Sets a machine's access to a folder. Returns false if it had this access already. The caller must then send the change
 * to the other machines. Throws ROLE_REFUSED.
 */
export async function setAccess(
  { ledger, keys }: AccessDeps,
  folder: PrivateFolder,
  { peer, level, signal }: Abortable & { peer: PeerId; level: 'write' | 'read' | 'none' },
): Promise<boolean> {
  const { id, name } = folder
  const before = ledger.state.folders.get(id)?.readers.get(peer)
  const hasLevel = (before?.level ?? 'none') === level
  // A machine that was reported lost keeps its level but gets no keys, so granting the same level again is a change.
  const restoresLostMachine = level !== 'none' && before?.isLost
  if (hasLevel && !restoresLostMachine) return false

  const content = { kind: 'access', folder: id, peer, level } as const
  ledger.requireValid(content)

  const losesWrite = before?.level === 'write' && level !== 'write'
  if (losesWrite && peer !== folder.self) await takeOverState(folder, name, signal ?? new AbortController().signal)

  await ledger.record(() => content, { isPushed: false })
  if (folder.access !== 'none') {
    await keys.handOut(id)
    // Asking for the current key creates a new one if a reader has been revoked.
    await keys.current(id)
  }
  return true
}

/**
 * Merges and publishes the writers' states before one loses write access, since a former writer's states are not
 * merged.
 */
async function takeOverState(folder: PrivateFolder, name: string, signal: AbortSignal): Promise<void> {
  const open = await folder.folders.attach(name, signal)
  if (open.options.isPaused) return

  const isTakenOver = await open.takeOver(signal)
  if (isTakenOver) return

  const why = `the file list of the folder '${name}' has not arrived on this machine yet; try again later`
  throw new FoldersError('FOLDER_PAUSED', why, { retryable: true })
}

/** Gives a recovery key the folder's keys, now and for as long as this machine is a reader. Throws ROLE_REFUSED. */
export async function addRecoveryKey({ ledger, keys }: AccessDeps, folder: string, key: PeerId): Promise<void> {
  const isKnown = (): boolean => ledger.state.folders.get(folder)?.recovery.has(key) === true
  await ledger.record(() => (isKnown() ? undefined : { kind: 'recovery', folder, key }), { isPushed: false })
  await keys.handOut(folder)
  await ledger.links?.push()
}
