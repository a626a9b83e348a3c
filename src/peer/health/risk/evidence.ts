// Collects evidence for the risk report from the other members: which of them store each record, and what the
// coordinators know about the copies. decide.ts evaluates it. A coordinator is the member that audits the copies of a
// pin or group of blocks. The `targets` are the machines that are assumed to be lost; `silent` members did not answer.

import type { FreshProofs } from '../../../content/pins/fresh-proofs.ts'
import { type GroupPin, isGroup, isWanted, type Pin, pinOf } from '../../../content/pins/pin.ts'
import type { Pins } from '../../../content/pins/pins.ts'
import type { Pool } from '../../../content/pins/pool.ts'
import type { GroupState } from '../../../content/pins/verdict.ts'
import { isAwaitingCopy } from '../../../content/pins/verdict.ts'
import type { Records } from '../../../content/records/records.ts'
import type { Found, RecordCopy } from '../../../content/records/types.ts'
import { acceptPartial, pagesBelow } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import { exposureOfRecord } from './decide.ts'
import { type Exposure, exposureOfCopies, levels, type Scenario } from './exposure.ts'
import { noPatience, type Patience } from './patience.ts'

export interface Check extends Scenario {
  self: PeerId
  silent: Set<PeerId>
  isMember(peer: PeerId): boolean
  /** Repeats a test until it passes or the time is up. Set if the check waits for copies that are on their way. */
  patience?: Patience | undefined
  proofs: FreshProofs
  signal: AbortSignal
}

export const isOnlyThisMachine = ({ targets, self }: Check): boolean => targets.size === 1 && targets.has(self)

export interface ListedRecord extends Found {
  copies: readonly RecordCopy[]
}

/** List options: one owner's answer is enough (`r`), and the result says which members store each record. */
const withCopies = { r: 'one', withCopies: true } as const

/** Lists the records under `prefix` from all members, and adds members that do not answer to `check.silent`. */
export async function* recordsBelow(records: Records, prefix: string, check: Check): AsyncGenerator<ListedRecord> {
  for await (const listing of pagesBelow(records, prefix, { ...withCopies, signal: check.signal })) {
    const page = acceptPartial(listing)
    for (const peer of page.unreached) check.silent.add(peer)

    for (const found of page.entries) {
      const listed = { ...found, copies: page.copies?.get(found.key) ?? [] }

      // Give the record some time to reach a surviving machine.
      const retryUntil = check.patience
      if (retryUntil && !isCopied(listed, check)) await retryUntil(() => refreshCopies(records, listed, check))
      yield listed
    }
  }
}

function isCopied({ copies }: ListedRecord, check: Check): boolean {
  return exposureOfRecord(copies, check).level === levels.proven
}

/** Lists a record again and updates `listed.copies`. True if the record now survives the assumed loss. */
async function refreshCopies(records: Records, listed: ListedRecord, check: Check): Promise<boolean> {
  const listing = await records.list(listed.key, { ...withCopies, limit: 1, signal: check.signal })
  listed.copies = acceptPartial(listing).copies?.get(listed.key) ?? listed.copies

  return isCopied(listed, check)
}

/** The pin or group that a record describes; undefined if it is in the trash or no longer wanted. */
export function wantedPin(record: Found): Pin | undefined {
  const pin = pinOf(record)
  return pin && isWanted(pin) ? pin : undefined
}

/** The coordinators' reports on groups or whole pins, by key. */
export async function statesOf(
  groups: Pick<Pool['groups'], 'states'>,
  pinsByKey: Iterable<readonly [key: string, pin: Pin | undefined]>,
  { patience: retryUntil = noPatience, self, signal }: Check,
): Promise<GroupState[]> {
  // The keys that still need a report. `groups.states` takes the known record of a group, and none for a whole pin.
  const toAsk = new Map<string, GroupPin | undefined>()
  for (const [key, pin] of pinsByKey) toAsk.set(key, isGroup(pin) ? pin : undefined)

  const states = new Map<string, GroupState>()

  // Ask again, for a limited time, about the groups whose copy is still on its way. Empty groups need no copy.
  await retryUntil(async () => {
    for (const state of await groups.states(toAsk, { signal })) {
      states.set(state.key, state)
      const isEmpty = state.pin?.group?.blocks === 0
      if (isEmpty || !isAwaitingCopy(state, self)) toAsk.delete(state.key)
    }
    return toAsk.size === 0
  })

  return [...states.values()]
}

