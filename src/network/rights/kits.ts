// Derives from the ledger (the signed statements about roles and folder keys) which folders a recovery kit gets keys
// for, and when it needs a confirmation. Pure. A kit's "sponsors" are the machine that created it and the machines that
// confirmed it. A kit is a recovery key for all private folders that its sponsors read.
import { base32 } from 'multiformats/bases/base32'
import type { PeerId } from '../../core/peer.ts'
import { type Kit, levelIn, readersIn, roleIn, type State } from './state.ts'
import type { Statement } from './statement.ts'

export const kitIdBytes = 10

/** The ID that people see: the beginning of the ID of the statement that made the kit. */
export function kitIdOf(statementId: string): string {
  return base32.baseEncode(Buffer.from(statementId, 'base64url').subarray(0, kitIdBytes))
}

export function getsKeys(state: State, { isRevoked, sponsors }: Kit, folder: string): boolean {
  return !isRevoked && sponsors.some((peer) => levelIn(state, folder, peer) !== 'none')
}

/** The IDs of the kits that get a folder's keys. */
export function kitsOpening(state: State, folder: string): string[] {
  const opening = [...state.kits].filter(([, kit]) => getsKeys(state, kit, folder))
  return opening.map(([statementId]) => kitIdOf(statementId))
}

/**
 * True if every sponsor has left, was lost or forgotten, or is now a storage machine. `isGone` reports machines that
 * have left a cluster without roles, which the ledger does not record.
 */
export function isOrphaned(state: State, kit: Kit, isGone: (peer: PeerId) => boolean = () => false): boolean {
  const isNoMember = (peer: PeerId): boolean => {
    const role = roleIn(state, peer)
    return role === undefined || role === 'storage'
  }
  const isLost = (peer: PeerId): boolean => state.folders.values().some(({ readers }) => readers.get(peer)?.isLost)
  return kit.sponsors.every((peer) => isNoMember(peer) || isGone(peer) || isLost(peer))
}

/** The folders for which a kit has been sent a key. */
export function foldersOpenedBy(statements: readonly Statement[], key: PeerId): Set<string> {
  const folders = new Set<string>()
  for (const { content } of statements) {
    if (content.kind !== 'keys') continue
    if (content.envelopes.some(({ to }) => to === key)) folders.add(content.folder)
  }
  return folders
}

/**
 * The folders whose keys a kit will not get until one of their readers confirms the kit. For an orphaned kit, all
 * folders are considered; otherwise only folders for which it was sent a key before. Empty for a revoked kit.
 */
export function foldersAwaiting(
  { state, statements }: { state: State; statements: readonly Statement[] },
  kit: Kit,
  isGone?: (peer: PeerId) => boolean,
): string[] {
  if (kit.isRevoked) return []

  const ids = isOrphaned(state, kit, isGone) ? state.folders.keys() : foldersOpenedBy(statements, kit.key)
  return [...ids].filter((folder) => !getsKeys(state, kit, folder) && readersIn(state, folder).length > 0)
}

/**
 * The public keys of the kits that may have received a folder key without the key's creator knowing. These are the kits
 * that a past or present reader of the folder (`readers.ever`) has made or confirmed, in one of two cases:
 * - The creator did not know that statement. `earlier` holds the IDs of the statements that it knew.
 * - The creator did not know that the statement's author is a reader. `readers.since` holds the readers that were
 *   admitted by statements outside `earlier`.
 */
export function kitsAdmitted(
  statements: readonly Statement[],
  earlier: ReadonlySet<string>,
  readers: Record<'ever' | 'since', ReadonlySet<PeerId>>,
): Set<PeerId> {
  const keysByKit = new Map<string, PeerId>()
  const admitted = new Set<PeerId>()

  for (const statement of statements) {
    const { id, author, content } = statement
    if (content.kind === 'kit') keysByKit.set(id, content.key)

    const kit = kitSponsoredBy(statement)
    const key = kit && keysByKit.get(kit)
    if (!key || !readers.ever.has(author)) continue

    const wasUnknown = !earlier.has(id) || readers.since.has(author)
    if (wasUnknown) admitted.add(key)
  }
  return admitted
}

/** The kit that a statement makes or confirms, as the ID of the statement that made it. */
function kitSponsoredBy({ id, content }: Statement): string | undefined {
  if (content.kind === 'kit') return id
  return content.kind === 'confirm' ? content.kit : undefined
}
