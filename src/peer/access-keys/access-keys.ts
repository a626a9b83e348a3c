// The access keys of the cluster: creating, listing and removing them, and finding the key of a request.
// Each key is a replicated record, and its *maker* is the machine that wrote that record. A key's *grant* is what it
// allows on this machine. A key *ends* when it stops working everywhere, for example because its maker has left.
// Reads of records return `Concluded<T>`, which may be inconclusive if too few members answered.

import { timingSafeEqual } from 'node:crypto'
import type { UiOptions } from '../../api/devices.ts'
import type { EndingKey, KeyInfo } from '../../api/keys.ts'
import type { PeerKeys } from '../../api/operations.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { Lru } from '../../base/lru.ts'
import type { Random } from '../../base/random.ts'
import { Turns } from '../../base/turns.ts'
import { RecordsError } from '../../content/records/errors.ts'
import type { Found, PutOptions } from '../../content/records/types.ts'
import type { Store } from '../../content/store/open.ts'
import { CoreError, sha256 } from '../../core/block.ts'
import {
  acceptPartial,
  type Concluded,
  Inconclusive,
  itemsOf,
  joinReads,
  mapRead,
  pagesBelow,
  requireConclusive,
} from '../../core/inconclusive.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { requireRight } from '../../core/rights.ts'
import { timeOf } from '../../core/units.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { levelIn } from '../../network/rights/state.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { isMachineName } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import type { Components } from '../node/assemble.ts'
import { hasLeft } from '../node/departure.ts'
import type { Operations } from '../operations/in-flight.ts'
import { foldersNamed, presentFolders, replacementIn, unlimited, withPlainIds } from './folders.ts'
import { grantOf, onlyReads } from './grant.ts'
import { apiFieldsOf, freeName, invalid, kindOf, named, newSecret, requireRoom } from './naming.ts'
import {
  adminKeyContext,
  type EndedKey,
  endings,
  type Grant,
  idOf,
  isKeyId,
  type KeyTerms,
  type Known,
  keyLimits,
  keyPrefix,
  type Refusal,
  refusals,
  type StoredKey,
  storedKeys,
} from './record.ts'
import { secretOf } from './secret.ts'

export interface AccessKeysDeps {
  operations: Operations
  needMember: () => Components
  needFolders: () => AllFolders
  store: Pick<Store, 'table' | 'pins'>
  clock: Clock
  random: Random
}

interface CachedKey {
  known: Promise<Known | undefined>
  /** On the monotonic clock. Afterwards the key is only a fallback for when its record cannot be read. */
  untilMs: number
}

export class AccessKeys implements PeerKeys {
  readonly #deps: AccessKeysDeps
  readonly #turns = new Turns()
  /** One key cache per `records` instance, that is, per cluster. Closing the records also ends the cache's watch. */
  readonly #caches = new WeakMap<Components['records'], Lru<string, CachedKey>>()

  /** Called when the record of a key has changed. */
  onChange: (id: string) => void = () => {}

  constructor(deps: AccessKeysDeps) {
    this.#deps = deps
  }

  create: PeerKeys['create'] = (
    name,
    { folders, readOnly = false, appendOnly = false, admin = false, api = false, ...options } = {},
  ) =>
    this.#deps.operations.run(options, (signal) =>
      this.#turns.run(async () => {
        const apiFields = apiFieldsOf(api, { folders, appendOnly, admin })
        const terms = await this.#termsOf(name, { folders, readOnly, signal })
        const kind = kindOf({ readOnly, appendOnly, admin })

