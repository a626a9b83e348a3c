// Pins that are held as groups. Users still add, remove and restore the pin's own record. The machine that changes its
// requests copies them to the groups, and the coordinator repeats that in case it was interrupted. Large pins that are
// still ungrouped are converted in place, and their ungrouped copies are released once the groups are proven.
// A *group* is a bounded list of blocks that is replicated as a unit. The groups of one pin are its *set*, and the pin
// is their *parent*.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import { acceptPartial, Inconclusive } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import { counted } from '../../../core/units.ts'
import { hasAllBlocks, type Kind, walkBlocks } from '../../../core/walk.ts'
import type { Context } from '../context.ts'
import type { Coordinator } from '../coordinator/coordinator.ts'
import { removalOfAll } from '../coordinator/holder-changes.ts'
import type { TrackedPin } from '../coordinator/tracked-pin.ts'
import { PinsError } from '../errors.ts'
import { pinLimits } from '../limits.ts'
import {
  copiesOf,
  type GroupPin,
  isGroup,
  isWanted,
  keysOfSet,
  mergePins,
  offloadersOf,
  type Pin,
  pinKey,
  pinOf,
  pinPrefix,
  setOfKey,
  withoutRequests,
} from '../pin.ts'
import { holdersProve } from '../proof.ts'
import { byHolders } from '../safety/deletion.ts'
import { type GroupState, holdersOf, isUntracked, proversOf } from '../verdict.ts'
import type { Groups } from './groups.ts'
import { groupLimits, groupTimes } from './limits.ts'
import type { LocalGroups } from './local-groups.ts'
import { isStuck } from './maintenance.ts'
import { type GroupSet, stagedRequestId } from './record.ts'
import { SetBuilder, type SetOptions } from './set-builder.ts'

type PinSetsDeps = Context & { coordinator: Coordinator; groups: Groups; local: LocalGroups }

export class PinSets extends WakeableWorker {
  readonly name = 'pins that are held as groups'
  readonly #deps: PinSetsDeps
  /** Keys of coordinated pins whose groups need a check. */
  readonly #due = new Set<string>()
  /** Roots that are announced because groups of them are held here. */
  #announcedRoots = new Set<string>()
  /** Keys of coordinated pins with a group that no coordinator reported on when it was last asked. */
  readonly untracked = new Set<string>()
  /** The monotonic time of the last check of all pins. It is backdated to bring the next one forward. */
  #sweptAtMs: number
  /** When the `untracked` pins were last made due. */
  #retriedAtMs = 0
  /** True if a check of all pins was requested. It then runs even while the cluster is idle. */
  #isSweepWanted = false

  constructor(deps: PinSetsDeps) {
    super()
    this.#deps = deps
    // The first check of all pins is due in `maintainMs`.
    this.#sweptAtMs = deps.clock.monotonicMs() - groupTimes.alignMs + groupTimes.maintainMs
  }

  status(): string {
    return `holds groups of ${counted(this.#announcedRoots.size, 'pin')}`
  }

