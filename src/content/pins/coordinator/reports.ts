// The reports that coordinators give about their pins, and how other members ask for them. Many keys go into one
// message. A pin's coordinator is the first online owner of its record. If an owner does not coordinate a key, or does
// not answer, the next owner is asked.

import * as contentAdvice from '../../../advice/content.ts'
import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { formatSize, formatTime } from '../../../core/units.ts'
import type { Context } from '../context.ts'
import { pinLimits } from '../limits.ts'
import type { Cause, CoordinatorReport, KeyedProgress, ReportedHolder } from '../messages.ts'
import { copiesOf, encodePin, type Pin } from '../pin.ts'
import type { Presence } from '../presence.ts'
import { keptText } from '../verdict.ts'
import type { Coordinator } from './coordinator.ts'
import type { Plan } from './plan.ts'
import type { TrackedPin } from './tracked-pin.ts'

export type ReportDeps = Pick<Context, 'presence' | 'peers' | 'log'> & { coordinator: Coordinator }

/** Gets the coordinator's report for each key. A key that no owner reports on is left out. */
export async function askCoordinators(
  deps: ReportDeps,
  keys: Iterable<string>,
  { signal }: Abortable = {},
): Promise<Map<string, CoordinatorReport>> {
  let unreportedKeys = [...keys]
  const inquiry = new Inquiry(deps, unreportedKeys, signal)

  while (unreportedKeys.length > 0) {
    const keysByOwner = inquiry.assignToNextOwners(unreportedKeys)
    await Promise.all(Array.from(keysByOwner, ([owner, ownerKeys]) => inquiry.ask(owner, ownerKeys)))
    if (keysByOwner.size === 0) break

    const countBefore = unreportedKeys.length
    unreportedKeys = unreportedKeys.filter((key) => !inquiry.reports.has(key))

    // A key may still have an owner to ask if the owners have changed meanwhile. Do not follow such changes forever.
    const hasProgressed = unreportedKeys.length < countBefore
    if (!hasProgressed && inquiry.isExhausted) break
  }

  return inquiry.reports
}

/** The state of one `askCoordinators`: which owners were asked about each key, and what they have reported. */
class Inquiry {
  readonly reports = new Map<string, CoordinatorReport>()
  readonly #deps: ReportDeps
  readonly #signal: AbortSignal | undefined
  readonly #askedOwners: Map<string, Set<PeerId>>

  constructor(deps: ReportDeps, keys: readonly string[], signal: AbortSignal | undefined) {
    this.#deps = deps
    this.#signal = signal
    this.#askedOwners = new Map(keys.map((key) => [key, new Set()]))
  }

  /** True if, for every key, as many owners were asked as a record can have. */
  get isExhausted(): boolean {
    return this.#askedOwners.values().every(({ size }) => size >= limits.copiesMax)
  }

  /** Groups the keys by the owner to ask next, and notes that owner as asked. Omits keys with no owner left. */
  assignToNextOwners(keys: readonly string[]): Map<PeerId, string[]> {
    const keysByOwner = new Map<PeerId, string[]>()
    for (const [owner, ownerKeys] of Map.groupBy(keys, (key) => this.#nextOwner(key))) {
      if (!owner) continue

      keysByOwner.set(owner, ownerKeys)
      for (const key of ownerKeys) this.#askedOwners.get(key)!.add(owner)
    }
    return keysByOwner
  }

  /** Adds an owner's reports to `reports`. It rejects only if the inquiry is aborted. */
  ask(owner: PeerId, keys: string[]): Promise<void> {
    return this.#askInBatches(owner, keys).catch((error: unknown) => {
      this.#signal?.throwIfAborted()
      this.#deps.log.debug(`${owner} did not report on its pins: ${sentenceOf(error)}`)
    })
  }

  async #askInBatches(owner: PeerId, keys: string[]): Promise<void> {
    const { peers } = this.#deps
    const signal = this.#signal

    let start = 0
    while (start < keys.length) {
      const batch = keys.slice(start, start + pinLimits.perMessage)
      const answer = await peers.ask(owner, { kind: 'tell', keys: batch, isDetailed: true }, 'told', { signal })
      for (const [index, report] of answer.reports.entries()) {
        if (report && batch[index]) this.reports.set(batch[index], report)
      }

      // An answer that reaches the size limit omits the trailing reports, so continue after the last one received.
      const lastReported = batch.findLastIndex((key) => this.reports.has(key))
      start += lastReported === -1 ? batch.length : lastReported + 1
    }
  }

  #nextOwner(key: string): PeerId | undefined {
    const { coordinator, presence } = this.#deps
    const asked = this.#askedOwners.get(key)!
    return coordinator.ownersOf(partitionOf(key)).find((peer) => presence.seesPeer(peer) && !asked.has(peer))
  }
}

