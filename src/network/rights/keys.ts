// Tracks the keys of private folders that this machine has, and chooses the key for new writes. Keys are distributed in
// the ledger, sealed for each reader. A key is used for new writes only while every machine that has ever had it is
// still a reader, so a revocation needs no agreement on a new key: the next writer creates one.

import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { Turns } from '../../base/turns.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import { CoreError } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Envelopes } from '../../core/rights.ts'
import { FolderKey, folderKeyBytes, keyIdIn, sealingBytes } from '../../core/sealed.ts'
import { counted } from '../../core/units.ts'
import { getsKeys, kitsAdmitted } from './kits.ts'
import type { Ledger } from './ledger.ts'
import { ledgerLimits, ledgerTimes } from './limits.ts'
import { levelIn, readersIn, type State } from './state.ts'
import { folderIdOf, type Statement } from './statement.ts'

/** The keys that one recipient can decrypt, and the machines that have received each. */
export class KeyRing {
  readonly #self: PeerId
  readonly #envelopes: Pick<Envelopes, 'open'>
  readonly #keys = new Map<string, FolderKey>()
  /**
   * The machines that have received each key, by folder and key ID, in the order of the ledger. Overruled statements
   * count too, since their recipients still know the keys.
   */
  readonly #holders = new Map<string, Map<string, Set<PeerId>>>()
  readonly #names = new Map<string, Uint8Array>()
  readonly #read = new Set<string>()

  constructor(self: PeerId, envelopes: Pick<Envelopes, 'open'>) {
    this.#self = self
    this.#envelopes = envelopes
  }

