// The adapter for clusters with a member of release e252ece, which knows no groups. Each machine with the folder open fetches
// all versions and says so in its head; while too few have, the first of them pins whole states on other members. None of this
// runs once every member is upgraded: `releaseStatePins` then ends those pins, after the folder's groups are proven.

import { CID } from 'multiformats/cid'
import type { PinInfo, Replication } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import { Breaks } from '../../base/breaks.ts'
import type { Clock } from '../../base/clock.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import type { MeasuredDag } from '../../content/files/read/dag.ts'
import { Seen } from '../../content/files/read/dag.ts'
import type { Pins } from '../../content/pins/pins.ts'
import { causeOf } from '../../content/pins/shortage.ts'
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
  /** What the other machines that have it open said last. */
  readonly others: readonly Head[]
}

export interface KeepingDeps {
  store: StateDeps['store']
  membership: Membership
  records: FolderRecords
  pins: Pick<Pins, 'pin' | 'unpin' | 'status' | 'awayMs'>
  /** Bytes of all blocks; with an `earlier` state, perhaps some more. */
  measure: (cid: CID, options?: Abortable & { earlier?: MeasuredDag }) => Promise<number>
  /** Copies that there shall be now. */
  copies: () => number
  clock: Clock
}

/** Fetches what is missing of the present state, that of versions too. Throws what fetching throws, after it has tried all. */
export async function completeState(
  state: SharedState,
  { store, clock }: Pick<KeepingDeps, 'store' | 'clock'>,
  { signal }: Abortable = {},
): Promise<void> {
  const { cid, roots, state: present } = state
  if (!cid || roots.isWhole) return
  const before = roots.whole && (await readState(store, roots.whole))
  const [seen, breaks] = [new Seen(), new Breaks(clock)]
  let missing: CID[] = []
  let failure: unknown
  const bringAll = async (): Promise<void> => {
    await state.bringMost(missing, { signal }).catch((error: unknown) => {
      signal?.throwIfAborted()
      failure ??= error
    })
    missing = []
  }
  for await (const content of contentsSince(state.nodes, before, present)) {
    await breaks.due({ signal })
    if (seen.add(content)) missing.push(content)
    if (missing.length >= limits.folderFetchedTogether) await bringAll()
  }
  await bringAll()
  if (failure) throw failure
  // A later state may have let go of some of it.
  await state.between(async () => (state.cid === cid ? await roots.keepWhole(cid) : undefined))
}

/** True if, with this machine, as many as there shall be copies are here and say that they have all that a state has seen. */
export async function hasWholeCopies(
  { others }: KeptFolder,
  { store, copies, pins }: KeepingDeps & { pins: Pick<Pins, 'pool'> },
  state: State,
): Promise<boolean> {
  const provers: PeerId[] = []
  for (const { peer, root, isWhole } of others) {
    const its = isWhole ? await readState(store, root).catch(() => undefined) : undefined
    if (its && includes(its, state)) provers.push(peer)
  }
  return await pins.pool.groups.areJustified([{ provers, needed: copies() - 1 }])
}

