// Tracks the keys of private folders that this machine has, and chooses the key for new writes. Keys are distributed in
// the ledger, sealed for each reader. A key is used for new writes only while every machine that has ever had it is
// still a reader, so a revocation needs no agreement on a new key: the next writer creates one.
//
// The "ledger" is the signed history of roles, readers and keys, and consists of "statements". An "envelope" holds keys
// that are encrypted ("sealed") for one recipient. A recovery "kit" is a printed key that receives folder keys too.

import type { Clock } from '../../base/clock.ts'
import { chunksOf } from '../../base/parallel.ts'
import type { Random } from '../../base/random.ts'
import { Turns } from '../../base/turns.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import { CoreError } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Envelopes } from '../../core/rights.ts'
import { FolderKey, folderKeyBytes, keyIdIn, sealingBytes } from '../../core/sealed.ts'
import { counted } from '../../core/units.ts'
import { getsKeys } from './kits.ts'
import { admittedSince } from './late-readers.ts'
import type { Ledger } from './ledger.ts'
import { ledgerLimits, ledgerTimes } from './limits.ts'
import { levelIn, readersIn, type State } from './state.ts'
import { type Content, folderIdOf, type Statement } from './statement.ts'

/** Options that make `ledger.record` return without sending the statement. The ledger's worker sends it later. */
const sendLater = { isPushed: false }

/** A key, and the machines that have received it. */
interface HeldKey {
  key: FolderKey
  holders: ReadonlySet<PeerId>
}

/** The keys that one recipient can decrypt, and the machines that have received each. */
export class KeyRing {
  readonly #self: PeerId
  readonly #envelopes: Pick<Envelopes, 'open'>
  /** The keys of all folders, by key ID. */
  readonly #keysById = new Map<string, FolderKey>()
  /** The same keys, by folder and key ID. */
  readonly #keysByFolder = new Map<string, Map<string, FolderKey>>()
  /**
   * The machines that have received each key, by folder and key ID, in the order of the ledger. Overruled statements
   * count too, since their recipients still know the keys.
   */
  readonly #holders = new Map<string, Map<string, Set<PeerId>>>()
  /** Each folder's name, encrypted with its first key. */
  readonly #sealedNames = new Map<string, Uint8Array>()
  readonly #readStatementIds = new Set<string>()

  constructor(self: PeerId, envelopes: Pick<Envelopes, 'open'>) {
    this.#self = self
    this.#envelopes = envelopes
  }