/** Sends a holder's progress. A coordinator that is not reached learns the progress when it next asks. */
export async function reportToCoordinators(
  { peers, log }: Pick<ReportDeps, 'peers' | 'log'>,
  coordinator: Coordinator,
  all: readonly KeyedProgress[],
): Promise<void> {
  const send = async ([peer, ofPeer]: [PeerId | undefined, KeyedProgress[]]): Promise<void> => {
    if (!peer) return

    try {
      for (const progress of chunksOf(ofPeer, pinLimits.perMessage)) {
        await peers.ask(peer, { kind: 'report', progress }, 'noted')
      }
    } catch (error) {
      log.debug(`could not report the progress of local copies to their coordinator ${peer}: ${sentenceOf(error)}`)
    }
  }

  const byCoordinator = Map.groupBy(all, ({ key }) => coordinator.coordinatorOf(partitionOf(key), key))
  await Promise.all(Array.from(byCoordinator, send))
}

/** Builds the report on a pin or group. Undefined unless this machine coordinates it. */
export function reportOn(
  { coordinator, presence }: Pick<ReportDeps, 'coordinator' | 'presence'>,
  key: string,
): CoordinatorReport | undefined {
  const tracked = coordinator.get(key)
  if (!tracked || !coordinator.coordinates(tracked)) return undefined

  const pin = encodePin(tracked.pin)
  // A pin that is split into groups has no holders itself. Its groups are checked separately before a copy is released.
  const isSplitIntoGroups = Boolean(tracked.pin.set)
  if (isSplitIntoGroups) return { ...nothingKnown, pin, enough: true }

  const plan = coordinator.plan(tracked)
  const peers = new Set([...tracked.pin.holders, ...plan.target, ...tracked.answers.keys()])
  const holders = [...peers]
    .map((peer) => holderOf(tracked, peer, plan, { coordinator, presence }))
    .filter((holder) => holder !== undefined)
    // Omit the refusal of a member that the group's placement excludes. It answers `full`, but more room would not
    // help.
    .filter(({ peer, state }) => state !== 'full' || !tracked.pin.group?.placement.excluded.includes(peer))

  const rates = [...tracked.answers.values()].map(({ bytesPerSecond }) => bytesPerSecond)
  const { copiesWithAway, absent } = countCopies(tracked, holders, { coordinator, presence })
  const obstacle = whyNot(tracked, plan, { holders, kept: copiesWithAway }, { coordinator, presence })

  return {
    pin,
    // Every target must also be in the record, because an unrecorded one could still release its copy.
    enough: plan.isHeld && plan.toAdd.length === 0,
    holders,
    bytesPerSecond: rates.reduce((sum, rate) => sum + rate, 0),
    why: obstacle?.why,
    cause: obstacle?.cause,
    possible: coordinator.possibleFor(tracked.pin),
    copiesWithAway,
    absent,
  }
}

const nothingKnown = {
  holders: [],
  bytesPerSecond: 0,
  why: undefined,
  cause: undefined,
  possible: undefined,
  copiesWithAway: undefined,
  absent: undefined,
}

/** How a member appears in a report. Undefined if it is left out. */
function holderOf(
  tracked: TrackedPin,
  peer: PeerId,
  { target }: Plan,
  { coordinator, presence }: Pick<ReportDeps, 'coordinator' | 'presence'>,
): ReportedHolder | undefined {
  const answer = tracked.answers.get(peer)
  const isRecorded = tracked.pin.holders.includes(peer)
  const failing = (why: string, doneBytes: number): ReportedHolder => ({ peer, state: 'failing', doneBytes, why })

  if (!presence.seesPeer(peer)) {
    if (!isRecorded) return undefined
    return { peer, state: 'away', doneBytes: answer?.doneBytes ?? 0, why: awayText(peer, presence) }
  }

  if (!answer && presence.isUnresponsive(peer, { hasCopy: false }))
    return failing('the machine is online, but does not answer requests about pins', 0)
  if (!answer) return { peer, state: 'asked', doneBytes: 0, why: undefined }

  // Omit a member whose progress report arrived after it was released. It will not be asked or audited soon, so it
  // would be shown as fetching indefinitely.
  const isPending = answer.state === 'fetching' || (answer.awaitsProof && answer.failedAudits === 0)
  const wasReleased = tracked.released.has(peer) && !isRecorded && !target.includes(peer)
  if (isPending && wasReleased) return undefined

  const { doneBytes, why } = answer
  if (answer.failedAudits > 0)
    return failing('the machine reports a complete copy, but the copy failed verification', doneBytes)
  if (answer.awaitsProof) return { peer, state: 'fetching', doneBytes, why }

  // This member has a copy but is not in the record. A target is shown as fetching until it is recorded. Any other
  // member is about to be released, and is omitted.
  if (answer.state === 'held' && !isRecorded)
    return target.includes(peer) ? { peer, state: 'fetching', doneBytes, why } : undefined
  if (answer.state === 'held' && !coordinator.confirms(tracked, peer))
    return failing('the machine reports a complete copy, but the copy has not been proven recently', doneBytes)

  return { peer, state: answer.state, doneBytes, why }
}

