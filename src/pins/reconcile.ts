// Compares the copies on this peer with the records: registers roots that have no record yet, drops its own copies once nobody
// wishes for them, asks about pins that no driver has asked for lately, and drops what it was told to release after a look at
// the record itself. A record that is lost is written again from what is here.

import { decode, encode } from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'
import type { Abortable } from '../base/abort.ts'
import type { Clock } from '../base/clock.ts'
import { sentenceOf } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import type { Random } from '../base/random.ts'
import { type StepResult, type Worker, whileActive } from '../base/worker.ts'
import { limits } from '../core/limits.ts'
import type { PeerId } from '../core/peer.ts'
import type { Membership, Table } from '../core/ports.ts'
import { times } from '../core/times.ts'
import { counted } from '../core/units.ts'
import { isAhead, isCountedOn, isFailing, isHalfTrash, isOutgrown, isToldTrash, isWished } from './copy-states.ts'
import type { Move } from './custody/custody.ts'
import { askDrivers, type ReportDeps } from './driver-report.ts'
import type { GroupSet } from './groups/record.ts'
import type { HeldPin } from './held-pin.ts'
import type { HolderWorker } from './holder.ts'
import type { Holdings } from './holdings.ts'
import type { DriverReport } from './messages.ts'
import { cidOfKey, decodePin, decodePinOf, encodePin, isTrash, mergePins, type Pin, pinKey, pinOf } from './pin.ts'
import type { PinRecords } from './ports.ts'
import { allProve, type ProofDeps, pickOf } from './proof.ts'
import { mayDrop } from './safety/deletion.ts'

export interface ReconcileDeps extends ReportDeps, ProofDeps {
  membership: Membership
  records: PinRecords
  holdings: Holdings
  holder: HolderWorker
  clock: Clock
  random: Random
  log: Log
  /** Writes a record for a root that this peer keeps. */
  register: (root: HeldPin['cid'], signal: AbortSignal) => Promise<void>
  /** True if the holders of every group of a pin prove their copies now. */
  isSetProven: (set: GroupSet, options: Abortable) => Promise<boolean>
  /** Something has been let go of. */
  onLetGo: () => void
  table: Table
}

const seenRow = 'seen'

/** By key, when this peer had last been asked to hold it: who was asked since then is counted on again. */
type Releases = Map<string, number | undefined>

export class ReconcileWorker implements Worker {
  readonly name = 'comparing what is here with the pins'
  readonly #deps: ReconcileDeps
  /** Keys that somebody has told this peer to release. */
  #toRelease: Releases = new Map()
  /** Keys that others shall hold and could not prove to have, or of which nothing could be found out: they stay for now. */
  readonly #unproven: Releases = new Map()
  #provenAtMs = Number.NEGATIVE_INFINITY
  #checkedAtMs: number | undefined
  /** Monotonic time when a member left or was forgotten, until the copies have been compared since. */
  #lossAtMs: number | undefined
  #unregistered = 0
  /**
   * What others have proven, since this peer began to leave, to have all of, or as much of as is here; with what was kept
   * then, since what is pinned anew is to be proven anew.
   */
  readonly #safe = new Map<string, Pin | undefined>()
  /** Off or cut off for so long that a record that is not there may be one that was removed and forgotten. */
  #wasAway = false
  /** Wall time when this peer was last known to be among the others. */
  #seenMs: number | undefined
  wake: () => void = () => {}

  constructor(deps: ReconcileDeps) {
    this.#deps = deps
    const seen = deps.table.get(seenRow)
    this.#seenMs = seen && Number(decode(seen))
  }

  onWork(wake: () => void): void {
    this.wake = wake
  }

  status(): string {
    return this.#unregistered > 0
      ? `${counted(this.#unregistered, 'local pin is', 'local pins are')} not known to others yet`
      : 'all pins are known'
  }

