// Decrypts the secret of an access key (record.ts), and finds out whether a machine that has lost access may know it.
import type { PeerId } from '../../core/peer.ts'
import type { Envelopes } from '../../core/rights.ts'
import type { FolderKey } from '../../core/sealed.ts'
import type { FolderKeys } from '../../network/rights/keys.ts'
import { recipientsIn } from '../../network/rights/keys.ts'
import { levelIn, type State } from '../../network/rights/state.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { idOf, isSealed, type Known, sealingContextOf } from './record.ts'

export interface Rights {
  state: State
  keys: Pick<FolderKeys, 'keyFor' | 'held'>
  envelopes: Pick<Envelopes, 'open'>
  self: PeerId
  /** True for a machine that is leaving or has left by itself, and was not forgotten. */
  hasDeparted?: (peer: PeerId) => boolean
}

/**
 * Decrypts the secret. `isExposed`: a former reader of one of the key's private folders may know it too. The result is
 * `unreadable` if this machine cannot get through the folders' layers, and `damaged` if what is inside does not match
 * the key's ID.
 */
export function secretOf(
  rights: Rights,
  { id, key }: Known,
): { text: string; isExposed: boolean } | 'unreadable' | 'damaged' {
  const { state, keys, envelopes, self, hasDeparted } = rights
  const departedAdmins = key.handedOverBy?.filter((peer) => hasDeparted?.(peer)) ?? []
  const privateIds = key.folders?.filter(isPrivateId) ?? []

  // Becomes undefined if a layer fails to decrypt.
  let secret: Uint8Array | undefined = key.secret
  let isExposed = false

  // Each private folder has added a layer of encryption, the last folder the outermost.
  for (const folder of privateIds.toReversed()) {
    if (!secret || levelIn(state, folder, self) === 'none') return 'unreadable'
    const folderKey: FolderKey | undefined = keys.keyFor(folder, secret)
    if (!folderKey) return 'unreadable'

    if (isKnownToOthers(rights, folder, folderKey, departedAdmins)) isExposed = true
    secret = folderKey.open(secret)?.plain
  }
  if (isSealed(key) && secret) secret = envelopes.open(secret, sealingContextOf(key))

  const text = Buffer.from(secret ?? []).toString()
  return idOf(text) === id ? { text, isExposed } : 'damaged'
}

/** Whether a private folder's key was ever given to somebody who is no longer entitled to it. */
function isKnownToOthers(
  { state, keys }: Rights,
  folder: string,
  folderKey: FolderKey,
  departedAdmins: readonly PeerId[],
): boolean {
  const recipients = keys.held(folder).find((held) => held.key.id === folderKey.id)?.holders
  const entitled = new Set([...recipientsIn(state, folder), ...stillEntitledOf(state, folder, departedAdmins)])

  return recipients === undefined || !recipients.isSubsetOf(entitled)
}

/**
 * The admins that handed the access key over as they left may still know a folder's key, unless their access was
 * revoked. Returns those admins, their recovery keys, and the keys of the kits that they made or confirmed.
 */
function stillEntitledOf(state: State, folder: string, departedAdmins: readonly PeerId[]): PeerId[] {
  const folderRights = state.folders.get(folder)
  const admins = departedAdmins.filter((peer) => folderRights?.readers.get(peer)?.level !== 'none')
  const entitled = [...admins]

  for (const [recoveryKey, maker] of folderRights?.recovery ?? []) {
    if (admins.includes(maker)) entitled.push(recoveryKey)
  }
  for (const { key, isRevoked, sponsors } of state.kits.values()) {
    if (!isRevoked && sponsors.some((sponsor) => admins.includes(sponsor))) entitled.push(key)
  }

  return entitled
}