/** The copies of a folder by what heads and the pin of its state say. */
export async function legacyStatus(
  { state, others }: KeptFolder,
  deps: KeepingDeps,
  { signal }: Abortable,
): Promise<Replication> {
  const { membership, pins } = deps
  const { self } = membership
  const { cid, roots } = state
  const able = membership.members().filter(({ state, capacity }) => state === 'joined' && capacity > 0)
  const needed = Math.max(Math.min(2, deps.copies()), Math.min(deps.copies(), able.length))
  // Who is away for days may be lost.
  const expected = others.filter(({ peer }) => pins.awayMs(peer) < times.folderAwayMs)
  const hasAll = ({ isWhole, root }: Head): boolean => isWhole && cid?.equals(root) === true
  const having = new Set([...(roots.isWhole ? [self] : []), ...expected.filter(hasAll).map(({ peer }) => peer)])
  const pin = cid && having.size < needed ? await pins.status(cid, { signal }).catch(() => undefined) : undefined
  signal?.throwIfAborted()
  for (const peer of pin?.holders ?? []) having.add(peer)
  const asleep = pin && causeOf(pin).cause === 'away' ? pin.places.filter(({ state }) => state === 'away') : []
  const holders = [...having].filter((peer) => pins.awayMs(peer) === 0).sort()
  const copiesWithAway = having.union(new Set(asleep.map(({ peerId }) => peerId))).size
  const counts = { wanted: deps.copies(), copies: holders.length, copiesWithAway, holders, groups: 0 }
  if (holders.length >= needed) return { ...counts, state: 'safe' }
  const late = expected.filter((head) => !hasAll(head))
  // What is new is given to whoever is here within half a minute.
  const isFree = ({ peer, liveness }: (typeof able)[number]): boolean =>
    liveness === 'alive' && peer !== self && !others.some((head) => head.peer === peer)
  const isGiven = !pin && having.size < needed && (able.some(isFree) || (others.length === 0 && able.length > 1))
  if (!roots.isWhole || isGiven || pin?.state === 'copying' || late.some(({ peer }) => pins.awayMs(peer) === 0))
    return { ...counts, state: 'copying' }
  const cause = expected.some(({ peer }) => pins.awayMs(peer) > 0)
    ? 'away'
    : pin
      ? (pin.cause ?? causeOf(pin).cause)
      : 'members'
  return { ...counts, state: 'waiting', ...(cause && { cause }), ...(pin?.why !== undefined && { why: pin.why }) }
}

/** Ends the pins of states that this machine's state includes. The caller has checked that the groups are proven. */
export async function releaseStatePins(
  { state }: KeptFolder,
  { records, pins }: KeepingDeps,
  id: string,
  options: Abortable,
): Promise<void> {
  const pinned = await records.pinned(id, options)
  const left: string[] = []
  for (const text of pinned) {
    const root = CID.parse(text)
    const its =
      (await pins.status(root, options)) &&
      (await readState(state.reader, root, options).catch(() => 'unknown' as const))
    if (its === 'unknown' || (its && !includes(state.state, its))) left.push(text)
    else if (its) await pins.unpin(root, { ...options, isFinal: true, isAutomatic: true })
  }
  if (left.length < pinned.length) await records.setPinned(id, left, options)
}

/** The last state that was measured, and what all of one took when it was last looked at. */
interface Measured extends MeasuredDag {
  wholeBytes: number
  atMs: number
}

/** States that members keep at a time, while they fetch the last ones. */
const pinnedMost = 16

/** Has members that do not have the folder open keep copies. */
export class Copying implements Worker {
  readonly name: string
  readonly #deps: KeepingDeps
  readonly #folder: KeptFolder
  /** Monotonic time since when all machines that have the folder open have been here. */
  #togetherSinceMs: number | undefined
  #doing = 'about to look how many copies there are'
  #measured: Measured | undefined

  constructor(folder: KeptFolder, deps: KeepingDeps) {
    this.name = `copies of folder ${folder.options.name}`
    this.#folder = folder
    this.#deps = deps
  }