  /** Copies here that others have not proven to have: a peer that leaves must not take them along. */
  unsafe(): { keys: string[]; sizeBytes: number } {
    const { holdings } = this.#deps
    const kept = holdings.ownKeys().filter((key) => !this.#isProvenSafe(key))
    const held = [...holdings.all()].filter((one) => isCountedOn(one) || !this.#isProvenSafe(one.key))
    const keptBytes = kept.reduce((sum, key) => sum + (holdings.ownPin(key)?.sizeBytes ?? 0), 0)
    return {
      keys: [...new Set([...kept, ...held.map(({ key }) => key)])],
      sizeBytes: held.reduce((sum, { sizeBytes }) => sum + sizeBytes, keptBytes),
    }
  }

  /** Records may have gone with the members that owned them. Every copy here is compared with its record soon. */
  onMembersLost(): void {
    this.#lossAtMs = this.#deps.clock.monotonicMs()
    this.wake()
  }

  release(keys: readonly string[]): void {
    const { holdings } = this.#deps
    for (const key of keys)
      if (holdings.get(key) || holdings.ownPin(key)) this.#toRelease.set(key, holdings.get(key)?.askedAtMs)
    if (this.#toRelease.size > 0) this.wake()
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, membership } = this.#deps
    const nowMs = clock.monotonicMs()
    this.#wasAway ||= clock.nowMs() - (this.#seenMs ?? Number.POSITIVE_INFINITY) > times.absenceMs
    if (nowMs - this.#provenAtMs >= times.proofRetryMs) {
      this.#provenAtMs = nowMs
      for (const [key, askedAtMs] of this.#unproven) this.#toRelease.set(key, askedAtMs)
      this.#unproven.clear()
    }
    const released = this.#toRelease
    this.#toRelease = new Map()
    await this.#check([...released], signal)
    const isLeaving = membership.member(membership.self)?.state === 'leaving'
    // A holder removed while offline is never notified, and leaving would wait for that.
    const { everyMs, heardMs } = isLeaving
      ? { everyMs: times.proofRetryMs, heardMs: times.proofRetryMs }
      : { everyMs: times.pinsReconcileEveryMs, heardMs: times.pinsConfirmedMs }
    if (this.#checkedAtMs === undefined || nowMs - this.#checkedAtMs >= everyMs) {
      this.#checkedAtMs = nowMs
      await this.#registerAll(signal)
      await this.#check(this.#doubtful(nowMs - heardMs), signal)
    }
    if (this.#lossAtMs !== undefined && nowMs - this.#lossAtMs >= times.recheckAfterMs) {
      const sinceMs = this.#lossAtMs
      this.#lossAtMs = undefined
      await this.#check(this.#doubtful(sinceMs), signal)
    }
    await this.#notePresence()
    if (this.#toRelease.size > 0) return { next: 'now' }
    if (isLeaving) await this.#findSafe(signal)
    else this.#safe.clear()
    if (isLeaving || this.#lossAtMs !== undefined) return { next: 'later', delayMs: times.pinsUnsettledMs }
    if (this.#unproven.size > 0) return { next: 'later', delayMs: times.proofRetryMs }
    return whileActive(times.pinsReconcileEveryMs, { unless: this.#unregistered > 0 })
  }

  /** True if nothing is lost when this peer's copy of a pin goes: nobody wishes for it, or all who shall hold it prove now that they do. */
  async isSafeToDrop(key: string, { signal }: Abortable = {}): Promise<boolean> {
    const told = (await askDrivers(this.#deps, [key], { signal })).get(key)
    const record = await this.#deps.records.get(key, { ownersOnly: true, signal })
    const pin = pinOf(record)
    return pin !== undefined && !record.stale && (isTrash(pin) || (await this.#isProven(pin, told, signal)))
  }

  async #isProven(pin: Pin, told: DriverReport | undefined, signal: AbortSignal | undefined): Promise<boolean> {
    if (pin.wishes.length === 0) return true
    if (pin.set) return await this.#deps.isSetProven(pin.set, { signal })
    if (!told?.enough || (pin.group && decodePin(told.pin).cid !== pin.cid)) return false
    const others = pin.holders.filter((peer) => peer !== this.#deps.membership.self)
    return await allProve(this.#deps, CID.parse(pin.cid), others, { pick: pickOf(pin, this.#deps.random), signal })
  }

  /**
   * Asks once more for proof of all that others proved while this peer was leaving: that may have been long ago, and a disk may
   * have gone since. True if nothing is unsafe.
   */
  async proveAgain({ signal }: Abortable): Promise<boolean> {
    this.#safe.clear()
    const trash = await this.#findSafe(signal)
    // Proof of all the rest may have taken minutes, and somebody may have restored something in them.
    const told = await askDrivers(this.#deps, trash, { signal })
    for (const key of trash) if (!isToldTrash(key, told.get(key))) this.#safe.delete(key)
    return this.unsafe().keys.length === 0
  }

  // What is held whole is released by whoever drives it, unless it is in the trash: nobody else takes that. Gives what is there.
  async #findSafe(signal: AbortSignal | undefined): Promise<string[]> {
    const { holdings, log } = this.#deps
    const isOpen = (key: string) => {
      const held = holdings.get(key)
      return !this.#isProvenSafe(key) && (holdings.ownPin(key) || !held || !isCountedOn(held))
    }
    const keys = this.unsafe().keys.filter(isOpen)
    const told = await askDrivers(this.#deps, keys, { signal })
    const check = async (key: string) => {
      const [one, kept] = [told.get(key), holdings.ownPin(key)]
      try {
        const isSafeToDrop =
          one && (one.enough || isToldTrash(key, one))
            ? await this.isSafeToDrop(key, { signal })
            : await this.#isLost(key, one, signal)
        if (isSafeToDrop) this.#safe.set(key, kept)
      } catch (error) {
        signal?.throwIfAborted()
        log.debug(`whether ${key} is held by others is not known: ${sentenceOf(error)}`)
      }
    }
    for (let at = 0; at < keys.length; at += limits.pinWritesInFlight)
      await Promise.all(keys.slice(at, at + limits.pinWritesInFlight).map(check))
    return keys.filter((key) => this.#safe.has(key) && isToldTrash(key, told.get(key)))
  }

  #isProvenSafe(key: string): boolean {
    return this.#safe.has(key) && this.#safe.get(key) === this.#deps.holdings.ownPin(key)
  }

  /** True if nobody can get all of it, and all who try have whatever is here: to wait for them would have no end. */
  async #isLost(key: string, told: DriverReport | undefined, signal: AbortSignal | undefined): Promise<boolean> {
    const { membership, presence, holdings } = this.#deps
    const held = holdings.get(key)
    if (!told || (held && !isFailing(held))) return false
    // Whoever is away may have the rest, until people say that it has gone for good.
    if (membership.members().some((member) => member.state !== 'left' && !presence.isHere(member))) return false
    const others = told.holders.filter(({ peer }) => peer !== membership.self)
    if (others.some(({ state }) => state !== 'failing' && state !== 'full')) return false
    const stay = others.filter(({ peer }) => membership.member(peer)?.state === 'joined')
    const trying = stay.flatMap(({ peer, state }) => (state === 'failing' ? [peer] : []))
    return await allProve(this.#deps, held?.cid ?? cidOfKey(key), trying, { whole: true, signal })
  }

  async #notePresence(): Promise<void> {
    const nowMs = Math.max(0, Math.round(this.#deps.clock.nowMs()))
    const { joined, seen } = this.#deps.presence.counted
    if (this.#seenMs !== undefined && joined > 1 && seen <= 1) return
    if (Math.abs(nowMs - (this.#seenMs ?? Number.NEGATIVE_INFINITY)) < times.presenceEveryMs) return
    this.#seenMs = nowMs
    await this.#deps.table.write([{ put: seenRow, value: encode(nowMs) }])
  }

  /** What is kept here, and what is held and nobody has asked for since a moment. */
  #doubtful(sinceMs: number): [key: string, askedAtMs: number | undefined][] {
    const { holdings } = this.#deps
    const old = new Map<string, number | undefined>()
    for (const { key, askedAtMs } of holdings.all())
      if (askedAtMs === undefined || askedAtMs < sinceMs) old.set(key, askedAtMs)
    // Who was asked since then to hold what it also keeps for itself may still look for room, and is not named yet.
    return [...new Set([...holdings.ownKeys(), ...old.keys()])].map((key) => [key, old.get(key)])
  }

  async #registerAll(signal: AbortSignal): Promise<void> {
    const { holdings, register, log } = this.#deps
    this.#unregistered = 0
    for (const cid of [...holdings.unregistered(pinKey)]) {
      signal.throwIfAborted()
      try {
        await register(cid, signal)
      } catch (error) {
        signal.throwIfAborted()
        this.#unregistered++
        log.debug(`nobody was told that ${cid} is pinned here: ${sentenceOf(error)}`)
      }
    }
  }

  async #check(
    releases: (readonly [key: string, askedAtMs: number | undefined])[],
    signal: AbortSignal,
  ): Promise<void> {
    for (let at = 0; at < releases.length; at += limits.pinsPerMessage) {
      const part = releases.slice(at, at + limits.pinsPerMessage)
      const keys = part.map(([key]) => key)
      const told = await askDrivers(this.#deps, keys, { signal })
      const check = ([key, askedAtMs]: (typeof part)[number]) =>
        this.#checkOne(key, { told: told.get(key), askedAtMs }, signal).catch((error: unknown) => {
          this.#unproven.set(key, askedAtMs)
          this.#deps.log.debug(`${key} was not compared with its record: ${sentenceOf(error)}`)
        })
      // Several at a time: each may have to wait for a member that does not answer.
      for (let at = 0; at < part.length; at += limits.pinWritesInFlight) {
        await Promise.all(part.slice(at, at + limits.pinWritesInFlight).map(check))
        signal.throwIfAborted()
      }
    }
  }

  async #checkOne(
    key: string,
    { told, askedAtMs }: { told: DriverReport | undefined; askedAtMs: number | undefined },
    signal: AbortSignal,
  ): Promise<void> {
    const { membership, holdings, records } = this.#deps
    const { self } = membership
    const held = holdings.get(key)
    const kept = holdings.ownPin(key)
    const says = told && decodePinOf(key, told.pin)
    if (says && held) await holdings.heard(held, says)
    const isNamed = says?.wishes.length && says.holders.includes(self)
    const isNeeded = !held || (isNamed && !isHalfTrash(held, says) && !isAhead(held.pin, says))
    if (says && isNeeded && (!kept || isWished(kept, says, self))) return
    // Others may know better than whoever answered. What only stand-ins and few owners say may be old.
    const record = await records.get(key, { ownersOnly: true, signal })
    const pin = pinOf(record)
    if (record.stale && pin?.wishes.length !== 0) return void this.#unproven.set(key, askedAtMs)
    if (kept && (await this.#resolve(key, pin))) return
    if (!pin && record.siblings.length === 0) return await this.#restore(key, record, signal)
    // A value of another version may wish for it in a way that this program does not know.
    if (!pin && record.siblings.some(({ value }) => value)) return
    // A wish that was written and that nobody has ended is lost: whoever had it has gone, and took it along.
    // The same goes for a revision of a group.
    const isWishLost = kept && pin && !isWished(kept, pin, self) && isWished(kept, mergePins(pin, kept), self)
    const ahead = isWishLost ? kept : held && isAhead(held.pin, pin) ? held.pin : undefined
    if (pin && ahead) {
      const wished = { ...mergePins(pin, ahead), holders: pin.holders }
      await records.put(key, encodePin(wished), { context: record.context, signal })
      return
    }
    const isUnwished = kept && !isWished(kept, pin, self)
    // Who was asked meanwhile to hold it has said yes, and is counted on.
    const isFree = held !== undefined && held.askedAtMs === askedAtMs
    const isHalf = held !== undefined && isHalfTrash(held, pin)
    const isUnneeded = isFree && (!pin || isHalf || mayDrop(self, pin, told?.enough === true && !isOutgrown(held, pin)))
    // Others may be whole a little later: whoever told this peer to let go does not tell it again.
    if (isFree && pin && !isUnneeded && !pin.holders.includes(self)) this.#unproven.set(key, askedAtMs)
    if (!isUnwished && !isUnneeded) return
    // A copy that stays for one reason may lose the other; the last one goes only when others prove that they have theirs.
    const isLast = (isUnwished || !kept) && (isUnneeded || !held)
    if (isLast && pin && !isHalf && !(await this.#isProven(pin, told, signal)))
      return void this.#unproven.set(key, askedAtMs)
    if (isUnwished && holdings.ownPin(key) === kept) {
      await holdings.removeOwn(key)
      this.#deps.onLetGo()
    }
    const move = isLast && pin && !isHalf ? provenMove(pin, self) : undefined
    if (isUnneeded && held.askedAtMs === askedAtMs) await this.#drop(held, move)
  }

  /** What became of wishes that were being written when the process ended. True if one was not, and is taken back. */
  async #resolve(key: string, pin: Pin | undefined): Promise<boolean> {
    const { holdings } = this.#deps
    let isTakenBack = false
    for (const pending of holdings.interrupted(key)) {
      const isWritten = [...(pin?.wishes ?? []), ...(pin?.ended ?? [])].some(({ id }) => id === pending.id)
      if (isWritten) await holdings.wishWritten(pending)
      else await holdings.withdraw(pending)
      isTakenBack ||= !isWritten
    }
    return isTakenBack
  }

  async #drop(held: HeldPin, move?: Move): Promise<void> {
    await this.#deps.holder.drop(held, move)
    this.#deps.onLetGo()
  }

  // Nobody has the record: whoever had it has gone, and took it along.
  async #restore(key: string, record: { stale?: boolean; acks: number; wanted: number }, signal: AbortSignal) {
    const { holdings, records, log } = this.#deps
    if (record.stale || record.acks < record.wanted) return
    const held = holdings.get(key)
    if (held && this.#wasAway && !holdings.ownPin(key)) return await this.#drop(held)
    const pin = held?.pin ?? holdings.ownPin(key)
    if (!pin) return
    // A wish that failed, and that a full disk would not let go of then.
    if (!held && pin.wishes.length === 0) return await holdings.removeOwn(key)
    log.warn(`the record of ${pin.cid} was lost; it is written again`)
    await records.put(key, encodePin({ ...pin, holders: [], proven: undefined }), { context: 'none', signal })
  }
}

/** What `#isProven` has shown. An ended pin needs no proof, and the groups that a record names may be any. */
function provenMove({ cid, wishes, set, holders }: Pin, self: PeerId): Move | undefined {
  return wishes.length === 0 || set ? undefined : { root: cid, provers: holders.filter((peer) => peer !== self) }
}
