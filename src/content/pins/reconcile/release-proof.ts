// The evidence for releasing the last local copy of a pin or group that is still requested: its holders pass an audit
// now. A coordinator's report is not enough, since it may be an hour old.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Inconclusive } from '../../../core/inconclusive.ts'
import { pausesDeletion } from '../../../core/release.ts'
import type { Reason } from '../../../core/roots.ts'
import type { Context } from '../context.ts'
import type { Coordinator } from '../coordinator/coordinator.ts'
import { askCoordinators } from '../coordinator/reports.ts'
import type { PinSets } from '../groups/pin-sets.ts'
import type { CoordinatorReport } from '../messages.ts'
import { decodePin, hasUnreadable, isTrash, offloadersOf, type Pin, pinOf } from '../pin.ts'
import { holdersProve } from '../proof.ts'

type ReleaseProofDeps = Context & { coordinator: Coordinator; pinSets: PinSets }

/**
 * The reason to release a copy: all requests have ended, or there are enough holders and all pass an audit. Undefined
 * if neither applies.
 */
export async function reasonToRelease(
  deps: ReleaseProofDeps,
  pin: Pin,
  report: CoordinatorReport | undefined,
  { signal }: Abortable,
): Promise<Reason | undefined> {
  if (pin.pinRequests.length === 0) return { kind: 'ended' }

  if (pin.set) {
    const provers = await deps.pinSets.provers(pin.set, { signal })
    return provers && { kind: 'grouped', provers }
  }

  if (!report?.enough) return undefined
  const isOfOtherManifest = pin.group && decodePin(report.pin).cid !== pin.cid
  if (isOfOtherManifest) return undefined

  const root = CID.parse(pin.cid)
  const provers = pin.holders.filter((peer) => peer !== deps.membership.self)
  const isProven = await holdersProve(deps, pin, provers, { signal })
  if (!isProven) return undefined

  return { kind: 'proven', root, provers, isExcluded: offloadersOf(pin).has(deps.self) }
}

/** Like `reasonToRelease`, for offloading and leaving. It reads the record; a pin in the trash needs no proof. */
export async function reasonToDrop(
  deps: ReleaseProofDeps,
  key: string,
  options: Abortable,
): Promise<Reason | undefined> {
  if (pausesDeletion(deps.membership)) return undefined

  const reports = await askCoordinators(deps, [key], options)
  const record = await deps.records.get(key, { ...options, ownersOnly: true })
  if (record instanceof Inconclusive) return undefined

  const pin = pinOf(record)
  if (!pin || record.stale || hasUnreadable(record)) return undefined

  if (isTrash(pin)) return { kind: 'ended' }
  return await reasonToRelease(deps, pin, reports.get(key), options)
}