  read(statements: readonly Statement[]): void {
    for (const statement of statements) {
      const { id, author, content } = statement
      if (this.#read.has(id)) continue
      this.#read.add(id)
      if (content.kind === 'share') this.#names.set(folderIdOf(statement), content.name)
      if (content.kind !== 'keys') continue
      const holders = this.#holders.get(content.folder) ?? new Map<string, Set<PeerId>>()
      this.#holders.set(content.folder, holders)
      const peers = [author, ...content.envelopes.map(({ to }) => to)]
      for (const keyId of content.ids) holders.set(keyId, new Set([...(holders.get(keyId) ?? []), ...peers]))
      const own = content.envelopes.find(({ to }) => to === this.#self)
      if (own) this.take(content.folder, own.sealed)
    }
  }

  /**
   * Imports the keys in an envelope. Anybody can seal an envelope, so it must begin with the folder's first key, which
   * proves that a reader made it.
   */
  take(folder: string, envelope: Uint8Array): void {
    const secrets = this.#envelopes.open(envelope, contextOf(folder)) ?? new Uint8Array(0)
    const keys = Array.from(
      { length: Math.floor(secrets.byteLength / folderKeyBytes) },
      (_, at) => new FolderKey(secrets.slice(at * folderKeyBytes, (at + 1) * folderKeyBytes)),
    )
    if (!keys[0] || keys[0].id !== this.firstIdOf(folder)) return
    for (const key of keys) this.#keys.set(`${folder} ${key.id}`, key).set(key.id, key)
  }

  /** Encrypts this key ring's keys of a folder for `to`, in the format of `take`. Undefined without the first key. */
  envelopeFor(to: PeerId, folder: string, envelopes: Pick<Envelopes, 'seal'>): Uint8Array | undefined {
    const first = this.#keys.get(`${folder} ${this.firstIdOf(folder)}`)
    if (!first) return undefined
    const keys = new Set([first, ...this.held(folder).map(({ key }) => key)])
    return envelopes.seal(to, Buffer.concat(Array.from(keys, ({ secret }) => secret)), contextOf(folder))
  }

  firstIdOf(folder: string): string | undefined {
    return keyIdIn(this.#names.get(folder) ?? new Uint8Array(0))
  }

  byId(keyId: string): FolderKey | undefined {
    return this.#keys.get(keyId)
  }

  /**
   * The key that `sealed` was encrypted with. It must belong to `folder`, so a writer cannot use another folder's key.
   */
  keyFor(folder: string, sealed: Uint8Array): FolderKey | undefined {
    return this.#keys.get(`${folder} ${keyIdIn(sealed)}`)
  }

  open(folder: string, sealed: Uint8Array): Uint8Array | undefined {
    return this.keyFor(folder, sealed)?.open(sealed)?.plain
  }

  nameOf(folder: string): string | undefined {
    const sealed = this.#names.get(folder)
    const name = sealed && this.open(folder, sealed)
    return name && Buffer.from(name).toString()
  }

  /** Whether the folder could have this name. Without the folder's key, only the lengths can be compared. */
  mayHaveName(folder: string, name: string): boolean {
    const known = this.nameOf(folder)
    return known ? known === name : this.#names.get(folder)?.byteLength === sealingBytes + Buffer.byteLength(name)
  }

  /**
   * The IDs of keys that only former readers have, such as a key made by the loser of a mutual revocation. Content
   * encrypted with them is not part of the folder. Empty if the folder has no readers. Also empty if this key ring
   * lacks a key that a current reader has, since it may then be unable to see which state the readers have accepted.
   */
  rejected(state: State, folder: string): Set<string> {
    const readers = readersIn(state, folder)
    const lacking = [...(this.#holders.get(folder) ?? [])].filter(([keyId]) => !this.#keys.has(`${folder} ${keyId}`))
    const isCurrent = readers.length > 0 && !lacking.some(([, holders]) => readers.some((peer) => holders.has(peer)))
    return new Set(isCurrent ? lacking.map(([keyId]) => keyId) : [])
  }

  /** This key ring's keys of a folder, oldest first, each with the machines that have received it (`holders`). */
  held(folder: string): { key: FolderKey; holders: ReadonlySet<PeerId> }[] {
    return [...(this.#holders.get(folder) ?? [])].flatMap(([keyId, holders]) => {
      const key = this.#keys.get(`${folder} ${keyId}`)
      return key ? [{ key, holders }] : []
    })
  }
}

const contextOf = (folder: string): Uint8Array => Buffer.from(`potluck folder keys 1\n${folder}`)

/**
 * The recipients of a folder's keys: its readers, their recovery keys, and the recovery kits that they made or
 * confirmed.
 */
export function recipientsIn(state: State, folder: string): PeerId[] {
  const readers = readersIn(state, folder)
  const recovery = [...(state.folders.get(folder)?.recovery ?? [])].filter(([, owner]) => readers.includes(owner))
  const kits = [...state.kits.values()].filter((kit) => getsKeys(state, kit, folder))
  return [...new Set([...readers, ...recovery.map(([key]) => key), ...kits.map(({ key }) => key)])]
}

/**
 * The machines and kits that became readers through a statement unknown to the key's creator. Any reader may have sent
 * them the key, even one that was unaware of their revocation, and the statement that records this may not have arrived
 * yet.
 */
function admittedSince(statements: readonly Statement[], folder: string, keyId: string): Set<PeerId> {
  const made = statements.find(
    ({ content }) => content.kind === 'keys' && content.folder === folder && content.ids.includes(keyId),
  )
  const earlier = new Set(made?.parents)
  for (const { id, parents } of statements.toReversed())
    if (earlier.has(id)) for (const parent of parents) earlier.add(parent)
  const granted = new Set<PeerId>()
  const since = new Set<PeerId>()
  for (const { id, content } of statements) {
    const isGrant = content.kind === 'access' && content.folder === folder && ['write', 'read'].includes(content.level)
    const isPromotion = content.kind === 'role' && ['admin', 'member'].includes(content.standing)
    if (isGrant) granted.add(content.peer)
    if ((isGrant || isPromotion) && !earlier.has(id)) since.add(content.peer)
  }
  const sharer = statements.filter((statement) => folderIdOf(statement) === folder).map(({ author }) => author)
  const readers = { ever: granted.union(new Set(sharer)), since: since.intersection(granted) }
  return readers.since.union(kitsAdmitted(statements, earlier, readers))
}

export interface FolderKeysDeps {
  ledger: Ledger
  self: PeerId
  envelopes: Envelopes
  clock: Clock
  random: Random
}

export class FolderKeys extends KeyRing implements Worker, Disposable {
  readonly name = 'keys of private folders'
  readonly #deps: FolderKeysDeps
  readonly #turns = new Turns()
  readonly #stop: () => void
  /** Caches `admittedSince` by folder and key ID until the ledger changes. */
  readonly #admitted = new Map<string, Set<PeerId>>()
  /** Monotonic time of the last change of the ledger. */
  #changedMs: number
  #wake = (): void => {}

  constructor(deps: FolderKeysDeps) {
    super(deps.self, deps.envelopes)
    this.#deps = deps
    this.#changedMs = deps.clock.monotonicMs()
    this.read(deps.ledger.all())
    this.#stop = deps.ledger.onChange(() => {
      this.read(deps.ledger.all())
      this.#admitted.clear()
      this.#changedMs = deps.clock.monotonicMs()
      this.#wake()
    })
  }

  [Symbol.dispose](): void {
    this.#stop()
  }

  onWork(wake: () => void): void {
    this.#wake = wake
  }

  status(): string {
    return `reads ${counted(this.#readable().length, 'private folder')}`
  }

  /**
   * Sends the keys that recipients still lack after concurrent changes. Each reader waits for a different time, so that
   * usually only one sends them.
   */
  async step(): Promise<StepResult> {
    const { ledger, self, clock } = this.#deps
    let delayMs: number = ledgerTimes.idleMs
    for (const folder of this.#readable()) {
      const turnMs = (1 + readersIn(ledger.state, folder).indexOf(self)) * ledgerTimes.handOutMs
      const waitMs = this.#changedMs + turnMs - clock.monotonicMs()
      if (waitMs > 0) delayMs = Math.min(delayMs, waitMs)
      else await this.handOut(folder)
    }
    return { next: 'later', delayMs }
  }

  /** Makes a private folder that only this machine reads, and returns its ID. Throws ROLE_REFUSED. */
  create(name: string): Promise<string> {
    const { ledger, random } = this.#deps
    return this.#turns.run(async () => {
      const key = new FolderKey(random.bytes(folderKeyBytes))
      const shared = await ledger.record(() => ({ kind: 'share', name: key.seal(Buffer.from(name)) }), quietly)
      const folder = folderIdOf(shared!)
      await this.#send(folder, [key], recipientsIn(ledger.state, folder))
      return folder
    })
  }

  /** The key for new writes. Throws ROLE_REFUSED if this machine is not a reader. */
  async current(folder: string): Promise<FolderKey> {
    const { ledger, random } = this.#deps
    const renew = async (): Promise<void> => {
      if (this.#usable(folder)) return
      await this.#send(folder, [new FolderKey(random.bytes(folderKeyBytes))], recipientsIn(ledger.state, folder))
    }
    // Check again after creating a key: a revocation that arrives while the key is being stored can make it unusable.
    for (;;) {
      const key = this.#usable(folder)
      if (key) return key
      await this.#turns.run(renew)
    }
  }

  /** Sends each recipient the folder's keys that this machine has and the recipient lacks. */
  handOut(folder: string): Promise<void> {
    return this.#turns.run(async () => {
      const lackedBy = (peer: PeerId): FolderKey[] =>
        this.held(folder).flatMap(({ key, holders }) => (holders.has(peer) ? [] : [key]))
      const recipients = recipientsIn(this.#deps.ledger.state, folder)
      for (const peers of Map.groupBy(recipients, (peer) =>
        lackedBy(peer)
          .map(({ id }) => id)
          .join(),
      ).values())
        await this.#send(folder, lackedBy(peers[0]!), peers)
    })
  }

  #usable(folder: string): FolderKey | undefined {
    const { ledger, self } = this.#deps
    if (levelIn(ledger.state, folder, self) === 'none')
      throw new CoreError('ROLE_REFUSED', 'this machine no longer has access to the private folder')
    const recipients = new Set(recipientsIn(ledger.state, folder))
    const isSafe = ({ key, holders }: { key: FolderKey; holders: ReadonlySet<PeerId> }): boolean =>
      holders.isSubsetOf(recipients) && this.#admittedSince(folder, key.id).isSubsetOf(recipients)
    return this.held(folder).findLast(isSafe)?.key
  }

