// The operations on IPNS keys. A key has a *label*, which its user chooses, and a *name*, which is its public key or
// that key's hash. Operations accept either.
import * as commands from '../../../advice/commands.ts'
import type { IpnsImportOptions, IpnsKeyInfo, ipnsOperations } from '../../../api/ipns.ts'
import type { LongOptions, OptionsOf } from '../../../api/operation.ts'
import type { Abortable } from '../../../base/abort.ts'
import { useFallback } from '../../../base/failures.ts'
import { advise } from '../../../base/suggestions.ts'
import { Turns } from '../../../base/turns.ts'
import { readAtMost } from '../../../content/files/pull.ts'
import { targetOf } from '../../../content/records/name-targets.ts'
import type { Found } from '../../../content/records/types.ts'
import { isPrivateBlock } from '../../../core/block.ts'
import { acceptPartial, itemsOf, mapRead, requireConclusive } from '../../../core/inconclusive.ts'
import {
  generateIpnsKey,
  type IpnsKey,
  type IpnsKeyKind,
  ipnsKeyBytesMax,
  parseIpnsKey,
} from '../../../core/ipns-key.ts'
import { formatIpnsName } from '../../../core/ipns-name.ts'
import { verifyIpnsRecord } from '../../../core/ipns-record.ts'
import type { PeerId } from '../../../core/peer.ts'
import { requireRight } from '../../../core/rights.ts'
import { times } from '../../../core/times.ts'
import { timeOf } from '../../../core/units.ts'
import { type Publication, type PublishOptions, requireLifetime } from '../../../network/routing/ipns.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import { NodeError } from '../../home/errors.ts'
import type { Components } from '../../node/assemble.ts'
import { findIpnsKey, type ListedKey } from '../../node/ipns/key-listing.ts'
import { ipnsLimits, ipnsTimes } from '../../node/ipns/limits.ts'
import { type KeyState, nextSequence, readersOf, type SignedValue, type StoredKey } from '../../node/ipns/record.ts'
import { requireRecords } from '../../node/membership.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import { findRemovedKey, labelOf, requireFreeLabel, requireValue, restoredLabel } from './arguments.ts'
import { KeyStore } from './key-store.ts'
import type { PublicNames } from './public-names.ts'
import { valuesOfRef } from './ref-values.ts'
import { deleteFromTrash, moveToTrash, removedKeys } from './removed-keys.ts'

interface IpnsKeysDeps extends Pick<OnlineDeps, 'clock' | 'random'> {
  /** Applies takedowns to a name's next value. */
  beforePublish(name: PeerId, value: string, options: Abortable): Promise<void>
  operations: Operations
  reading: Reading
  needOnline: () => Online
  publicNames: PublicNames
}

/** A record's sequence number has 64 bits. */
type ImportOptions = Omit<IpnsImportOptions, 'sequence'> & { sequence?: number | bigint | undefined }

export class IpnsKeys {
  readonly #deps: IpnsKeysDeps
  /** Changes happen one at a time, so that this machine gives no label or sequence number twice. */
  readonly #turns = new Turns()

  constructor(deps: IpnsKeysDeps) {
    this.#deps = deps
  }

