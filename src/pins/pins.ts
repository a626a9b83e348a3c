// Pins of the cluster: content that its members keep for each other. A pin is a record; the first of the record's owners that
// is alive drives it, the holders named in it keep a copy, and everybody may ask. This file puts the parts together and is the
// only one that others open.

import { CID } from 'multiformats/cid'
import { toString as bytesToString } from 'uint8arrays/to-string'
import type { PinInfo } from '../api/pins.ts'
import type { Abortable } from '../base/abort.ts'
import { type Clock, sleep } from '../base/clock.ts'
import { codeOf, sentenceOf } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import type { Random } from '../base/random.ts'
import { Scope } from '../base/scope.ts'
import type { Worker } from '../base/worker.ts'
import { limits } from '../core/limits.ts'
import type { PeerId, PeerInfo } from '../core/peer.ts'
import type { Calls, Membership } from '../core/ports.ts'
import type { Reporting } from '../core/progress.ts'
import { times } from '../core/times.ts'
import { AuditWorker } from './audit.ts'
import { ClusterTime } from './cluster-time.ts'
import { DriverWorker } from './driver.ts'
import { askDrivers, tellDriver } from './driver-report.ts'
import { PinsError } from './errors.ts'
import { pinsCalled, previewAll } from './every-pin.ts'
import { HolderWorker } from './holder.ts'
import { type HeldPin, Holdings } from './holdings.ts'
import { isPlenty, isWaitingWorthIt, lookAhead, waitingAnywhere } from './outlook.ts'
import { Peers } from './peers.ts'
import {
  decodePinOf,
  encodePin,
  isTrash,
  isWanted,
  mergePins,
  type Pin,
  pinKey,
  pinOf,
  pinPrefix,
  placeOf,
  withLabel,
  withWish,
} from './pin.ts'
import { Presence } from './presence.ts'
import { ReconcileWorker } from './reconcile.ts'
import { restore, unpin } from './removing.ts'
import { Room } from './room.ts'
import { act, answerCalls, type ServeDeps } from './serve.ts'
import { infoOf } from './status.ts'
import type {
  Change,
  PinOptions,
  PinRecord,
  PinRecords,
  Pins,
  PinsDeps,
  PinsSettings,
  PinsSummary,
  Preview,
  Shortage,
} from './types.ts'

const protocol = '/potluck/replicas/1.0.0'
const wishIdBytes = 12

/** Opens this peer's part in keeping pins. Its workers run only when something runs them. */
export async function openPins(deps: PinsDeps, options: PinsSettings): Promise<Pins> {
  await using opening = new Scope()
  const { membership, records, store, clock, table } = deps
  const { self } = membership
  const time = new ClusterTime(clock)
  const presence = new Presence({ membership, table, clock }, options)
  const holdings = await Holdings.open({ table, roots: deps.roots })
  const room = new Room({ store, holdings, collect: () => deps.onLetGo() }, options)
  opening.defer(store.countHeld(() => room.count()))
  let calls: Calls | undefined
  const peers: Peers = new Peers({
    self,
    calls: () => calls!,
    time,
    local: (request, from) => act(serving, request, from),
  })
  const common = { ...deps, time, presence, holdings, room, peers }
  const driver: DriverWorker = new DriverWorker(common, options)
  const report = (held: HeldPin) => void tellDriver(common, driver, held)
  const holder = new HolderWorker({ ...common, report }, options)
  const reconciler: ReconcileWorker = new ReconcileWorker({
    ...common,
    driver,
    holder,
    register: (cid, signal) => pins.register(cid, { signal }),
    onLetGo: () => deps.onLetGo(),
  })
  const serving: ServeDeps = { membership, store, clock, presence, room, driver, holder, reconciler }
  const parts: Parts = { ...common, driver, holder, reconciler, options }
  calls = opening.use(await deps.openCalls({ protocol, answer: answerCalls(serving) }))
  opening.defer(() => holder.close())
  if (holdings.isRechecking) holder.recheckAll()
  opening.defer(store.onLost(() => holder.recheckAllSoon()))
  opening.defer(records.follow(pinPrefix, (record) => driver.follow(record)))
  opening.defer(
    membership.onChange(() => {
      driver.wake()
      if (membership.member(self)?.state === 'leaving') reconciler.wake()
    }),
  )
  const audit = new AuditWorker({ ...common, driver })
  const pins = new OpenPins(parts, [driver, holder, reconciler, audit], opening.move())
  return pins
}

