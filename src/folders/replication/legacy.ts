// The adapter for clusters in which a member runs potluck at commit e252ece, which predates groups. Each machine with
// the folder open fetches all versions and says so in its head. While too few have, the online one with the lowest peer
// ID pins whole states on other members. Once every member is upgraded and the folder's groups are proven,
// `releaseStatePins` ends those pins.
//
// A *head* is the record in which a machine announces its state of the folder. A state is *whole* on a machine that
// stores all its content, including earlier versions.

import { CID } from 'multiformats/cid'
import type { PinInfo, Replication } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import { Breaks } from '../../base/breaks.ts'
import type { Clock } from '../../base/clock.ts'
import { missingBlock } from '../../base/failures.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import { type MeasuredDag, Seen } from '../../content/files/read/dag.ts'
import type { FolderHooks } from '../../content/pins/folder-set.ts'
import type { Pins } from '../../content/pins/pins.ts'
import { causeOf } from '../../content/pins/verdict.ts'
import { acceptPartial, Inconclusive, requireConclusive } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { folderLimits } from '../limits.ts'
import { contentsSince } from '../map/contents.ts'
import { includes } from '../map/join.ts'
import type { State } from '../map/types.ts'
import type { FolderRecords, Head } from '../registry/records.ts'
import { readState, type SharedState, type StateDeps } from '../state/state.ts'
import type { FolderMode } from '../types.ts'

/** A folder that is open here. */
interface KeptFolder {
  readonly state: SharedState
  readonly options: { name: string; id: string; mode: FolderMode; keepMs: number }
  /** The latest heads of the other machines that have the folder open. */
  readonly others: readonly Head[]
}

export interface LegacyReplicationDeps {
  store: StateDeps['store']
  membership: Membership
  records: FolderRecords
  pins: Pick<Pins, 'pin' | 'unpin' | 'status' | 'awayMs'>
  /** The size of all blocks of a state. With an `earlier` measurement, the result may be an overestimate. */
  measure: (cid: CID, options?: Abortable & { earlier?: MeasuredDag }) => Promise<number>
  /** The number of copies that is currently required. */
  copies: () => number
  clock: Clock
}

/** The callbacks through which the pin layer finds and ends the pins of a folder's whole states. */
export function legacyHooksOf(
  folder: KeptFolder & { readonly ids: readonly string[] },
  deps: LegacyReplicationDeps,
): FolderHooks['legacy'] {
  const { records, pins } = deps
  const { id } = folder.options

  return {
    async holders(options) {
      const pinned = acceptPartial(await records.pinned(id, options))
      const newestTwo = pinned.slice(-2)
      const statuses = await Promise.all(newestTwo.map((root) => pins.status(CID.parse(root), options)))
      return statuses.flatMap((status) => status?.holders ?? [])
    },
    async hasPins(options) {
      const reads = await Promise.all(folder.ids.map((id) => records.pinned(id, options)))
      return reads.flatMap(acceptPartial).length > 0
    },
    async release(options) {
      for (const id of folder.ids) await releaseStatePins(folder, deps, id, options)
    },
  }
}

/**
 * Fetches the missing content of the current state, including versions. Tries every batch, then throws the first error.
 */
export async function completeState(
  state: SharedState,
  { store, clock }: Pick<LegacyReplicationDeps, 'store' | 'clock'>,
  { signal }: Abortable = {},
): Promise<void> {
  const { cid, roots, state: present } = state
  if (!cid || roots.isWhole) return

  // Only what was added since the last whole state can be missing.
  const before = roots.whole && (await readState(store, roots.whole))
  const seen = new Seen()
  const breaks = new Breaks(clock)

  let missing: CID[] = []
  let failure: unknown
  const fetchAll = async (): Promise<void> => {
    await state.fetchAvailable(missing, { signal }).catch((error: unknown) => {
      signal?.throwIfAborted()
      failure ??= error
    })
    missing = []
  }

  for await (const content of contentsSince(state.nodes, before, present)) {
    await breaks.due({ signal })
    if (seen.add(content)) missing.push(content)
    if (missing.length >= folderLimits.fetchedTogether) await fetchAll()
  }
  await fetchAll()
  if (failure) throw failure

  // Mark the state as whole only if it is still current: a later state may have released some of its blocks.
  // `between` runs this between two changes of the state.
  await state.between(async () => {
    if (state.cid === cid) await roots.keepWhole(cid)
  })
}

