// Decides what protects the blocks of a copy when its root is released (roots.ts). A *lock* keeps content until a date.
// *Custody* keeps released content for a retention period, in case the release was not legitimate. Pure.
import type { CID } from 'multiformats/cid'
import type { PeerId } from './peer.ts'
import type { Reason } from './roots.ts'

/** How locks and custody take over the blocks of a copy before its root is released. */
export interface Protection {
  /** The locks in the copy's record get roots of their own. */
  locks: boolean
  custody?: CustodyRule
}

type CustodyRule =
  /** Custody keeps the root. */
  | { rule: 'always' }
  /** Custody keeps the root if `next` lacks any of its blocks. */
  | { rule: 'unlessContained'; next: CID }
  /**
   * Custody keeps the root unless enough machines have proven copies (`isSafeMove`). If only a few have, they could
   * all be compromised, and delete their copies once this one is gone.
   */
  | { rule: 'unlessMoved'; provers: readonly PeerId[] }

type Copy = 'replica' | 'own' | 'written'

/**
 * Decides how the blocks of a copy are protected when its root is released. A `replica` is held for the cluster, an
 * `own` copy was pinned here, and a `written` group was made here and is not proven elsewhere yet. Other roots need no
 * protection: their content is also in one of these three, or is not promised to anybody.
 */
export function protectionOf(copy: Copy, root: CID, reason: Reason): Protection {
  const locks = needsLockRoots(copy, root, reason)
  if (reason.isVoluntary) return { locks }

  return { locks, custody: custodyRuleOf(copy, root, reason) }
}

/**
 * Locks get roots of their own, with two exceptions for a written group: holders have proven it, and so accepted its
 * locks, or a later revision keeps all its blocks here.
 */
function needsLockRoots(copy: Copy, root: CID, reason: Reason): boolean {
  if (copy !== 'written') return true

  const isExtended = reason.kind === 'superseded' && reason.isExtension === true
  return !isExtended && !isProofOf(root, reason)
}

function custodyRuleOf(copy: Copy, root: CID, reason: Reason): CustodyRule {
  if (reason.kind === 'superseded' && reason.by) return { rule: 'unlessContained', next: reason.by }

  // A written group may exist nowhere else, so custody keeps it unless the proven revision has all its blocks.
  if (copy === 'written')
    return reason.kind === 'proven' ? { rule: 'unlessContained', next: reason.root } : { rule: 'always' }

  // A replica or an own copy is being dropped. Provers count only for a replica.
  const provers = copy === 'replica' && isProofOf(root, reason) ? reason.provers : []
  return { rule: 'unlessMoved', provers }
}

/** True if the reason says that machines have proven this very root, and not another revision. */
function isProofOf(root: CID, reason: Reason): reason is Extract<Reason, { kind: 'proven' }> {
  return reason.kind === 'proven' && reason.root.equals(root)
}