  /** Call when a pin's record has changed. Schedules a check of its groups. */
  changed(key: string): void {
    if (!this.#deps.coordinator.get(key)?.pin.set) return
    this.#due.add(key)
    this.wake()
  }

  /** Schedules a check of all pins, after a change of members or a failure. */
  sweepSoon(): void {
    this.#isSweepWanted = true

    const soonSweptAtMs = this.#deps.clock.monotonicMs() - groupTimes.alignMs + groupTimes.maintainMs
    this.#sweptAtMs = Math.min(this.#sweptAtMs, soonSweptAtMs)
  }

  /**
   * Retries the untracked groups at the next step, because a waiting command would give up before the regular retry.
   */
  retrySoon(): void {
    this.#retriedAtMs = Number.NEGATIVE_INFINITY
  }

  /** True if content of this size is held as groups now. */
  async isGrouped(
    { sizeBytes, blocks = 0 }: { sizeBytes: number; blocks?: number | undefined },
    options: Abortable,
  ): Promise<boolean> {
    const { groups, upgrades } = this.#deps
    const isLarge = sizeBytes > groups.bytesMax || blocks > groupLimits.blocksMax
    if (!isLarge) return false

    const outdated = await upgrades.check(options)
    return outdated.length === 0
  }

  builder(options: SetOptions): SetBuilder {
    return new SetBuilder(this.#deps, options)
  }

  /** Groups a DAG whose blocks are all here and kept. Throws NOT_KEPT if one is not. */
  async build(
    root: CID,
    { sizeBytes, ...options }: Omit<SetOptions, 'setBytes'> & { sizeBytes: number },
  ): Promise<SetBuilder> {
    const { store } = this.#deps
    const builder = this.builder({
      ...options,
      series: pinKey(root).slice(pinPrefix.length),
      setBytes: () => sizeBytes,
    })

    const add = (cid: CID, kind: Kind | 'unreadable'): Promise<void> | undefined => {
      if (builder.has(cid)) return undefined

      const blockBytes = store.sizeOf(cid)
      if (kind === 'unreadable' || blockBytes === undefined)
        throw new PinsError('NOT_KEPT', `block ${cid} of ${root} is not on this machine`)

      // If the open group is full, publish it first.
      if (!builder.fits(kind, blockBytes)) return builder.seal(kind).then(() => builder.add(cid, kind, blockBytes))
      builder.add(cid, kind, blockBytes)
      return undefined
    }

    try {
      await walkBlocks(this.#deps, root, add, options)
      await builder.seal('data')
      await builder.seal('index')
      return builder
    } catch (error) {
      await builder.abandon()
      throw error
    }
  }

  states(set: GroupSet, options: Abortable): Promise<GroupState[]> {
    const known = keysOfSet(set).map((key) => [key, this.#deps.local.get(key)?.pin] as const)
    return this.#deps.groups.states(new Map(known), options)
  }

  /** True if every group has a pin request, and either has a proven copy or was written here and is still kept. */
  async isUsable(set: GroupSet, options: Abortable): Promise<boolean> {
    const isAlive = (state: GroupState): boolean =>
      Boolean(state.pin?.pinRequests.length) &&
      (holdersOf(state).length > 0 || this.#deps.local.get(state.key) !== undefined)
    return (await this.states(set, options)).every(isAlive)
  }

  /** Copies a pin's pin requests to the groups of a set. */
  async align(pin: Pin, set: GroupSet, options: Abortable): Promise<void> {
    const { groups, local, time } = this.#deps
    const keys = keysOfSet(set)
    await groups.updateAll(keys, (group) => withRequestsOf(group, { ...pin, set }, time.nowMs()), options)

    if (pin.pinRequests.length > 0) return
    for (const key of keys) await local.drop(key, { kind: 'ended' })
  }

  /** Audits every group's holders and returns them. Undefined if a group lacks copies or an audit fails. */
  async provers(set: GroupSet, options: Abortable): Promise<PeerId[] | undefined> {
    const states = await this.states(set, options)
    if (!states.every((state) => state.report?.enough && holdersOf(state).length > 0)) return undefined

    for (const state of states) {
      const holders = holdersOf(state)
      const hasOthers = holders.some((peer) => peer !== this.#deps.self)
      if (hasOthers && !(await holdersProve(this.#deps, state.pin!, holders, options))) return undefined
    }
    return proversOf(states)
  }

  /** Rebuilds a pin's record from its locally held groups, for when the record itself cannot be read. */
  fromGroups(cid: CID): Pin | undefined {
    const key = pinKey(cid)
    for (const { pin } of this.#deps.holdings.groups()) {
      if (!isGroup(pin)) continue

      const { set, subject } = pin.group
      if (set && subject && pinKey(CID.parse(subject)) === key) return parentOf(pin)
    }

    return undefined
  }

  /** The members that hold groups of a set, starting with the holders of its index groups. */
  async holders(set: GroupSet, options: Abortable): Promise<PeerId[]> {
    const listed = acceptPartial(await this.#deps.groups.list(set.id, options))
    const pins = [...listed.values()]
    const { index = [], data = [] } = Object.groupBy(pins, ({ group }) => group.kind)
    return [...new Set([...index, ...data].flatMap(({ holders }) => holders))]
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps

    const isSweep = clock.monotonicMs() - this.#sweptAtMs >= groupTimes.alignMs
    if (isSweep) await this.#sweep(signal)

    if (clock.monotonicMs() - this.#retriedAtMs >= groupTimes.maintainMs) {
      this.#retriedAtMs = clock.monotonicMs()
      for (const key of this.untracked) this.#due.add(key)
    }

    for (const key of [...this.#due]) {
      await this.#reconcileGroups(key, signal).catch(this.#sweepAgain(`the groups of ${key} were not updated`, signal))
    }

    await this.#announceRoots(isSweep)

    const isUnfinished = this.#isSweepWanted || this.#due.size + this.untracked.size > 0
    return whileActive(groupTimes.provideMs, { unless: isUnfinished })
  }

  /** The check of all pins: compares sets with their pins, rebuilds broken sets, and converts large ungrouped pins. */
  async #sweep(signal: AbortSignal): Promise<void> {
    this.#isSweepWanted = false
    this.#sweptAtMs = this.#deps.clock.monotonicMs()

    for (const [id, group] of this.#scanCoordinated()) {
      const failure = `could not compare the set ${id} with its pin's record`
      await this.#checkParent(group, signal).catch(this.#sweepAgain(failure, signal))
    }

    for (const key of this.#deps.holdings.ownKeys()) {
      const failure = `could not check or rebuild the groups of ${key}`
      await this.#rebuild(key, signal).catch(this.#sweepAgain(failure, signal))
    }

    for (const key of this.#convertible()) {
      const failure = `${key} was not divided into groups`
      await this.#convert(key, signal).catch(this.#sweepAgain(failure, signal))
    }
  }

  /** An error handler that logs `failure` and schedules another check of all pins. */
  #sweepAgain(failure: string, signal: AbortSignal): (error: unknown) => void {
    return (error) => {
      signal.throwIfAborted()
      this.#deps.log.debug(`${failure}: ${sentenceOf(error)}`)
      this.sweepSoon()
    }
  }

  /** Makes the coordinated pins with groups due. Returns, by set, a coordinated group that has pin requests. */
  #scanCoordinated(): Map<string, GroupPin> {
    const sets = new Map<string, GroupPin>()
    for (const { key, pin } of this.#deps.coordinator.coordinated()) {
      if (pin.set) this.#due.add(key)
      else if (isGroup(pin) && pin.group.set && pin.pinRequests.length > 0) sets.set(setOfKey(key), pin)
    }
    return sets
  }

  async #reconcileGroups(key: string, signal: AbortSignal): Promise<void> {
    const { coordinator } = this.#deps
    this.#due.delete(key)

    const tracked = coordinator.get(key)
    if (!tracked?.pin.set || !coordinator.coordinates(tracked)) {
      this.untracked.delete(key)
      return
    }

    const { pin } = tracked
    const states = await this.states(pin.set!, { signal })
    if (isWanted(pin) && states.some(isUntracked)) this.untracked.add(key)
    else this.untracked.delete(key)

    const isAligned = ({ pin: group }: GroupState): boolean =>
      group?.group.set !== undefined && hasRequestsOf(group, pin)
    if (!states.every(isAligned)) await this.align(pin, pin.set!, { signal })

    const hasUngroupedCopies = pin.holders.length > 0
    if (hasUngroupedCopies && isWanted(pin)) await this.#releaseUngrouped(tracked, states, signal)
  }

  /** Releases a converted pin's ungrouped copies if its groups are proven. Otherwise the pin stays due. */
  async #releaseUngrouped(tracked: TrackedPin, states: GroupState[], signal: AbortSignal): Promise<void> {
    const { groups, copyLog } = this.#deps
    const { key } = tracked

    const isEnough = states.every(({ report }) => report?.enough)
    const isProven = isEnough && (await groups.areJustified(states.map(byHolders), { signal }))
    if (!isProven) {
      this.#due.add(key)
      return
    }

    const changes = removalOfAll(tracked, 'grouped', proversOf(states))
    const withoutHolders = (stored: Pin | undefined) => stored && { ...stored, holders: [], proven: [] }
    await copyLog.around(changes, () => groups.update(key, withoutHolders, { signal }))
  }

  /**
   * Reconciles a set with its pin's record, which may be lost or deleted, may have been rewritten by an older potluck,
   * or may name a newer set.
   */
  async #checkParent(group: GroupPin, signal: AbortSignal): Promise<void> {
    const { records, groups, time, presence } = this.#deps
    const set = group.group.set!
    const endSet = (): Promise<void> =>
      groups.updateAll(keysOfSet(set), (stored) => withoutRequests(stored, () => true, time.nowMs()), { signal })

    const key = pinKey(CID.parse(group.group.subject!))
    const record = await records.get(key, { ownersOnly: true, signal })
    if (record instanceof Inconclusive) return

    const pin = pinOf(record)
    const mayBeOutOfReach = !pin && record.acks < record.wanted
    if (record.stale || mayBeOutOfReach) return

    if (!pin && record.siblings.length > 0) {
      // If the pin's record was deleted, a holder has restored this group after the pin ended, so end the set. First
      // wait until the requesting machines have delivered their writes, which may include a new add of the pin.
      const isDeleted = record.siblings.every(({ value }) => !value)
      if (isDeleted && group.pinRequests.every(({ by }) => presence.isCaughtUp(by))) await endSet()
      return
    }

    // The pin's record was lost, so restore it from the group.
    if (!pin) {
      await groups.update(key, (stored) => stored ?? parentOf(group), { signal })
      return
    }
    if (pin.set?.id === set.id) return

    // The record names another set, or none. This set stays until the other one is proven.
    const newer = pin.set ? await this.states(pin.set, { signal }) : []
    const isReplaced = await groups.areJustified(newer.map(byHolders), { signal })
    if (isReplaced) await endSet()
    else await this.align(pin, set, { signal })
  }

  /** Large ungrouped pins that this peer may convert: it is their first online holder, or added them. */
  #convertible(): string[] {
    const { holdings, groups, presence, self } = this.#deps
    const isLarge = (pin: Pin | undefined): boolean => {
      if (!pin) return false
      if (pin.group || pin.set || pin.series) return false
      return isWanted(pin) && pin.sizeBytes > groups.bytesMax
    }
    const isFirst = ({ holders }: Pin): boolean => (holders.find((peer) => presence.seesPeer(peer)) ?? self) === self

    const held = [...holdings.all()].filter(({ pin, isHeld }) => isHeld && isLarge(pin) && isFirst(pin))
    const ownKeys = holdings.ownKeys().filter((key) => isLarge(holdings.ownPin(key)))
    return [...new Set([...held.map(({ key }) => key), ...ownKeys])]
  }

  async #convert(key: string, signal: AbortSignal): Promise<void> {
    const { records, groups, holdings } = this.#deps
    const pin = pinOf(acceptPartial(await records.get(key, { signal })))
    if (pin?.set) await holdings.notePlacement(key, pin)
    if (!pin || pin.set || !isWanted(pin)) return
    if (!(await this.isGrouped(pin, { signal }))) return

    // Wait until the record lists its proven holders, because only their copies count during the conversion.
    if (pin.holders.length > 0 && !pin.proven) return this.sweepSoon()
    // Wait for an offline holder. It could not prove the groups, so another member would fetch them in its place.
    if (pin.holders.some((peer) => groups.isAwaited(peer))) return
    // Leave the conversion to an online holder if this machine only added the pin.
    if (!holdings.get(key)?.isHeld && pin.proven?.some((peer) => !groups.isAway(peer))) return

    await this.#buildNewSet(key, pin, pin.holders, signal)
  }

  /**
   * Builds a new set from this machine's own copy of a pin, if a group has lost its record, its pin requests or its
   * manifest. The manifest is lost when all holders of the group are.
   */
  async #rebuild(key: string, signal: AbortSignal): Promise<void> {
    const { records, holdings, groups, membership } = this.#deps
    const own = holdings.ownPin(key)
    if (!own?.set) return

    const states = await this.states(own.set, { signal })
    if (states.every((state) => !isStuck(state) && state.pin?.pinRequests.length)) return

    const pin = pinOf(acceptPartial(await records.get(key, { signal })))
    if (pin) await holdings.notePlacement(key, pin)

    // A group without a record or pin request counts as lost only if all members are online. Otherwise its record may
    // just be out of reach.
    const isAnyAway = membership.members().some(({ peer }) => groups.isAway(peer))
    let isBroken = !isAnyAway && states.some((state) => !state.pin?.pinRequests.length)
    // A stuck group needs a new set only if its manifest is lost. For other blocks, holders ask this machine anyway.
    for (const state of states.filter(isStuck)) isBroken ||= await groups.isManifestLost(state.pin!, { signal })

    if (pin?.set?.id === own.set.id && isWanted(pin) && isBroken)
      await this.#buildNewSet(key, pin, states.flatMap(holdersOf), signal)
  }

  async #buildNewSet(key: string, pin: Pin, holders: readonly PeerId[], signal: AbortSignal): Promise<void> {
    const { groups, holdings, self } = this.#deps

    // Check for all blocks first. Building publishes groups as it goes, so a failed attempt would leave records behind.
    if (!(await hasAllBlocks(this.#deps, CID.parse(pin.cid), { signal }))) return

    const how = {
      sizeBytes: pin.sizeBytes,
      holders,
      copies: copiesOf(pin),
      offload: offloadersOf(pin).has(self),
      offloaders: offloadersOf(pin),
      signal,
    }
    const builder = await this.build(CID.parse(pin.cid), how)
    const stamp = pin.set ? pin.set.stamp + 1 : 0
    const set = { ...builder.set, stamp }

    const updated = await groups.update(key, (stored) => stored && mergePins(stored, { ...stored, set }), { signal })
    if (!updated) return

    await holdings.notePlacement(key, updated)
    await this.align(updated, set, { signal })
  }

  /**
   * Announces the roots of the pins whose groups are held here, as holders of ungrouped pins do, and withdraws the
   * roots that are no longer held. `isAgain` repeats the earlier announcements too.
   */
  async #announceRoots(isAgain: boolean): Promise<void> {
    const { holdings, provide } = this.#deps
    const before = this.#announcedRoots

    this.#announcedRoots = new Set()
    for (const { pin, wasHeld } of holdings.groups()) {
      if (wasHeld && pin.group?.set) this.#announcedRoots.add(pin.group.subject!)
    }

    for (const root of before.difference(this.#announcedRoots)) await provide?.(CID.parse(root), false)

    const toAnnounce = isAgain ? this.#announcedRoots : this.#announcedRoots.difference(before)
    for (const root of toAnnounce) await provide?.(CID.parse(root), true)
  }
}

/** Copies a pin's requests to one of its groups, and ends the temporary request that kept it during the add. Pure. */
export function withRequestsOf(group: GroupPin, { cid, pinRequests, ended, label, set }: Pin, nowMs: number): Pin {
  const merged = mergePins(group, { ...group, pinRequests, ended, label, group: { ...group.group, subject: cid, set } })
  return withoutRequests(merged, ({ id }) => id.startsWith(stagedRequestId), nowMs)
}

function hasRequestsOf(group: Pin, pin: Pin): boolean {
  const idsOf = ({ pinRequests }: Pin): string => pinRequests.map(({ id }) => id).join()
  const merged = mergePins(group, { ...group, pinRequests: pin.pinRequests, ended: pin.ended })
  return idsOf(merged) === idsOf(group)
}

function parentOf({ pinRequests, ended, label, group }: GroupPin): Pin {
  const sizeBytes = group.placement.setBytes
  return {
    cid: group.subject!,
    sizeBytes,
    pinRequests: pinRequests.slice(0, pinLimits.requestsMax),
    ended,
    holders: [],
    label,
    set: group.set,
  }
}
