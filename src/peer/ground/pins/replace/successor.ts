// What must be known before a pin ends in favor of a newer one, its *successor*: whether that has its copies, whether
// it contains the old root, and whether a name still needs the old pin. `replaces` and pinned names share this.
import type { CID } from 'multiformats/cid'
import type { PinInfo } from '../../../../api/pins.ts'
import { type Abortable, withDeadline } from '../../../../base/abort.ts'
import { codeOf } from '../../../../base/errors.ts'
import { missingBlock } from '../../../../base/failures.ts'
import { isNearRoot } from '../../../../content/files/read/dag.ts'
import type { Pins } from '../../../../content/pins/pins.ts'
import type { Member } from '../../../../core/member.ts'
import { may } from '../../../../core/rights.ts'
import { nameAt } from '../../../node/named-content.ts'
import type { Online, OnlineDeps } from '../../../node/online.ts'
import { operationTimes } from '../../limits.ts'
import { clusterPins, holdersPossible, type PinningDeps } from '../pinning-deps.ts'
import { pinsetOf } from '../pinset.ts'
import { copiesNeeded, decideReplacement, type ReplacementFacts } from './decide.ts'
import type { Obstacle } from './retries.ts'

export interface SuccessorDeps extends Pick<OnlineDeps, 'store' | 'readable' | 'clock' | 'log'> {
  needOnline: () => Online
  pinning: () => PinningDeps
}

interface Caller {
  /** The successor was pinned with `offload`. */
  isOffloaded: boolean
  isByKey: boolean
}

/** Waits a few seconds for the successor's copies, if enough members are online. Throws if they take longer. */
export async function waitBriefly(
  deps: SuccessorDeps,
  successor: CID,
  { copies, signal, ...caller }: Caller & Abortable & { copies: number },
): Promise<Obstacle | undefined> {
  // A peer that is not a member of a cluster has no copies to wait for.
  const pins = clusterPins(deps.pinning())
  if (!pins) return undefined

  const members = deps.needOnline().components.members.members()
  const neededCopies = copiesNeeded(copies, possibleCopies(deps, caller))
  const obstacle = whyWaitingIsFutile(members, neededCopies)
  if (obstacle) return obstacle

  const offlineCount = members.filter(({ liveness, state }) => liveness === 'dead' && state === 'joined').length
  const wait = (signal: AbortSignal) => awaitCopies(pins, successor, { neededCopies, offlineCount, signal })
  const outcome = await withDeadline(deps.clock, operationTimes.replaceWaitMs, 'copying the new pin', wait, { signal })

  return outcome === 'away' ? 'the new pin waits for a member that is offline' : undefined
}

/** Waits until the successor has its copies. Returns `away` instead if they depend on a member that is offline. */
async function awaitCopies(
  pins: Pins,
  successor: CID,
  { neededCopies, offlineCount, signal }: { neededCopies: number; offlineCount: number; signal: AbortSignal },
): Promise<'copied' | 'away'> {
  // First wait for the copies that online members can make. Only then does the status say whether the remaining copies
  // depend on an offline member.
  if (offlineCount > 0) {
    const reachableCopies = Math.max(1, neededCopies - offlineCount)
    const status = await pins.wait(successor, reachableCopies, { signal })
    if (status.cause === 'away' && status.held < neededCopies) return 'away'
  }

  await pins.wait(successor, neededCopies, { signal })
  return 'copied'
}

/** Undefined if the copies may be made soon. */
function whyWaitingIsFutile(members: readonly Member[], neededCopies: number): Obstacle | undefined {
  const holders = members.filter(({ capacity }) => capacity > 0)
  const onlineHolders = holders.filter(({ liveness }) => liveness === 'alive')
  if (onlineHolders.length < neededCopies) return 'too few members are online for the copies of the new pin'

  // A suspected member is still asked to coordinate and to hold pins, so a wait could only run out.
  if (holders.some(({ liveness }) => liveness === 'suspect')) return 'a member does not answer'

  return undefined
}

/** Whether the old pin has to wait for the successor's copies, goes to the trash, or ends at once. */
export function decide(
  deps: SuccessorDeps,
  facts: Caller & Pick<ReplacementFacts, 'isContained' | 'skipsTrash'> & { old: PinInfo; successor: PinInfo },
): ReturnType<typeof decideReplacement> {
  const { members, ledger } = deps.needOnline().components
  const maySkipTrash = !facts.isByKey && may(ledger, members.self, 'skipTrash')

  return decideReplacement({ ...facts, possibleCopies: possibleCopies(deps, facts), maySkipTrash })
}

export function lackOfCopies({ held, copies }: PinInfo): Obstacle {
  return `the new pin has ${held} of ${copies} copies`
}

function possibleCopies(deps: SuccessorDeps, { isOffloaded }: Caller): number {
  const pinning = deps.pinning()
  return holdersPossible(pinning, isOffloaded ? pinning.components?.members.self : undefined)
}

/** False also if it cannot be told cheaply: the old root is deep inside, or the successor's blocks are elsewhere. */
export async function isKnownToContain(
  { readable }: SuccessorDeps,
  { successor, old, signal }: Abortable & { successor: CID; old: CID },
): Promise<boolean> {
  return (await isNearRoot(readable, successor, old, { signal }).catch(missingBlock)) ?? false
}

/** Undefined if the content is not pinned. */
export async function statusIfPinned(deps: SuccessorDeps, cid: CID, options: Abortable): Promise<PinInfo | undefined> {
  try {
    return await pinsetOf(deps.pinning()).status(cid, options)
  } catch (error) {
    if (codeOf(error) === 'NOT_PINNED') return undefined
    throw error
  }
}

/** An obstacle if a name of any kind points to the content, other than the one named `except`. */
export async function nameInTheWay(
  deps: SuccessorDeps,
  cid: CID,
  options: Abortable & { except?: string },
): Promise<Obstacle | undefined> {
  const name = await nameAt(deps.needOnline().components, cid, options)
  return name === undefined ? undefined : `the name '${name}' points to it`
}
