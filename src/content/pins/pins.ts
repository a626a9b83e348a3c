// Pins of the cluster: content that its members keep for each other. A pin is a record; the first of the record's owners that
// is alive drives it, the holders named in it keep a copy, and everybody may ask. This file puts the parts together and is the
// only one that others open.

import { CID } from 'multiformats/cid'
import type { PinInfo } from '../../api/pins.ts'
import { type Abortable, abortable } from '../../base/abort.ts'
import { Scope } from '../../base/scope.ts'
import type { Worker } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import { superseded } from '../../core/roots.ts'
import { times } from '../../core/times.ts'
import { addPin } from './adding.ts'
import { askCoordinators, tooLarge } from './coordinator/reports.ts'
import type { History } from './custody/history.ts'
import { restoreAsAdmin } from './custody/rescue.ts'
import { PinsError } from './errors.ts'
import { pinsCalled, previewAll } from './every-pin.ts'
import type { Losses } from './folder-set.ts'
import { groupPrefix, isGroupKey, isOfPin, pinSetPrefix, setOfKey } from './group-keys.ts'
import { lossesOf, probedLosses } from './groups/availability.ts'
import { infoOfSet } from './groups/set-info.ts'
import type { CoordinatorReport, Orphan, Ruled } from './messages.ts'
import { isPlenty, isWaitingWorthIt, lookAhead } from './initial-status.ts'
import { openParts, type Parts } from './parts.ts'
import { decodePinOf, isTrash, isWanted, mergePins, type Pin, pinKey, pinOf, pinPrefix } from './pin.ts'
import type { Pool } from './pool.ts'
import type { Change, PinRecord, PinsDeps, PinsSettings, PinsSummary, Preview, Shortage } from './ports.ts'
import { reasonToDrop } from './reconcile/release-proof.ts'
import { restore, unpin } from './removing.ts'
import type { GroupState } from './safety/verdict.ts'
import { waitingAnywhere } from './shortage.ts'
import { infoOf } from './status.ts'
import type { PassedTime } from './time/proven-time.ts'
import type { PinOptions, UnpinOptions, WaitOptions } from './types.ts'

/** Opens this peer's part in keeping pins. Its workers run only when something runs them. */
export async function openPins(deps: PinsDeps, options: PinsSettings): Promise<Pins> {
  await using opening = new Scope()
  let pins: Pins | undefined
  const parts = await openParts(deps, options, {
    scope: opening,
    register: (cid, signal) => pins!.register(cid, { signal }),
  })
  pins = new Pins(parts, opening.move())
  return pins
}

interface Looked {
  pin: Pin
  info: PinInfo
  /** Of its groups, if it has any. */
  states?: GroupState[]
}

export class Pins implements AsyncDisposable {
  /** Groups, for folders and for content that is added as a stream. */
  readonly pool: Pool
  /** What holders keep against writers that are not admins. */
  readonly history: History
  /** The time by which anything expires. */
  readonly passed: PassedTime
  /** Driving, holding and auditing. They run only when something runs them. */
  readonly workers: Worker[]
  readonly #parts: Parts
  readonly #scope: Scope

  constructor(parts: Parts, scope: Scope) {
    this.#parts = parts
    this.workers = parts.workers
    this.pool = parts.pool
    this.history = parts.history
    this.passed = parts.passed
    this.#scope = scope
  }

  /**
   * Asks the cluster to keep a DAG, all of whose blocks are here and in a lease, and keeps it here until `letGo`. Durable
   * here and written to the records when it resolves. A second pin of the same adds to the first: most copies, latest end.
   * When it throws, nothing more is kept than before, but for what records say of writes that failed. Throws COPIES_INVALID.
   */
  async pin(cid: CID, options: PinOptions): Promise<PinInfo> {
    return await this.#statusAfter(await addPin(this.#parts, cid, options), options.signal)
  }