  status(): string {
    return this.#doing
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { records, pins, copies } = this.#deps
    const { state, options } = this.#folder
    const later: StepResult = { next: 'later', delayMs: times.folderCopiesEveryMs }
    const { cid } = state
    const areReliable = this.#areReliable()
    // A folder that was shared a moment ago gets its copies soon.
    if (!cid || !state.roots.isWhole) return { next: 'later', delayMs: times.folderAgainMs }
    const machines = this.#machines(cid)
    if (!this.#isFirst(machines)) return later
    const pinned = await records.pinned(options.id, { signal })
    const recent = pinned.slice(-pinnedMost)
    const kept = await Promise.all(recent.map((root) => pins.status(CID.parse(root), { signal })))
    // It would have to move again each night. It follows the folder meanwhile: nobody goes on keeping what has been purged.
    const before = areReliable ? 0 : Math.min(kept.at(-1)?.copies ?? 0, copies() - 1, this.#free())
    const missing = Math.max(0, copies() - machines.length, before)
    this.#doing = `${machines.length} machines have it open${missing > 0 ? `, and members keep ${missing} more copies` : ''}`
    const now = cid.toString()
    const isMissing = missing > (kept[recent.indexOf(now)]?.copies ?? 0)
    const isHeld = (pin: PinInfo | undefined) => pin?.state === 'held' || (pin?.state === 'waiting' && pin.held > 0)
    // One that members have takes the place of all before it: a folder may change all the time, and the present state never be held.
    const held = recent[kept.findLastIndex(isHeld)]
    const old = missing === 0 ? [...pinned] : pinned.slice(0, held === undefined ? 0 : pinned.indexOf(held))
    if (isMissing && pinned.length - old.length >= pinnedMost) old.push(pinned.at(-1)!)
    const left = pinned.filter((root) => !old.includes(root))
    for (const root of old) await pins.unpin(CID.parse(root), { isFinal: true, isAutomatic: true, signal })
    if (old.length > 0) await records.setPinned(options.id, left, { signal })
    if (!isMissing) return later
    // First written down: whoever goes on after a crash ends what is not needed.
    await records.setPinned(options.id, [...new Set([...left, now])], { signal })
    // Who has it open and not all of it yet is fetching it anyway.
    const others = [...new Set([...machines, ...this.#folder.others.map(({ peer }) => peer)])]
    const series = { name: options.id, others }
    const sizeBytes = await this.#measure(cid, { signal })
    await pins.pin(cid, { copies: missing, series, label: options.name, sizeBytes, signal })
    return later
  }

  /**
   * Never less than a state takes with all its versions: members refuse what is larger than they were told. Of a later state only what
   * is new is looked at, until that has added up, or versions may have been forgotten.
   */
  async #measure(cid: CID, options: Abortable): Promise<number> {
    const { clock, measure } = this.#deps
    const nowMs = clock.monotonicMs()
    const last = this.#measured
    if (last && nowMs - last.atMs < times.folderForgetEveryMs)
      try {
        const dagBytes = await measure(cid, { ...options, earlier: last })
        if (dagBytes <= last.wholeBytes * 1.125) {
          this.#measured = { ...last, root: cid, dagBytes }
          return dagBytes
        }
      } catch {
        // What the last state was made of may be gone.
        options.signal?.throwIfAborted()
      }
    const dagBytes = await measure(cid, options)
    this.#measured = { root: cid, dagBytes, wholeBytes: dagBytes, atMs: nowMs }
    return dagBytes
  }

  /**
   * Those that have all of this state or will in a moment, this one included. Who has been away for some time has nothing of what
   * is newer; as many of them count all the same as nobody could take the place of, and after some days none does.
   */
  #machines(cid: CID): PeerId[] {
    const { membership, pins, copies } = this.#deps
    const { self } = membership
    const counted = this.#folder.others.filter(({ peer, isWhole }) => isWhole && pins.awayMs(peer) < times.folderAwayMs)
    const isLate = ({ peer, root }: Head) => pins.awayMs(peer) >= times.folderLateMs && !root.equals(cid)
    const { late = [], prompt = [] } = Object.groupBy(counted, (head) => (isLate(head) ? 'late' : 'prompt'))
    const irreplaceable = Math.max(0, copies() - (1 + prompt.length) - this.#free())
    return [self, ...[...prompt, ...late.slice(0, irreplaceable)].map(({ peer }) => peer)]
  }

  /** How many members could keep a copy and do not have the folder open. */
  #free(): number {
    const { membership } = this.#deps
    const isOpen = new Set([membership.self, ...this.#folder.others.map(({ peer }) => peer)])
    return membership.view().members.filter(({ peer, capacity }) => capacity > 0 && !isOpen.has(peer)).length
  }

  /** True once nobody who has it open was away for some days. Before, members keep as many copies as they did while one slept. */
  #areReliable(): boolean {
    const { pins, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const isAway = ({ peer }: Head) => pins.awayMs(peer) > 0 && pins.awayMs(peer) < times.folderAwayMs
    if (this.#folder.others.some(isAway)) this.#togetherSinceMs = undefined
    else this.#togetherSinceMs ??= nowMs
    return this.#togetherSinceMs !== undefined && nowMs - this.#togetherSinceMs >= times.folderAwayMs
  }

  #isFirst(machines: readonly PeerId[]): boolean {
    const { membership, pins } = this.#deps
    const here = machines.filter((peer) => peer === membership.self || pins.awayMs(peer) === 0)
    return here.toSorted()[0] === membership.self
  }
}