  #admittedSince(folder: string, keyId: string): Set<PeerId> {
    const name = `${folder} ${keyId}`
    if (!this.#admitted.has(name)) this.#admitted.set(name, admittedSince(this.#deps.ledger.all(), folder, keyId))
    return this.#admitted.get(name)!
  }

  #readable(): string[] {
    const { ledger, self } = this.#deps
    return [...ledger.state.folders.keys()].filter((folder) => levelIn(ledger.state, folder, self) !== 'none')
  }

  async #send(folder: string, keys: readonly FolderKey[], peers: readonly PeerId[]): Promise<void> {
    const { ledger, envelopes } = this.#deps
    const { keysMax, envelopesMax } = ledgerLimits
    const firstKey = this.byId(this.firstIdOf(folder) ?? '') ?? keys[0]!
    for (let first = 0; first < keys.length; first += keysMax - 1)
      for (let at = 0; at < peers.length; at += envelopesMax) {
        const some = [...new Set([firstKey, ...keys.slice(first, first + keysMax - 1)])]
        const secrets = Buffer.concat(some.map(({ secret }) => secret))
        await ledger.record(() => {
          const recipients = recipientsIn(ledger.state, folder)
          const sealed = peers
            .slice(at, at + envelopesMax)
            .filter((to) => recipients.includes(to))
            .map((to) => ({ to, sealed: envelopes.seal(to, secrets, contextOf(folder)) }))
          return { kind: 'keys', folder, ids: some.map(({ id }) => id), envelopes: sealed }
        }, quietly)
      }
  }
}

/** Options that make `ledger.record` return without sending the statement. The ledger's worker sends it later. */
const quietly = { isPushed: false }