/** True if enough online machines, counting this one, report a whole copy that includes `state`. */
export async function hasWholeCopies(
  { others }: KeptFolder,
  { store, copies, pins }: LegacyReplicationDeps & { pins: Pick<Pins, 'pool'> },
  state: State,
): Promise<boolean> {
  const provers: PeerId[] = []
  for (const { peer, root, isWhole } of others) {
    const theirs = isWhole ? await readState(store, root).catch(missingBlock) : undefined
    if (theirs && includes(theirs, state)) provers.push(peer)
  }
  return await pins.pool.groups.areJustified([{ provers, needed: copies() - 1 }])
}

/** The replication status of a folder, derived from the heads and from the pin of its state. */
export async function legacyStatus(
  { state, others }: KeptFolder,
  deps: LegacyReplicationDeps,
  { signal }: Abortable,
): Promise<Replication> {
  const { membership, pins } = deps
  const { self } = membership
  const { cid, roots } = state
  const membersWithSpace = membership.members().filter(({ state, capacity }) => state === 'joined' && capacity > 0)

  // Fewer copies than wanted are safe if the cluster has no room for more, but one copy is safe only if one is wanted.
  const possibleCopies = Math.max(2, membersWithSpace.length)
  const needed = Math.min(deps.copies(), possibleCopies)

  // Count the machines that have the folder open. One that has been offline for days may be lost, and does not count.
  const expectedHeads = others.filter(({ peer }) => pins.awayMs(peer) < times.folderAwayMs)
  const hasAll = ({ isWhole, root }: Head): boolean => isWhole && cid?.equals(root) === true
  const peersWithCopy = new Set(expectedHeads.filter(hasAll).map(({ peer }) => peer))
  if (roots.isWhole) peersWithCopy.add(self)

  // If those are too few, add the holders of the state's pin.
  const needsPin = peersWithCopy.size < needed
  // A failure is harmless: holders that cannot be confirmed do not count as copies.
  const pin = cid && needsPin ? await pins.status(cid, { signal }).catch(() => undefined) : undefined
  signal?.throwIfAborted()
  for (const peer of pin?.holders ?? []) peersWithCopy.add(peer)
  const sleepingHolders = sleepingHoldersOf(pin)

  const holders = [...peersWithCopy].filter((peer) => pins.awayMs(peer) === 0).sort()
  const copiesWithAway = peersWithCopy.union(sleepingHolders).size
  const counts = { wanted: deps.copies(), copies: holders.length, copiesWithAway, holders, groups: 0 }
  if (holders.length >= needed) return { ...counts, state: 'safe' }

  // If a member is available, `LegacyStatePinner` will pin the new state on it within half a minute.
  const willBePinned = !pin && needsPin && hasFreeMember(membersWithSpace, self, others)
  const isFetchedElsewhere = expectedHeads.some((head) => !hasAll(head) && pins.awayMs(head.peer) === 0)
  const isCopying = !roots.isWhole || willBePinned || pin?.state === 'copying' || isFetchedElsewhere
  if (isCopying) return { ...counts, state: 'copying' }

  const isAnyAway = expectedHeads.some(({ peer }) => pins.awayMs(peer) > 0)
  const cause = isAnyAway ? 'away' : causeOfWaiting(pin)
  const waiting: Replication = { ...counts, state: 'waiting' }
  if (cause) waiting.cause = cause
  if (pin?.why !== undefined) waiting.why = pin.why
  return waiting
}

/** The offline members that a pin is waiting for. */
function sleepingHoldersOf(pin: PinInfo | undefined): Set<PeerId> {
  if (!pin || causeOf(pin).cause !== 'away') return new Set()

  const awayPlaces = pin.places.filter(({ state }) => state === 'away')
  return new Set(awayPlaces.map(({ peerId }) => peerId))
}

/** True if a member that does not have the folder open could keep a copy. `others` are the heads of those that do. */
function hasFreeMember(
  membersWithSpace: ReturnType<Membership['members']>,
  self: PeerId,
  others: readonly Head[],
): boolean {
  // If the folder is open only here, any other member counts, even one that is offline.
  if (others.length === 0 && membersWithSpace.length > 1) return true

  const hasOpen = (peer: PeerId): boolean => peer === self || others.some((head) => head.peer === peer)
  return membersWithSpace.some(({ peer, liveness }) => liveness === 'alive' && !hasOpen(peer))
}

function causeOfWaiting(pin: PinInfo | undefined): Replication['cause'] {
  if (!pin) return 'members'
  return pin.cause ?? causeOf(pin).cause
}

/**
 * Removes the pins of the states that this machine's state includes. The caller must have checked that the groups are
 * proven.
 */
