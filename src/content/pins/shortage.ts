// Finds the cluster's *waiting* pins and folders: those that have too few copies and cannot get more now. Each
// coordinator counts its own, and the member that asks adds them up. A `Reason` has its cause and copies as data; its
// sentence, `why`, is only for people.
//
// A folder or large pin is replicated as several *groups* of blocks. Together they are a *set*, which counts as one
// pin. `pin.group` marks the record of one group, and `pin.set` marks a pin that was split into groups.

import type { PinInfo } from '../../api/pins.ts'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import { votersOf } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Context } from './context.ts'
import type { Coordinator } from './coordinator/coordinator.ts'
import { askCoordinators, type ReportDeps, reportOn } from './coordinator/reports.ts'
import type { TrackedPin } from './coordinator/tracked-pin.ts'
import type { Holder } from './holder/holder.ts'
import { pinLimits, pinTimes } from './limits.ts'
import type { Answer, Backlog, Reason } from './messages.ts'
import { copiesOf, decodePinOf, isFolderState, isOfPin, isWanted, pinSetPrefix, setOfKey } from './pin.ts'
import type { OnOneSite, Shortage } from './ports.ts'
import { causeOf, hasPossibleCopies, joinOnOneSite, untrackedText } from './verdict.ts'

type ShortageDeps = Context & { coordinator: Coordinator; list: () => AsyncIterable<PinInfo> }

type LocalDeps = Pick<ReportDeps, 'coordinator' | 'presence'>

/** Why the pins and groups that this peer coordinates lack copies, worst first. `except` lists sets to leave out. */
export function waitingHere(
  deps: LocalDeps & { pinSets: { untracked: ReadonlySet<string> } },
  except: readonly string[] = [],
): { pins: number; reasons: Reason[]; isCopying: boolean } {
  // Begin with the split pins that have a group on which no coordinator has reported.
  const found: Reason[] = []
  for (const key of deps.pinSets.untracked) {
    const set = deps.coordinator.get(key)?.pin.set
    if (set) found.push({ why: untrackedText, cause: 'failing', copies: 0, down: [key], pins: 0, sets: [set.id] })
  }

  const sample = new ShortPinSample()
  let isCopying = false

  for (const [tracked, count] of deps.coordinator.counted()) {
    const { key, pin } = tracked
    if (!needsCopies(pin) || !deps.coordinator.isShort(tracked)) continue
    if (pin.group && except.includes(setOfKey(key))) continue

    const onlineCopies = countOnlineCopies(deps, tracked)
    const hasAllPossible = hasPossibleCopies(onlineCopies, copiesOf(pin), deps.coordinator.possibleFor(pin))
    // A count above 1 stands for many similar pins that are not in memory. Those are never left out.
    if (count === 1 && !sample.admit({ hasAllPossible })) continue

    const reason = reasonFor(deps, tracked, count)
    if (reason) found.push(reason)
    else if (!hasAllPossible) isCopying = true
  }

  return { pins: found.reduce((sum, { pins }) => sum + pins, 0), reasons: combine(found), isCopying }
}

function needsCopies(pin: TrackedPin['pin']): boolean {
  const isEmptyGroup = pin.group?.blocks === 0
  return isWanted(pin) && !isEmptyGroup
}

/**
 * Limits how many pins are examined. In a cluster with fewer members than `copies`, every pin has too few copies. Pins
 * that have all possible copies therefore have a separate limit, so that they do not crowd out the endangered ones.
 */
class ShortPinSample {
  readonly #counts = { withAllPossible: 0, endangered: 0 }

