// Keeps a folder's groups in step with its state on this machine. After each change, all blocks of the new state are
// looked up in the groups, and this machine appends those that it wrote. A state is *covered* once all its blocks are
// in groups. If a change's author does not append its blocks in time, another machine *adopts* (appends) them.
//
// The machines that sync the folder have ranks. The one of rank 0, the *keeper*, adopts first and does the upkeep that
// only one machine should do.

import type { CID } from 'multiformats/cid'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { Listeners } from '../../../base/listeners.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import type { RingMember } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Keeps, OpaqueState, ReplicatedFolder } from '../folder-set.ts'
import type { FolderDeps } from '../locks/announcer.ts'
import type { GroupPin, Pin } from '../pin.ts'
import type { Entry } from '../ports.ts'
import { type Cover, coverState } from './coverage.ts'
import { groupLimits, groupTimes } from './limits.ts'
import type { LiveSet } from './live-set.ts'
import { declareMissing, keepUnproven } from './maintenance.ts'
import { type Role, roleChange, withPlacement } from './placement.ts'
import { type Placement, sortedPeers } from './record.ts'
import { Upkeep } from './upkeep.ts'

const roles: Record<Keeps, Role> = { all: 'preferred', files: 'excluded', nothing: 'ordinary' }

/** Reasons for this machine to append blocks that it did not write in this process. */
interface CoverFacts {
  /** The state may have ungrouped writes of this machine's previous process. */
  isAuthor: boolean
  /** A missing block has turned up, so adoption does not wait. */
  isRecovering: boolean
}

export class Grouping extends WakeableWorker {
  readonly name: string
  /** Notified when all blocks of a state have been found in groups. */
  readonly covered: Listeners<void>
  readonly #folder: ReplicatedFolder
  readonly #deps: FolderDeps
  readonly #set: LiveSet
  readonly #upkeep: Upkeep
  /** The value of `state.authored` when the state was last covered. */
  #authored = 0
  /** Set while the state is not covered. */
  #uncovered: UncoveredPeriod | undefined
  #appendedAtMs = Number.NEGATIVE_INFINITY
  #refreshedAtMs = Number.NEGATIVE_INFINITY
  /**
   * True if the store has lost a block. The next step then rereads the manifests. It also checks the whole state again,
   * unless this machine stores all of the folder and so repairs the loss as a holder.
   */
  #isDamaged = false
  /** A state that this machine groups in place of its author. */
  #standsInFor: CID | undefined
  /** True once `state.adapt` has run in this process. */
  #isAdapted = false
  /**
   * True while a folder that is still held as ungrouped pins cannot get its first groups, because a holder is offline
   * or a member needs an upgrade.
   */
  #isDeferred: boolean
  /** True once this process has covered a state. Until then, writes of the previous process may be ungrouped. */
  #hasCovered = false
  /** Newly appended blocks that are only in the user's files. */
  #recent: { key: string; entry: Entry }[] = []
  /** Why the last step failed. */
  failure: string | undefined

  constructor(folder: ReplicatedFolder, deps: FolderDeps, set: LiveSet) {
    super()
    this.name = `groups of folder ${folder.options.name}`
    this.#folder = folder
    this.#deps = deps
    this.#set = set

    this.#isDeferred = folder.state.roots.whole !== undefined
    this.covered = new Listeners(deps.log, 'the groups of a folder')
    this.#upkeep = new Upkeep(folder, deps, set)

    folder.state.onChange(() => this.wake())
    set.onChange = () => {
      this.#uncovered?.noteGroupChange()
      this.wake()
    }
  }