  create(given: string, kind: IpnsKeyKind, options: LongOptions): Promise<IpnsKeyInfo> {
    return this.#change(options, async (store, signal) => {
      const label = labelOf(given)
      requireRoom(requireConclusive(await store.list({ signal })), label)

      const key = await generateIpnsKey(kind, this.#deps.random)
      const found = acceptPartial(await store.read(key.name, { signal }))
      const state = { label, renames: 0, sequence: undefined, signed: undefined }
      return await infoOf(store, await store.write(key, state, found, { signal }), { signal })
    })
  }

  /** Repeating an import changes nothing, unless it brings a higher sequence number. */
  async import(
    given: string,
    source: Uint8Array | AsyncIterable<Uint8Array>,
    options: ImportOptions,
  ): Promise<IpnsKeyInfo> {
    const bytes = source instanceof Uint8Array ? source : await readAtMost(source, ipnsKeyBytesMax, options)

    return await this.#change(options, async (store, signal) => {
      const label = labelOf(given)
      const key = parseIpnsKey(bytes ?? new Uint8Array())
      if (options.value !== undefined) requireValue(options.value)
      if (store.isMachineName(key.name))
        throw new NodeError('KEY_EXISTS', "this key is a machine's identity, whose IPNS name is that machine's 'self'")

      const all = requireConclusive(await store.list({ signal }))
      const found = requireConclusive(await store.read(key.name, { signal }))
      const stored = store.keyIn(found)
      if (!stored) requireRoom(all, label)
      else if (stored.label !== label)
        throw new NodeError('KEY_EXISTS', `this key exists already, as '${stored.label}'`)

      const before = stored ?? { label, renames: 0, sequence: undefined, signed: undefined }
      const state = { ...(await this.#imported(store, key, before, options)), isExported: true }
      return await infoOf(store, await store.write(key, state, found, { signal }), { signal })
    })
  }

  export(given: string, options: OptionsOf<typeof ipnsOperations.export>): AsyncIterable<Uint8Array> {
    return this.#deps.operations.stream(options, (signal) => this.#export(given, { ...options, signal }))
  }

  async *#export(
    given: string,
    { dryRun, signal }: OptionsOf<typeof ipnsOperations.export>,
  ): AsyncGenerator<Uint8Array> {
    const store = this.#adminStore()
    const key = findIpnsKey(await store.list({ signal }), given)
    yield requireOpen(store, key).bytes
    if (key.isExported || dryRun) return

    // The user has the key now, even if that cannot be recorded.
    await this.#change({ signal }, async () => {
      const { found, stored, secret } = await openLatest(store, key, { signal })
      await store.write(secret, { ...stored, isExported: true }, found, { signal })
    }).catch(useFallback)
  }

  list(options: OptionsOf<typeof ipnsOperations.list>): AsyncIterable<IpnsKeyInfo> {
    const storeOf = (): KeyStore => this.#store()

    return this.#deps.operations.stream(options, async function* (signal) {
      const store = storeOf()
      if (options.removed) {
        for (const key of itemsOf(await removedKeys(store, { signal }), options)) yield removedInfoOf(key)
        return
      }

      const sorted = mapRead(await store.list({ signal }), (all) =>
        all.toSorted((a, b) => (a.label < b.label ? -1 : 1)),
      )
      for (const key of itemsOf(sorted, options)) yield await infoOf(store, key, { signal })
    })
  }

  remove(given: string, options: LongOptions): Promise<IpnsKeyInfo> {
    return this.#change(options, async (store, signal) => {
      const key = findIpnsKey(await store.list({ signal }), given)
      await moveToTrash(store, key, { signal })
      await this.#deps.publicNames.announce(key.name, { signal })

      return removedInfoOf({ ...key, atMs: this.#deps.clock.nowMs() })
    })
  }

  /** Takes the last removed key of this label. If the label is in use again, the key gets another. */
  restore(given: string, options: LongOptions): Promise<IpnsKeyInfo> {
    return this.#change(options, async (store, signal) => {
      const removed = findRemovedKey(await removedKeys(store, { signal }), given)
      const all = requireConclusive(await store.list({ signal }))
      const existing = all.find(({ name }) => name === removed.name)
      if (existing) throw new NodeError('KEY_EXISTS', `this key exists already, as '${existing.label}'`)

      const label = restoredLabel(all, removed.label)
      requireRoom(all, label)

      const found = requireConclusive(await store.read(removed.name, { signal }))
      const restored = await store.write(requireOpen(store, removed), { ...removed, label }, found, { signal })
      await deleteFromTrash(store, removed, { signal })
      await this.#deps.publicNames.announce(removed.name, { signal })

      return await infoOf(store, restored, { signal })
    })
  }

  /** With `force`, it removes a key that has the new label. */
  rename(
    given: string,
    newLabel: string,
    { force, ...options }: LongOptions & { force: boolean },
  ): Promise<{ key: IpnsKeyInfo; hasReplaced: boolean }> {
    return this.#change(options, async (store, signal) => {
      const label = labelOf(newLabel)
      const all = requireConclusive(await store.list({ signal }))
      const { found, stored, secret } = await openLatest(store, findIpnsKey(all, given), { signal })
      const replaced = all.filter((other) => other.label === label && other.name !== stored.name)
      if (!force) requireFreeLabel(replaced, label)

      const renamed = await store.write(secret, { ...stored, label, renames: stored.renames + 1 }, found, { signal })
      for (const key of replaced) await moveToTrash(store, key, { signal })

      return { key: await infoOf(store, renamed, { signal }), hasReplaced: replaced.length > 0 }
    })
  }

  /** Throws REQUEST_INVALID in a cluster unless the value's content is published. */
  async publish(given: string, ref: string, options: PublishOptions): Promise<Publication & { name: PeerId }> {
    const { lifetimeMs = ipnsTimes.lifetimeMs, ttlMs = times.ipnsTtlMs, signal } = options
    const { publicNames, clock, needOnline } = this.#deps
    requireLifetime(lifetimeMs)

    const listed = findIpnsKey(await this.#adminStore().list({ signal }), given)
    const { name } = listed
    const values = valuesOfRef(this.#deps.reading, { ref, name }, { signal })
    const target = await firstPublic(this.#store(), values, { signal })
    await this.#deps.beforePublish(name, target.value, { signal })

    const bytes = await this.#change({ signal }, async (store, signal) => {
      // Another program may have used the key, with numbers that the clock has not reached.
      const publicSequence = await publicNames.publicSequenceOf(name, { signal })

      const { found, stored, secret } = await openLatest(store, listed, { signal })
      const sequence = nextSequence([stored.sequence, publicSequence], clock.nowMs())
      const signed = await store.sign(secret, { ...target, lifetimeMs, ttlMs }, sequence)
      await store.write(secret, { ...stored, sequence, signed }, found, { signal })
      return signed.record
    })

    const record = await verifyIpnsRecord(bytes, name, { signer: needOnline().host.signer, nowMs: 0 })
    return { name, record, servers: await publicNames.announce(name, { signal }) }
  }

  async #imported(store: KeyStore, key: IpnsKey, before: KeyState, options: ImportOptions): Promise<KeyState> {
    const { value, ttlMs = times.ipnsTtlMs } = options
    const given = options.sequence === undefined ? undefined : BigInt(options.sequence)
    const isNewer = given !== undefined && given > (before.sequence ?? -1n)
    if (before.signed && !isNewer) return before

    if (value === undefined) {
      if (!isNewer) return before
      if (!before.signed) return { ...before, sequence: given }

      // The stored value must win over the record that has the given number.
      return { ...before, sequence: given + 1n, signed: await store.sign(key, before.signed, given + 1n) }
    }

    // With the number of the other program's last record, this one only extends that record's life.
    const isLastKnown = given !== undefined && given >= (before.sequence ?? 0n)
    const sequence = isLastKnown ? given : nextSequence([before.sequence], this.#deps.clock.nowMs())
    const terms = { value, lifetimeMs: ipnsTimes.lifetimeMs, ttlMs, awaitsTarget: true }
    return { ...before, sequence, signed: await store.sign(key, terms, sequence) }
  }

  #change<T>(options: LongOptions, work: (store: KeyStore, signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#deps.operations.run(options, (signal) => this.#turns.run(() => work(this.#adminStore(), signal)))
  }

  #store(): KeyStore {
    return new KeyStore(requireRecords(this.#deps.needOnline().components), this.#deps)
  }

  /** Throws ROLE_REFUSED. */
  #adminStore(): KeyStore {
    const store = this.#store()
    const { isAlone, ledger, members } = store.components
    if (!isAlone) requireRight(ledger, members.self, 'useIpnsKeys')

    return store
  }
}