function awayText(peer: PeerId, presence: Presence): string {
  const leftMs = presence.goneInMs(peer)
  if (leftMs === undefined) return 'it does not answer'
  if (leftMs === 0) return 'the machine has been offline for too long, so its copy is being replaced'

  const wholeMinutesMs = Math.ceil(leftMs / 60_000) * 60_000
  return `it does not answer; its copy will be replaced if it stays offline for ${formatTime(wholeMinutesMs)} more`
}

interface Obstacle {
  cause: Cause
  why: string
}

/**
 * Why there are fewer copies than wanted; undefined when nothing is in the way. The first cause that applies is given:
 * too few members, no majority online, a holder that is away or failing, lack of space, or targets that are offline.
 */
function whyNot(
  { pin }: TrackedPin,
  plan: Plan,
  { holders, kept }: { holders: ReportedHolder[]; kept: number },
  { coordinator, presence }: Pick<ReportDeps, 'coordinator' | 'presence'>,
): Obstacle | undefined {
  const wanted = copiesOf(pin)
  const heldCount = holders.filter(({ state }) => state === 'held').length
  if (heldCount >= wanted) return undefined

  // `possible` is the number of members that could hold a copy, and `achievable` the most copies to expect.
  const possible = coordinator.possibleFor(pin)
  const achievable = Math.min(wanted, possible)
  // A preferred member keeps the content anyway, so the content need not fit its capacity.
  const isTooLarge = pin.sizeBytes > coordinator.largestRoom && !pin.group?.placement.preferred.length
  const tooFewMembers = tooFewMembersFor(pin, pin.group ? Math.max(possible, heldCount) : possible)

  // Every possible holder has a copy, so the cause is the number of members, even if some are offline.
  if (heldCount >= possible && !isTooLarge && holders.length === heldCount) return tooFewMembers

  // A group's reason omits the number of copies, since other groups may have fewer. `summarize` adds the number.
  const keptNote = pin.group ? '' : keptText(kept)
  const outage = outageAmong(holders, keptNote, presence)
  if (outage) return outage

  // Nothing is in the way if there are enough targets and one is fetching or has been asked to. Otherwise a lack of
  // space is reported, even though full members will be asked again later.
  const isMoving = holders.some(({ state }) => state === 'fetching' || state === 'asked')
  const targetsNeeded = pin.group ? achievable : wanted
  if (plan.target.length >= targetsNeeded && isMoving) return undefined

  const fullCount = holders.filter(({ state }) => state === 'full').length
  if (isTooLarge) return tooLarge(pin, coordinator)
  if (fullCount > 0) return { cause: 'room', why: noRoomText(pin, fullCount) }

  const onlineCount = plan.target.filter((peer) => presence.seesPeer(peer)).length
  if (onlineCount < achievable) return offlineTargets(plan, { wanted, possible, onlineCount }, keptNote, presence)

  return possible < wanted ? tooFewMembers : undefined
}

/** The obstacle if too few targets (the members that should hold a copy) are online. */
function offlineTargets(
  plan: Plan,
  { wanted, possible, onlineCount }: { wanted: number; possible: number; onlineCount: number },
  keptNote: string,
  presence: Presence,
): Obstacle {
  // A target that has only just gone is not yet replaced, although other members may be online.
  const absent = plan.target.find((peer) => !presence.seesPeer(peer))
  if (absent && possible > plan.target.length) return { cause: 'away', why: awaitedText(absent, presence) + keptNote }

  const onlineText = `only ${onlineCount} of the ${possible} machines that can hold a copy ${isOrAre(onlineCount)} online`
  return { cause: 'away', why: `${wantedText(wanted)}, but ${onlineText}${keptNote}` }
}

