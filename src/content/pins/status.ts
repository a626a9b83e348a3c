// Builds a pin's public status from its record and its coordinator's report. Pure. Without a report, the recorded
// holders are shown as `asked`, and none counts as a copy.
import type { PinInfo } from '../../api/pins.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { timeOf } from '../../core/units.ts'
import type { CoordinatorReport, ReportedHolder } from './messages.ts'
import { isOfAnyName } from './name-tags.ts'
import { cidsOf, copiesOf, endOf, isFolderState, isWanted, type Pin } from './pin.ts'
import { activeIds } from './removal-rules.ts'
import { zonesIn } from './safety/tolerance.ts'
import { holdersOf, isMoving, isUncounted, toleratedBy } from './verdict.ts'

/** `report` is undefined if no coordinator has answered. */
export function infoOf(
  { membership }: { membership: Pick<Membership, 'member'> },
  pin: Pin,
  report: CoordinatorReport | undefined,
): PinInfo {
  const copies = copiesOf(pin)
  const zoneOf = zonesIn(membership)

  const asked = (peer: PeerId): ReportedHolder => ({ peer, state: 'asked', doneBytes: 0, why: undefined })
  const reported = report?.holders ?? pin.holders.map(asked)
  // `places` lists every member that has a copy or is meant to get one. `holders` lists those with a complete copy.
  const places = reported.map(({ peer, state, doneBytes: bytes, why }) => {
    return { peerId: peer, zone: zoneOf(peer), state, bytes, ...(why !== undefined && { why }) }
  })
  const holders = holdersOf({ report })

  const fetching = places.filter(({ state }) => state === 'fetching')
  const fetchedBytes = fetching.reduce((sum, { bytes }) => sum + bytes, 0)
  const lackingBytes = Math.max(0, copies - holders.length) * pin.sizeBytes

  const unfinishedState = !report || isMoving({ report }) ? 'copying' : 'waiting'
  const why = report ? report.why : 'the machine that keeps track of the copies does not answer'
  // The losses of machines that the pin would survive. `toleratedBy` takes a list of parts, and this pin is one part.
  const tolerance = toleratedBy([{ report }], zoneOf)

  return {
    ...cidsOf(pin),
    ...(isWanted(pin) && activeIds(pin).every(isOfAnyName) && { forNames: true }),
    copies,
    held: holders.length,
    ...(holders.length < copies && isUncounted(pin.holders, report) && { uncounted: true }),
    holders,
    ...tolerance,
    ...openCountOf(pin),
    state: holders.length >= copies ? 'held' : unfinishedState,
    ...(why !== undefined && { why }),
    ...(report?.cause && { cause: report.cause }),
    size: pin.sizeBytes,
    places,
    bytesToGo: Math.max(0, lackingBytes - fetchedBytes),
    bytesPerSecond: report?.bytesPerSecond ?? 0,
    ...expiryAndLabelOf(pin),
  }
}

/** For the pin of a folder: how many machines have the folder open without being holders. */
function openCountOf(pin: Pin): Pick<PinInfo, 'open'> {
  if (!pin.series || !isFolderState(pin)) return {}
  return { open: pin.series.others.length }
}

function expiryAndLabelOf(pin: Pin): Pick<PinInfo, 'expires' | 'label' | 'by' | 'since'> {
  const endMs = endOf(pin)
  const expiry = endMs === undefined ? {} : { expires: timeOf(endMs) }
  if (!pin.label) return expiry

  const { name, by, atMs } = pin.label
  return { ...expiry, ...(name !== undefined && { label: name }), by, since: timeOf(atMs) }
}

/** The parts of a request that have no effect, because the most copies and the latest expiry of all requests apply. */
export function overruledBy(
  pin: Pin,
  { copies, endsMs }: { copies: number | undefined; endsMs: number | undefined },
): Pick<PinInfo, 'overruled'> {
  const overruled: NonNullable<PinInfo['overruled']> = []
  const lastEndMs = endOf(pin) ?? Number.POSITIVE_INFINITY
  if (copies !== undefined && copies < copiesOf(pin)) overruled.push('copies')
  if (endsMs !== undefined && endsMs < lastEndMs) overruled.push('expiry')

  return overruled.length > 0 ? { overruled } : {}
}
