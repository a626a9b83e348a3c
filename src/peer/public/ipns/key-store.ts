// Reads and writes the records of IPNS keys (node/ipns/record.ts). It decides for which machines a key is encrypted, and whether
// its value may be public. An open peer is the only admin of a cluster of one.
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Random } from '../../../base/random.ts'
import { publicationKey } from '../../../content/pins/pin.ts'
import { targetOf } from '../../../content/records/name-targets.ts'
import type { Found } from '../../../content/records/types.ts'
import { acceptPartial, type Concluded, mapRead } from '../../../core/inconclusive.ts'
import type { IpnsKey } from '../../../core/ipns-key.ts'
import { ipnsKeyPrefix, parseIpnsName } from '../../../core/ipns-name.ts'
import { makeIpnsRecord } from '../../../core/ipns-record.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Components } from '../../node/assemble.ts'
import { keyIn, type ListedKey, listKeys } from '../../node/ipns/key-listing.ts'
import { ipnsLimits, ipnsTimes } from '../../node/ipns/limits.ts'
import { encodeKey, type KeyState, readersOf, type SignedValue, type StoredKey } from '../../node/ipns/record.ts'
import { pinsOnPath } from '../../node/named-content.ts'
import { publicationOf } from '../publishing/record.ts'
import { openKey, sealKey } from './sealing.ts'

export type ValueTerms = Omit<SignedValue, 'validUntilMs' | 'record'>

export class KeyStore {
  readonly components: Components
  readonly #clock: Clock
  readonly #random: Random

  constructor(components: Components, { clock, random }: { clock: Clock; random: Random }) {
    this.components = components
    this.#clock = clock
    this.#random = random
  }

  keyIn(found: Found): StoredKey | undefined {
    return keyIn(this.components, found)
  }

  read(name: PeerId, { signal }: Abortable): Promise<Concluded<Found>> {
    return this.components.records.get(ipnsKeyPrefix + name, { signal })
  }

  list(options: Abortable): Promise<Concluded<ListedKey[]>> {
    return listKeys(this.components, options)
  }

  /** Undefined unless the key is encrypted for this machine. */
  open(stored: StoredKey): IpnsKey | undefined {
    const { members, envelopes } = this.components
    return openKey(stored, members.self, envelopes)
  }

  async sign(key: IpnsKey, terms: ValueTerms, sequence: bigint): Promise<SignedValue> {
    const { value, lifetimeMs, awaitsTarget } = terms
    const ttlMs = Math.floor(Math.min(terms.ttlMs, lifetimeMs))
    const validUntilMs = Math.floor(this.#clock.nowMs() + lifetimeMs)

    const { bytes } = await makeIpnsRecord({ value, sequence, validUntilMs, ttlMs }, key)
    return { value, lifetimeMs: Math.floor(lifetimeMs), ttlMs, validUntilMs, awaitsTarget, record: bytes }
  }

  hasExpired({ validUntilMs }: SignedValue): boolean {
    return validUntilMs <= this.#clock.nowMs()
  }

  /** Replaces the version `before`, and encrypts the key for the present admins. */
  async write(key: IpnsKey, state: KeyState, before: Found, { signal }: Abortable): Promise<ListedKey> {
    const { records, envelopes } = this.components
    const stored = this.keyIn(before)
    const earlierReaders = stored ? readersOf(stored) : []
    const hasNewReaders = this.admins(earlierReaders).some((peer) => !earlierReaders.includes(peer))
    if (hasNewReaders) await this.#learnOfRoles({ signal })

    const sealed = sealKey(key, this.admins(earlierReaders), envelopes, this.#random)
    const { from, version } = await records.put(before.key, encodeKey(state, sealed), {
      context: before.context,
      signal,
    })

    return {
      ...state,
      name: key.name,
      sealed: [sealed],
      context: version,
      atMs: this.#clock.nowMs(),
      holders: [...from.owners, ...from.standIns],
    }
  }

  /** The machines that may read keys, sorted. `readers` may name admins that this machine has not heard of yet. */
  admins(readers: readonly PeerId[]): PeerId[] {
    const { members } = this.components
    const candidates = new Set([members.self, ...readers, ...members.members().map(({ peer }) => peer)])

    return [...candidates]
      .filter((peer) => this.isAdmin(peer))
      .slice(0, ipnsLimits.readersMax)
      .sort()
  }

  isAdmin(peer: PeerId): boolean {
    const { isAlone, members, ledger } = this.components
    if (isAlone) return peer === members.self

    const isGone = members.isForgotten(peer) || members.member(peer)?.state === 'left'
    return !isGone && ledger.roleOf(peer) === 'admin'
  }

  /** Whether the name is the `self` of a machine. In a cluster, that name and its value are private. */
  isMachineName(name: PeerId): boolean {
    const { members } = this.components
    return name === members.self || members.member(name) !== undefined || members.isForgotten(name)
  }

  /** Whether the open network may learn of a value. A "no" is inconclusive if too few members answered. */
  async mayBePublic(
    { value, awaitsTarget }: Pick<SignedValue, 'value' | 'awaitsTarget'>,
    { signal }: Abortable,
  ): Promise<Concluded<boolean>> {
    const { isAlone, roots, records, ledger } = this.components
    const root = targetOf(value)
    if (isAlone) {
      if (!root || !awaitsTarget || roots.has(root)) return true
      return (await pinsOnPath(this.components, value, { signal })).length > 0
    }
    if (!root) return !this.#pointsAtMachine(value)

    const read = await records.get(publicationKey(root), { signal })
    const isPublished = publicationOf(records.known.learnRemoval(acceptPartial(read)), ledger) !== undefined
    return isPublished || mapRead(read, () => false)
  }

  #pointsAtMachine(value: string): boolean {
    const [, , name = ''] = value.split('/')
    const isDomain = name.includes('.')

    return !isDomain && this.isMachineName(parseIpnsName(name))
  }

  /**
   * In a cluster without roles every member is an admin. A machine can hear of a new member before it hears that its
   * invite has introduced roles, so it compares its ledger with the others' before it gives anybody a key.
   */
  async #learnOfRoles(options: Abortable): Promise<void> {
    const { ledger, members } = this.components
    if (ledger.hasRoles) return

    const others = members.members().filter(({ peer, liveness }) => peer !== members.self && liveness !== 'dead')
    const compareWith = ({ peer }: { peer: PeerId }): Promise<unknown> => {
      const compare = (signal: AbortSignal) => ledger.syncWith(peer, { signal })
      return withDeadline(this.#clock, ipnsTimes.optionalQueryMs, 'comparing roles', compare, options)
    }

    // A member that does not answer is not the one that has just spread the news.
    await Promise.allSettled(others.map(compareWith))
    options.signal?.throwIfAborted()
  }
}