async function releaseStatePins(
  { state }: KeptFolder,
  { records, pins }: LegacyReplicationDeps,
  id: string,
  options: Abortable,
): Promise<void> {
  const pinned = requireConclusive(await records.pinned(id, options))
  const remaining: string[] = []
  for (const text of pinned) {
    const root = CID.parse(text)
    const pin = await pins.status(root, options)
    if (!pin) continue

    // A state that cannot be read keeps its pin.
    const pinnedState = await readState(state.reader, root, options).catch(() => undefined)
    const isIncluded = pinnedState !== undefined && includes(state.state, pinnedState)
    if (isIncluded) await pins.unpin(root, { ...options, isFinal: true, isAutomatic: true })
    else remaining.push(text)
  }

  if (remaining.length < pinned.length) await records.setPinned(id, remaining, options)
}

/** The last measured state. `wholeBytes` and `atMs` are the result and the time of the last full measurement. */
interface Measured extends MeasuredDag {
  wholeBytes: number
  atMs: number
}

/** The most states that are pinned at once while members are still fetching the latest ones. */
const pinnedStatesMax = 16

function isHeld(pin: PinInfo | undefined): boolean {
  return pin?.state === 'held' || (pin?.state === 'waiting' && pin.held > 0)
}

/**
 * The pinned states to unpin: all before the newest one that members hold. It does not wait until they hold the current
 * state: in a folder that changes constantly, that may never happen.
 */
function obsoleteStates(
  pinned: readonly string[],
  { newestHeld, needsPin }: { newestHeld: string | undefined; needsPin: boolean },
): string[] {
  const obsolete = newestHeld === undefined ? [] : pinned.slice(0, pinned.indexOf(newestHeld))

  // At the limit, the current state takes the place of the newest pinned one.
  if (needsPin && pinned.length - obsolete.length >= pinnedStatesMax) obsolete.push(pinned.at(-1)!)
  return obsolete
}

/** Pins the folder's state on members that do not have it open, to make up the required copies. */
export class LegacyStatePinner implements Worker {
  readonly name: string
  readonly #deps: LegacyReplicationDeps
  readonly #folder: KeptFolder
  /** The monotonic time since which all machines that have the folder open have been online. */
  #togetherSinceMs: number | undefined
  #statusText = 'about to count the copies'
  #measured: Measured | undefined

  constructor(folder: KeptFolder, deps: LegacyReplicationDeps) {
    this.name = `copies of folder ${folder.options.name}`
    this.#folder = folder
    this.#deps = deps
  }

