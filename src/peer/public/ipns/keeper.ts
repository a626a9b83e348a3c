// Follows the records of IPNS keys while a peer is online. On an admin it renews their IPNS records, and encrypts the
// keys for new admins. On a machine in the open network it gives the announcer the records that may be public.
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { useFallback } from '../../../base/failures.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import { publicationKey, publicationPrefix } from '../../../content/pins/pin.ts'
import { targetOf } from '../../../content/records/name-targets.ts'
import type { Found } from '../../../content/records/types.ts'
import { acceptPartial, Inconclusive } from '../../../core/inconclusive.ts'
import { ipnsKeyPrefix } from '../../../core/ipns-name.ts'
import { type IpnsRecord, verifyIpnsRecord } from '../../../core/ipns-record.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Signer } from '../../../core/ports.ts'
import type { NameAnnouncer } from '../../../network/routing/name-announcer.ts'
import { ipnsTimes } from '../../node/ipns/limits.ts'
import { readersOf, renewalDueMs, type SignedValue, type StoredKey } from '../../node/ipns/record.ts'
import { hasRecords } from '../../node/membership.ts'
import { untilWoken } from '../publishing/copy-worker.ts'
import type { KeyStore } from './key-store.ts'
import { deleteExpiredKeys } from './removed-keys.ts'

interface KeeperDeps {
  store: KeyStore
  announcer: NameAnnouncer
  signer: Pick<Signer, 'verify'>
  clock: Clock
}

export class KeyKeeper extends WakeableWorker implements Disposable {
  readonly name = 'keeping IPNS names alive'
  readonly #deps: KeeperDeps
  readonly #keys = new Map<PeerId, StoredKey>()
  /** The names whose record, or the publication of whose target, must be read again. */
  readonly #changed = new Set<PeerId>()
  /** The names whose value may not be public, as far as is known. */
  readonly #withheld = new Set<PeerId>()
  /** Since when each record has needed an update, on the monotonic clock. */
  readonly #outdatedSinceMs = new Map<PeerId, number>()
  readonly #stops: (() => void)[]
  #watches: (() => void)[] = []
  /** On the monotonic clock. */
  #listingDueMs = 0
  /** When the trash is next emptied. A start has more urgent work. */
  #trashDueMs: number
  /** A text that changes when the admins or this machine's tasks do. */
  #situation = ''

