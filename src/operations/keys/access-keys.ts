// The access keys of the cluster: creating, listing and removing them, and finding the key of a request.
import { timingSafeEqual } from 'node:crypto'
import type { KeyInfo } from '../../api/keys.ts'
import type { PeerKeys } from '../../api/operations.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import type { Random } from '../../base/random.ts'
import { Turns } from '../../base/turns.ts'
import { sha256 } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { requireAdmin } from '../../core/rights.ts'
import type { AllFolders } from '../../folders/all-folders.ts'
import { FoldersError } from '../../folders/errors.ts'
import { isMachineName } from '../../home/config.ts'
import { NodeError } from '../../home/errors.ts'
import type { Components } from '../../node/assemble.ts'
import type { Found } from '../../records/types.ts'
import { isPrivateId } from '../../rights/statement.ts'
import type { Operations } from '../operations.ts'
import { type Grant, grantOf, idOf, isKeyId, keyLimits, keyPrefix, type StoredKey, storedKeys } from './record.ts'

export interface AccessKeysDeps {
  operations: Operations
  needMember: () => Components
  needFolders: () => AllFolders
  clock: Clock
  random: Random
}

interface Known {
  id: string
  key: StoredKey
  maker: PeerId
  atMs: number
}

export class AccessKeys implements PeerKeys {
  readonly #deps: AccessKeysDeps
  readonly #turns = new Turns()
  /** Belongs to the records of one cluster, which also end its watch. */
  readonly #caches = new WeakMap<
    Components['records'],
    Lru<string, { known: Promise<Known | undefined>; untilMs: number }>
  >()

  constructor(deps: AccessKeysDeps) {
    this.#deps = deps
  }

