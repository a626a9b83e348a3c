// Recognizes, in the report of a pin's coordinator, two cases in which a leaving machine need not wait for the pin to
// have enough copies elsewhere.
import type { Abortable } from '../../../base/abort.ts'
import type { Context } from '../context.ts'
import type { Holder } from '../holder/holder.ts'
import type { CoordinatorReport } from '../messages.ts'
import { cidOfKey, decodePinOf, isTrash } from '../pin.ts'
import { allProve } from '../proof.ts'

/** True if the report shows the pin in the trash. False if the report is missing or cannot be decoded. */
export function reportsTrash(key: string, report: CoordinatorReport | undefined): boolean {
  try {
    return report !== undefined && isTrash(decodePinOf(key, report.pin))
  } catch {
    return false
  }
}

/**
 * True if no machine can complete the pin, and the holders that keep trying have every block that is here. A leaving
 * machine would otherwise wait forever.
 */
export async function isStuckEverywhere(
  deps: Context & { holder: Holder },
  key: string,
  report: CoordinatorReport | undefined,
  { signal }: Abortable,
): Promise<boolean> {
  const { membership, presence, holdings } = deps
  const replica = holdings.get(key)
  if (!report) return false

  const mayCompleteHere = replica && !deps.holder.isFailing(replica)
  if (mayCompleteHere) return false

  // Keep waiting while any member is offline and has not been forgotten: it may have the missing blocks.
  const isAnyOffline = membership.members().some((member) => member.state !== 'left' && !presence.isHere(member))
  if (isAnyOffline) return false

  const others = report.holders.filter(({ peer }) => peer !== membership.self)
  const areAllStuck = others.every(({ state }) => state === 'failing' || state === 'full')
  if (!areAllStuck) return false

  const staying = others.filter(({ peer }) => membership.member(peer)?.state === 'joined')
  const trying = staying.filter(({ state }) => state === 'failing').map(({ peer }) => peer)
  return await allProve(deps, replica?.cid ?? cidOfKey(key), trying, { whole: true, signal })
}