  admit({ hasAllPossible }: { hasAllPossible: boolean }): boolean {
    const kind = hasAllPossible ? 'withAllPossible' : 'endangered'
    if (this.#counts[kind] >= pinLimits.sampledForReasons) return false

    this.#counts[kind]++
    return true
  }
}

/** Why a pin or group gets no more copies. Undefined if its report names no obstacle. */
function reasonFor(deps: LocalDeps, { key, pin }: TrackedPin, count: number): Reason | undefined {
  const { why, cause, copiesWithAway: copies, holders = [] } = reportOn(deps, key) ?? {}
  if (why === undefined) return undefined

  // Content is *down* if no online member has a complete copy.
  const hasOnlineCopy = holders.some(({ state }) => state === 'held')
  const down = hasOnlineCopy ? [] : [key]

  if (pin.group) return { why, cause, copies, down, pins: 0, sets: [setOfKey(key)] }
  return { why, cause, copies, down, pins: count, sets: [] }
}

function countOnlineCopies({ coordinator, presence }: LocalDeps, tracked: TrackedPin): number {
  return tracked.pin.holders.filter((peer) => coordinator.confirms(tracked, peer) && presence.seesPeer(peer)).length
}

/** This member's unfinished work, whether or not it is blocked. Undefined if there is none. */
export function backlogHere(deps: Context & { coordinator: Coordinator; holder: Holder }): Backlog | undefined {
  const { coordinator, holdings, holder, records } = deps

  let shortPins = 0
  const sets = new Set<string>()
  for (const [tracked, count] of coordinator.counted()) {
    const { key, pin } = tracked
    // A pin that was split is counted through its groups.
    if (!needsCopies(pin) || pin.set) continue

    const copyCount = countOnlineCopies(deps, tracked)
    if (copyCount >= copiesOf(pin) || hasPossibleCopies(copyCount, copiesOf(pin), coordinator.possibleFor(pin)))
      continue

    if (pin.group) sets.add(setOfKey(key))
    else shortPins += count
  }

  let bytesToReceive = 0
  for (const replica of holdings.open()) {
    const isComing = !replica.wasHeld && isWanted(replica.pin) && !holder.stateOf(replica).isFull
    if (isComing) bytesToReceive += replica.sizeBytes
  }

  const membersToCompare = records.membersToCompare?.() ?? 0
  if (shortPins + sets.size + bytesToReceive + membersToCompare === 0) return undefined

  return { shortPins, shortSets: [...sets].slice(0, pinLimits.perMessage), bytesToReceive, membersToCompare }
}

/** Asks every online member for its `waitingHere`, and adds up the answers. */
export async function waitingAnywhere(
  deps: ShortageDeps,
  { except = [], hasSites = false, signal }: Abortable & { except?: readonly string[]; hasSites?: boolean },
): Promise<Shortage> {
  const tally = await askOnlineMembers(deps, { except, hasSites, signal })

  const combined = await withCauses(deps, combine(tally.reasons), signal)
  const { reasons, sets } = countSetsOnce(combined)
  const downKeys = combined.flatMap(({ down = [] }) => down)
  const down = await namesOf(deps, downKeys, signal)

  const isPartial = mayMissRecords(deps)
  const folders = [...sets].filter((set) => !set.startsWith(pinSetPrefix)).length
  return {
    pins: tally.pinCount + sets.size,
    ...(folders > 0 && { folders }),
    reasons,
    unreached: tally.unreached,
    ...tally.progress,
    ...(isPartial && { isPartial }),
    ...(down && { down }),
    ...(hasSites && { sites: tally.sites() }),
  }
}

async function askOnlineMembers(
  { membership, presence, peers, upgrades, clock, log }: ShortageDeps,
  { except, hasSites, signal }: Abortable & { except: readonly string[]; hasSites: boolean },
): Promise<AnswerTally> {
  const members = membership.members().filter(({ state }) => state !== 'left')
  const away = members.filter((member) => !presence.isHere(member)).map(({ peer }) => peer)
  const online = members.filter((member) => presence.isHere(member)).map(({ peer }) => peer)

  const tally = new AnswerTally()
  const ask = async (peer: PeerId): Promise<void> => {
    const question = (signal: AbortSignal) =>
      peers.ask(peer, { kind: 'waiting', except, away, hasSites }, 'waiting', { signal })
    try {
      const answer = await withDeadline(clock, pinTimes.waitingAskedMs, 'asking for its pins', question, { signal })
      tally.addAnswer(peer, answer)
    } catch (error) {
      signal?.throwIfAborted()
      log.debug(`${peer} did not report which of its pins lack copies: ${sentenceOf(error)}`)
      tally.addUnreached(peer, { isOutdated: upgrades.isOutdated(peer) })
    }
  }

  await Promise.all(online.map(ask))
  return tally
}

/** The sum of the members' answers to a `waiting` request. */
class AnswerTally {
  pinCount = 0
  readonly reasons: Reason[] = []
  readonly unreached: PeerId[] = []
  readonly progress: Pick<Shortage, 'isCopying' | 'doubt' | 'backlogs'> = {}
  readonly #onOneSite: OnOneSite[] = []
  readonly #withoutSiteReport: PeerId[] = []

  addAnswer(peer: PeerId, answer: Extract<Answer, { kind: 'waiting' }>): void {
    this.pinCount += answer.pins
    this.reasons.push(...answer.reasons)

    if (answer.onOneSite) this.#onOneSite.push(...answer.onOneSite)
    else this.#withoutSiteReport.push(peer)

    const { progress } = this
    if (answer.isCopying) progress.isCopying = true
    if (answer.backlog) {
      progress.backlogs ??= []
      progress.backlogs.push({ ...answer.backlog, peer })
    }
    if (answer.doubt) progress.doubt = answer.doubt
  }

  addUnreached(peer: PeerId, { isOutdated }: { isOutdated: boolean }): void {
    this.unreached.push(peer)
    // The first version of potluck refuses the request, which is no reason for doubt.
    if (!isOutdated) this.progress.doubt ??= 'silence'
  }

