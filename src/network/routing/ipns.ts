// Publishes this peer's IPNS name and resolves other names through the DHT. A value is stored durably before it is
// sent. The IPNS record's sequence number does not decrease, even on a new disk with the same key, as long as the DHT
// has the record. The record is signed again for each put (name-announcer.ts). After the peer stops, the last record is
// valid for its lifetime. Names with keys of their own are published by src/peer/public/ipns, and other people's
// names are kept alive by kept-names.ts.

import { encode } from '@ipld/dag-cbor'
import type { CID } from 'multiformats/cid'
import type { IpnsInfo } from '../../api/names.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { logged } from '../../base/failures.ts'
import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import { Turns } from '../../base/turns.ts'
import { sha256Text } from '../../core/block.ts'
import { formatIpnsName, ipnsKeyOf } from '../../core/ipns-name.ts'
import {
  compareIpnsRecords,
  type IpnsRecord,
  makeIpnsRecord,
  requireUnexpired,
  type SignedName,
  validUntil,
  verifyIpnsRecord,
} from '../../core/ipns-record.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Dht, Signer, Table } from '../../core/ports.ts'
import { prefixed } from '../../core/prefixed.ts'
import { times } from '../../core/times.ts'
import { formatTime } from '../../core/units.ts'
import { RoutingError } from './errors.ts'
import { decodePublication, nextPublication, type OwnPublication, reconciled } from './ipns-publication.ts'
import { KeptNames } from './kept-names.ts'
import { positionOfPeer } from './keyspace.ts'
import { routingLimits, routingTimes } from './limits.ts'
import { NameAnnouncer } from './name-announcer.ts'
import { lacksHolders, tagOf } from './sweep.ts'

export interface IpnsDeps {
  dht: Pick<Dht, 'size' | 'closest' | 'putValue' | 'getValues'>
  /** Stores the value that this peer publishes, and the records that it keeps. */
  table: Table
  /** Given only to an open peer, which keeps the names by which it has pinned content. */
  isPinned?: ((root: CID) => boolean) | undefined
  /** False if the value from an earlier run must not be published. It stays stored. */
  mayRenew?: ((value: string) => boolean) | undefined
  signer: Signer
  clock: Clock
  log: Log
}

export interface PublishOptions extends Abortable {
  lifetimeMs?: number | undefined
  /** How long readers may cache the record. It is shortened to the lifetime. */
  ttlMs?: number | undefined
}

export interface Publication {
  record: IpnsRecord
  /** The number of DHT servers that accepted the record. If it is 0, the announcer keeps trying. */
  servers: number
}

export class Ipns {
  /** The worker that keeps this peer's name in the DHT. It must not be given the names of another network. */
  readonly announcer: NameAnnouncer
  /** Emits this peer's name, or that of one of its keys, when it has a new value. */
  readonly published: Listeners<PeerId>
  /** Looks a name up among the keys of this peer or its cluster, whose records a private DHT does not have. */
  ownRecordOf: (name: PeerId, options: Abortable) => Promise<IpnsRecord | undefined> = async () => undefined
  readonly #deps: IpnsDeps
  readonly #kept: KeptNames | undefined
  readonly #newestRecords = new Lru<PeerId, IpnsRecord>(routingLimits.ipnsRemembered)
  /** Records with a valid signature, by `recordKey`. Most servers return the same record, in lookup after lookup. */
  readonly #authenticRecords = new Lru<string, IpnsRecord>(routingLimits.ipnsVerifiedRemembered)
  #own: OwnPublication | undefined
  /** The record of a new value until its first put. It needs no renewal, since `publish` has just asked the DHT. */
  #unsentRecord: IpnsRecord | undefined
  #lastSigned: { own: OwnPublication; record: IpnsRecord; atMs: number } | undefined
  /** Short IDs (`tagOf`) of the servers that were nearest to the name when `follow` last republished the record. */
  #holderTags: number[] = []
  /** `#own` is changed in turns, so that its sequence number never decreases. A turn must not wait for a put. */
  readonly #turns = new Turns()