/** The obstacle if no majority is online, or if a holder is away or failing. `keptNote` ends an `away` reason. */
function outageAmong(holders: ReportedHolder[], keptNote: string, presence: Presence): Obstacle | undefined {
  if (!presence.seesMajority && !presence.mayAdd) return { cause: 'away', why: noMajorityText(presence) + keptNote }

  for (const { peer, state, why } of holders) {
    if (state === 'failing') return { cause: 'failing', why: `${peer}: ${why}` }

    // A holder that is gone is being replaced, so it is not waited for.
    if (state === 'away' && !presence.isGone(peer))
      return { cause: 'away', why: awaitedText(peer, presence) + keptNote }
  }
  return undefined
}

const isOrAre = (count: number): string => (count === 1 ? 'is' : 'are')

function noMajorityText(presence: Presence): string {
  const { joined, seen } = presence.votes
  const onlySomeMembersVote = joined < presence.counted.joined
  if (onlySomeMembersVote) return 'copying is on hold, because too few of the always-on machines are online'

  return `only ${seen} of ${joined} machines ${isOrAre(seen)} online, and new copies are made only while more than half are online`
}

function awaitedText(peer: PeerId, presence: Presence): string {
  const state = presence.sleeps(peer) ? 'offline (it is often off)' : 'offline'
  return `${peer} is ${state}; if it stays offline, another machine gets a copy`
}

function noRoomText({ pinRequests }: Pin, fullCount: number): string {
  const subject = fullCount === 1 ? 'member has' : 'members have'
  const isOffloaded = pinRequests.some(({ offload }) => offload)
  const exclusion = isOffloaded ? ', and the machine that offloaded it is excluded from holding a copy' : ''

  return `${fullCount} ${subject} no room for it${exclusion}; ${contentAdvice.findRoomForPin}`
}

export function tooLarge(
  { sizeBytes }: Pin,
  { largestRoom, spreadAdvice }: Coordinator,
): { cause: Cause; why: string } {
  return {
    cause: 'room',
    why: `the content needs ${formatSize(sizeBytes)}, and no member offers more than ${formatSize(largestRoom)}; ${spreadAdvice}`,
  }
}

/**
 * Counts copies, including offline ones. `absent` lists the offline holders that have proven their copies and are
 * expected back. `copiesWithAway` is their number plus the online copies, or 0 if no copy is online.
 */
function countCopies(
  tracked: TrackedPin,
  holders: ReportedHolder[],
  { coordinator, presence }: Pick<ReportDeps, 'coordinator' | 'presence'>,
): { copiesWithAway: number; absent: PeerId[] } {
  const heldCount = holders.filter(({ state }) => state === 'held').length
  const withFolderOpen = tracked.pin.series?.others.filter((peer) => presence.seesPeer(peer)) ?? []

  // A machine that has the folder open counts beyond its grace period, as a laptop should after a long weekend,
  // although its copy may have been replaced by then.
  const isExpected = (peer: PeerId) =>
    !presence.isGone(peer) ||
    (tracked.pin.group?.placement.preferred.includes(peer) && presence.awayMs(peer) < times.folderAwayMs)
  const expectedBack = holders.filter(({ peer, state }) => state === 'away' && isExpected(peer))
  const absentWithCopy = expectedBack.filter(
    ({ peer }) => tracked.pin.proven?.includes(peer) || coordinator.confirms(tracked, peer),
  )

  const onlineCount = heldCount + withFolderOpen.length
  return {
    copiesWithAway: onlineCount === 0 ? 0 : onlineCount + absentWithCopy.length,
    absent: absentWithCopy.map(({ peer }) => peer),
  }
}

const wantedText = (copies: number) => (copies === 1 ? '1 copy is wanted' : `${copies} copies are wanted`)

function tooFewMembersFor(pin: Pin, possible: number): Obstacle {
  // If the pin belongs to a folder, the machines that have the folder open also have a copy.
  const openCount = pin.series?.others.length ?? 0
  const most = possible + openCount
  const members = most === 1 ? 'member' : 'members'

  const why = `${wantedText(copiesOf(pin) + openCount)}, and ${most} ${members} can hold it; more copies are made when more machines join`
  return { cause: 'members', why }
}