  status(): string {
    return this.#statusText
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { records, pins } = this.#deps
    const { state, options } = this.#folder
    const later: StepResult = { next: 'later', delayMs: folderLimits.copiesEveryMs }
    const { cid } = state
    const areReliable = this.#trackReliability()

    // There is no complete state to pin yet. Check again soon, so that a newly shared folder gets its copies quickly.
    if (!cid || !state.roots.isWhole) return { next: 'later', delayMs: folderLimits.retryMs }

    // Only one of the machines with a copy manages the pins.
    const machines = this.#machinesWithCopy(cid)
    if (!this.#hasLowestId(machines)) return later

    // Read which states are pinned, oldest first, and how their pins are doing.
    const pinned = await records.pinned(options.id, { signal })
    if (pinned instanceof Inconclusive) return later
    const recent = pinned.slice(-pinnedStatesMax)
    const recentPins = await Promise.all(recent.map((root) => pins.status(CID.parse(root), { signal })))

    const wantedCopies = this.#wantedCopies(machines, { lastPin: recentPins.at(-1), areReliable })
    const asking = wantedCopies > 0 ? `; other members are asked to keep ${wantedCopies} more` : ''
    this.#statusText = `copies on machines that have the folder open: ${machines.length}${asking}`

    const pinsByRoot = recent.map((root, at) => ({ root, pin: recentPins[at] }))
    const currentPin = pinsByRoot.find(({ root }) => root === cid.toString())?.pin
    const needsPin = wantedCopies > (currentPin?.copies ?? 0)
    const newestHeld = pinsByRoot.findLast(({ pin }) => isHeld(pin))?.root

    // Unpin the states that are no longer needed, and then pin the current one.
    const obsolete = wantedCopies === 0 ? pinned : obsoleteStates(pinned, { newestHeld, needsPin })
    const remaining = pinned.filter((root) => !obsolete.includes(root))
    for (const root of obsolete) await pins.unpin(CID.parse(root), { isFinal: true, isAutomatic: true, signal })
    if (obsolete.length > 0) await records.setPinned(options.id, remaining, { signal })

    if (needsPin) await this.#pin(cid, { remaining, machines, copies: wantedCopies, signal })
    return later
  }

  /** How many copies other members must keep, besides the `machines` that have the folder open. */
  #wantedCopies(
    machines: readonly PeerId[],
    { lastPin, areReliable }: { lastPin: PinInfo | undefined; areReliable: boolean },
  ): number {
    const copies = this.#deps.copies()
    const lackingCopies = Math.max(0, copies - machines.length)
    if (areReliable) return lackingCopies

    // While machines with the folder tend to sleep, keep as many copies on other members as before, or they would be
    // transferred again each night. Those copies move on to the current state, so that purged content is released.
    const formerCopies = Math.min(lastPin?.copies ?? 0, copies - 1, this.#freeMemberCount())
    return Math.max(lackingCopies, formerCopies)
  }

  /** Pins a state in addition to the `remaining` ones. */
  async #pin(
    cid: CID,
    {
      remaining,
      machines,
      copies,
      signal,
    }: { remaining: string[]; machines: PeerId[]; copies: number; signal: AbortSignal },
  ): Promise<void> {
    const { records, pins } = this.#deps
    const { id, name } = this.#folder.options

    // Record the pin before making it, so that the machine that continues after a crash can remove it.
    await records.setPinned(id, [...new Set([...remaining, cid.toString()])], { signal })

    // Exclude the machines that have the folder open: they fetch all of it anyway.
    const others = [...new Set([...machines, ...this.#folder.others.map(({ peer }) => peer)])]
    const sizeBytes = await this.#measure(cid, { signal })
    await pins.pin(cid, { copies, series: { name: id, others }, label: name, sizeBytes, signal })
  }

  /**
   * An upper bound on the size of a state with all its versions, since members refuse a pin that is larger than
   * announced. Only the additions since the last state are measured, until they exceed an eighth of the size or
   * versions may have expired.
   */
  async #measure(cid: CID, options: Abortable): Promise<number> {
    const { clock, measure } = this.#deps
    const nowMs = clock.monotonicMs()
    const last = this.#measured

    if (last && nowMs - last.atMs < times.folderForgetEveryMs) {
      try {
        const dagBytes = await measure(cid, { ...options, earlier: last })
        if (dagBytes <= last.wholeBytes * (1 + 1 / 8)) {
          this.#measured = { ...last, root: cid, dagBytes }
          return dagBytes
        }
      } catch {
        // The blocks of the last measured state may have been collected.
        options.signal?.throwIfAborted()
      }
    }

    const dagBytes = await measure(cid, options)
    this.#measured = { root: cid, dagBytes, wholeBytes: dagBytes, atMs: nowMs }
    return dagBytes
  }

  /**
   * The machines that have all of this state or soon will, including this one. A machine that has been offline for a
   * while lacks the newer changes. It counts only if no other member could replace it, and not at all after some days.
   */
  #machinesWithCopy(cid: CID): PeerId[] {
    const { membership, pins, copies } = this.#deps
    const { self } = membership
    const counted = this.#folder.others.filter(({ peer, isWhole }) => isWhole && pins.awayMs(peer) < times.folderAwayMs)
    const isLate = ({ peer, root }: Head) => pins.awayMs(peer) >= folderLimits.lateMs && !root.equals(cid)
    const { late = [], prompt = [] } = Object.groupBy(counted, (head) => (isLate(head) ? 'late' : 'prompt'))

    const irreplaceableCount = Math.max(0, copies() - (1 + prompt.length) - this.#freeMemberCount())
    const others = [...prompt, ...late.slice(0, irreplaceableCount)]
    return [self, ...others.map(({ peer }) => peer)]
  }

  /** How many members could keep a copy and do not have the folder open. */
  #freeMemberCount(): number {
    const { membership } = this.#deps
    const isOpen = new Set([membership.self, ...this.#folder.others.map(({ peer }) => peer)])
    return membership.view().members.filter(({ peer, capacity }) => capacity > 0 && !isOpen.has(peer)).length
  }

  /**
   * Notes whether all machines with the folder open are online, and returns true once they have been for some days.
   * Until then, members keep as many copies as they did while one was asleep.
   */
  #trackReliability(): boolean {
    const { pins, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const isAway = ({ peer }: Head) => pins.awayMs(peer) > 0 && pins.awayMs(peer) < times.folderAwayMs
    if (this.#folder.others.some(isAway)) this.#togetherSinceMs = undefined
    else this.#togetherSinceMs ??= nowMs
    return this.#togetherSinceMs !== undefined && nowMs - this.#togetherSinceMs >= times.folderAwayMs
  }

  #hasLowestId(machines: readonly PeerId[]): boolean {
    const { membership, pins } = this.#deps
    const here = machines.filter((peer) => peer === membership.self || pins.awayMs(peer) === 0)
    return here.toSorted()[0] === membership.self
  }
}