  get isActive(): boolean {
    if (this.#set.isSealed) return true

    const isUpgraded = this.#deps.upgrades.pending().length === 0
    if (isUpgraded && !this.#isDeferred) return true

    return this.#set.records.size > 0 || this.#folder.state.roots.keeps !== 'all'
  }

  /** True once all records have been read. */
  get isLoaded(): boolean {
    return Number.isFinite(this.#refreshedAtMs)
  }

  get #isSettled(): boolean {
    if (!this.isActive || !this.isLoaded) return false
    if (this.#uncovered || !this.#set.isCurrent) return false

    return this.#upkeep.isSettled(this.#rank() === 0)
  }

  appendNow(): void {
    this.#standsInFor = this.#folder.state.cid
    this.wake()
  }

  noteLoss(): void {
    this.#isDamaged = true
    this.wake()
  }

  status(): string {
    if (!this.isActive) return 'waits until all members are upgraded, and the holders of the folder are online'
    if (this.failure !== undefined) return this.failure
    if (this.#uncovered) return 'new blocks are being grouped'

    return `all blocks are in groups (${this.#set.records.size} in total)`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    try {
      const delayMs = this.#folder.isKnown ? await this.#work(signal) : groupTimes.appendEveryMs
      this.failure = undefined
      return whileActive(delayMs, { unless: !this.#isSettled })
    } catch (error) {
      this.failure = sentenceOf(error)
      throw error
    }
  }

  /** Returns the delay until the next step, in milliseconds. */
  async #work(signal: AbortSignal): Promise<number> {
    const { ids } = this.#folder
    const { clock } = this.#deps

    for (const id of ids) this.#set.follow(id)
    if (!this.isLoaded) await this.#folder.refresh(signal)
    if (clock.monotonicMs() - this.#refreshedAtMs >= groupTimes.alignMs) await this.#refresh(signal)

    this.#isDeferred = await this.#awaitsHolder(signal)
    if (!this.isActive) return groupTimes.appendEveryMs

    await this.#syncGroups(signal)
    if (this.#folder.access === 'write') return await this.#workAsWriter(signal)

    const checkMs = await this.#cover({ isAuthor: false, isRecovering: false }, signal)
    return checkMs ?? groupTimes.maintainMs
  }

  /** Brings this machine's view of the groups up to date, and its role in their records. */
  async #syncGroups(signal: AbortSignal): Promise<void> {
    const { state } = this.#folder

    if (!this.#isAdapted) await state.adapt({ signal })
    this.#isAdapted = true

    if (this.#isDamaged) await this.#set.invalidate({ manifestsOnly: state.roots.keeps === 'all' })
    this.#isDamaged = false

    await this.#set.sync({ signal })
    await this.#align(signal)
  }

  /** Covers the state, and then maintains the groups. Returns the delay until the next step. */
  async #workAsWriter(signal: AbortSignal): Promise<number> {
    const { state } = this.#folder

    await this.#dropDestroyed(signal)
    const isRecovering = await this.#upkeep.recover(signal)

    // List the written roots while no change of the folder is in progress. A write stores its root before its state, so
    // the list could otherwise have a root that the state does not include yet.
    const hasWritten = state.roots.written().size > 0
    const written = hasWritten ? await state.between(async () => state.roots.written()) : new Map()

    const isAuthor = written.size > 0 && !this.#hasCovered
    const coverMs = await this.#cover({ isAuthor, isRecovering }, signal)
    const isCovered = coverMs === undefined
    this.#hasCovered ||= isCovered

    if (isCovered && written.size > 0 && this.#set.isCurrent) {
      await keepUnproven(this.#set, written.values(), { signal })
      await state.roots.releaseWritten([...written.keys()])
    }

    const upkeepMs = await this.#upkeep.step({ isKeeper: this.#rank() === 0, signal })
    const syncMs = this.#set.isCurrent ? upkeepMs : groupTimes.adoptMs
    return Math.min(coverMs ?? upkeepMs, upkeepMs, syncMs)
  }

  /**
   * True if the first grouping must wait for an offline holder. That holder could not prove the new groups, so a spare
   * member would fetch the whole folder in its place.
   */
  async #awaitsHolder(signal: AbortSignal): Promise<boolean> {
    const { membership, upgrades, groups } = this.#deps
    const { others, state } = this.#folder
    if (this.#set.records.size > 0 || !state.roots.whole || this.#set.isSealed) return false
    if (upgrades.pending().length > 0) return true

    const withWholeCopy = others.filter(({ isWhole }) => isWhole).map(({ peer }) => peer)
    const holders = [...withWholeCopy, ...(await this.#upkeep.legacyHolders(signal))]
    if (!holders.some((peer) => groups.isAwaited(peer))) return false

    const isSpare = ({ peer, capacity }: RingMember): boolean =>
      capacity > 0 && peer !== membership.self && !holders.includes(peer)
    return membership.view().members.some(isSpare)
  }

  async #refresh(signal: AbortSignal): Promise<void> {
    await this.#set.refresh({ signal })
    this.#refreshedAtMs = this.#deps.clock.monotonicMs()
  }

  /** Tries to cover the current state. Returns undefined on success, otherwise the milliseconds until a retry. */
  async #cover(facts: CoverFacts, signal: AbortSignal): Promise<number | undefined> {
    const { cid, state, authored } = this.#folder.state
    const before = this.#set.covered
    if (!cid || before?.equals(cid)) {
      this.#uncovered = undefined
      return undefined
    }

    const plan = this.#planCover(cid, facts)
    if (plan.role !== 'check') {
      const pauseMs = this.#appendedAtMs + plan.appendEveryMs - plan.nowMs
      if (pauseMs > 0) return pauseMs

      if (plan.role === 'adopt') {
        await this.#refresh(signal)
        await this.#set.sync({ signal })
      }
      this.#appendedAtMs = plan.nowMs
    }

    const isCovered = await coverState(this.#set, cid, this.#coverOf(cid, state, plan.role, signal))
    if (!isCovered) return this.#scheduleRetry(plan)

    this.#uncovered = undefined
    this.#authored = authored
    this.covered.emit()
    await this.#upkeep.covered(state, before, plan.isOwn, signal)
    return undefined
  }

  /** Notes that the state `cid` is not covered, and decides what this machine does about it now. */
  #planCover(cid: CID, { isAuthor, isRecovering }: CoverFacts): CoverPlan {
    const { clock } = this.#deps
    const { state, access, others, delaysGroups } = this.#folder

    const nowMs = clock.monotonicMs()
    this.#uncovered ??= new UncoveredPeriod(clock, nowMs)
    const period = this.#uncovered
    const patienceMs = groupTimes.adoptMs * (1 + this.#rank())
    const adoptAtMs = period.adoptAtMs(patienceMs)

    const isDelayed = delaysGroups && this.#set.covered !== undefined
    const isOwn = state.authored > this.#authored
    const isAlone = others.length === 0
    const role = roleInCover({
      mayAppend: access === 'write' && !isDelayed,
      isAdoptionDue: isRecovering || nowMs >= adoptAtMs,
      actsAsAuthor: isOwn || isAuthor || isAlone || cid === this.#standsInFor,
    })

    // Appending is urgent for a change that is not a commit, and in a private folder.
    period.isUrgent ||= !state.isCommitted || this.#set.isSealed
    const appendEveryMs = period.isUrgent ? groupTimes.appendEveryMs : groupTimes.appendStagedMs

    return { role, isOwn, isDelayed, period, nowMs, patienceMs, adoptAtMs, appendEveryMs }
  }

  /** Call if the state is still not covered. Returns the milliseconds until the next attempt. */
  #scheduleRetry({ role, isDelayed, period, patienceMs, adoptAtMs }: CoverPlan): number {
    if (isDelayed) {
      // The author will not append before the next checkpoint, so do not start the wait for adoption yet. The
      // checkpoint wakes this worker.
      this.#uncovered = undefined
      return groupTimes.maintainMs
    }
    if (this.#folder.access !== 'write') return groupTimes.adoptMs
    if (role !== 'adopt') return Math.max(1, adoptAtMs - this.#deps.clock.monotonicMs())

    const waitMs = period.postponeAdoption(patienceMs)
    return Math.max(groupTimes.appendEveryMs, waitMs)
  }

  #coverOf(cid: CID, state: OpaqueState, role: Cover['role'], signal: AbortSignal): Cover {
    const { options, others, state: shared } = this.#folder
    const announces = this.#folder.access === 'write' && this.#deps.hooks.locks.mayHave(state)
    const announce = (): Promise<void> =>
      this.#upkeep.locks.announce(cid, state, { isAuthor: role !== 'check', signal })
    return {
      onGrouped: announces ? announce : undefined,
      role,
      signal,
      label: options.name,
      basis: this.#deps.hooks.basisOf(state),
      sources: others.map(({ peer }) => peer),
      fetch: (blocks) => shared.fetchAll(blocks, { linksOf: () => [], signal }),
      isLatest: () => shared.cid === cid,
      placement: (holding) => this.#placement(holding, signal),
      onReferenced: (key, entries) => {
        const added = entries.map((entry) => ({ key, entry }))
        this.#recent = [...this.#recent, ...added].slice(-groupLimits.recentMax)
      },
    }
  }

  async #placement(holding: ReadonlySet<PeerId>, signal: AbortSignal): Promise<Placement> {
    const { options, others, state } = this.#folder
    const { membership, groups, hooks } = this.#deps

    const machines = [{ peer: membership.self, keeps: state.roots.keeps }, ...others]
    const withRole = (role: Role): PeerId[] => {
      const matching = machines.filter(({ keeps = 'all' }) => roles[keeps] === role)
      return sortedPeers(matching.map(({ peer }) => peer))
    }
    const preferred = withRole('preferred')
    const excluded = withRole('excluded')

    const setBytes = sizeOf(state.state)
    const holders = holding.size > 0 ? holding : await this.#upkeep.legacyHolders(signal)
    const otherCopies = Math.max(0, hooks.copies() - preferred.length)
    const content = { setBytes, copies: otherCopies, holding: new Set(holders) }
    const places = await groups.places({ ...content, except: [...preferred, ...excluded] }, { signal })

    return { stamp: 0, series: options.id, setBytes, ...places, preferred, excluded, copies: hooks.copies() }
  }

  /**
   * Updates the groups' placement. Each machine sets its own role. The machine of rank 0 also sets the number of
   * copies, and the folder size that determines whether index groups get extra copies.
   */
  async #align(signal: AbortSignal): Promise<void> {
    const { membership, groups, hooks } = this.#deps
    const { roots, state } = this.#folder.state
    const isKeeper = this.#rank() === 0 && this.#folder.access === 'write'
    const setBytes = sizeOf(state)

    const change = (pin: GroupPin): GroupPin => {
      const { kind, placement } = pin.group
      const hasGrown = kind === 'index' && setBytes > 1.25 * placement.setBytes + groups.bytesMax

      const role = roleChange(placement, membership.self, roles[roots.keeps])
      if (!isKeeper) return withPlacement(pin, role)

      return withPlacement(pin, { ...role, copies: hooks.copies(), ...(hasGrown && { setBytes }) })
    }

    for (const [key, known] of [...this.#set.records]) {
      if (change(known) === known) continue

      const changeStored = (stored: Pin | undefined): GroupPin => change((stored as GroupPin | undefined) ?? known)
      const pin = await groups.update(key, changeStored, { signal })
      if (pin) this.#set.note(key, pin as GroupPin)
    }
  }

  /**
   * In a lean folder, an edit of a file can overwrite blocks before any holder has fetched them. This declares such
   * blocks missing, because the holders would otherwise wait for them forever.
   */
  async #dropDestroyed(signal: AbortSignal): Promise<void> {
    const { local, readable } = this.#deps
    const pending = this.#recent.filter(({ key }) => local.get(key)?.isPending)
    const { gone = [], here = [] } = Object.groupBy(pending, ({ entry }) => (readable.has(entry.cid) ? 'here' : 'gone'))

    for (const [key, blocks] of Map.groupBy(gone, ({ key }) => key)) {
      const suspects = blocks.map(({ entry }) => entry)
      await declareMissing(this.#set, key, { suspects, signal })
    }
    this.#recent = here
  }

  /** This machine's position among the online machines that sync the folder. Those that store all of it come first. */
  #rank(): number {
    const { membership, presence } = this.#deps
    // Sorts the machines that keep everything ("0 …") before the others ("1 …"), and then by peer ID.
    const order = (peer: PeerId, keeps: Keeps = 'all'): string => `${Number(keeps !== 'all')} ${peer}`
    const own = order(membership.self, this.#folder.state.roots.keeps)

    const working = this.#folder.others.filter(
      ({ peer, keeps, trouble, grouped }) => keeps && !trouble && grouped !== null && presence.awayMs(peer) === 0,
    )
    return working.filter(({ peer, keeps }) => order(peer, keeps) < own).length
  }
}

/** What one attempt to cover a state does. All points in time are monotonic. */
interface CoverPlan {
  role: Cover['role']
  /** True if this machine has changed the folder since it was last covered. */
  isOwn: boolean
  /** True if the folder's latest edits need not be grouped before its next checkpoint. */
  isDelayed: boolean
  period: UncoveredPeriod
  nowMs: number
  /** How long the groups must be quiet before this machine adopts. It grows with the machine's rank. */
  patienceMs: number
  adoptAtMs: number
  /** The least time between two appends. */
  appendEveryMs: number
}

/** The time during which a folder's state is not covered. It determines when this machine adopts the blocks. */
class UncoveredPeriod {
  /** Once appending is urgent it stays so until the state is covered, so that a later commit cannot postpone it. */
  isUrgent = false
  readonly #clock: Clock
  readonly #sinceMs: number
  /** When the wait for adoption began. */
  #quietSinceMs: number

  constructor(clock: Clock, nowMs: number) {
    this.#clock = clock
    this.#sinceMs = nowMs
    this.#quietSinceMs = nowMs
  }

  /** Restarts the wait, since the author may still be appending. */
  noteGroupChange(): void {
    this.#quietSinceMs = this.#clock.monotonicMs()
  }

  /** An author that keeps appending can postpone adoption by at most `adoptMostMs`. */
  adoptAtMs(patienceMs: number): number {
    const latestStartMs = this.#sinceMs + groupTimes.adoptMostMs
    return Math.min(this.#quietSinceMs, latestStartMs) + patienceMs
  }

  /** Call after a failed adoption. Returns the wait until the next one, which grows as this period goes on. */
  postponeAdoption(patienceMs: number): number {
    const uncoveredMs = this.#clock.monotonicMs() - this.#sinceMs
    const waitMs = Math.min(groupTimes.adoptMostMs, uncoveredMs / 2)

    const nextAdoptionMs = this.#clock.monotonicMs() + waitMs
    this.#quietSinceMs = nextAdoptionMs - patienceMs
    return waitMs
  }
}

function roleInCover(facts: { mayAppend: boolean; isAdoptionDue: boolean; actsAsAuthor: boolean }): Cover['role'] {
  if (!facts.mayAppend) return 'check'
  if (facts.isAdoptionDue) return 'adopt'

  return facts.actsAsAuthor ? 'author' : 'check'
}

const sizeOf = ({ top, bucket }: OpaqueState): number => Math.max(top?.bytes ?? 0, bucket?.bytes ?? 0)