interface Parts {
  membership: Membership
  records: PinRecords
  measure: PinsDeps['measure']
  clock: Clock
  random: Random
  log: Log
  presence: Presence
  time: ClusterTime
  holdings: Holdings
  room: Room
  peers: Peers
  driver: DriverWorker
  holder: HolderWorker
  reconciler: ReconcileWorker
  options: PinsSettings
}

class OpenPins implements Pins {
  readonly workers: Worker[]
  readonly #parts: Parts
  readonly #scope: Scope

  constructor(parts: Parts, workers: Worker[], scope: Scope) {
    this.#parts = parts
    this.workers = workers
    this.#scope = scope
  }

  async pin(cid: CID, options: PinOptions): Promise<PinInfo> {
    const { copies = this.#parts.driver.copies, sizeBytes, expiresMs, offload = false, series, signal } = options
    if (!Number.isInteger(copies) || copies < 1 || copies > limits.copiesMax)
      throw new PinsError('COPIES_INVALID', `a pin may have 1 to ${limits.copiesMax} copies, not ${copies}`)
    const key = pinKey(cid)
    const { holdings, membership, random } = this.#parts
    const id = bytesToString(random.bytes(wishIdBytes), 'base64url')
    const endsMs = expiresMs === undefined ? undefined : Math.max(0, Math.round(this.#parts.time.atMs(expiresMs)))
    const by = membership.self
    const wish = { id, by, copies, expiresMs: endsMs, offload }
    const label = { name: options.label, by, atMs: Math.max(0, Math.round(this.#parts.time.nowMs())) }
    const wished = (pin: Pin | undefined) => withLabel(withWish(pin, cid, sizeBytes, wish, series), label)
    const pending = { key, id, before: holdings.ownPin(key), hadRoot: holdings.hasRoot(key, cid) }
    // First here: should the process end before it is known that the record was written, that is found out later. The row comes
    // before its root, or the root would be taken for an import, which wishes for something else.
    await holdings.addOwn(key, wished(pending.before), pending)
    try {
      await holdings.keepRoot(key, cid)
      const record = await this.#recordFor(key, signal)
      const known = pinOf(record)
      // Somebody has unpinned it meanwhile, this wish included, and let go of the copy here.
      if (known?.ended.some((wish) => wish.id === id)) return await this.pin(cid, options)
      const pin = wished(known)
      await this.#parts.records.put(key, encodePin(pin), { context: record.context, signal })
      await holdings.wishWritten(pending).catch((error: unknown) => this.#parts.log.debug(sentenceOf(error)))
      return await this.#statusAfter(pin, signal)
    } catch (error) {
      // Who is told that it failed does not expect it to come true later, after somebody has unpinned the same.
      await holdings.withdraw(pending).catch((failure: unknown) => {
        this.#parts.log.warn(`that ${cid} is not pinned could not be noted: ${sentenceOf(failure)}`)
      })
      throw error
    }
  }

  // Who can reach nobody writes beside what others have; it is merged when they meet.
  async #recordFor(key: string, signal: AbortSignal | undefined): Promise<PinRecord> {
    try {
      return await this.#parts.records.get(key, { signal })
    } catch (error) {
      if (codeOf(error) !== 'QUORUM_UNAVAILABLE') throw error
      return { key, siblings: [], context: 'none' }
    }
  }

  /** Writes a record for a root that is kept here already. */
  async register(cid: CID, { signal }: Abortable): Promise<void> {
    await this.pin(cid, { sizeBytes: await this.#parts.measure(cid, { signal }), signal })
  }

  unpin(cid: CID, options: Abortable & { isFinal?: boolean | undefined } = {}): Promise<boolean> {
    return unpin(this.#parts, cid, options)
  }

  async isRemoved(cid: CID, options: Abortable = {}): Promise<boolean> {
    const pin = pinOf(await this.#parts.records.get(pinKey(cid), options))
    return pin !== undefined && isTrash(pin)
  }

  restore(cid: CID, options: Abortable = {}): Promise<boolean> {
    return restore(this.#parts, cid, options)
  }

  async letGo(cid: CID, { signal }: Abortable = {}): Promise<boolean> {
    const { holdings, reconciler } = this.#parts
    const key = pinKey(cid)
    const kept = holdings.ownPin(key)
    if (!kept) return true
    if (!holdings.get(key) && !(await reconciler.isSafeToDrop(key, { signal }))) return false
    // Pinned anew meanwhile, it stays for that.
    if (holdings.ownPin(key) !== kept) return false
    await holdings.removeOwn(key)
    return true
  }

  async status(cid: CID, options: Abortable = {}): Promise<PinInfo | undefined> {
    return (await this.#look(cid, options))?.info
  }

  async #look(cid: CID, { signal }: Abortable): Promise<{ pin: Pin; info: PinInfo } | undefined> {
    const key = pinKey(cid)
    const report = (await askDrivers(this.#parts, [key], { signal })).get(key)
    const pin = report ? decodePinOf(key, report.pin) : pinOf(await this.#parts.records.get(key, { signal }))
    return pin && isWanted(pin) ? { pin, info: infoOf(this.#parts, pin, report) } : undefined
  }

  async outlook(cid: CID, { signal }: Abortable = {}): Promise<PinInfo | undefined> {
    const parts = this.#parts
    const key = pinKey(cid)
    const pin = parts.holdings.ownPin(key)
    if (!pin || (await isPlenty(parts, { pin, partition: placeOf(key, pin) }, { signal }))) return undefined
    const look = () => this.status(cid, { signal })
    return isWaitingWorthIt(parts, pin) ? await lookAhead(parts, look, { signal }) : await look()
  }

  waiting(options: Abortable = {}): Promise<Shortage> {
    return waitingAnywhere(this.#parts, options)
  }

  async *list({
    signal,
    removed = false,
  }: Abortable & { removed?: boolean | undefined } = {}): AsyncGenerator<PinInfo> {
    const { records } = this.#parts
    const silent = new Set<PeerId>()
    for (let after = pinPrefix; ; ) {
      const { entries, next, unreached } = await records.list(pinPrefix, { after, signal })
      for (const peer of unreached) silent.add(peer)
      const told = await askDrivers(
        this.#parts,
        entries.map(({ key }) => key),
        { signal },
      )
      for (const entry of entries) {
        const known = told.get(entry.key)
        const pin = known ? decodePinOf(entry.key, known.pin) : pinOf(entry)
        if (pin && (removed ? isTrash(pin) : isWanted(pin))) yield infoOf(this.#parts, pin, known)
      }
      if (next === undefined) break
      after = next
    }
    this.#requireAll(silent)
  }

  // Each record is at several members: fewer that are silent hide none.
  #requireAll(silent: ReadonlySet<PeerId>): void {
    const { membership, driver } = this.#parts
    const owners = membership.view().members.filter(({ capacity }) => capacity > 0).length
    if (silent.size === 0 || silent.size < Math.min(driver.copies, owners)) return
    throw new PinsError(
      'PINS_UNREACHED',
      `there may be more pins: ${silent.size} members did not answer (${[...silent].join(', ')}); ask again when they are back`,
      { retryable: true },
    )
  }

  async wait(cid: CID, count: number, { signal, onProgress }: Abortable & Reporting = {}): Promise<PinInfo> {
    const { clock } = this.#parts
    let possibleAtMs = clock.monotonicMs()
    for (;;) {
      const looked = await this.#look(cid, { signal })
      if (!looked) throw new PinsError('NOT_KEPT', `${cid} is not pinned any more`)
      const { pin, info } = looked
      const possible = this.#possible(pin, info)
      if (possible >= count) possibleAtMs = clock.monotonicMs()
      // Who seems to have no room may find that much of it is there already.
      else if (clock.monotonicMs() - possibleAtMs >= times.roomLookMs) throw tooFewMembers(info, { count, possible })
      const { held, why, bytesPerSecond } = info
      if (held >= count) return info
      const total = pin.sizeBytes * count
      const most = info.places.map(({ bytes }) => bytes).sort((a, b) => b - a)
      const done = most.slice(0, count).reduce((sum, bytes) => sum + bytes, 0)
      const note = `${held} of ${count} copies${why ? `; ${why}` : ''}`
      onProgress?.({ phase: 'copying', done: Math.min(done, total), total, unit: 'bytes', note })
      await sleep(clock, bytesPerSecond > 0 ? times.pinWaitMs : times.pinWaitMs / 2, signal)
    }
  }

  /** Members that could hold it, as far as is known: large enough, not full, and wished for. */
  #possible(pin: Pin, { places }: PinInfo): number {
    const full = new Set(places.flatMap(({ peerId, state }) => (state === 'full' ? [peerId] : [])))
    return this.#parts.driver.possibleFor(pin, full)
  }

  called(label: string, options: Abortable = {}): Promise<PinInfo[]> {
    return pinsCalled(this.#parts, label, options)
  }

  async *holders(cid: CID, { signal }: Abortable = {}): AsyncGenerator<PeerInfo> {
    const { driver, records, membership } = this.#parts
    const key = pinKey(cid)
    const pin = driver.get(key)?.pin ?? pinOf(await records.get(key, { signal }))
    if (!pin) return
    for (const peer of new Set([...pin.holders, ...pin.wishes.map(({ by }) => by)])) {
      const member = membership.member(peer)
      if (!member || peer === membership.self || !this.#parts.presence.isHere(member)) continue
      yield { peer, addresses: member.addresses }
    }
  }

  preview(change: Change, options: Abortable = {}): Promise<Preview> {
    return previewAll(this.#parts, change, options)
  }

  awayMs(peer: PeerId): number {
    return this.#parts.presence.awayMs(peer)
  }

  async usedBytes(peer: PeerId, options: Abortable = {}): Promise<number> {
    return (await this.#parts.peers.ask(peer, { kind: 'used' }, 'noted', options)).usedBytes
  }

  change({ copies, capacity, graceMs, concurrency }: Parameters<Pins['change']>[0]): void {
    const { driver, room, presence, holder } = this.#parts
    driver.copies = copies
    if (room.capacity !== capacity) room.capacity = capacity
    presence.graceMs = graceMs
    holder.queue.places = concurrency
    holder.wake()
  }

  async requireUpgraded(feature: string): Promise<void> {
    if (this.#parts.membership.members().length === 0) throw new PinsError('UPGRADE_NEEDED', feature)
  }

  mend(): void {
    this.#parts.holder.recheckAll()
  }

  bytesToHandOver(): number {
    return this.#isLeaving ? this.#parts.reconciler.unsafe().sizeBytes : 0
  }

  drained(): boolean {
    return this.#parts.reconciler.unsafe().keys.length === 0
  }

  proveDrained({ signal }: Abortable = {}): Promise<boolean> {
    return this.#parts.reconciler.proveAgain({ signal })
  }

  summary(): PinsSummary {
    const { holdings, room, driver } = this.#parts
    let [driven, underReplicated] = [0, 0]
    for (const one of driver.driven()) {
      if (!isWanted(one.pin)) continue
      driven++
      if (driver.isShort(one)) underReplicated++
    }
    const { usedBytes: heldBytes, comingBytes: reservedBytes, capacity } = room
    return { pins: holdings.size, heldBytes, reservedBytes, capacity, driven, underReplicated }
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
    if (pin.holders.length === 0) return { ...infoOf(this.#parts, pin, undefined), why: undefined }
    const key = pinKey(CID.parse(pin.cid))
    try {
      const told = (await askDrivers(this.#parts, [key], { signal })).get(key)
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