async function firstPublic(
  store: KeyStore,
  values: AsyncIterable<string>,
  options: Abortable,
): Promise<Pick<SignedValue, 'value' | 'awaitsTarget'>> {
  for await (const value of values) {
    const target = { value, awaitsTarget: !store.components.isAlone }
    if (requireConclusive(await store.mayBePublic(target, options))) return target
  }

  const advice = advise`run '${commands.publish('REF')}' first, and give the CID that it prints`
  throw new NodeError(
    'REQUEST_INVALID',
    advise`the name of a key is public, so it can point only at published content: ${advice}`,
  )
}

function requireRoom(all: readonly StoredKey[], label: string): void {
  requireFreeLabel(all, label)
  if (all.length >= ipnsLimits.keysMax)
    throw new NodeError('REQUEST_INVALID', `there can be at most ${ipnsLimits.keysMax} IPNS keys`)
}

/** Reads the record by itself, since a listing does not ask for a quorum. */
async function openLatest(
  store: KeyStore,
  { name, label }: StoredKey,
  options: Abortable,
): Promise<{ found: Found; stored: StoredKey; secret: IpnsKey }> {
  const found = requireConclusive(await store.read(name, options))
  const stored = store.keyIn(found)
  if (!stored) throw new NodeError('KEY_UNKNOWN', `the IPNS key '${label}' has been removed`)

  return { found, stored, secret: requireOpen(store, stored) }
}

function requireOpen(store: KeyStore, stored: StoredKey): IpnsKey {
  const secret = store.open(stored)
  if (secret) return secret

  const advice = 'start an admin that can read it, or import it again'
  const why = `the IPNS key '${stored.label}' is not encrypted for this machine yet; ${advice}`
  throw new NodeError('ACCESS_DENIED', why, { retryable: true })
}

function fieldsOf({ label, name, signed, sequence }: StoredKey): Omit<IpnsKeyInfo, 'copies'> {
  return {
    key: label,
    name: `/ipns/${formatIpnsName(name)}`,
    value: signed?.value ?? null,
    sequence: sequence === undefined ? null : Number(sequence),
  }
}

function removedInfoOf(key: StoredKey): IpnsKeyInfo {
  return { ...fieldsOf(key), copies: 0, restorableUntil: timeOf(key.atMs + ipnsTimes.trashMs) }
}

async function infoOf(store: KeyStore, key: ListedKey, options: Abortable): Promise<IpnsKeyInfo> {
  const readers = readersOf(key).filter((peer) => store.isAdmin(peer))
  const info = { ...fieldsOf(key), copies: Math.min(readers.length, key.holders.length) }
  if (key.signed && store.hasExpired(key.signed))
    return { ...info, note: 'the name has expired; it is renewed when an admin that has the key is online' }
  if (!key.signed || acceptPartial(await store.mayBePublic(key.signed, options))) return info

  return { ...info, note: `the name is not published, because ${whyPrivate(store.components, key.signed.value)}` }
}

function whyPrivate({ isAlone }: Components, value: string): string {
  const root = targetOf(value)
  if (!root) return `${value} is the private name of a member`
  if (isPrivateBlock(root)) return 'its content is private'

  const [, , shown = ''] = value.split('/')
  if (isAlone) return `${shown} is not pinned; '${commands.pinAdd(shown)}' pins it`
  return `${shown} is not published; '${commands.publish(shown)}' makes it public`
}