  create: PeerKeys['create'] = (name, { folders: typed, readOnly = false, ...options } = {}) =>
    this.#deps.operations.run(options, (signal) =>
      this.#turns.run(async () => {
        const { records, keys, members } = this.#deps.needMember()
        if (typeof name !== 'string' || !isMachineName(name) || isKeyId(name))
          throw invalid(
            `the name of a key has letters, digits and punctuation, at most ${limits.machineNameBytesMax} bytes`,
          )
        if (typeof readOnly !== 'boolean') throw invalid('readOnly must be true or false')
        const folders = typed === undefined ? undefined : await this.#foldersNamed(typed, signal)
        const all = await this.#all({ signal })
        if (all.some(({ key }) => key.name === name))
          throw new NodeError('KEY_EXISTS', `there is a key '${name}' already; 'potluck key rm' removes it`)
        if (all.length >= keyLimits.keysMax) throw invalid(`a cluster can have at most ${keyLimits.keysMax} keys`)
        const secret = newSecret(this.#deps.random)
        let sealed: Uint8Array = Buffer.from(secret)
        for (const folder of folders?.filter(isPrivateId) ?? []) sealed = (await keys.current(folder)).seal(sealed)
        const [id, key] = [idOf(secret), { name, secret: sealed, folders, isReadOnly: readOnly }]
        await records.put(keyPrefix + id, storedKeys.encode(key), { signal })
        return { ...this.#infoOf({ id, key, maker: members.self, atMs: this.#deps.clock.nowMs() }), secret }
      }),
    )

  list: PeerKeys['list'] = (options = {}) => {
    const infos = async (signal: AbortSignal): Promise<KeyInfo[]> =>
      (await this.#all({ signal })).map((known) => this.#infoOf(known)).sort((a, b) => a.name.localeCompare(b.name))
    return this.#deps.operations.stream(options, async function* (signal) {
      yield* await infos(signal)
    })
  }

  remove: PeerKeys['remove'] = (name, options = {}) =>
    this.#deps.operations.run(options, async (signal) => {
      const { records, ledger, members } = this.#deps.needMember()
      const found = (await this.#all({ signal })).filter(({ id, key }) => id === name || key.name === name)
      const [known] = found
      if (!known) throw new NodeError('KEY_UNKNOWN', `there is no key '${name}'; 'potluck key ls' shows all`)
      if (found.length > 1)
        throw invalid(`several keys are called '${name}'; give one of the IDs ${found.map(({ id }) => id).join(', ')}`)
      if (known.maker !== members.self) requireAdmin(ledger, members.self, "remove another machine's key")
      await records.remove(keyPrefix + known.id, { signal })
      this.#cache().delete(known.id)
      return { name: known.key.name, id: known.id }
    })

  /** Undefined for an unknown key, and for one that does not work here. Throws if its record cannot be read. */
  async byId(id: string): Promise<Grant | undefined> {
    const known = isKeyId(id) ? await this.#known(id) : undefined
    const grant = known && this.#grantOf(known)
    return typeof grant === 'string' ? undefined : grant
  }

  /** The same for a password or a bearer token. */
  async bySecret(secret: string): Promise<Grant | undefined> {
    const grant = await this.byId(idOf(secret))
    const [given, expected] = [secret, grant?.secret ?? ''].map((text) => sha256(Buffer.from(text)))
    return timingSafeEqual(given!, expected!) ? grant : undefined
  }

  #known(id: string): Promise<Known | undefined> {
    const { records } = this.#deps.needMember()
    const [cache, nowMs] = [this.#cache(), this.#deps.clock.monotonicMs()]
    const cached = cache.get(id)
    if (cached && nowMs < cached.untilMs) return cached.known
    // A member that is cut off goes on with what it knew, as one that owns the record does.
    const known = records.get(keyPrefix + id).then(knownIn, (error: unknown) => cached?.known ?? Promise.reject(error))
    cache.set(id, { known, untilMs: nowMs + keyLimits.cachedMs })
    // A key that another machine has just made must work at once.
    const forget = (): void => void cache.delete(id)
    known.then((found) => found ?? forget(), forget)
    return known
  }

  #cache(): Lru<string, { known: Promise<Known | undefined>; untilMs: number }> {
    const { records } = this.#deps.needMember()
    const known = this.#caches.get(records)
    if (known) return known
    const cache = new Lru<string, { known: Promise<Known | undefined>; untilMs: number }>(keyLimits.keysMax)
    this.#caches.set(records, cache)
    records.watch(keyPrefix, (found) => {
      const id = found.key.slice(keyPrefix.length)
      const cached = cache.get(id)
      // The news of a key's creation can follow its first use, and must not take away what a cut-off member goes on with.
      if (cached && knownIn(found)) cache.set(id, { ...cached, untilMs: -Infinity })
      else cache.delete(id)
    })
    return cache
  }

  async #all({ signal }: Abortable): Promise<Known[]> {
    const { records } = this.#deps.needMember()
    const all: Known[] = []
    let after: string | undefined
    do {
      const page = await records.list(keyPrefix, { signal, ...(after !== undefined && { after }) })
      all.push(...page.entries.flatMap((found) => knownIn(found) ?? []))
      after = page.next
    } while (after !== undefined)
    return all
  }

  #grantOf({ id, key, maker }: Known): Grant | string {
    const { ledger, keys, members } = this.#deps.needMember()
    if (members.isForgotten(maker) || members.member(maker)?.state === 'left')
      return 'the machine that made it is no longer a member'
    if (ledger.roleOf(members.self) === 'storage') return 'this is a storage machine'
    return grantOf({ state: ledger.state, keys, self: members.self }, id, key, maker)
  }

  #infoOf(known: Known): KeyInfo {
    const { id, key, maker, atMs } = known
    const { keys } = this.#deps.needMember()
    const grant = this.#grantOf(known)
    const folders = key.folders?.map((folder) => keys.nameOf(folder) ?? folder) ?? null
    const made = new Date(Math.min(atMs, lastDateMs)).toISOString()
    const info = { name: key.name, id, folders, readOnly: key.isReadOnly, maker, made }
    return typeof grant === 'string' ? { ...info, problem: grant } : info
  }

  async #foldersNamed(typed: readonly string[], signal: AbortSignal): Promise<string[]> {
    const folders = this.#deps.needFolders()
    if (!Array.isArray(typed) || typed.length === 0 || typed.length > keyLimits.foldersMax)
      throw invalid(`a key can be limited to between 1 and ${keyLimits.foldersMax} folders`)
    const found = new Set<string>()
    for (const name of typed.map((one) => String(one).normalize('NFC'))) {
      const id = (await folders.privateOf(name, { signal }))?.id
      if (!id && (isPrivateId(name) || !(await folders.isPlain(name, { signal }))))
        throw new FoldersError('FOLDER_UNKNOWN', `there is no folder '${name}'; 'potluck folder create' makes one`)
      found.add(id ?? name)
    }
    return [...found]
  }
}

const lastDateMs = 8.64e15
const invalid = (why: string): NodeError => new NodeError('REQUEST_INVALID', why)

/** Letters and digits only, so that it needs no quoting in a shell, a URL or a configuration file. */
function newSecret(random: Random): string {
  return Buffer.from(random.bytes(keyLimits.secretBytes))
    .toString('base64url')
    .replaceAll('-', 'x')
    .replaceAll('_', 'y')
}

/** A removal wins over a concurrent write. */
function knownIn({ key, siblings }: Found): Known | undefined {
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
