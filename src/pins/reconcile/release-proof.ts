// The evidence for releasing the last local copy of a pin or group that is still requested: its holders pass an audit now.
// A coordinator's report is not enough, since it may be an hour old.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Membership } from '../../core/ports.ts'
import { askDrivers, type ReportDeps } from '../driver-report.ts'
import type { GroupSet } from '../groups/record.ts'
import type { DriverReport } from '../messages.ts'
import { decodePin, isTrash, type Pin, pinOf } from '../pin.ts'
import type { PinRecords } from '../ports.ts'
import { allProve, type ProofDeps, pickOf } from '../proof.ts'

export interface ReleaseProofDeps extends ReportDeps, ProofDeps {
  membership: Membership
  records: PinRecords
  pinSets: { isProven(set: GroupSet, options: Abortable): Promise<boolean> }
}

/** True if all requests have ended, or if the holders are enough and all pass an audit. */
export async function isProvenElsewhere(
  deps: ReleaseProofDeps,
  pin: Pin,
  report: DriverReport | undefined,
  { signal }: Abortable,
): Promise<boolean> {
  if (pin.wishes.length === 0) return true
  if (pin.set) return await deps.pinSets.isProven(pin.set, { signal })
  if (!report?.enough || (pin.group && decodePin(report.pin).cid !== pin.cid)) return false
  const others = pin.holders.filter((peer) => peer !== deps.membership.self)
  return await allProve(deps, CID.parse(pin.cid), others, { pick: pickOf(pin, deps.random), signal })
}

/** For a user who offloads a pin, or a machine that leaves. Reads the record; a pin in the trash needs no proof. */
export async function isSafeToDrop(deps: ReleaseProofDeps, key: string, { signal }: Abortable): Promise<boolean> {
  const report = (await askDrivers(deps, [key], { signal })).get(key)
  const record = await deps.records.get(key, { ownersOnly: true, signal })
  const pin = pinOf(record)
  if (!pin || record.stale) return false
  return isTrash(pin) || (await isProvenElsewhere(deps, pin, report, { signal }))
}