  constructor(deps: IpnsDeps) {
    this.#deps = deps
    this.published = new Listeners(deps.log, 'IPNS publications')
    this.announcer = new NameAnnouncer('publishing', deps.clock)
    this.announcer.use(deps.dht)

    const row = deps.table.get(deps.signer.self)
    const own = row && decodePublication(row)
    if (own && deps.mayRenew?.(own.value) !== false) this.#own = own
    this.#makeDue()
    this.#kept = deps.isPinned && this.#openKeptNames(deps.isPinned)
  }

  /** The value of this peer's own name. */
  get ownValue(): string | undefined {
    return this.#own?.value
  }

  /**
   * Points this peer's name at `/ipfs/…` or `/ipns/…`. Resolves when that is durable and the reachable DHT servers have
   * it. Throws LIFETIME_INVALID, IPNS_INVALID and what the table throws.
   */
  publish(value: string, { lifetimeMs = routingTimes.ipnsLifetimeMs, ttlMs, signal }: PublishOptions = {}) {
    requireLifetime(lifetimeMs)

    const storing = this.#turns.run(() => this.#storeNext({ value, lifetimeMs, ttlMs }, { signal }))
    return storing.then(async (record): Promise<Publication> => {
      // The value is stored, so the announcer publishes it even if this attempt fails.
      const servers = await this.announcer.put(this.#deps.signer.self, { signal })
      return { record, servers }
    })
  }

  /** The newest valid record of a name. Throws IPNS_NOT_FOUND, or IPNS_EXPIRED if only expired records are found. */
  async resolve(peer: PeerId, { signal }: Abortable = {}): Promise<IpnsRecord> {
    const record = await this.#findNewest(peer, { signal })
    if (record) return record

    const isolationNote = this.#deps.dht.size() === 0 ? ', and no other peer is reachable to ask' : ''
    const why = `no record was found for /ipns/${formatIpnsName(peer)}${isolationNote}: its publisher may have been offline for too long`
    throw new RoutingError('IPNS_NOT_FOUND', why, { retryable: true })
  }

  /** The valid records of this peer's own name or of a kept one, the newest first. It asks nobody. */
  async storedRecordsOf(name: PeerId): Promise<IpnsRecord[]> {
    if (name === this.#deps.signer.self) return this.#own ? [await this.#recentRecordOf(this.#own)] : []

    const kept = this.#kept?.pinnedRecordsOf(name) ?? []
    const records = await Promise.all(kept.map((bytes) => this.#ifValid(bytes, name)))
    return records.filter((record) => record !== undefined)
  }

  /**
   * On an open peer, keeps the names that have led to `root` alive while it is pinned. This peer's own names are left
   * out, so that they end when their owner ends them.
   */
  async keep(names: readonly SignedName[], root: CID, options: Abortable): Promise<void> {
    if (!this.#kept) return

    for (const { name, record } of names) {
      const isOwn = name === this.#deps.signer.self || (await this.ownRecordOf(name, options)) !== undefined
      if (!isOwn) await this.#kept.keep(name, record, root)
    }
  }

  /**
   * Puts a signed record in the DHT for a publisher that cannot reach it. If a newer record is known, that one is put
   * instead. Throws IPNS_INVALID, IPNS_EXPIRED.
   */
  async republish(name: PeerId, bytes: Uint8Array, { signal }: Abortable = {}): Promise<void> {
    const givenRecord = await this.#verify(bytes, name)

    // If no other record is found, the given one is the newest.
    const dhtRecord = await this.#findNewest(name, { signal }).catch(() => undefined)
    signal?.throwIfAborted()
    // The comparison sorts newer records first.
    const newest = dhtRecord && compareIpnsRecords(dhtRecord, givenRecord) < 0 ? dhtRecord : givenRecord

    this.#newestRecords.set(name, newest)
    await this.#deps.dht.putValue(ipnsKeyOf(name), newest.bytes, { signal, sparesNewer: true })
  }

  /**
   * Keeps this peer's record and the kept ones on the DHT servers that are nearest to their names, as servers come and
   * go. Returns the servers nearest to this peer's name, or none if this peer publishes nothing.
   */
  async follow(signal: AbortSignal): Promise<PeerId[]> {
    const { dht, signer } = this.#deps
    this.#kept?.noteServersChanged()
    if (!this.#own) return []

    const closest = await dht.closest(ipnsKeyOf(signer.self), { signal })
    const peers = closest.map(({ peer }) => peer)
    const servers = peers.map((peer) => ({ position: positionOfPeer(peer) }))

    // Republish if too few servers accepted the record last time, or more than a quarter of the nearest ones are new.
    if (!this.announcer.isWidespread(signer.self) || lacksHolders(this.#holderTags, servers)) {
      this.#makeDue()
      await this.announcer.put(signer.self, { signal })
      this.#holderTags = servers.map(tagOf)
    }
    return peers
  }

  #openKeptNames(isPinned: (root: CID) => boolean): KeptNames {
    const lookUp = (name: PeerId, options: Abortable): Promise<IpnsRecord | undefined> =>
      this.#findNewest(name, options).catch((error: unknown) => {
        if (codeOf(error) !== 'IPNS_EXPIRED') throw error
        return undefined
      })

    const table = prefixed(this.#deps.table, 'kept/')
    return new KeptNames({ table, announcer: this.announcer, isPinned, lookUp, verify: this.#ifValid.bind(this) })
  }

  async #storeNext(wanted: Parameters<typeof nextPublication>[0], { signal }: Abortable): Promise<IpnsRecord> {
    const { signer, clock, log } = this.#deps
    const dhtRecord = await this.#findNewest(signer.self, { signal }).catch((error) => {
      signal?.throwIfAborted()
      log.debug(`publishing without checking the current record in the DHT: ${sentenceOf(error)}`)
      return undefined
    })

    const own = nextPublication(wanted, { own: this.#own, dhtRecord }, clock.nowMs())
    const record = await this.#sign(own)
    await this.#store(own)

    this.#unsentRecord = record
    this.#makeDue()
    this.published.emit(signer.self)
    return record
  }

  #makeDue(): void {
    if (!this.#own) return

    this.announcer.showRenewed(this.#deps.signer.self, {
      everyMs: Math.min(routingTimes.ipnsEveryMs, this.#own.lifetimeMs / 3),
      renew: (options) => this.#turns.run(() => this.#renew(options)),
      onAccepted: (record) => this.#turns.run(() => this.#noteAccepted(record)),
    })
  }

  async #renew(options: Abortable): Promise<IpnsRecord> {
    const unsent = this.#unsentRecord
    this.#unsentRecord = undefined
    if (unsent) return unsent

    const { dht, signer } = this.#deps
    const values = await dht.getValues(ipnsKeyOf(signer.self), options)
    const verified = await Promise.all(values.map((bytes) => this.#ifValid(bytes, signer.self)))

    let own = this.#own!
    for (const dhtRecord of verified) if (dhtRecord) own = reconciled(own, dhtRecord)

    if (own !== this.#own) await this.#store(own)

    return await this.#sign(own)
  }

  async #noteAccepted({ sequence }: IpnsRecord): Promise<void> {
    const own = this.#own!
    if (own.isPending && own.sequence === sequence) await this.#store({ ...own, isPending: false })
  }

  async #store(own: OwnPublication): Promise<void> {
    await this.#deps.table.write([{ put: this.#deps.signer.self, value: encode(own) }])
    this.#own = own
  }

  async #sign(own: OwnPublication): Promise<IpnsRecord> {
    const { value, sequence, lifetimeMs, publishedAtMs } = own
    const { signer, clock } = this.#deps
    const ttlMs = Math.floor(Math.min(own.ttlMs ?? times.ipnsTtlMs, lifetimeMs))
    const atMs = clock.nowMs()
    const validUntilMs = Math.floor(atMs + lifetimeMs)

    const record = await makeIpnsRecord({ value, sequence, validUntilMs, ttlMs, publishedAtMs }, signer)
    this.#lastSigned = { own, record, atMs }
    this.#authenticRecords.set(recordKey(record.bytes, signer.self), record)
    return record
  }

  /** The record of this peer's value for a lookup. It is signed again unless that has just been done. */
  async #recentRecordOf(own: OwnPublication): Promise<IpnsRecord> {
    const last = this.#lastSigned
    const isRecent = last?.own === own && Math.abs(this.#deps.clock.nowMs() - last.atMs) < routingTimes.ipnsSignedMs
    return isRecent ? last.record : await this.#sign(own)
  }

  /** Throws IPNS_INVALID and IPNS_EXPIRED. */
  async #verify(bytes: Uint8Array, name: PeerId): Promise<IpnsRecord> {
    const { signer, clock } = this.#deps
    const key = recordKey(bytes, name)
    const known = this.#authenticRecords.get(key)
    if (known) return requireUnexpired(known, clock.nowMs())

    const record = await verifyIpnsRecord(bytes, name, { signer, nowMs: clock.nowMs() })
    this.#authenticRecords.set(key, record)
    return record
  }

  #ifValid(bytes: Uint8Array, name: PeerId): Promise<IpnsRecord | undefined> {
    // An invalid or expired record has no say in what is published.
    return this.#verify(bytes, name).catch(() => undefined)
  }

  /**
   * The newest valid record among those in the DHT, the newest one seen earlier, the kept one, and our own. Undefined
   * if there is none. Throws IPNS_EXPIRED if there are only expired ones.
   */
  async #findNewest(peer: PeerId, options: Abortable): Promise<IpnsRecord | undefined> {
    const { dht, signer, log } = this.#deps
    const [values, ofOwnKey] = await Promise.all([
      dht.getValues(ipnsKeyOf(peer), options),
      this.ownRecordOf(peer, options).catch((error: unknown) => {
        log.debug(`could not look for ${peer} among the IPNS keys: ${sentenceOf(error)}`)
      }),
    ])
    if (ofOwnKey) values.push(ofOwnKey.bytes)
    const kept = this.#kept?.recordOf(peer)
    if (kept) values.push(kept)
    const cachedBefore = this.#newestRecords.get(peer)
    if (cachedBefore) values.push(cachedBefore.bytes)
    if (this.#own && peer === signer.self) {
      const ownRecord = await this.#recentRecordOf(this.#own)
      values.push(ownRecord.bytes)
    }

    const validRecords: IpnsRecord[] = []
    let expiryError: unknown
    for (const bytes of values) {
      try {
        validRecords.push(await this.#verify(bytes, peer))
      } catch (error) {
        if (codeOf(error) === 'IPNS_EXPIRED') expiryError = error
        else log.debug(`ignored an invalid IPNS record of ${peer}: ${sentenceOf(error)}`)
      }
    }

    // Another lookup may have found a newer record during verification.
    const cachedNow = this.#newestRecords.get(peer)
    if (cachedNow && cachedNow !== cachedBefore) validRecords.push(cachedNow)

    const [newest] = validRecords.sort(compareIpnsRecords)
    if (!newest && expiryError) throw expiryError
    if (!newest) return undefined

    this.#newestRecords.set(peer, newest)
    await this.#kept?.noteNewest(peer, newest).catch(logged(log, 'store the newest record of a kept name'))
    return newest
  }
}

/** The key includes the name, because a signature is valid for only one name. */
function recordKey(bytes: Uint8Array, name: PeerId): string {
  return `${name} ${sha256Text(bytes)}`
}

/** Throws LIFETIME_INVALID. */
export function requireLifetime(lifetimeMs: number): void {
  const least = routingTimes.ipnsLifetimeMinMs
  const isValid = lifetimeMs >= least && lifetimeMs <= routingTimes.ipnsLifetimeMostMs
  if (!isValid)
    throw new RoutingError(
      'LIFETIME_INVALID',
      `an IPNS record must be valid for ${formatTime(least)} at least and 100 years at most`,
    )
}

/** The record for display. A sequence above 2^53 is rounded. */
export function ipnsInfo(peer: PeerId, record: IpnsRecord): IpnsInfo {
  return {
    name: `/ipns/${formatIpnsName(peer)}`,
    value: record.value,
    sequence: Number(record.sequence),
    validUntil: validUntil(record),
    ...(record.ttlMs !== times.ipnsTtlMs && { ttlMs: record.ttlMs }),
  }
}