  read(statements: readonly Statement[]): void {
    for (const statement of statements) {
      const { id, author, content } = statement
      if (this.#readStatementIds.has(id)) continue
      this.#readStatementIds.add(id)

      if (content.kind === 'share') this.#sealedNames.set(folderIdOf(statement), content.name)
      if (content.kind !== 'keys') continue

      const recipients = content.envelopes.map(({ to }) => to)
      this.#noteHolders(content.folder, content.ids, [author, ...recipients])

      const ownEnvelope = content.envelopes.find(({ to }) => to === this.#self)
      if (ownEnvelope) this.take(content.folder, ownEnvelope.sealed)
    }
  }

  /**
   * Imports the keys in an envelope. Anybody can seal an envelope, so it must begin with the folder's first key, which
   * proves that a reader made it.
   */
  take(folder: string, envelope: Uint8Array): void {
    const secrets = this.#envelopes.open(envelope, contextOf(folder)) ?? new Uint8Array(0)
    const keys = splitKeys(secrets)
    if (!keys[0] || keys[0].id !== this.firstIdOf(folder)) return

    const folderKeys = this.#keysByFolder.get(folder) ?? new Map<string, FolderKey>()
    this.#keysByFolder.set(folder, folderKeys)

    for (const key of keys) {
      folderKeys.set(key.id, key)
      this.#keysById.set(key.id, key)
    }
  }

  /** Encrypts this key ring's keys of a folder for `to`, in the format of `take`. Undefined without the first key. */
  envelopeFor(to: PeerId, folder: string, envelopes: Pick<Envelopes, 'seal'>): Uint8Array | undefined {
    const first = this.#keyOf(folder, this.firstIdOf(folder))
    if (!first) return undefined

    const keys = new Set([first, ...this.held(folder).map(({ key }) => key)])
    return envelopes.seal(to, joinKeys([...keys]), contextOf(folder))
  }

  firstIdOf(folder: string): string | undefined {
    return keyIdIn(this.#sealedNames.get(folder) ?? new Uint8Array(0))
  }

  byId(keyId: string): FolderKey | undefined {
    return this.#keysById.get(keyId)
  }

  /**
   * The key that `sealed` was encrypted with. It must belong to `folder`, so a writer cannot use another folder's key.
   */
  keyFor(folder: string, sealed: Uint8Array): FolderKey | undefined {
    return this.#keyOf(folder, keyIdIn(sealed))
  }

  open(folder: string, sealed: Uint8Array): Uint8Array | undefined {
    return this.keyFor(folder, sealed)?.open(sealed)?.plain
  }

  nameOf(folder: string): string | undefined {
    const sealed = this.#sealedNames.get(folder)
    const name = sealed && this.open(folder, sealed)
    return name && Buffer.from(name).toString()
  }

  /** Whether the folder could have this name. Without the folder's key, only the lengths can be compared. */
  mayHaveName(folder: string, name: string): boolean {
    const knownName = this.nameOf(folder)
    if (knownName) return knownName === name

    return this.#sealedNames.get(folder)?.byteLength === sealingBytes + Buffer.byteLength(name)
  }

  /**
   * The IDs of keys that only former readers have. Content encrypted with them is not part of the folder. For example,
   * two machines revoke each other and each makes a new key: the key of the one that loses its access is rejected.
   */
  rejected(state: State, folder: string): Set<string> {
    const readers = readersIn(state, folder)
    if (readers.length === 0) return new Set()

    const allKeys = [...(this.#holders.get(folder) ?? [])]
    const lackedKeys = allKeys.filter(([keyId]) => !this.#keyOf(folder, keyId))

    // Reject nothing while a current reader has a key that is lacking here. Without that key, this machine may be
    // unable to see which state the readers have accepted.
    const isBehindReaders = lackedKeys.some(([, holders]) => readers.some((reader) => holders.has(reader)))
    if (isBehindReaders) return new Set()

    // No current reader has any of the lacking keys.
    return new Set(lackedKeys.map(([keyId]) => keyId))
  }

  /** This key ring's keys of a folder, oldest first. */
  held(folder: string): HeldKey[] {
    const held: HeldKey[] = []
    for (const [keyId, holders] of this.#holders.get(folder) ?? []) {
      const key = this.#keyOf(folder, keyId)
      if (key) held.push({ key, holders })
    }
    return held
  }

  #keyOf(folder: string, keyId: string | undefined): FolderKey | undefined {
    if (keyId === undefined) return undefined
    return this.#keysByFolder.get(folder)?.get(keyId)
  }

  #noteHolders(folder: string, keyIds: readonly string[], peers: readonly PeerId[]): void {
    const holders = this.#holders.get(folder) ?? new Map<string, Set<PeerId>>()
    this.#holders.set(folder, holders)

    for (const keyId of keyIds) {
      const earlierHolders = holders.get(keyId) ?? []
      holders.set(keyId, new Set([...earlierHolders, ...peers]))
    }
  }
}

const contextOf = (folder: string): Uint8Array => Buffer.from(`potluck folder keys 1\n${folder}`)

/** The content of an envelope: the keys' secrets, one after the other. */
function joinKeys(keys: readonly FolderKey[]): Uint8Array {
  return Buffer.concat(keys.map(({ secret }) => secret))
}

function splitKeys(secrets: Uint8Array): FolderKey[] {
  const keys: FolderKey[] = []
  for (let at = 0; at + folderKeyBytes <= secrets.byteLength; at += folderKeyBytes) {
    keys.push(new FolderKey(secrets.slice(at, at + folderKeyBytes)))
  }
  return keys
}

/**
 * The recipients of a folder's keys: its readers, their recovery keys, and the recovery kits that they made or
 * confirmed.
 */
export function recipientsIn(state: State, folder: string): PeerId[] {
  const readers = readersIn(state, folder)
  const recipients = new Set(readers)

  for (const [recoveryKey, owner] of state.folders.get(folder)?.recovery ?? []) {
    if (readers.includes(owner)) recipients.add(recoveryKey)
  }

  for (const kit of state.kits.values()) {
    if (getsKeys(state, kit, folder)) recipients.add(kit.key)
  }

  return [...recipients]
}

export interface FolderKeysDeps {
  ledger: Ledger
  self: PeerId
  envelopes: Envelopes
  clock: Clock
  random: Random
}

/** This machine's key ring. It follows the ledger, creates keys, and sends them to the recipients that lack them. */
export class FolderKeys extends KeyRing implements Worker, Disposable {
  readonly name = 'keys of private folders'
  readonly #deps: FolderKeysDeps
  readonly #turns = new Turns()
  readonly #stop: () => void
  /** Caches `admittedSince` by folder and key ID until the ledger changes. */
  readonly #admittedSinceCache = new Map<string, Set<PeerId>>()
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
      this.#admittedSinceCache.clear()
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
    return `reads ${counted(this.#readableFolders().length, 'private folder')}`
  }

  /**
   * Sends the keys that recipients still lack after concurrent changes. Each reader waits for a different time, so that
   * usually only one sends them.
   */
  async step(): Promise<StepResult> {
    const { ledger, self, clock } = this.#deps
    let delayMs: number = ledgerTimes.idleMs

    for (const folder of this.#readableFolders()) {
      const turnNumber = 1 + readersIn(ledger.state, folder).indexOf(self)
      const dueMs = this.#changedMs + turnNumber * ledgerTimes.handOutMs
      const waitMs = dueMs - clock.monotonicMs()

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
      const shareStatement = await ledger.record(
        () => ({ kind: 'share', name: key.seal(Buffer.from(name)) }),
        sendLater,
      )
      const folder = folderIdOf(shareStatement!)

      await this.#send(folder, [key], recipientsIn(ledger.state, folder))
      return folder
    })
  }

  /** The key for new writes. Throws ROLE_REFUSED if this machine is not a reader. */
  async current(folder: string): Promise<FolderKey> {
    const { ledger, random } = this.#deps

    const renew = async (): Promise<void> => {
      if (this.#usableKey(folder)) return

      const key = new FolderKey(random.bytes(folderKeyBytes))
      await this.#send(folder, [key], recipientsIn(ledger.state, folder))
    }

    // Check again after creating a key: a revocation that arrives while the key is being stored can make it unusable.
    for (;;) {
      const key = this.#usableKey(folder)
      if (key) return key
      await this.#turns.run(renew)
    }
  }

  /** Sends each recipient the folder's keys that this machine has and the recipient lacks. */
  handOut(folder: string): Promise<void> {
    return this.#turns.run(async () => {
      const recipients = recipientsIn(this.#deps.ledger.state, folder)

      // Recipients that lack the same keys share a statement.
      const groups = Map.groupBy(recipients, (peer) => idsOf(this.#lackedBy(peer, folder)).join())
      for (const peers of groups.values()) {
        // Nothing is sent if no key is lacking.
        await this.#send(folder, this.#lackedBy(peers[0]!, folder), peers)
      }
    })
  }

  #lackedBy(peer: PeerId, folder: string): FolderKey[] {
    const lacked = this.held(folder).filter(({ holders }) => !holders.has(peer))
    return lacked.map(({ key }) => key)
  }

  /** The newest key that no machine outside the folder's recipients can have. */
  #usableKey(folder: string): FolderKey | undefined {
    const { ledger, self } = this.#deps
    if (levelIn(ledger.state, folder, self) === 'none')
      throw new CoreError('ROLE_REFUSED', 'this machine no longer has access to the private folder')

    const recipients = new Set(recipientsIn(ledger.state, folder))
    const isSafe = ({ key, holders }: HeldKey): boolean =>
      holders.isSubsetOf(recipients) && this.#admittedSince(folder, key.id).isSubsetOf(recipients)

    return this.held(folder).findLast(isSafe)?.key
  }

  #admittedSince(folder: string, keyId: string): Set<PeerId> {
    const cacheKey = `${folder} ${keyId}`
    if (!this.#admittedSinceCache.has(cacheKey))
      this.#admittedSinceCache.set(cacheKey, admittedSince(this.#deps.ledger.all(), folder, keyId))
    return this.#admittedSinceCache.get(cacheKey)!
  }

  #readableFolders(): string[] {
    const { ledger, self } = this.#deps
    return [...ledger.state.folders.keys()].filter((folder) => levelIn(ledger.state, folder, self) !== 'none')
  }

  /** Records the keys, sealed for each of the peers, in as many statements as the ledger's limits require. */
  async #send(folder: string, keys: readonly FolderKey[], peers: readonly PeerId[]): Promise<void> {
    const { keysMax, envelopesMax } = ledgerLimits
    // Every envelope begins with the folder's first key (see `take`), which uses up one place. While the folder is
    // being created, that key is not in the key ring yet: it is the one that is being sent.
    const knownFirstKey = this.byId(this.firstIdOf(folder) ?? '')
    const firstKey = knownFirstKey ?? keys[0]!

    for (const furtherKeys of chunksOf(keys, keysMax - 1)) {
      const keyBatch = [...new Set([firstKey, ...furtherKeys])]

      for (const peerBatch of chunksOf(peers, envelopesMax)) {
        await this.#deps.ledger.record(() => this.#keysContent(folder, keyBatch, peerBatch), sendLater)
      }
    }
  }

  /** Seals the keys for those of the peers that are still recipients. */
  #keysContent(folder: string, keys: readonly FolderKey[], peers: readonly PeerId[]): Content {
    const { ledger, envelopes } = this.#deps
    const recipients = recipientsIn(ledger.state, folder)
    const secrets = joinKeys(keys)

    const sealed = peers
      .filter((to) => recipients.includes(to))
      .map((to) => ({ to, sealed: envelopes.seal(to, secrets, contextOf(folder)) }))

    return { kind: 'keys', folder, ids: idsOf(keys), envelopes: sealed }
  }
}

function idsOf(keys: readonly FolderKey[]): string[] {
  return keys.map(({ id }) => id)
}
