// Collects evidence for the risk report from the other members: which of them store each record, and what the
// coordinators know about the copies. decide.ts evaluates it.

import type { Abortable } from '../../../base/abort.ts'
import { isGroup, isWanted, type Pin, pinOf } from '../../../content/pins/pin.ts'
import type { Pool } from '../../../content/pins/pool.ts'
import type { GroupState } from '../../../content/pins/verdict.ts'
import type { Records } from '../../../content/records/records.ts'
import type { Found, RecordCopy } from '../../../content/records/types.ts'
import { acceptPartial, pagesBelow } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import { type Exposure, exposureOfCopies, levels, type Scenario } from './exposure.ts'

export interface Check extends Scenario {
  self: PeerId
  silent: Set<PeerId>
  isMember(peer: PeerId): boolean
  signal: AbortSignal
}

export const isOnlyThisMachine = ({ targets, self }: Check): boolean => targets.size === 1 && targets.has(self)

export interface ListedRecord extends Found {
  copies: readonly RecordCopy[]
}

/** Lists the records under `prefix` from all members, and adds members that do not answer to `check.silent`. */
export async function* recordsBelow(records: Records, prefix: string, check: Check): AsyncGenerator<ListedRecord> {
  for await (const read of pagesBelow(records, prefix, { r: 'one', withCopies: true, signal: check.signal })) {
    const page = acceptPartial(read)
    for (const peer of page.unreached) check.silent.add(peer)
    for (const found of page.entries) yield { ...found, copies: page.copies?.get(found.key) ?? [] }
  }
}

/** The pin or group that a record describes; undefined if it is in the trash or no longer wanted. */
export function wantedPin(record: Found): Pin | undefined {
  const pin = pinOf(record)
  return pin && isWanted(pin) ? pin : undefined
}

/** The coordinators' reports on groups or whole pins, by key. */
export function statesOf(
  groups: Pool['groups'],
  known: Iterable<readonly [key: string, pin: Pin | undefined]>,
  options: Abortable,
): Promise<GroupState[]> {
  return groups.states(new Map(Array.from(known, ([key, pin]) => [key, isGroup(pin) ? pin : undefined])), options)
}

/**
 * Whether a group or pin survives the assumed loss. `keepers`: see `CopyEvidence`. `involved`: machines that may have
 * blocks although the record does not say so.
 */
export function exposureOfState(
  { pin, report, isBehind = false }: GroupState,
  check: Check,
  { keepers = [], involved = [] }: { keepers?: readonly PeerId[]; involved?: readonly PeerId[] } = {},
): Exposure {
  const { group, label, holders = [], pinRequests = [] }: Partial<Pin> = pin ?? {}
  if (group?.blocks === 0) return { level: levels.proven, obstacles: [] }
  const { preferred = [], excluded = [] } = group?.placement ?? {}
  const writers = [
    ...pinRequests.flatMap(({ by, offload }) => (offload ? [] : [by])),
    ...(group && label ? [label.by] : []),
  ]
  const evidence = {
    holders: report?.holders.filter(({ peer }) => check.isMember(peer)),
    isBehind,
    keepers: keepers.filter(check.isMember),
    involved: [...involved, ...holders, ...writers, ...preferred, ...excluded],
  }
  return exposureOfCopies(evidence, check)
}

/** The members that would survive the assumed loss, answer now, and have a proven copy of a group. */
export function survivorsOf({ report }: GroupState, { targets, silent, isMember }: Check): PeerId[] {
  const proven = report?.holders.filter(({ state }) => state === 'held') ?? []
  return proven.map(({ peer }) => peer).filter((peer) => isMember(peer) && !targets.has(peer) && !silent.has(peer))
}
