// Receives files through an upload link: enforces its limits and adds each file to the folder. No existing file is
// replaced, and the response does not depend on the directory's contents, so a sender learns nothing about them.
// The only exception is a file that this same sender has sent: while the directory still has it, it counts once.
// A link's *inbox* is its destination directory, its size limit and the totals that it has received.

import { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import { Lru } from '../../../base/lru.ts'
import { advise } from '../../../base/suggestions.ts'
import { Turns, TurnsByKey } from '../../../base/turns.ts'
import { addStream } from '../../../content/files/add/add.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { isName } from '../../../content/records/names.ts'
import type { DiskRoom } from '../../../content/store/room.ts'
import { CoreError } from '../../../core/block.ts'
import { requireConclusive } from '../../../core/inconclusive.ts'
import { limits } from '../../../core/limits.ts'
import { givenSize } from '../../../core/units.ts'
import { requireOutsideRules } from '../../../folders/ignore/protection.ts'
import { markOf, newMark } from '../../../folders/map/item-marks.ts'
import { uploadModes } from '../../../folders/map/upload-conflicts.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import type { Item } from '../../../folders/types.ts'
import { newPath, pathOf, writable } from '../../ground/folders/files.ts'
import { ListingCache } from '../../ground/folders/listings.ts'
import { Targets } from '../../ground/folders/targets.ts'
import { NodeError } from '../../home/errors.ts'
import type { Admitted, SharingGate } from '../gate/gate.ts'
import { followInbox } from './link-item.ts'
import type { Inbox, Link, PartialFile } from './link-table.ts'
import { ResumableUpload, type Resumption, releaseSurplus } from './partial-uploads.ts'
import type { Delivery, SentBefore } from './sent-before.ts'
import { parseUploadPath, uploadTimeOf } from './upload-path.ts'
import { placeUpload } from './upload-place.ts'
import { diskFull, requireRoom } from './upload-room.ts'

export const inboxLimits = {
  /** The default size limit and lifetime: enough for the photos of a party, and for people to send them. */
  defaultBytes: 1e9,
  defaultMs: 7 * 86_400_000,
  /** Files and directories per link. Empty ones use none of the size limit, but each is a folder entry on every machine. */
  filesMax: 10_000,
  /** Uploads to one link at a time; a browser sends one. */
  atATimeMax: 8,
} as const

export interface ReceivingDeps {
  needFolders: () => AllFolders
  gate: Pick<SharingGate, 'viewOf'>
  room: Pick<DiskRoom, 'fitsStranger' | 'meterStranger'>
  collectSoon: () => void
  /** Shares what programs have just written in the folder's mounts. */
  flushMounts: (folder: OpenFolder, signal: AbortSignal) => Promise<unknown>
  clock: Clock
  log: Log
}

/** The link takes the file as soon as other uploads have ended. */
export class LinkBusyError extends NodeError {
  constructor() {
    super('UPLOADS_FULL', 'too many files are being sent to this link; try again later')
  }
}

interface LinkRows {
  sentBefore: SentBefore
  /** Undefined once the link has ended. */
  find(secret: string): Link | undefined
  put(link: Link): Promise<void>
}

export interface SentFile {
  /** The path below the link's directory, with slashes. */
  name: string
  /** A directory has none. */
  content?: AsyncIterable<Uint8Array> | undefined
  /** The size that the sender has declared. */
  sizeBytes?: number | undefined
  mtimeMs?: number | undefined
  /** Tells this sender from the others. By default it is the ID of `resumption`. */
  sender?: string | undefined
  /** The CID that the sender has declared. With it, the content of a file that was sent before is not read. */
  cid?: string | undefined
  /** Needs `sizeBytes`, and `content` must throw if it ends before that. */
  resumption?: Resumption | undefined
}

interface StoredContent {
  cid: CID
  sizeBytes: number
  dagBytes: number
  mtimeMs: number
}

/** An upload in progress. */
interface Upload {
  names: string[]
  isDirectory: boolean
  /** The bytes that count against the limit: the declared size, or more once more have arrived. */
  bytes: number
  hasContentArrived?: boolean
}

export class Receiving {
  readonly #deps: ReceivingDeps
  readonly #links: LinkRows
  readonly #listings = new ListingCache()
  /** Serializes the changes of links' rows. */
  readonly #rowTurns = new Turns()
  readonly #startedMs: number
  /** The latest attempt at each resumable upload, by the link's secret and the upload's ID. They run one at a time. */
  readonly #attempts = new Map<string, Resumption>()
  readonly #attemptTurns = new TurnsByKey<string>()
  /** The uploads in progress, by the link's secret. They are not yet included in the link's stored totals. */
  readonly #underWay = new Map<string, Set<Upload>>()
  /**
   * The directories that links have counted, each as the link's secret and the path. Counting only those that the
   * folder lacks would tell a sender which it has. One that is forgotten counts again.
   */
  readonly #counted = new Lru<string, true>(inboxLimits.filesMax)

  constructor(deps: ReceivingDeps, links: LinkRows) {
    this.#deps = deps
    this.#links = links
    this.#startedMs = Math.floor(deps.clock.nowMs())
  }

  /**
   * Builds the destination of a new upload link. `ref` is a folder's name, optionally followed by a directory that need
   * not exist yet. Throws REF_NOT_FOUND, TARGET_EXISTS and REQUEST_INVALID.
   */
  async inboxAt(
    { ref, folder: onlyFolder }: Admitted,
    maxBytes: number,
    signal: AbortSignal,
  ): Promise<Pick<Link, 'inbox' | 'item'>> {
    if (!Number.isSafeInteger(maxBytes) || maxBytes < 1)
      throw new NodeError('REQUEST_INVALID', 'the size limit of an upload link must be at least one byte')

    const parts = pathOf(ref)
    // Folder names may contain slashes, so the longest prefix that names a folder wins.
    for (let length = parts.length; length > 0; length--) {
      const name = parts.slice(0, length).join('/')
      const path = parts.slice(length)
      const mayBeFolder = isName(name) && (onlyFolder ?? name) === name
      const folder = mayBeFolder ? await this.#folderNamed(name, signal) : undefined
      if (!folder) continue

      requireOutsideRules(path)
      // `newPath` is called only to validate the path. One level of depth stays free for the files.
      if (path.length > 0) newPath(path.join('/'), limits.pathDepthMax - 1)
      const { above } = await new Targets(writable(folder), this.#listings).directory(path)
      const directory = above.join('/')
      const totals = { bytes: 0, files: 0, directories: 0, partials: undefined }
      const inbox = { folder: name, folderId: folder.options.id, directory, maxBytes, ...totals }
      if (directory === '') return { inbox, item: undefined }

      const unmade = newMark(undefined, { isFolder: true, sinceMs: Math.floor(this.#deps.clock.nowMs()) })
      return { inbox, item: (await markOf(await this.#viewOf(name, folder, signal), directory)) ?? unmade }
    }

    throw new NodeError(
      'REF_NOT_FOUND',
      advise`'${ref}' is not in a shared folder; '${commands.folderLs()}' shows them`,
    )
  }

  /**
   * Moves a link to where its directory is now. False if that is gone, and another item has its name. Does nothing
   * unless the folder is open here.
   */
  follow(secret: string, signal: AbortSignal): Promise<boolean> {
    return this.#rowTurns.run(async () => {
      const link = this.#links.find(secret)
      const inbox = link?.inbox
      if (!inbox || inbox.directory === '') return true

      const folder = this.#deps.needFolders().get(inbox.folder)
      if (!folder?.ids.includes(inbox.folderId)) return true

      const view = await this.#viewOf(inbox.folder, folder, signal)
      const times = { nowMs: this.#deps.clock.nowMs(), startedMs: this.#startedMs }
      const { isPresent, path, item } = await followInbox(view, link, inbox.directory, times)

      // Read the link again, because it may have been removed or got its ticket meanwhile.
      const current = this.#links.find(secret)
      const hasMoved = path !== inbox.directory
      const isNews = hasMoved || item.dot !== link.item?.dot || item.sinceMs !== link.item?.sinceMs
      const ref = hasMoved ? `${inbox.folder}/${path}` : link.ref
      if (current && isNews) await this.#links.put({ ...current, ref, item, inbox: { ...inbox, directory: path } })

      return isPresent
    })
  }

  #viewOf(name: string, { state }: OpenFolder, signal: AbortSignal): ReturnType<SharingGate['viewOf']> {
    const reader = { get: state.reader.get.bind(state.reader), fetchDag: state.fetchDag.bind(state) }
    return this.#deps.gate.viewOf(name, reader, { isAsItIsHere: true, signal })
  }

  /** The IDs of all folders that could receive files. Undefined if the members cannot be asked. */
  async folderIds(signal: AbortSignal): Promise<Set<string> | undefined> {
    try {
      const folders = this.#deps.needFolders()
      const known = requireConclusive(await folders.known({ signal }))
      return new Set([...folders.all(), ...known].flatMap(({ ids }) => ids))
    } catch {
      signal.throwIfAborted()
      return undefined
    }
  }

  /** True if the link's folder is gone, or another item has replaced its directory. */
  async isClosed(secret: string, signal: AbortSignal): Promise<boolean> {
    const inbox = this.#links.find(secret)?.inbox
    const folder = inbox && (await this.#folderNamed(inbox.folder, signal))
    if (!inbox || !folder?.ids.includes(inbox.folderId)) return true

    return !(await this.follow(secret, signal))
  }

  /**
   * Returns the file's size once it is durable. Throws LINK_FULL, LINK_ENDED, NAME_INVALID, MISMATCH and UPLOADS_FULL.
   */
  async receive(secret: string, file: SentFile, signal: AbortSignal): Promise<number> {
    const { resumption } = file
    if (!resumption) return await this.#receiveCounted(secret, file, signal)

    const key = `${secret} ${resumption.id}`
    this.#attempts.get(key)?.interrupt()
    this.#attempts.set(key, resumption)

    try {
      return await this.#attemptTurns.run(key, () => this.#receiveCounted(secret, file, signal))
    } finally {
      if (this.#attempts.get(key) === resumption) this.#attempts.delete(key)
    }
  }

  async #receiveCounted(secret: string, file: SentFile, signal: AbortSignal): Promise<number> {
    const names = parseUploadPath(file.name, { isDirectory: !file.content })

    // This comes before the limits, because the file needs no room.
    const declared = file.cid === undefined ? undefined : deliveryOf(secret, file, names, file.cid)
    if (declared && (await this.#isDelivered(declared, signal))) return file.sizeBytes ?? 0

    const uploads = this.#underWay.get(secret) ?? new Set()
    if (uploads.size >= inboxLimits.atATimeMax) throw new LinkBusyError()

    const progress: Upload = { names, isDirectory: !file.content, bytes: file.sizeBytes ?? 0 }
    this.#underWay.set(secret, uploads.add(progress))

    try {
      return await this.#receive(secret, file, progress, signal)
    } catch (error) {
      if (progress.hasContentArrived) this.#deps.collectSoon()
      throw error
    } finally {
      uploads.delete(progress)
      if (uploads.size === 0) this.#underWay.delete(secret)
    }
  }

  async #receive(secret: string, file: SentFile, progress: Upload, signal: AbortSignal): Promise<number> {
    const { room, flushMounts, clock, log } = this.#deps
    const inbox = this.#requireWithinLimits(secret)
    const folder = requireAccepting(inbox, await this.#folderNamed(inbox.folder, signal))
    const path = [...(await this.#requireDirectory(secret, signal)), ...progress.names]
    await this.#requireShared(folder, path, progress, signal)

    if (!file.content) {
      await requireRoom(room, folder, { storeBytes: progress.bytes, fileBytes: 0 })
      await this.#addToTotals(secret, progress, 0)
      await flushMounts(folder, signal)
      await this.#addToFolder(secret, inbox, progress, undefined, signal)
      return 0
    }

    const { store } = folder
    using lease = store.lease('upload to a link', { isHeldNext: true, beforeWrite: room.meterStranger(diskFull) })
    await using writer = store.writer(lease)
    const change = (update: (inbox: Inbox) => PartialFile[]) => this.#changePartials(secret, update)
    const { resumption } = file
    const resumable = resumption && new ResumableUpload({ store, writer, change, log }, resumption, progress.bytes)
    const storedBytes = (await resumable?.load(inbox, signal)) ?? 0
    await requireRoom(room, folder, { storeBytes: progress.bytes - storedBytes, fileBytes: progress.bytes })

    const content = this.#withLimitChecks(secret, file.content, progress)
    const adding =
      resumable?.add(content, signal) ?? addStream({ writer }, content, { profile: defaultProfile, signal })
    const { cid, dagBytes, sizeBytes } = await adding
    await writer.flush({ signal })

    if (file.cid !== undefined && file.cid !== cid.toString()) {
      await resumable?.discard()
      throw new CoreError('MISMATCH', 'the content does not match its CID; the file may have changed during the upload')
    }

    await requireRoom(room, folder, { storeBytes: 0, fileBytes: sizeBytes })

    // Update the totals before adding the file, so that a crash cannot let uploads exceed the limits.
    const delivery = deliveryOf(secret, file, progress.names, cid.toString())
    const isRepeated = delivery !== undefined && (await this.#isDelivered(delivery, signal))
    if (!isRepeated) await this.#addToTotals(secret, progress, sizeBytes, delivery)

    const mtimeMs = uploadTimeOf(file.mtimeMs, clock.nowMs())
    await flushMounts(folder, signal)
    await this.#addToFolder(secret, inbox, progress, { cid, sizeBytes, dagBytes, mtimeMs }, signal)

    const releasing = resumable?.discard() ?? releaseSurplus({ store, change })
    await releasing.catch(logged(log, 'release a partial upload'))
    return sizeBytes
  }

  /** True if this sender has sent the file before, and the link's directory still has it. */
  async #isDelivered(delivery: Delivery, signal: AbortSignal): Promise<boolean> {
    const { secret, names, cid } = delivery
    const inbox = this.#links.find(secret)?.inbox
    if (!inbox || !this.#links.sentBefore.has(delivery)) return false

    const folder = requireAccepting(inbox, await this.#folderNamed(inbox.folder, signal))
    const top = await this.#requireDirectory(secret, signal)
    const place = await placeUpload(folder, new Targets(folder, this.#listings), { top, names, cid: CID.parse(cid) })
    return place.exists
  }

  /** Returns the partials that the link had; undefined if it has ended. */
  #changePartials(
    secret: string,
    update: (inbox: Inbox) => PartialFile[],
  ): Promise<readonly PartialFile[] | undefined> {
    return this.#rowTurns.run(async () => {
      const link = this.#links.find(secret)
      if (!link?.inbox) return undefined

      const before = link.inbox.partials ?? []
      const partials = update(link.inbox)
      if (before.length + partials.length > 0) await this.#links.put({ ...link, inbox: { ...link.inbox, partials } })
      return before
    })
  }

  /** Throws NAME_INVALID for a path that the folder cannot have, or that would not reach its directory. */
  async #requireShared(folder: OpenFolder, names: string[], upload: Upload, signal: AbortSignal): Promise<void> {
    const path = newPath(names.join('/')).join('/')
    // The original errors quote the link's directory, which a sender must not learn.
    const refusal = new FilesError('NAME_INVALID', 'the folder of this link does not take this name')

    await folder.uploadCheck.require({ names, isFolder: upload.isDirectory }, { signal }).catch((error: unknown) => {
      throw codeOf(error) === 'NAME_INVALID' ? refusal : error
    })

    // A paused directory has its rules only in the view.
    const view = await this.#viewOf(folder.options.name, folder, signal)
    const unstorable = await folder.state.admitPaths([path], { signal })
    if (view.ignores(path, upload.isDirectory) || unstorable.size > 0) throw refusal
  }

  /** The keys in `#counted` of an upload's directories that its link has not counted yet. */
  #uncounted(secret: string, { names, isDirectory }: Upload): string[] {
    const directories = isDirectory ? names : names.slice(0, -1)
    const keys = directories.map((_, at) => [secret, ...directories.slice(0, at + 1)].join('/'))
    return keys.filter((key) => !this.#counted.get(key))
  }

  /** The present path of a link's directory. Throws LINK_ENDED. */
  async #requireDirectory(secret: string, signal: AbortSignal): Promise<string[]> {
    const isPresent = await this.follow(secret, signal)
    const inbox = this.#links.find(secret)?.inbox
    if (!isPresent || !inbox) throw ended()

    return pathOf(inbox.directory)
  }

  /** Moves an upload from those in progress to the link's stored totals. */
  #addToTotals(secret: string, progress: Upload, sizeBytes: number, delivery?: Delivery): Promise<void> {
    return this.#rowTurns.run(async () => {
      const inbox = this.#requireWithinLimits(secret)
      const uncounted = this.#uncounted(secret, progress)
      const totals = {
        bytes: inbox.bytes + sizeBytes,
        files: inbox.files + (progress.isDirectory ? 0 : 1),
        directories: (inbox.directories ?? 0) + uncounted.length,
      }

      const link = { ...this.#links.find(secret)!, inbox: { ...inbox, ...totals } }
      await Promise.all([delivery && this.#links.sentBefore.add(delivery), this.#links.put(link)])
      for (const key of uncounted) this.#counted.set(key, true)
      this.#underWay.get(secret)!.delete(progress)
    })
  }

  #addToFolder(
    secret: string,
    inbox: Inbox,
    upload: Upload,
    content: StoredContent | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    return this.#deps.needFolders().write(inbox.folder, signal, async (folder) => {
      const targets = new Targets(requireAccepting(inbox, folder), this.#listings)
      const top = await this.#requireDirectory(secret, signal)
      const { names, exists } = await placeUpload(folder, targets, { top, names: upload.names, cid: content?.cid })
      if (exists) return content && (await folder.state.keepContent([content.cid], { signal }))

      // The path is checked again, because a number or another spelling may match an ignore rule.
      await this.#requireShared(folder, names, upload, signal)

      const item: Item = content
        ? { type: 'file', ...content, mode: uploadModes.file }
        : { type: 'folder', mode: uploadModes.folder }
      await folder.state.put([{ names, before: null, item }], { signal, protectsRules: true })
    })
  }

  async *#withLimitChecks(
    secret: string,
    content: AsyncIterable<Uint8Array>,
    progress: Upload,
  ): AsyncGenerator<Uint8Array> {
    let bytes = 0

    for await (const piece of content) {
      progress.hasContentArrived = true
      bytes += piece.byteLength
      if (bytes > progress.bytes) {
        progress.bytes = bytes
        this.#requireWithinLimits(secret)
      }
      yield piece
    }
  }

  /** Checks the link's limits, counting the uploads in progress too. */
  #requireWithinLimits(secret: string): Inbox {
    const inbox = this.#links.find(secret)?.inbox
    if (!inbox) throw ended()

    const uploadsUnderWay = [...(this.#underWay.get(secret) ?? [])]
    const files = inbox.files + uploadsUnderWay.filter(({ isDirectory }) => !isDirectory).length
    const uncounted = new Set(uploadsUnderWay.flatMap((upload) => this.#uncounted(secret, upload)))
    if (files + (inbox.directories ?? 0) + uncounted.size > inboxLimits.filesMax)
      throw new NodeError('LINK_FULL', `this link accepts at most ${inboxLimits.filesMax} files and directories`)

    const totalBytes = uploadsUnderWay.reduce((sum, { bytes }) => sum + bytes, inbox.bytes)
    if (totalBytes > inbox.maxBytes)
      throw new NodeError(
        'LINK_FULL',
        `this link accepts ${givenSize(inbox.maxBytes)} in total, and the file does not fit`,
      )

    return inbox
  }

  async #folderNamed(name: string, signal: AbortSignal): Promise<OpenFolder | undefined> {
    try {
      return await this.#deps.needFolders().attach(name, signal)
    } catch (error) {
      if (codeOf(error) !== 'FOLDER_UNKNOWN') throw error
      return undefined
    }
  }
}

/** Undefined if the sender is unknown. */
function deliveryOf(secret: string, file: SentFile, names: string[], cid: string): Delivery | undefined {
  const sender = file.sender ?? file.resumption?.id
  return sender === undefined ? undefined : { secret, sender, names, cid }
}

const ended = (): NodeError => new NodeError('LINK_ENDED', 'this link has ended')

/** Returns the folder if it is still the inbox's and accepts changes. Throws otherwise. */
function requireAccepting({ folderId }: Inbox, folder: OpenFolder | undefined): OpenFolder {
  if (!folder?.ids.includes(folderId)) throw ended()
  if (folder.options.mode !== 'both')
    throw new NodeError('UPLOADS_FULL', 'this link does not accept files at the moment')

  folder.requireRunning()
  return folder
}