        const { ledger, members } = this.#deps.needMember()
        if (admin) requireRight(ledger, members.self, 'createAdminKey')
        requireRoom(await this.#names({ signal }), name)

        return await this.#add({ ...terms, ...kind, ...apiFields }, signal)
      }),
    )

  /**
   * Checks the key that a device will get, without creating it. Without `folders` the key covers the plain folders that
   * exist now or, if there are none yet, all future plain folders. A default name avoids those in `taken`. Throws as
   * `create` does.
   */
  termsForDevice({
    name: given,
    taken,
    folders,
    readOnly = false,
    ...options
  }: UiOptions & { taken: string[] }): Promise<{ terms: KeyTerms; folderNames: string[] | null }> {
    return this.#deps.operations.run(options, async (signal) => {
      const { ledger, members } = this.#deps.needMember()
      if (ledger.roleOf(members.self) === 'storage')
        throw new CoreError('ROLE_REFUSED', 'this is a storage machine, and has no folders; pair with another machine')

      const names = await this.#names({ signal })
      const name = given ?? freeName('phone', [...names, ...taken])
      const requestedTerms = await this.#termsOf(name, { folders, readOnly, signal })
      requireRoom(names, name)

      let terms = requestedTerms
      if (!requestedTerms.folders)
        terms = { ...requestedTerms, ...(await presentFolders(this.#deps.needFolders(), { signal })) }

      return { terms, folderNames: this.#folderNames(terms) }
    })
  }

  /**
   * Creates a device's key, without returning its secret. Appends a number to the name if another key has taken it
   * since `termsForDevice`.
   */
  createForDevice(terms: KeyTerms): Promise<{ id: string; name: string }> {
    return this.#deps.operations.run({}, (signal) =>
      this.#turns.run(async () => {
        const names = await this.#names({ signal })
        const name = freeName(terms.name, names)
        requireRoom(names, name)

        const { id } = await this.#add({ ...terms, name, isDevice: true }, signal)
        return { id, name }
      }),
    )
  }

  /**
   * A device key's grant, or why it has none. `refused`: the key exists but does not work here. Throws if the key's
   * record cannot be read.
   */
  async stateOfDevice(id: string): Promise<Grant | 'refused' | 'removed' | 'unknown'> {
    const entry = await this.#cachedLookup(id)
    if (entry) {
      const grant = this.#grantOf(entry)
      return isRefusal(grant) ? 'refused' : grant
    }

    const { siblings } = await this.#read(id)
    return siblings.some(({ value }) => !value) ? 'removed' : 'unknown'
  }

  list: PeerKeys['list'] = (options = {}) => {
    const byName = (a: Known, b: Known): number => a.key.name.localeCompare(b.key.name)
    const sorted = async (signal: AbortSignal): Promise<Concluded<Known[]>> =>
      mapRead(await this.#readAll({ signal }), (all) => all.toSorted(byName))
    const infoOf = (entry: Known, signal: AbortSignal): Promise<KeyInfo> => this.#checkedInfoOf(entry, { signal })

    return this.#deps.operations.stream(options, async function* (signal) {
      for (const entry of itemsOf(await sorted(signal), options)) yield await infoOf(entry, signal)
    })
  }

  remove: PeerKeys['remove'] = (name, options = {}) =>
    this.#deps.operations.run(options, async (signal) => {
      const { records, ledger, members } = this.#deps.needMember()
      const entry = await this.#findByName(name, { signal })
      if (entry.maker !== members.self) requireRight(ledger, members.self, 'removeOthersKey')

      await records.remove(keyPrefix + entry.id, { signal })
      this.#cache().delete(entry.id)
      this.onChange(entry.id)

      return { name: entry.key.name, id: entry.id }
    })

  /** Takes over a key that has ended: this machine becomes its maker, and the secret stays the same. */
  keep: PeerKeys['keep'] = (name, options = {}) =>
    this.#deps.operations.run(options, async (signal) => {
      const { ledger, keys, envelopes, members } = this.#deps.needMember()
      const entry = await this.#findByName(name, { signal })
      const { key, maker } = await withPlainIds(this.#deps.needFolders, entry, { signal })
      if (!this.#endingOf(entry)) return { ...this.#infoOf(entry), changed: false }

      if (!mayBeKept(key))
        throw invalid(
          `the key '${key.name}' worked only on the machine that made it; create a new key, and remove this one`,
        )

      const secret = secretOf({ state: ledger.state, keys, envelopes, self: members.self }, entry)
      if (isRefusal(secret))
        throw invalid(`the key '${key.name}' cannot be taken over by this machine: ${refusals[secret]}`)

      // A key gets its write access from its maker, and must not gain any when this machine becomes the maker.
      const wasUnwritable = (folder: string): boolean =>
        isPrivateId(folder) && ledger.state.folders.get(folder)?.readers.get(maker)?.level !== 'write'
      const wouldGainRights = key.folders?.some(wasUnwritable)
      const narrowed = wouldGainRights ? { isReadOnly: true, isAppendOnly: false } : {}

      // Forgotten machines are dropped from the key's earlier makers. First run a step of the private folders' worker,
      // which records their forgotten readers. If it did that later, the key would end again.
      if (key.handedOverBy) await this.#deps.needFolders().private.step()
      const handedOverBy = key.handedOverBy?.filter((peer) => !members.isForgotten(peer))

      const terms = { ...key, ...narrowed, isKept: true, handedOverBy }
      const { secret: _, ...info } = await this.#add(terms, signal, secret.text)
      this.#cache().delete(entry.id)

      return { ...info, changed: true }
    })

  /** The working keys that would end if this machine left, or another were forgotten. */
  async endingWith(peer: PeerId, options: Abortable): Promise<Concluded<EndingKey[]>> {
    const { ledger, members } = this.#deps.needMember()
    if (ledger.roleOf(members.self) === 'storage') return []

    // Without roles, a machine that leaves keeps its grants.
    const losesGrants = ledger.hasRoles || peer !== members.self
    const peerReads = (folder: string): boolean => isPrivateId(folder) && levelIn(ledger.state, folder, peer) !== 'none'
    const wouldEnd = ({ key, maker }: Known): boolean =>
      maker === peer || (losesGrants && key.folders?.some(peerReads) === true)

    return mapRead(await this.#readAll(options), (all) =>
      all
        .filter((entry) => wouldEnd(entry) && !this.#endingOf(entry))
        .map(({ id, key }) => ({ name: key.name, id, mayBeKept: mayBeKept(key) }))
        .sort((a, b) => a.name.localeCompare(b.name)),
    )
  }

  /**
   * Becomes the maker of a working key in place of `from`, an admin that is leaving. False if the key's rights would
   * change.
   */
  readonly inherit = (id: string, from: PeerId, options: Abortable): Promise<boolean> =>
    this.#deps.operations.run(options, async (signal) => {
      const { records, ledger, members } = this.#deps.needMember()
      const found = requireConclusive(await records.get(keyPrefix + id, { r: 'quorum', signal }))
      const entry = decodeKeyRecord(found)
      if (!entry || !mayBeKept(entry.key)) return false

      const grant = this.#grantOf(entry)
      if (isRefusal(grant)) return false

      const { key, maker } = await withPlainIds(this.#deps.needFolders, entry, { signal })
      const levelDiffers = (folder: string): boolean =>
        levelIn(ledger.state, folder, maker) !== levelIn(ledger.state, folder, members.self)
      const wouldChangeRights = !onlyReads(key) && key.folders?.filter(isPrivateId).some(levelDiffers)
      if (wouldChangeRights) return false

      // List `from` among the earlier makers, so that its departure does not end the key.
      const earlier = key.handedOverBy?.filter((peer) => peer !== from) ?? []
      const terms = { ...key, isKept: true, handedOverBy: [...earlier, from].slice(-limits.membersMax) }
      // With the context, a concurrent removal of the key stays in force.
      await this.#add(terms, signal, grant.secret, { context: found.context, w: 'quorum' })
      this.#cache().delete(id)
      return true
    })

  /** The keys that have stopped working without being removed. Reads no records unless a machine has lost a right. */
  async ended(options: Abortable): Promise<EndedKey[]> {
    if (!this.#hasAnyMachineLostRights()) return []

    const ended: EndedKey[] = []
    for (const entry of acceptPartial(await this.#readAll(options))) {
      const { id, key } = entry
      const why = this.#endingOf(entry)
      if (why) ended.push({ id, name: key.name, why, mayBeKept: mayBeKept(key) })
    }
    return ended
  }

  #hasAnyMachineLostRights(): boolean {
    const { ledger, members } = this.#deps.needMember()
    if (members.formerPeers().length > 0) return true
    if (members.members().some(({ state }) => state === 'left')) return true

    const { machines, folders } = ledger.state
    const isAnyDemoted = machines
      ?.values()
      .some(({ memberUntilMs, standing }) => memberUntilMs > 0 && !['admin', 'member'].includes(standing))
    if (isAnyDemoted) return true

    return folders.values().some(({ readers }) => readers.values().some(({ level }) => level === 'none'))
  }

  #endingOf(entry: Known): keyof typeof endings | undefined {
    const grant = this.#grantOf(entry)
    return isRefusal(grant) && grant in endings ? (grant as keyof typeof endings) : undefined
  }

  /**
   * The grant of a key. Undefined if the key is unknown, does not work here, or belongs to a device. Throws if its
   * record cannot be read, and LEFT_CLUSTER, so that the client tries another member.
   */
  async byId(id: string): Promise<Grant | undefined> {
    if (!isKeyId(id)) return undefined

    const entry = await this.#cachedLookup(id)
    if (await this.#mayBeOfFormerCluster(id, entry))
      throw new NodeError('LEFT_CLUSTER', 'this machine has left its cluster; use another member', { retryable: true })

    if (!entry || entry.key.isDevice) return undefined

    const grant = this.#grantOf(entry)
    return isRefusal(grant) ? undefined : grant
  }

  /**
   * Whether the key may belong to a cluster that this machine has left. That cluster goes on creating keys, so any key
   * of which this machine has no record may be one of them.
   */
  async #mayBeOfFormerCluster(id: string, entry: Known | undefined): Promise<boolean> {
    const { members } = this.#deps.needMember()
    if (members.member(members.self)?.state === 'left') return true
    if (entry || !hasLeft(this.#deps.store)) return false

    return (await this.#read(id)).siblings.length === 0
  }

  /**
   * Like `byId`, for a password or bearer token. Only S3 distinguishes appending from replacing, so an append-only key
   * is read-only here.
   */
  async bySecret(secret: string): Promise<Grant | undefined> {
    const grant = await this.byId(idOf(secret))

    const given = sha256(Buffer.from(secret))
    const expected = sha256(Buffer.from(grant?.secret ?? ''))
    if (!timingSafeEqual(given, expected)) return undefined

    return grant?.isAppendOnly ? { ...grant, isReadOnly: true } : grant
  }

  /** Checks a key periodically until the result is disposed of, and calls `end` if the key has stopped working. */
  onRevoked(id: string, end: () => void): Disposable {
    const { clock } = this.#deps
    let isOver = false
    let cancelCheck: () => void
    let stopListening: (() => void) | undefined

    const scheduleCheck = (): void => {
      cancelCheck = clock.timer(keyLimits.recheckMs, () => void check())
    }
    const check = async (): Promise<void> => {
      const stillWorks = await this.#stillWorks(id)
      if (isOver) return

      if (stillWorks) scheduleCheck()
      else end()
    }
    const stop = (): void => {
      isOver = true
      cancelCheck()
      stopListening?.()
    }

    scheduleCheck()
    stopListening = this.#onLeft(() => {
      stop()
      end()
    })
    return { [Symbol.dispose]: stop }
  }

  /** A key whose record cannot be read counts as working, unless this machine has left the cluster. */
  async #stillWorks(id: string): Promise<boolean> {
    try {
      return (await this.byId(id)) !== undefined
    } catch (error) {
      return codeOf(error) !== 'LEFT_CLUSTER'
    }
  }

  /**
   * Calls `listener` when this machine leaves its cluster. Requests must end then, or a running watch would report all
   * names of the cluster as removed.
   */
  #onLeft(listener: () => void): (() => void) | undefined {
    try {
      const { members } = this.#deps.needMember()

      return members.onChange(() => {
        if (members.member(members.self)?.state === 'left') listener()
      })
    } catch {
      // This machine is in no cluster that it could leave.
      return undefined
    }
  }

  /** Throws QUORUM_UNAVAILABLE. A key's removal is final, so a single member's word for it is enough. */
  async #read(id: string): Promise<Found> {
    const read = await this.#deps.needMember().records.get(keyPrefix + id)
    const found = acceptPartial(read)
    if (found.siblings.length > 0 || !(read instanceof Inconclusive)) return found

    // The client is not authenticated yet, so it must not learn the names of the machines.
    const why = 'too few machines answered to check this access key; try again'
    throw new RecordsError('QUORUM_UNAVAILABLE', why, { retryable: true })
  }

  #cachedLookup(id: string): Promise<Known | undefined> {
    const cache = this.#cache()
    const nowMs = this.#deps.clock.monotonicMs()
    const cached = cache.get(id)
    if (cached && nowMs < cached.untilMs) return cached.known

    const lookup = this.#lookUp(id, cached)
    cache.set(id, { known: lookup, untilMs: nowMs + keyLimits.cachedMs })

    // Do not cache a miss: a key that another machine has just created must work at once.
    const forget = (): void => {
      cache.delete(id)
    }
    lookup.then((found) => {
      if (!found) forget()
    }, forget)

    return lookup
  }

  /** If the record cannot be read, this uses the `expired` entry, as an offline owner of the record uses its copy. */
  async #lookUp(id: string, expired: CachedKey | undefined): Promise<Known | undefined> {
    try {
      const entry = decodeKeyRecord(await this.#read(id))
      if (!entry) return undefined

      return await withPlainIds(this.#deps.needFolders, entry)
    } catch (error) {
      if (!expired) throw error
      return await expired.known
    }
  }

  #cache(): Lru<string, CachedKey> {
    const { records } = this.#deps.needMember()
    const existing = this.#caches.get(records)
    if (existing) return existing

    const cache = new Lru<string, CachedKey>(keyLimits.keysMax)
    this.#caches.set(records, cache)

    records.watch(keyPrefix, (found) => {
      const id = found.key.slice(keyPrefix.length)
      const cached = cache.get(id)

      // If the key still exists, expire its entry instead of deleting it, so that it remains as a fallback while this
      // member is offline. Otherwise a late notification of the key's creation would remove that fallback.
      if (cached && decodeKeyRecord(found)) cache.set(id, { ...cached, untilMs: -Infinity })
      else cache.delete(id)
      this.onChange(id)
    })

    return cache
  }

  async #readAll({ signal }: Abortable): Promise<Concluded<Known[]>> {
    const pages = await Array.fromAsync(pagesBelow(this.#deps.needMember().records, keyPrefix, { signal }))
    const found = joinReads(pages.map((page) => mapRead(page, ({ entries }) => entries)))
    return mapRead(found, (entries) => entries.flatMap((entry) => decodeKeyRecord(entry) ?? []))
  }

  /** Finds a key by name or ID. One that is found can be removed however many members are away. */
  async #findByName(name: string, options: Abortable): Promise<Known> {
    const read = await this.#readAll(options)
    const isFound = acceptPartial(read).some(({ id, key }) => id === name || key.name === name)
    const all = isFound ? acceptPartial(read) : requireConclusive(read)

    return named(all, name)
  }

  /** The key's grant, or why the key does not work here. */
  #grantOf(entry: Known): Grant | Refusal {
    const { key, maker } = entry
    const { ledger, keys, envelopes, members } = this.#deps.needMember()
    if (members.isForgotten(maker) || members.member(maker)?.state === 'left') return 'makerGone'
    if (ledger.roleOf(members.self) === 'storage') return 'storage'

    // A forgotten machine that once held the key still knows its secret. `grantOf` may miss that: in a cluster without
    // roles, the ledger may still list the machine as a reader.
    const isExposed = key.folders?.some(isPrivateId) && key.handedOverBy?.some((peer) => members.isForgotten(peer))
    if (isExposed) return 'exposed'

    // A machine has departed if it is leaving or has left by itself, as opposed to being forgotten.
    const hasDeparted = (peer: PeerId): boolean =>
      !members.isForgotten(peer) && members.member(peer)?.state !== 'joined'
    return grantOf({ state: ledger.state, keys, envelopes, self: members.self, hasDeparted }, entry)
  }

  #infoOf(entry: Known): KeyInfo {
    const { id, key, maker, atMs } = entry
    const grant = this.#grantOf(entry)
    const folders = this.#folderNames(key)
    const made = timeOf(atMs)
    const countsAsAdmin = !isRefusal(grant) && grant.isAdmin && !key.isDevice

    const info = {
      name: key.name,
      id,
      folders,
      readOnly: onlyReads(key),
      ...(key.isAppendOnly && { appendOnly: true }),
      ...(key.isAdmin && { admin: true }),
      ...(key.isApi && { api: true }),
      ...(countsAsAdmin && { countsAsAdmin: true }),
      maker,
      made,
      ...(key.isDevice && { device: true }),
    }

    return isRefusal(grant) ? { ...info, problem: refusals[grant] } : info
  }

  async #checkedInfoOf(entry: Known, options: Abortable): Promise<KeyInfo> {
    const info = this.#infoOf(entry)
    const problem = info.problem ?? (await replacementIn(this.#deps.needFolders, entry, options))

    return problem === undefined ? info : { ...info, problem }
  }

  #folderNames({ folders }: KeyTerms): string[] | null {
    const { keys } = this.#deps.needMember()
    return folders?.map((folder) => keys.nameOf(folder) ?? folder) ?? null
  }

  async #names(options: Abortable): Promise<string[]> {
    return acceptPartial(await this.#readAll(options)).map(({ key }) => key.name)
  }

  async #termsOf(
    name: string,
    { folders, readOnly, signal }: { folders: readonly string[] | undefined; readOnly: boolean; signal: AbortSignal },
  ): Promise<KeyTerms> {
    // On a machine that is not a member, fail with that error before checking the arguments.
    this.#deps.needMember()

    if (typeof name !== 'string' || !isMachineName(name) || isKeyId(name))
      throw invalid(
        `the name of a key must consist of letters, digits and punctuation, and have at most ${limits.machineNameBytesMax} bytes`,
      )
    if (typeof readOnly !== 'boolean') throw invalid('readOnly must be true or false')

    if (folders === undefined) return { name, ...unlimited, isReadOnly: readOnly }

    const limited = await foldersNamed(this.#deps.needFolders(), folders, { signal })
    return { name, ...limited, isReadOnly: readOnly }
  }

  async #add(
    terms: KeyTerms & Partial<StoredKey>,
    signal: AbortSignal,
    secret = newSecret(this.#deps.random),
    options: PutOptions = {},
  ): Promise<KeyInfo & { secret: string }> {
    const { records, keys, envelopes, members } = this.#deps.needMember()

    // Encrypt the secret in layers: for this machine if it is an admin key, and then with each private folder's key.
    let sealed: Uint8Array = Buffer.from(secret)
    if (terms.isAdmin) sealed = envelopes.seal(members.self, sealed, adminKeyContext)
    const privateIds = terms.folders?.filter(isPrivateId) ?? []
    for (const folder of privateIds) {
      const folderKey = await keys.current(folder)
      sealed = folderKey.seal(sealed)
    }

    const id = idOf(secret)
    const key = {
      isDevice: undefined,
      isAppendOnly: undefined,
      isAdmin: undefined,
      isKept: undefined,
      handedOverBy: undefined,
      isApi: undefined,
      ...terms,
      secret: sealed,
    }
    await records.put(keyPrefix + id, storedKeys.encode(key), { ...options, signal })

    const info = this.#infoOf({ id, key, maker: members.self, atMs: this.#deps.clock.nowMs() })
    return { ...info, secret }
  }
}

function isRefusal(result: object | Refusal): result is Refusal {
  return typeof result === 'string'
}

/** Whether another machine can take the key over. Admin and device keys work only on the machine that made them. */
function mayBeKept(key: StoredKey): boolean {
  return !key.isAdmin && !key.isDevice
}

/** Decodes a key's record. Undefined if it is malformed or removed; a removal wins over a concurrent write. */
function decodeKeyRecord({ key, siblings }: Found): Known | undefined {
  const [first] = siblings
  if (!first?.value || siblings.some(({ value }) => !value)) return undefined

  try {
    return {
      id: key.slice(keyPrefix.length),
      key: storedKeys.decode(first.value),
      maker: first.author,
      atMs: first.atMs,
    }
  } catch {
    return undefined
  }
}