  /** Writes a record for a root that is kept here already. */
  async register(cid: CID, { signal }: Abortable): Promise<void> {
    await this.pin(cid, { sizeBytes: await this.#parts.measure(cid, { signal }), signal })
  }

  /**
   * Nobody need keep it any more; `isFinal`: not even in the trash, if there is one. False if no record says that it is kept. Throws
   * PINS_UNREACHED when that is not known, and ROLE_REFUSED.
   */
  unpin(cid: CID, options: UnpinOptions = {}): Promise<boolean> {
    return unpin(this.#parts, cid, options)
  }

  /** True for what is in the trash alone. */
  async isRemoved(cid: CID, options: Abortable = {}): Promise<boolean> {
    const pin = pinOf(await this.#parts.records.get(pinKey(cid), options))
    return pin !== undefined && isTrash(pin)
  }

  /** Brings back what is in the trash, or on an admin in custody. False if it is not. Throws PINS_UNREACHED when that is not known. */
  restore(cid: CID, options: Abortable = {}): Promise<boolean> {
    const parts = this.#parts
    return parts.history.mayRelease ? restoreAsAdmin(parts, cid, options) : restore(parts, cid, options)
  }

  /** Copies on this machine that had no record after a long absence. */
  orphansHere(): Orphan[] {
    return this.#parts.reconciler.orphans.list()
  }

  /** The same for each machine that answers, after it has applied the ruling. Machines of earlier releases do not answer. */
  async orphans(ruling: Ruled | undefined, { signal }: Abortable): Promise<Map<PeerId, readonly Orphan[]>> {
    const { peers, groups, membership } = this.#parts
    const found = new Map<PeerId, readonly Orphan[]>()
    const ask = async (peer: PeerId): Promise<void> => {
      found.set(peer, (await peers.ask(peer, { kind: 'orphans', ruling }, 'orphans', { signal })).orphans)
    }
    await Promise.allSettled([membership.self, ...groups.here()].map(ask))
    signal?.throwIfAborted()
    return found
  }

  /** The pin that a set of groups belongs to. Not every group names it, so this reads all pins. Throws PINS_UNREACHED. */
  async pinOfSet(id: string, { signal }: Abortable): Promise<string | undefined> {
    for (let after: string | undefined = pinPrefix; after !== undefined; ) {
      const { entries, next, unreached } = await this.#parts.records.list(pinPrefix, { after, signal })
      const pin = entries.map((entry) => pinOf(entry)).find((one) => one?.set?.id === id)
      if (pin) return pin.cid
      this.#requireAll(new Set(unreached))
      after = next
    }
    return undefined
  }

  /**
   * Drops the copy that `pin` keeps here; this peer may still be a holder. False if those that shall hold it could not prove
   * just now that they do: then it stays.
   */
  async letGo(cid: CID, { signal }: Abortable = {}): Promise<boolean> {
    const { holdings, local } = this.#parts
    const key = pinKey(cid)
    const kept = holdings.ownPin(key)
    // Groups that were written here keep their blocks too.
    await local.releaseProven(local.keys(groupPrefix + pinSetPrefix), { signal })
    if (!kept) return true
    // The root stays with a replica, unless that has never been complete and is given up.
    const reason = holdings.get(key)?.wasHeld ? superseded : await reasonToDrop(this.#parts, key, { signal })
    if (!reason) return false
    // Pinned anew meanwhile, it stays for that.
    if (holdings.ownPin(key) !== kept) return false
    await holdings.removeOwn(key, { ...reason, isVoluntary: true })
    return true
  }

  /** Undefined if the cluster does not keep it. Asks whoever drives it. */
  async status(cid: CID, options: Abortable = {}): Promise<PinInfo | undefined> {
    return (await this.#look(cid, options))?.info
  }

  async #look(cid: CID, { signal }: Abortable): Promise<Looked | undefined> {
    const { records, pinSets } = this.#parts
    const key = pinKey(cid)
    const report = (await askCoordinators(this.#parts, [key], { signal })).get(key)
    const record = report ? undefined : await records.get(key, { signal })
    // All owners of the record may be among the machines that were lost.
    const pin = report
      ? decodePinOf(key, report.pin)
      : record?.siblings.length
        ? pinOf(record)
        : pinSets.fromGroups(cid)
    return pin && isWanted(pin) ? await this.#describe(pin, report, signal) : undefined
  }

  async #describe(pin: Pin, report: CoordinatorReport | undefined, signal: AbortSignal | undefined): Promise<Looked> {
    const { coordinator, upgrades } = this.#parts
    // A driver of an earlier release does not know that an upgrade would help.
    const isTooLarge =
      report?.why !== undefined && pin.sizeBytes > coordinator.largestRoom && upgrades.pending().length > 0
    const told = isTooLarge ? { ...report, ...tooLarge(pin, coordinator) } : report
    if (!pin.set || !isWanted(pin)) return { pin, info: infoOf(this.#parts, pin, told) }
    const states = await this.#parts.pinSets.states(pin.set, { signal })
    return { pin, states, info: infoOfSet(this.#parts, pin, states) }
  }

  /** Which blocks of a pin no member that is here has; undefined if it has a copy of each, or is no pin. `isStalled`: it is not merely new. */
  async losses(cid: CID, options: Abortable & { isStalled?: boolean } = {}): Promise<Losses | undefined> {
    const { groups } = this.#parts
    const { pin, info, states } = (await this.#look(cid, options)) ?? {}
    if (!pin) return undefined
    const sources = [pin, ...(states ?? []).flatMap(({ pin }) => pin ?? [])]
    const peers = sources.flatMap(({ holders, wishes }) => [...holders, ...wishes.map(({ by }) => by)])
    if (options.isStalled) return probedLosses(groups, peers, options)
    if (states) return await lossesOf(this.#parts, states, options)
    if (info?.held !== 0 || (info.state === 'copying' && !pin.proven?.length)) return undefined
    return probedLosses(groups, peers, options)
  }

  /**
   * The status of what has just been pinned here, after a moment in which members can say that they have no room for it;
   * undefined, at once, if all that are asked first have plenty.
   */
  async outlook(cid: CID, { signal }: Abortable = {}): Promise<PinInfo | undefined> {
    const parts = this.#parts
    const key = pinKey(cid)
    const pin = parts.holdings.ownPin(key)
    if (pin?.set) return await this.status(cid, { signal })
    if (!pin || (await isPlenty(parts, { pin, key }, { signal }))) return undefined
    const look = () => this.status(cid, { signal })
    return isWaitingWorthIt(parts, pin) ? await lookAhead(parts, look, { signal }) : await look()
  }

  /** What waits for copies, anywhere in the cluster. Takes no longer than a moment. `except`: IDs of folders to leave out. */
  waiting(options: Abortable & { except?: readonly string[]; hasSites?: boolean } = {}): Promise<Shortage> {
    return waitingAnywhere({ ...this.#parts, list: () => this.list(options) }, options)
  }

  /** All pins of the cluster, or all that is in its trash, in the order of their CIDs. Throws PINS_UNREACHED at the end if some may be missing. */
  async *list({
    signal,
    removed = false,
  }: Abortable & { removed?: boolean | undefined } = {}): AsyncGenerator<PinInfo> {
    const { records } = this.#parts
    const silent = new Set<PeerId>()
    for (let after = pinPrefix; ; ) {
      const { entries, next, unreached } = await records.list(pinPrefix, { after, signal })
      for (const peer of unreached) silent.add(peer)
      const told = await askCoordinators(
        this.#parts,
        entries.map(({ key }) => key),
        { signal },
      )
      for (const entry of entries) {
        const known = told.get(entry.key)
        const pin = known ? decodePinOf(entry.key, known.pin) : pinOf(entry)
        if (pin && (removed ? isTrash(pin) : isWanted(pin))) yield (await this.#describe(pin, known, signal)).info
      }
      if (next === undefined) break
      after = next
    }
    this.#requireAll(silent)
  }

  // Each record is at several members: fewer that are silent hide none.
  #requireAll(silent: ReadonlySet<PeerId>): void {
    const { membership, coordinator } = this.#parts
    const owners = membership.view().members.filter(({ capacity }) => capacity > 0).length
    if (silent.size === 0 || silent.size < Math.min(coordinator.copies, owners)) return
    throw new PinsError(
      'PINS_UNREACHED',
      `there may be more pins: ${silent.size} members did not answer (${[...silent].join(', ')}); ask again when they are back`,
      { retryable: true },
    )
  }

  /** Resolves when `count` members hold it. Throws COPIES_UNAVAILABLE when so many never can, NOT_KEPT when it is unpinned. */
  async wait(cid: CID, count: number, { signal, onProgress, onStalled }: WaitOptions = {}): Promise<PinInfo> {
    const { clock, records } = this.#parts
    let recorded = Promise.withResolvers<void>()
    // The record changes when the copies are confirmed. Polling remains for progress, for groups, and for a change that is not heard of.
    const onRecord = (record: PinRecord): unknown => (pinOf(record)?.proven?.length ?? 0) >= count && recorded.resolve()
    using _watching = { [Symbol.dispose]: records.watch(pinKey(cid), onRecord) }
    let possibleAtMs = clock.monotonicMs()
    let last = { done: -1, atMs: possibleAtMs, patienceMs: 0 }
    for (;;) {
      const looked = await this.#look(cid, { signal })
      if (!looked) throw new PinsError('NOT_KEPT', `${cid} is not pinned any more`)
      const { pin, info } = looked
      const stalledMs = clock.monotonicMs() - last.atMs
      const possible = this.#possible(looked, stalledMs >= times.waitFailingMs ? ['full', 'failing'] : ['full'])
      if (possible >= count) possibleAtMs = clock.monotonicMs()
      // Who seems to have no room may find that much of it is there already.
      else if (clock.monotonicMs() - possibleAtMs >= times.roomLookMs) throw tooFewMembers(info, { count, possible })
      const { held, why, bytesPerSecond } = info
      if (held >= count) return info
      const total = pin.sizeBytes * count
      const most = info.places.map(({ bytes }) => bytes).sort((a, b) => b - a)
      const done = most.slice(0, pin.set ? most.length : count).reduce((sum, bytes) => sum + bytes, 0)
      if (done > last.done) last = { done, atMs: clock.monotonicMs(), patienceMs: times.roomLookMs }
      else if (held === 0 && stalledMs >= last.patienceMs) {
        last.patienceMs *= 2
        await onStalled?.(info)
      }
      const note = `${held} of ${count} copies${why ? `; ${why}` : ''}`
      onProgress?.({ phase: 'copying', done: Math.min(done, total), total, unit: 'bytes', note })
      const cancel = clock.timer(bytesPerSecond > 0 ? times.pinWaitMs : times.pinWaitMs / 2, recorded.resolve)
      await abortable(recorded.promise, signal).finally(cancel)
      recorded = Promise.withResolvers()
    }
  }

  /** Members that could hold it, as far as is known: large enough, wished for, and in none of the `unable` states. */
  #possible({ pin, info, states }: Looked, unable: readonly string[]): number {
    const { coordinator } = this.#parts
    const possibleFor = (pin: Pin, places: readonly { peer: PeerId; state: string }[]): number =>
      coordinator.possibleFor(pin, new Set(places.flatMap(({ peer, state }) => (unable.includes(state) ? [peer] : []))))
    if (!states)
      return possibleFor(
        pin,
        info.places.map(({ peerId, state }) => ({ peer: peerId, state })),
      )
    const possibleOf = ({ pin, report }: GroupState) =>
      pin ? possibleFor(pin, report?.holders ?? []) : limits.copiesMax
    return states.reduce<number>((least, state) => Math.min(least, possibleOf(state)), limits.membersMax)
  }

  /** What is called like this, or was before it was removed; the newest first, and some at most. */
  called(label: string, options: Abortable = {}): Promise<PinInfo[]> {
    return pinsCalled(this.#parts, label, options)
  }

  /** Members that are named as its holders, and those that pinned it; nobody if it is no pin. */
  async *holders(cid: CID, { signal }: Abortable = {}): AsyncGenerator<PeerInfo> {
    const { coordinator, records, groups, pinSets } = this.#parts
    const key = pinKey(cid)
    const pin = coordinator.get(key)?.pin ?? pinOf(await records.get(key, { signal }))
    if (!pin) return
    yield* groups.reachable([...pin.holders, ...pin.wishes.map(({ by }) => by)])
    if (pin.set) yield* groups.reachable(await pinSets.holders(pin.set, { signal }))
  }

  /** What a change of members would move. Reads all pins of the cluster. */
  preview(change: Change, options: Abortable = {}): Promise<Preview> {
    return previewAll(this.#parts, change, options)
  }

  /** The smaller of the unused capacity and the free disk space. */
  freeBytes(): Promise<number> {
    return this.#parts.room.freeBytes()
  }

  /** For how long a member has been away; 0 if it is here, infinite if it is no member any more. */
  awayMs(peer: PeerId): number {
    return this.#parts.presence.awayMs(peer)
  }

  /**
   * What a member says that it holds and is about to hold, and what it has left: the smaller of its unused capacity and free disk
   * space. Earlier releases do not say that.
   */
  space(
    peer: PeerId,
    options: Abortable = {},
  ): Promise<{ usedBytes: number; freeBytes: number | undefined; storedBytes: number | undefined }> {
    return this.#parts.peers.ask(peer, { kind: 'used' }, 'noted', options)
  }

  /** Other settings from now on. */
  change({
    copies,
    capacity,
    graceMs,
    sleepMs,
    concurrency,
    lockMaxMs,
  }: Omit<PinsSettings, 'trashMs' | 'groupBytes'>): void {
    const { coordinator, room, presence, holder, locks } = this.#parts
    locks.maxMs = lockMaxMs ?? locks.maxMs
    coordinator.copies = copies
    if (room.capacity !== capacity) room.capacity = capacity
    presence.change({ graceMs, sleepMs })
    holder.queue.places = concurrency
    holder.wake()
  }

  /** Throws UPGRADE_NEEDED, naming the feature and the members that run a release without groups. */
  requireUpgraded(feature: string, options: Abortable = {}): Promise<void> {
    return this.#parts.upgrades.require(feature, options)
  }

  /** Blocks of this peer have rotted or gone, and are fetched again. Resolves once the copies that they broke count no more. */
  mend(): Promise<void> {
    this.#parts.holder.recheckAll()
    return this.#parts.holder.losses.finished()
  }

  /** Bytes that this peer holds and that others, who shall hold them instead, have not confirmed yet. */
  bytesToHandOver(): number {
    const { reconciler, local } = this.#parts
    if (!this.#isLeaving) return 0
    return local.unproven().reduce((sum, { pin }) => sum + pin.sizeBytes, reconciler.handover.remaining().sizeBytes)
  }

  /** True when it holds nothing that others should and could: a member that leaves waits for this. */
  drained(): boolean {
    return this.#parts.reconciler.handover.remaining().keys.length === 0 && this.#parts.local.unproven().length === 0
  }

  /** Has others prove once more, now, what `drained` counts on. */
  proveDrained({ signal }: Abortable = {}): Promise<boolean> {
    return this.#parts.reconciler.handover.proveAgain({ signal })
  }

  summary(): PinsSummary {
    const { holdings, room, coordinator } = this.#parts
    // The groups of one pin or folder count as one. Folders report their own copies.
    const nameOf = (key: string) => (isGroupKey(key) ? setOfKey(key) : key)
    const [driven, short] = [new Set<string>(), new Set<string>()]
    for (const one of coordinator.coordinated()) {
      if (!isWanted(one.pin) || one.pin.set || (one.pin.group && !isOfPin(one.key))) continue
      driven.add(nameOf(one.key))
      if (coordinator.isShort(one)) short.add(nameOf(one.key))
    }
    const { usedBytes: heldBytes, comingBytes: reservedBytes, capacity } = room
    const pins = new Set(Array.from(holdings.all(), ({ key }) => nameOf(key))).size
    return { pins, heldBytes, reservedBytes, capacity, driven: driven.size, underReplicated: short.size }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#scope.close()
  }

  get #isLeaving(): boolean {
    const { membership } = this.#parts
    return membership.member(membership.self)?.state === 'leaving'
  }

  // Of what is new nobody has been asked yet. The wish stands by now, whatever comes of asking.
  async #statusAfter(pin: Pin, signal: AbortSignal | undefined): Promise<PinInfo> {
    if (pin.set)
      return (
        (await this.#describe(pin, undefined, signal).catch(() => undefined))?.info ??
        infoOf(this.#parts, pin, undefined)
      )
    if (pin.holders.length === 0) return { ...infoOf(this.#parts, pin, undefined), why: undefined }
    const key = pinKey(CID.parse(pin.cid))
    try {
      const told = (await askCoordinators(this.#parts, [key], { signal })).get(key)
      return infoOf(this.#parts, told ? mergePins(decodePinOf(key, told.pin), pin) : pin, told)
    } catch {
      return infoOf(this.#parts, pin, undefined)
    }
  }
}

function tooFewMembers({ cid, why }: PinInfo, { count, possible }: { count: number; possible: number }): PinsError {
  const members = possible === 1 ? '1 member' : `${possible} members`
  return new PinsError(
    'COPIES_UNAVAILABLE',
    `${count} members shall hold ${cid}, and ${members} can${why === undefined ? '' : ` (${why})`}; it is pinned, and copied as far as possible`,
    { retryable: true },
  )
}