/** Machines that may have a copy although the content's record does not say so. */
interface UnrecordedCopies {
  /** Machines that added the content and may have kept it. Their copies are not audited. */
  keepers?: readonly PeerId[]
  /** Other machines that may have some of its blocks. */
  involved?: readonly PeerId[]
}

/**
 * Has a surviving holder prove each part that a lost machine may have, and corrects the reports: a holder that fails or
 * does not answer no longer has a proven copy. No report may reach `exposureOfState` without passing through here.
 */
export async function withFreshProofs<State extends GroupState>(
  pins: Pick<Pins, 'prove'>,
  states: readonly State[],
  check: Check,
  unrecordedOf: (state: State) => UnrecordedCopies = () => ({}),
): Promise<State[]> {
  const requests = states.flatMap((state) => {
    const holders = survivorsOf(state, check)
    if (!state.pin || holders.length === 0) return []

    // Nothing is at stake if the verdict would be good even without any surviving copy.
    const unproven = withHolders(state, (holder) => ({ ...holder, state: 'failing' }))
    const isAtStake = exposureOfState(unproven, check, unrecordedOf(state)).level !== levels.proven
    return isAtStake ? [{ pin: state.pin, holders }] : []
  })

  const { proofs } = check
  await pins.prove(requests, check)
  for (const peer of proofs.silent) check.silent.add(peer)

  return states.map((state) =>
    withHolders(state, (holder) => {
      const verdict = state.pin && proofs.verdictOn(state.pin, holder.peer)
      const hasFailed = holder.state === 'held' && (verdict === 'failed' || verdict === 'unchecked')
      return hasFailed ? { ...holder, state: 'failing' } : holder
    }),
  )
}

type Holder = NonNullable<GroupState['report']>['holders'][number]

function withHolders<State extends GroupState>(state: State, change: (holder: Holder) => Holder): State {
  const { report } = state
  return report ? { ...state, report: { ...report, holders: report.holders.map(change) } } : state
}

/** Whether a group or pin survives the assumed loss. */
export function exposureOfState(
  { pin, report, isBehind = false }: GroupState,
  check: Check,
  { keepers = [], involved = [] }: UnrecordedCopies = {},
): Exposure {
  if (pin?.group?.blocks === 0) return { level: levels.proven, obstacles: [] }

  const evidence = {
    holders: report?.holders.filter(({ peer }) => check.isMember(peer)),
    isBehind,
    keepers: keepers.filter(check.isMember),
    // Content without a surviving copy is at risk if a lost machine may have any of it, so name all that might.
    involved: [...involved, ...machinesNamedIn(pin)],
  }
  return exposureOfCopies(evidence, check)
}

/** The machines that a record names as its holders or writers, or in the placement of its group. */
function machinesNamedIn(pin: Pin | undefined): PeerId[] {
  if (!pin) return []
  const { group, label, holders = [], pinRequests = [] } = pin

  const writers = pinRequests.filter(({ offload }) => !offload).map(({ by }) => by)
  // The label of a group names the machine that wrote it.
  if (group && label) writers.push(label.by)

  const { preferred = [], excluded = [] } = group?.placement ?? {}
  return [...holders, ...writers, ...preferred, ...excluded]
}

/** The members that would survive the assumed loss, answer now, and have a proven copy of a group. */
export function survivorsOf({ report }: GroupState, { targets, silent, isMember }: Check): PeerId[] {
  const proven = report?.holders.filter(({ state }) => state === 'held') ?? []
  return proven.map(({ peer }) => peer).filter((peer) => isMember(peer) && !targets.has(peer) && !silent.has(peer))
}
