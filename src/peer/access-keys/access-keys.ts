// The access keys of the cluster: creating, listing and removing them, and finding the key of a request.
// Each key is a replicated record, and its *maker* is the machine that wrote that record. A key's *grant* is what it
// allows on this machine. A key *ends* when it stops working everywhere, for example because its maker has left.
// Reads of records return `Concluded<T>`, which may be inconclusive if too few members answered.

import { timingSafeEqual } from 'node:crypto'
import type { UiOptions } from '../../api/devices.ts'
import type { EndingKey } from '../../api/keys.ts'
import type { PeerKeys } from '../../api/operations.ts'
import type { Abortable } from '../../base/abort.ts'
import { Turns } from '../../base/turns.ts'
import { CoreError, sha256 } from '../../core/block.ts'
import { acceptPartial, type Concluded, itemsOf, mapRead } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import { requireRight } from '../../core/rights.ts'
import { levelIn } from '../../network/rights/state.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { NodeError } from '../home/errors.ts'
import { hasLeft } from '../node/departure.ts'
import { findIpnsKey, listKeys } from '../node/ipns/key-listing.ts'
import type { AccessKeysDeps } from './deps.ts'
import { presentFolders } from './folders.ts'
import { KeyCache } from './key-cache.ts'
import {
  checkedInfoOf,
  endingOf,
  folderNamesOf,
  grantHere,
  hasAnyMachineLostRights,
  isRefusal,
  mayBeKept,
} from './key-status.ts'
import { apiFieldsOf, freeName, kindOf, newSecret, requireRoom, requireValidPublishing } from './naming.ts'
import {
  type DeployTerms,
  type EndedKey,
  type Grant,
  idOf,
  isKeyId,
  type KeyTerms,
  type Known,
  keyPrefix,
} from './record.ts'
import { watchRevocation } from './revocation.ts'
import { findKey, hasRemoval, keyNames, readAllKeys, readKeyRecord, termsOf, writeKey } from './stored-keys.ts'
import { inheritKey, keepKey } from './takeover.ts'

export class AccessKeys implements PeerKeys {
  readonly #deps: AccessKeysDeps
  readonly #turns = new Turns()
  readonly #cache: KeyCache

  /** Called when the record of a key has changed. */
  onChange: (id: string) => void = () => {}

  constructor(deps: AccessKeysDeps) {
    this.#deps = deps
    this.#cache = new KeyCache(deps, (id) => this.onChange(id))
  }