  constructor(deps: KeeperDeps) {
    super()
    this.#deps = deps
    this.#trashDueMs = deps.clock.monotonicMs() + ipnsTimes.relistMs
    const { members, ledger, records } = deps.store.components

    const onGap = records.onGap(() => {
      if (this.#keys.size > 0 || deps.announcer.dht) this.#listSoon()
    })
    this.#stops = [onGap, members.onChange(() => this.adapt()), ledger.onChange(() => this.adapt())]
    this.adapt()
  }

  /** Starts or ends the work, after a change of the admins or of the announcer's host. */
  adapt(): void {
    const { store, announcer } = this.#deps
    const { records, members } = store.components
    const isServing = hasRecords(store.components) && announcer.dht !== undefined
    const isAdmin = hasRecords(store.components) && store.isAdmin(members.self)

    const situation = JSON.stringify([isServing, isAdmin && store.admins([])])
    if (situation === this.#situation) return
    this.#situation = situation

    const earlierWatches = this.#watches
    this.#watches = []
    if (isServing || isAdmin) this.#watches.push(records.watch(ipnsKeyPrefix, (found) => this.#noteKey(found)))
    if (isServing) this.#watches.push(records.watch(publicationPrefix, (found) => this.#notePublication(found)))
    for (const stop of earlierWatches) stop()

    if (!isServing) announcer.hideAll()
    this.#listSoon()
  }

  status(): string {
    return `keys: ${this.#keys.size}`
  }

  restMs(): number {
    return ipnsTimes.restMs
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { store, clock } = this.#deps
    if (this.#watches.length === 0) return untilWoken

    if (clock.monotonicMs() >= this.#listingDueMs) await this.#list({ signal })
    if (clock.monotonicMs() >= this.#trashDueMs) await this.#emptyTrash({ signal })
    if (store.components.isAlone) for (const name of this.#withheld) this.#changed.add(name)

    for (const name of [...this.#changed]) {
      this.#changed.delete(name)
      await this.refresh(name, { signal }).catch((error: unknown) => {
        this.#changed.add(name)
        throw error
      })
    }

    const listingInMs = Math.max(0, this.#listingDueMs - clock.monotonicMs())
    if (this.#keys.size === 0) return whileActive(listingInMs)

    const awaitsPin = store.components.isAlone && this.#withheld.size > 0
    let delayMs = Math.min(listingInMs, awaitsPin ? ipnsTimes.pinPollMs : ipnsTimes.retryMs)
    for (const key of [...this.#keys.values()]) delayMs = Math.min(delayMs, await this.#maintain(key, { signal }))

    return { next: 'later', delayMs }
  }

  /** Reads a key's record again, and shows or hides its value. What silent members may know changes nothing. */
  async refresh(name: PeerId, options: Abortable): Promise<void> {
    const { store } = this.#deps
    const read = await store.read(name, options)
    const key = store.keyIn(acceptPartial(read))

    if (key) await this.#adopt(key, options)
    else if (read instanceof Inconclusive) this.#listAfter(ipnsTimes.retryMs)
    else this.#forget(name)
  }

  /** Does at once what is due on this machine, without waiting for its turn. */
  async updateAll(options: Abortable): Promise<void> {
    const { store } = this.#deps
    if (!hasRecords(store.components) || !store.isAdmin(store.components.members.self)) return

    for (const key of acceptPartial(await store.list(options))) {
      if (this.#outdatedInMs(key) <= 0) await this.#update(key.name, options)
    }
  }

  /** The key's IPNS record, if it is valid and may be public. */
  async publicRecordOf({ name, signed }: StoredKey, options: Abortable): Promise<IpnsRecord | undefined> {
    if (!signed || !acceptPartial(await this.#deps.store.mayBePublic(signed, options))) return undefined

    return await this.#verified(name, signed)
  }

  [Symbol.dispose](): void {
    for (const stop of [...this.#stops, ...this.#watches]) stop()
  }

  #noteKey(found: Found): void {
    const { store } = this.#deps
    const name = found.key.slice(ipnsKeyPrefix.length) as PeerId

    // The worker may be resting, and a deploy job may unpublish the old value at once. The step repeats what fails here.
    const isMoved = store.keyIn(found)?.signed?.value !== this.#keys.get(name)?.signed?.value
    if (isMoved && this.#deps.announcer.recordOf(name)) this.refresh(name, {}).catch(useFallback)

    this.#changed.add(name)
    this.wake()
    store.components.ipns.published.emit(name)
  }

  #notePublication({ key }: Found): void {
    for (const { name, signed } of this.#keys.values()) {
      const root = signed && targetOf(signed.value)
      if (!root || publicationKey(root) !== key) continue

      this.#changed.add(name)
      this.wake()
    }
  }

  #listSoon(): void {
    this.#listAfter(0)
    this.wake()
  }

  #listAfter(delayMs: number): void {
    this.#listingDueMs = Math.min(this.#listingDueMs, this.#deps.clock.monotonicMs() + delayMs)
  }

  async #list(options: Abortable): Promise<void> {
    const { store, clock } = this.#deps
    this.#listingDueMs = clock.monotonicMs() + ipnsTimes.relistMs

    try {
      const listing = await store.list(options)
      if (listing instanceof Inconclusive) this.#listAfter(ipnsTimes.retryMs)

      // A key that is no longer listed is read by itself, which tells a removal from silence.
      const listed = new Set(acceptPartial(listing).map(({ name }) => name))
      for (const name of this.#keys.keys()) if (!listed.has(name)) this.#changed.add(name)
      for (const key of acceptPartial(listing)) await this.#adopt(key, options)
    } catch (error) {
      this.#listAfter(0)
      throw error
    }
  }

  async #emptyTrash(options: Abortable): Promise<void> {
    const { store, clock } = this.#deps
    this.#trashDueMs = clock.monotonicMs() + ipnsTimes.trashCheckMs
    if (store.isAdmin(store.components.members.self)) await deleteExpiredKeys(store, options)
  }

  async #adopt(key: StoredKey, options: Abortable): Promise<void> {
    const { store, announcer } = this.#deps
    const { name, signed } = key
    this.#keys.set(name, key)
    if (!announcer.dht || !signed) return

    const mayBePublic = await store.mayBePublic(signed, options)
    if (mayBePublic instanceof Inconclusive) return this.#listAfter(ipnsTimes.retryMs)

    if (!mayBePublic) {
      this.#withheld.add(name)
      return announcer.hide(name)
    }

    this.#withheld.delete(name)
    const record = await this.#verified(name, signed)
    if (record) announcer.show(name, record)
  }

  /** Undefined for an expired or invalid record, which must not hold up the other names. An admin signs it again. */
  #verified(name: PeerId, { record }: SignedValue): Promise<IpnsRecord | undefined> {
    const { signer, clock } = this.#deps
    return verifyIpnsRecord(record, name, { signer, nowMs: clock.nowMs() }).catch(useFallback)
  }

  #forget(name: PeerId): void {
    this.#keys.delete(name)
    this.#withheld.delete(name)
    this.#outdatedSinceMs.delete(name)
    this.#deps.announcer.hide(name)
  }

  /** Updates a record if it is outdated and this machine's turn has come. Returns the time until the next check. */
  async #maintain(key: StoredKey, options: Abortable): Promise<number> {
    const { store, clock } = this.#deps
    const { members } = store.components
    const isLive = (peer: PeerId): boolean => store.isAdmin(peer) && members.member(peer)?.liveness !== 'dead'
    const rank = readersOf(key).filter(isLive).indexOf(members.self)
    if (rank < 0) return Number.POSITIVE_INFINITY

    const outdatedInMs = this.#outdatedInMs(key)
    if (outdatedInMs > 0) {
      this.#outdatedSinceMs.delete(key.name)
      return outdatedInMs
    }

    const sinceMs = this.#outdatedSinceMs.get(key.name) ?? clock.monotonicMs()
    this.#outdatedSinceMs.set(key.name, sinceMs)
    const turnInMs = sinceMs + rank * ipnsTimes.turnMs - clock.monotonicMs()
    if (turnInMs > 0) return turnInMs

    await this.#update(key.name, options)
    return ipnsTimes.turnMs
  }

  #outdatedInMs(key: StoredKey): number {
    const { store, clock } = this.#deps
    const readers = readersOf(key)
    if (store.admins(readers).join() !== readers.join()) return 0

    return key.signed ? renewalDueMs(key.signed) - clock.nowMs() : Number.POSITIVE_INFINITY
  }

  /** Signs the value again with the same sequence number. Readers prefer the later expiry, so signers need not agree. */
  async #update(name: PeerId, options: Abortable): Promise<void> {
    const { store, clock } = this.#deps
    const found = acceptPartial(await store.read(name, options))
    const key = store.keyIn(found)
    const secret = key && this.#outdatedInMs(key) <= 0 ? store.open(key) : undefined

    if (key && secret) {
      let { signed } = key
      if (signed && renewalDueMs(signed) <= clock.nowMs()) signed = await store.sign(secret, signed, key.sequence ?? 0n)
      await store.write(secret, { ...key, signed }, found, options)
    }

    await this.refresh(name, options)
  }
}
