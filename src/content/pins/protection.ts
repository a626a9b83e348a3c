// The guard that runs before a garbage collection root is released. It finds the copy that the root belongs to, and
// keeps that copy under a lock or in custody if `protectionOf` requires it, so that no caller of a release has to
// remember locks or custody. *Custody* keeps removed content for a retention period, in case the removal was forged.
import type { CID } from 'multiformats/cid'
import { protectionOf } from '../../core/root-protection.ts'
import type { Guard, Reason } from '../../core/roots.ts'
import type { Copy, Custody } from './custody/custody.ts'
import type { Locks } from './locks/locks.ts'
import { isOfPin } from './pin.ts'

export type GuardedCopy = Omit<Copy, 'root'> & { kind: Parameters<typeof protectionOf>[0] }

interface CopyOwner {
  /** Undefined if the root is not one of its copies. */
  copyUnder(name: string | CID): GuardedCopy | undefined
}

export function protectCopies(owners: readonly CopyOwner[], custody: Custody, locks: Locks): Guard {
  async function protect({ kind, ...copy }: GuardedCopy & Copy, reason: Reason): Promise<void> {
    const { locks: hasLocks, custody: custodyRule } = protectionOf(kind, copy.root, reason)
    if (hasLocks && copy.pin.group?.locks) await locks.keep(copy)

    // Only holders take a large pin's groups into custody; the machine that wrote them does not.
    if (kind === 'written' && isOfPin(copy.key)) return

    if (custodyRule?.rule === 'unlessContained') await custody.beforeReplace(copy, custodyRule.next)
    if (custodyRule?.rule === 'unlessMoved') await custody.beforeDrop(copy, custodyRule.provers)
    if (custodyRule?.rule === 'always') await custody.keep(copy)
  }

  return (name, root, reason) => {
    const [copy] = owners.flatMap((owner) => owner.copyUnder(name) ?? [])
    return copy && protect({ ...copy, root }, reason)
  }
}
