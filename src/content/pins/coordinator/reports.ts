// The reports that coordinators give about their pins, and how other members ask for them. Many keys go into one
// message. A pin's coordinator is the first online owner of its record. If an owner does not coordinate a key, or does
// not answer, the next owner is asked.

import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Context } from '../context.ts'
import { pinLimits } from '../limits.ts'
import type { CoordinatorReport, KeyedProgress } from '../messages.ts'
import { encodePin } from '../pin.ts'
import type { Coordinator } from './coordinator.ts'
import { whyNot } from './obstacles.ts'
import { countCopies, holderOf } from './reported-holders.ts'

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