  create: PeerKeys['create'] = (
    name,
    {
      folders,
      readOnly = false,
      appendOnly = false,
      admin = false,
      api = false,
      publish = false,
      ipns,
      ...options
    } = {},
  ) =>
    this.#deps.operations.run(options, (signal) =>
      this.#turns.run(async () => {
        const apiFields = apiFieldsOf(api, { isLimited: folders !== undefined && !publish, appendOnly, admin })
        requireValidPublishing({ publish, ipns }, { readOnly, appendOnly, admin })
        const terms = await termsOf(this.#deps, name, { folders, readOnly, signal })
        const kind = kindOf({ readOnly, appendOnly, admin })

        const { ledger, members } = this.#deps.needRecords()
        if (admin) requireRight(ledger, members.self, 'createAdminKey')
        if (publish) requireRight(ledger, members.self, 'createPublishingKey')
        requireRoom(await keyNames(this.#deps, { signal }), name)

        const secret = newSecret(this.#deps.random)
        const deployFields = publish && { isPublishing: true, deploy: await this.#deployTermsOf(secret, ipns, signal) }
        return await writeKey(this.#deps, { ...terms, ...kind, ...apiFields, ...deployFields }, signal, secret)
      }),
    )

  /** The key is bound to the IPNS name and not to its label, which another IPNS key may get later. */
  async #deployTermsOf(secret: string, ipns: string | undefined, signal: AbortSignal): Promise<DeployTerms> {
    const digest = sha256(Buffer.from(secret))
    if (ipns === undefined) return { digest, ipnsName: undefined }

    const { name } = findIpnsKey(await listKeys(this.#deps.needRecords(), { signal }), ipns)
    return { digest, ipnsName: name }
  }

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
      const { ledger, members } = this.#deps.needRecords()
      if (ledger.roleOf(members.self) === 'storage')
        throw new CoreError('ROLE_REFUSED', 'this is a storage machine, and has no folders; pair with another machine')

      const names = await keyNames(this.#deps, { signal })
      const name = given ?? freeName('phone', [...names, ...taken])
      const requestedTerms = await termsOf(this.#deps, name, { folders, readOnly, signal })
      requireRoom(names, name)

      let terms = requestedTerms
      if (!requestedTerms.folders)
        terms = { ...requestedTerms, ...(await presentFolders(this.#deps.needFolders(), { signal })) }

      return { terms, folderNames: folderNamesOf(this.#deps, terms) }
    })
  }

  /**
   * Creates a device's key, without returning its secret. Appends a number to the name if another key has taken it
   * since `termsForDevice`.
   */
  createForDevice(terms: KeyTerms): Promise<{ id: string; name: string }> {
    return this.#deps.operations.run({}, (signal) =>
      this.#turns.run(async () => {
        const names = await keyNames(this.#deps, { signal })
        const name = freeName(terms.name, names)
        requireRoom(names, name)

        const { id } = await writeKey(this.#deps, { ...terms, name, isDevice: true }, signal)
        return { id, name }
      }),
    )
  }

  /**
   * A device key's grant, or why it has none. `refused`: the key exists but does not work here. Throws if the key's
   * record cannot be read.
   */
  async stateOfDevice(id: string): Promise<Grant | 'refused' | 'removed' | 'unknown'> {
    const entry = await this.#cache.get(id)
    if (entry) {
      const grant = grantHere(this.#deps, entry)
      return isRefusal(grant) ? 'refused' : grant
    }

    const { siblings } = await readKeyRecord(this.#deps, id)
    return hasRemoval(siblings) ? 'removed' : 'unknown'
  }

  list: PeerKeys['list'] = (options = {}) => {
    const byName = (a: Known, b: Known): number => a.key.name.localeCompare(b.key.name)
    const sorted = async (signal: AbortSignal): Promise<Concluded<Known[]>> =>
      mapRead(await readAllKeys(this.#deps, { signal }), (all) => all.toSorted(byName))
    const deps = this.#deps

    return this.#deps.operations.stream(options, async function* (signal) {
      for (const entry of itemsOf(await sorted(signal), options)) yield await checkedInfoOf(deps, entry, { signal })
    })
  }

  remove: PeerKeys['remove'] = (name, options = {}) =>
    this.#deps.operations.run(options, async (signal) => {
      const { records, ledger, members } = this.#deps.needRecords()
      const entry = await findKey(this.#deps, name, { signal })
      if (entry.maker !== members.self) requireRight(ledger, members.self, 'removeOthersKey')

      // The cache watches the records, so the key ends here as soon as its removal is stored.
      const silent = await records.withdraw(keyPrefix + entry.id, entry.version, { signal })
      this.#cache.delete(entry.id)
      this.onChange(entry.id)

      const worksElsewhere = mayBeKept(entry.key)
      const unconfirmed = silent.filter((peer) => worksElsewhere || peer === entry.maker)
      return { name: entry.key.name, id: entry.id, unconfirmed }
    })

  /** Takes over a key that has ended: this machine becomes its maker, and the secret stays the same. */
  keep: PeerKeys['keep'] = (name, options = {}) =>
    this.#deps.operations.run(options, (signal) => keepKey(this.#deps, this.#cache, name, signal))

  /** The working keys that would end if this machine left, or another were forgotten. */
  async endingWith(peer: PeerId, options: Abortable): Promise<Concluded<EndingKey[]>> {
    const { ledger, members } = this.#deps.needRecords()
    if (ledger.roleOf(members.self) === 'storage') return []

    // In a cluster that does not use roles, a machine that leaves keeps its access to private folders.
    const losesGrants = ledger.hasRoles || peer !== members.self
    const peerReads = (folder: string): boolean => isPrivateId(folder) && levelIn(ledger.state, folder, peer) !== 'none'
    const wouldEnd = ({ key, maker }: Known): boolean =>
      maker === peer || (losesGrants && key.folders?.some(peerReads) === true)

    return mapRead(await readAllKeys(this.#deps, options), (all) =>
      all
        .filter((entry) => wouldEnd(entry) && !endingOf(this.#deps, entry))
        .map(({ id, key }) => ({ name: key.name, id, mayBeKept: mayBeKept(key) }))
        .sort((a, b) => a.name.localeCompare(b.name)),
    )
  }

  /**
   * Becomes the maker of a working key in place of `from`, an admin that is leaving. False if the key's rights would
   * change.
   */
  readonly inherit = (id: string, from: PeerId, options: Abortable): Promise<boolean> =>
    this.#deps.operations.run(options, (signal) => inheritKey(this.#deps, this.#cache, { id, from }, signal))

  /** The keys that have stopped working without being removed. Reads no records unless a machine has lost a right. */
  async ended(options: Abortable): Promise<EndedKey[]> {
    if (!hasAnyMachineLostRights(this.#deps)) return []

    const ended: EndedKey[] = []
    for (const entry of acceptPartial(await readAllKeys(this.#deps, options))) {
      const { id, key } = entry
      const why = endingOf(this.#deps, entry)
      if (why) ended.push({ id, name: key.name, why, mayBeKept: mayBeKept(key) })
    }
    return ended
  }

  /**
   * The grant of a key. Undefined if the key is unknown, does not work here, or belongs to a device. Throws if its
   * record cannot be read, and LEFT_CLUSTER, so that the client tries another member.
   */
  async grantOf(id: string): Promise<Grant | undefined> {
    if (!isKeyId(id)) return undefined

    const entry = await this.#cache.get(id)
    if (await this.#mayBeOfFormerCluster(id, entry))
      throw new NodeError('LEFT_CLUSTER', 'this machine has left its cluster; use another member', { retryable: true })

    if (!entry || entry.key.isDevice) return undefined

    const grant = grantHere(this.#deps, entry)
    return isRefusal(grant) ? undefined : grant
  }

  /** Like `grantOf`, for checking a signature, which needs the secret itself. */
  async byId(id: string): Promise<(Grant & { secret: string }) | undefined> {
    const grant = await this.grantOf(id)
    return grant?.secret === undefined ? undefined : { ...grant, secret: grant.secret }
  }

  /**
   * Whether the key may belong to a cluster that this machine has left. That cluster goes on creating keys, so any key
   * of which this machine has no record may be one of them.
   */
  async #mayBeOfFormerCluster(id: string, entry: Known | undefined): Promise<boolean> {
    const { members } = this.#deps.needRecords()
    if (members.member(members.self)?.state === 'left') return true
    if (entry || !hasLeft(this.#deps.store)) return false

    return (await readKeyRecord(this.#deps, id)).siblings.length === 0
  }

  /**
   * Like `grantOf`, for a password or bearer token. Only S3 distinguishes appending from replacing, so an append-only key
   * is read-only here.
   */
  async bySecret(secret: string): Promise<Grant | undefined> {
    const grant = await this.grantOf(idOf(secret))

    const given = sha256(Buffer.from(secret))
    const expected = grant?.deploy?.digest ?? sha256(Buffer.from(grant?.secret ?? ''))
    if (!timingSafeEqual(given, expected)) return undefined

    return grant?.isAppendOnly ? { ...grant, isReadOnly: true } : grant
  }

  /** Checks a key periodically until the result is disposed of, and calls `end` if the key has stopped working. */
  onRevoked(id: string, end: () => void): Disposable {
    return watchRevocation(this.#deps, () => this.grantOf(id), end)
  }
}
