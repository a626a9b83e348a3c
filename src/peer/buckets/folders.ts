// The folders of the cluster as a client with an access key may use them. Protocol adapters such as S3 and WebDAV reach
// folders through this class, which checks the key's rights. A folder that is not open on this machine is opened
// without a directory.
// grants.ts has the rules for a key's rights, which are its *grant*.

import type { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import type { PeerFolders } from '../../api/operations.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Random } from '../../base/random.ts'
import { advise } from '../../base/suggestions.ts'
import { type ReadOptions, readFile } from '../../content/files/read/read.ts'
import { isSameDisk, spaceFor } from '../../content/store/disk-space.ts'
import type { Store } from '../../content/store/open.ts'
import { requireConclusive } from '../../core/inconclusive.ts'
import type { AnswerCall, Table } from '../../core/ports.ts'
import type { DiskSpace } from '../../core/reserves.ts'
import { times } from '../../core/times.ts'
import { oldestEndMs } from '../../folders/map/trees.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { type Grant, isBoundTo, ownFolderId } from '../access-keys/record.ts'
import type { Operations } from '../ground/in-flight.ts'
import type { Reading } from '../ground/reading/reading.ts'
import type { Online } from '../node/online.ts'
import { bucketsOf } from './buckets.ts'
import { answerForwarded } from './forward-answers.ts'
import { forwardAnswers, forwardRequests } from './forward-messages.ts'
import { covers, mayRead, onlyOverS3, refused, requireUse } from './grants.ts'
import { type IngestOptions, ingestIntoStore, ingestSmallInMemory } from './ingest.ts'
import type { Buckets, Ingested, Use } from './objects.ts'
import { requireServedFile } from './served-file.ts'
import { UploadHosts, type UploadHostsDeps } from './upload-hosts.ts'

export interface ServedFoldersDeps extends UploadHostsDeps {
  operations: Operations
  reading: Reading
  folders: Pick<PeerFolders, 'create'>
  needFolders: () => AllFolders
  needOnline: () => Online
  collectSoon: () => void
  random: Random
  home: { readonly path: string; space(): Promise<DiskSpace> }
  store: Pick<Store, 'table' | 'disks' | 'room'>
}

export type { Ingested, Use }

export class ServedFolders {
  readonly buckets: Buckets
  readonly uploadHosts: UploadHosts
  readonly #deps: ServedFoldersDeps
  /** The folders that have merged the other machines' states once. Their workers keep them current afterwards. */
  readonly #caughtUp = new WeakSet<OpenFolder>()

  constructor(deps: ServedFoldersDeps) {
    this.#deps = deps
    this.uploadHosts = new UploadHosts(deps)
    this.buckets = bucketsOf({ open: (...given) => this.#open(...given) }, deps.needOnline)
  }

  /** Answers a member that forwards a write to a bucket. */
  readonly answerForwarded: AnswerCall = (bytes, from, options) =>
    this.run(options, async (signal) => {
      const asked = { online: this.#deps.needOnline(), from, signal }
      return forwardAnswers.encode(await answerForwarded(forwardRequests.decode(bytes), asked))
    })

  /**
   * Runs a request as one operation of the peer, so that it ends when the peer stops. Call all other methods from
   * within `work`.
   */
  run<T>(options: Abortable, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#deps.operations.run(options, work)
  }

  /** A table in this machine's catalog, for state of an adapter that is not replicated. */
  table(name: 'webdav'): Table {
    return this.#deps.store.table(name)
  }

  /** The space on the disks that store ingested content. See `spaceFor`. */
  diskSpace(neededBytes?: number): Promise<DiskSpace> {
    return spaceFor(this.#deps, neededBytes)
  }

  /** True if new blocks may go to the disk of this path. */
  async isOnStoreDisk(path: string): Promise<boolean> {
    const disks = this.#deps.store.disks.assigned()
    const matches = await Promise.all(disks.map(({ place }) => isSameDisk(path, place.path)))
    return matches.includes(true)
  }

  /** The names of the folders that a key can read, sorted. */
  async names(grant: Grant, options: Abortable): Promise<string[]> {
    const folders = requireConclusive(await this.#deps.needFolders().known(options))

    const names = new Set<string>()
    for (const { name, ids } of folders) {
      if (mayRead(grant, name, ids)) names.add(name)
    }
    return [...names].sort()
  }

  /** Whether a key can read the plain folder of this name, which need not be open here. */
  async coversPlain(grant: Grant, name: string, options: Abortable): Promise<boolean> {
    if (!covers(grant, name)) return false

    const folders = this.#deps.needFolders()
    const folder = folders.plain.get(name) ?? (await folders.plainRecord(name, options))
    return isBoundTo(grant, folder?.ids ?? [])
  }

  /**
   * Whether a key can read the folder that is open here under this name. A plain and a private folder can share a name,
   * so `private` says which is meant. If several private folders have the name, the key must cover them all.
   */
  coversOpen(
    grant: Grant,
    { name, private: isPrivate = false }: { name: string; private?: boolean | undefined },
  ): boolean {
    const open = this.#deps.needFolders().all()
    const namesakes = open.filter((folder) => folder.options.name === name && folder.isPrivate === isPrivate)

    return namesakes.length > 0 && namesakes.every(({ ids }) => mayRead(grant, name, ids))
  }

  /**
   * Returns the folder if it is already open here and the key can read it. Without a grant, only a plain folder is
   * returned. Asks no other machine.
   */
  ifOpen(grant: Grant | undefined, name: string): OpenFolder | undefined {
    const folder = this.#deps.needFolders().get(name)
    if (!folder) return undefined

    const isAllowed = grant ? mayRead(grant, folder.options.name, folder.ids) : !folder.isPrivate
    return isAllowed ? folder : undefined
  }

  /** Throws FOLDER_UNKNOWN, FOLDER_PAUSED, and ROLE_REFUSED if the key or this machine lacks the right for `use`. */
  async open(grant: Grant, name: string, use: Use, { signal }: { signal: AbortSignal }): Promise<OpenFolder> {
    const folder = await this.#open(grant, name, use, { signal })
    // Merge the writes that this member has forwarded to another one, so that the caller sees them.
    await folder.lag.end(signal)
    return folder
  }

  async #open(grant: Grant, name: string, use: Use, { signal }: { signal: AbortSignal }): Promise<OpenFolder> {
    const folders = this.#deps.needFolders()
    const privateFolder = await folders.privateOf(name, { signal })
    requireUse(grant, privateFolder?.id ?? name.normalize('NFC'), use, name)

    const folder = await folders.attach(name, signal)
    const { id, mode } = folder.options
    // The check above used the name as typed. Repeat it for the folder that was actually opened.
    const idOrName = isPrivateId(id) ? id : folder.options.name
    requireUse(grant, idOrName, use, name)
    await this.#requireBound(grant, folder, { signal })

    // `requireRunning` refuses a paused or read-only folder, and one to which this machine has lost its access.
    const isRevoked = folder.access === 'none'
    if (use === 'write' || isRevoked) folder.requireRunning()
    if (use === 'write' && mode !== 'both') throw refused(`the folder '${name}' is ${mode}-only on this machine`)

    if (!this.#caughtUp.has(folder)) await folder.catchUp(signal)
    this.#caughtUp.add(folder)
    return folder
  }

  /** Throws ROLE_REFUSED if the key was made for another folder of this name. */
  async #requireBound(grant: Grant, folder: OpenFolder, options: Abortable): Promise<void> {
    const { id, name } = folder.options
    if (mayRead(grant, name, folder.ids)) return

    // A folder that was merged with others of its name has their IDs too. Just after a start, only its record has them.
    const record = folder.isPrivate ? undefined : await this.#deps.needFolders().plainRecord(name, options)
    if (record?.ids.includes(id) && mayRead(grant, name, record.ids)) return

    throw refused(
      advise`this key was made for an earlier folder '${name}'; '${commands.keyCreateWithFolderFlag()}' creates a key for the present one`,
    )
  }

  /**
   * Runs one change at a time on the newest state that can be reached, and publishes the result. Throws as `open` does.
   */
  async change<T>(
    grant: Grant,
    name: string,
    { signal }: { signal: AbortSignal },
    work: (folder: OpenFolder) => Promise<T>,
  ): Promise<T> {
    if (grant.isAppendOnly) throw refused(onlyOverS3)

    await this.open(grant, name, 'write', { signal })
    return await this.#deps.needFolders().write(name, signal, async (folder) => {
      await this.#requireBound(grant, folder, { signal })
      return await work(folder)
    })
  }

  /** Throws FOLDER_EXISTS, ROLE_REFUSED, and QUORUM_UNAVAILABLE, after which the folder may exist. */
  async create(grant: Grant, name: string, options: Abortable): Promise<void> {
    requireUse(grant, name.normalize('NFC'), 'write', name)

    // A user can create a folder offline, but a client expects every member to see it at once. So require a majority,
    // both before and after creating it.
    await this.#deps.needFolders().requireMajority(name, options)
    if (grant.folders) await this.#createBound(grant, name, options)
    else await this.#deps.folders.create(name, options)
    await this.#deps.needFolders().requireMajority(name, options)
  }

  /** Creates a folder for a key that is limited to some folders. The folder's ID shows that it belongs to that key. */
  async #createBound(grant: Grant, name: string, { signal }: Abortable): Promise<void> {
    const { needFolders, random } = this.#deps
    const id = ownFolderId(grant.id, Buffer.from(random.bytes(12)).toString('base64url'))

    await needFolders().share({ id, name, path: undefined, mode: 'both', keepMs: times.folderKeepMs, signal })
  }

  /**
   * Moves a folder to the trash. Refuses private folders, and all folders in a cluster where removal needs an admin.
   */
  async remove(grant: Grant, name: string, { signal }: { signal: AbortSignal }): Promise<void> {
    const folder = await this.open(grant, name, 'write', { signal })
    if (grant.isAppendOnly) throw refused('this key is append-only, and cannot remove a folder')
    const needsAdmin = this.#deps.needFolders().plain.guard.isRestricted || isPrivateId(folder.options.id)
    if (needsAdmin)
      throw refused(advise`an access key cannot remove this folder; an admin can run '${commands.folderRm()}'`)

    // Protect the versions for their retention period: the trash expires sooner than most such periods, and a full
    // machine empties it.
    const { state } = folder.state
    const hasEarlierVersions = Number.isFinite(oldestEndMs(state))
    const hasHistory = hasEarlierVersions || state.snapshots
    const sparedMs = hasHistory ? Math.min(folder.retention.keepMs, Number.MAX_SAFE_INTEGER) : undefined
    await this.#deps.needFolders().end(name, { signal, sparedMs })
  }

  /**
   * Stores bytes durably with the CID that a directory scan would give the same file. If `content` throws, nothing is
   * kept.
   */
  ingest(folder: OpenFolder, content: AsyncIterable<Uint8Array>, options: IngestOptions): Promise<Ingested> {
    return ingestIntoStore(folder, content, options, () => this.#deps.collectSoon())
  }

  /** Like `ingest`, but small content stays in memory as `block`. Storing it with the change saves a transaction. */
  ingestObject(folder: OpenFolder, content: AsyncIterable<Uint8Array>, options: IngestOptions): Promise<Ingested> {
    return ingestSmallInMemory(content, (large) => this.ingest(folder, large, options))
  }

  /** For a file that a stranger reads. See `requireServedFile`. */
  requireServed(folder: OpenFolder, file: { key: string; cid: CID }, options: Abortable): Promise<() => void> {
    return requireServedFile(this.#deps.reading, folder, file, options)
  }

  /** The bytes of a file of a folder. Only the blocks of the range are fetched, and they are cached within a bound. */
  read(folder: OpenFolder, cid: CID, range: ReadOptions): AsyncGenerator<Uint8Array> {
    const { id } = folder.options
    const privateFolders = this.#deps.needFolders().private.all()
    const space = privateFolders.find((candidate) => candidate.id === id)

    const options = { signal: range.signal, resolved: { root: cid, path: [], space } }
    return this.#deps.reading.stream(folder.options.name, 'cat', options, (content, _, signal) =>
      readFile(content, cid, { ...range, signal }),
    )
  }
}