  sites(): NonNullable<Shortage['sites']> {
    return { onOne: joinOnOneSite(this.#onOneSite), silent: [...this.#withoutSiteReport, ...this.unreached] }
  }
}

/**
 * Counts each set as one pin, under the first reason that names it. Drops the reasons that have nothing left to count.
 */
function countSetsOnce(worstFirst: readonly Reason[]): { reasons: Shortage['reasons']; sets: Set<string> } {
  const counted = new Set<string>()
  const reasons: Shortage['reasons'] = []

  for (const { why, cause, copies, pins, sets = [] } of worstFirst) {
    const countBefore = counted.size
    for (const set of sets) counted.add(set)

    const newSetCount = counted.size - countBefore
    const total = pins + newSetCount
    if (total > 0) reasons.push({ why, cause, copies, pins: total })
  }

  return { reasons, sets: counted }
}

/** True if all owners of some record may be offline. */
function mayMissRecords({ membership, presence, coordinator }: ShortageDeps): boolean {
  const owners = membership.view().members.filter(({ capacity }) => capacity > 0)
  const away = owners.filter(({ peer }) => !presence.seesPeer(peer)).length

  // Every record has an owner among the voters, so a record can lack an online owner only if a voter is offline.
  const isVoterAway = votersOf(owners).some(({ peer }) => !presence.seesPeer(peer))
  return isVoterAway && away >= Math.min(coordinator.copies, owners.length)
}

/**
 * Adds up equal reasons. Those with the fewest copies come first, so that truncating the list never hides the worst.
 */
function combine(reasons: readonly Reason[]): Reason[] {
  const byText = Map.groupBy(reasons, ({ why }) => why)
  const combined = Array.from(byText, ([why, same]) => sumOf(why, same))

  const weight = ({ pins, sets = [] }: Reason): number => pins + sets.length
  // Two or more copies, and an unknown number, all rank alike.
  const copiesUpToTwo = ({ copies = 2 }: Reason): number => Math.min(copies, 2)
  // For the same number of copies, lack of room or a failure comes before the milder causes.
  const mildness = ({ cause }: Reason): number => (cause === 'members' || cause === 'away' ? 1 : 0)
  combined.sort((a, b) => copiesUpToTwo(a) - copiesUpToTwo(b) || mildness(a) - mildness(b) || weight(b) - weight(a))

  return combined.slice(0, pinLimits.reasonsListed)
}

function sumOf(why: string, same: readonly Reason[]): Reason {
  const copies = same.flatMap(({ copies }) => copies ?? [])
  const sets = new Set(same.flatMap(({ sets }) => sets ?? []))
  const down = new Set(same.flatMap(({ down }) => down ?? []))

  return {
    why,
    pins: same.reduce((sum, { pins }) => sum + pins, 0),
    cause: same.find(({ cause }) => cause)?.cause,
    copies: copies.length > 0 ? Math.min(...copies) : undefined,
    sets: [...sets].slice(0, pinLimits.perMessage),
    down: [...down].slice(0, pinLimits.namedDown),
  }
}

/** Fills in `cause` and `copies`, which older versions do not send, from the status of a pin with the same reason. */
async function withCauses(
  { list, coordinator }: ShortageDeps,
  reasons: Reason[],
  signal: AbortSignal | undefined,
): Promise<Reason[]> {
  const indexByReason = new Map<string, number>()
  for (const [at, { why, cause }] of reasons.entries()) {
    if (!cause) indexByReason.set(why, at)
  }
  if (indexByReason.size === 0) return reasons

  try {
    for await (const pin of list()) {
      const at = indexByReason.get(pin.why ?? '')
      if (at === undefined) continue

      indexByReason.delete(pin.why!)
      reasons[at] = { ...reasons[at]!, ...causeOf(pin, coordinator.largestRoom) }
      if (indexByReason.size === 0) break
    }
  } catch {
    signal?.throwIfAborted()
  }
  return reasons
}

/** Names the pins and folders to which these keys of pins and groups belong. */
async function namesOf(deps: ReportDeps, keys: string[], signal: AbortSignal | undefined): Promise<Shortage['down']> {
  if (keys.length === 0) return undefined

  const pins = new Set<string>()
  const folders = new Set<string>()

  for (const [key, report] of await askCoordinators(deps, keys, { signal })) {
    const { cid, group, series, label } = decodePinOf(key, report.pin)
    const isOfFolder = isFolderState({ series }) || (group && !isOfPin(key))
    // The `subject` of a pin's group is the root of that pin.
    const pinRoot = group ? group.subject : cid

    if (isOfFolder) folders.add(label?.name ?? cid)
    else if (pinRoot) pins.add(pinRoot)
  }

  return { pins: [...pins].slice(0, pinLimits.namedDown), folders: [...folders] }
}
