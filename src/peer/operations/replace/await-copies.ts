// Waits for the copies of a *successor*: a new pin that is to replace an old one (replacements.ts).
import type { CID } from 'multiformats/cid'
import type { Member } from '../../../core/member.ts'
import type { clusterPins } from '../pins.ts'

/** Waits until the successor has its copies. Returns `away` instead if they depend on a member that is offline. */
export async function awaitCopies(
  pins: ReturnType<typeof clusterPins>,
  successor: CID,
  { neededCopies, offlineCount, signal }: { neededCopies: number; offlineCount: number; signal: AbortSignal },
): Promise<'copied' | 'away'> {
  // First wait for the copies that online members can make. Only then does the status say whether the remaining copies
  // depend on an offline member.
  if (offlineCount > 0) {
    const reachableCopies = Math.max(1, neededCopies - offlineCount)
    const status = await pins?.wait(successor, reachableCopies, { signal })
    if (status?.cause === 'away' && status.held < neededCopies) return 'away'
  }

  await pins?.wait(successor, neededCopies, { signal })
  return 'copied'
}

/** A sentence for the user, or undefined if the copies may be made soon. */
export function whyWaitingIsFutile(members: readonly Member[], neededCopies: number): string | undefined {
  const holders = members.filter(({ capacity }) => capacity > 0)
  const onlineHolders = holders.filter(({ liveness }) => liveness === 'alive')
  if (onlineHolders.length < neededCopies) return 'too few members are online for the copies of the new pin'

  // A suspected member is still asked to coordinate and to hold pins, so a wait could only run out.
  if (holders.some(({ liveness }) => liveness === 'suspect')) return 'a member does not answer'

  return undefined
}
