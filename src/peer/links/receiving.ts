// Receives files through an upload link: enforces its limits and adds each file to the folder. No existing file is
// replaced, and the response does not depend on the directory's contents, so a sender learns nothing about them.
// A link's *inbox* is its destination directory, its size limit and the totals that it has received.

import type { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { Turns } from '../../base/turns.ts'
import { addStream } from '../../content/files/add/add.ts'
import { FilesError } from '../../content/files/errors.ts'
import { defaultProfile } from '../../content/files/unixfs/profiles.ts'
import { foldedName } from '../../content/files/write/names.ts'
import { isName } from '../../content/records/names.ts'
import { requireConclusive } from '../../core/inconclusive.ts'
import { limits } from '../../core/limits.ts'
import { givenSize } from '../../core/units.ts'
import { databaseOf } from '../../folders/disk/sqlite/journals.ts'
import { requireOutsideRules } from '../../folders/ignore/protection.ts'
import { modeAfter } from '../../folders/map/attributes.ts'
import { originalOf } from '../../folders/map/conflict-names.ts'
import { fileTimeOf } from '../../folders/map/dates.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { NodeError } from '../home/errors.ts'
import { newPath, pathOf, writable } from '../operations/folders/files.ts'
import { ListingCache } from '../operations/folders/listings.ts'
import { placeArrival } from '../operations/folders/naming.ts'
import { Targets } from '../operations/folders/targets.ts'
import type { Inbox, Link } from './link-table.ts'

export const inboxLimits = {
  /** The default size limit and lifetime: enough for the photos of a party, and for people to send them. */
  defaultBytes: 1e9,
  defaultMs: 7 * 86_400_000,
  /** Files per link. Empty files use none of the size limit, but each is a folder entry on every machine. */
  filesMax: 10_000,
  /** Uploads to one link at a time; a browser sends one. */
  atATimeMax: 8,
  /** The disk's free space is checked again each time this many bytes have arrived. */
  checkedBytes: 4 * 1024 * 1024,
} as const

export interface ReceivingDeps {
  needFolders: () => AllFolders
  /** Throws UPLOADS_FULL. */
  requireRoom: (sizeBytes: number) => Promise<void>
  collectSoon: () => void
  clock: Clock
}

interface LinkRows {
  /** Undefined once the link has ended. */
  find(secret: string): Link | undefined
  put(link: Link): Promise<void>
}

export interface SentFile {
  name: string
  content: AsyncIterable<Uint8Array>
  /** The size that the sender has declared. */
  sizeBytes?: number | undefined
}

interface StoredContent {
  cid: CID
  sizeBytes: number
  dagBytes: number
}

export class Receiving {
  readonly #deps: ReceivingDeps
  readonly #links: LinkRows
  readonly #listings = new ListingCache()
  readonly #totalsTurns = new Turns()
  /** The uploads in progress, by the link's secret. They are not yet included in the link's stored totals. */
  readonly #underWay = new Map<string, Set<{ bytes: number }>>()

  constructor(deps: ReceivingDeps, links: LinkRows) {
    this.#deps = deps
    this.#links = links
  }

  /**
   * Builds the destination of a new upload link. `ref` is a folder's name, optionally followed by a directory that need
   * not exist yet. Throws REF_NOT_FOUND, TARGET_EXISTS and REQUEST_INVALID.
   */
  async inboxAt(ref: string, maxBytes: number, signal: AbortSignal): Promise<Inbox> {
    if (!Number.isSafeInteger(maxBytes) || maxBytes < 1)
      throw new NodeError('REQUEST_INVALID', 'the size limit of an upload link must be at least one byte')

    const parts = pathOf(ref)
    // Folder names may contain slashes, so the longest prefix that names a folder wins.
    for (let length = parts.length; length > 0; length--) {
      const name = parts.slice(0, length).join('/')
      const path = parts.slice(length)
      const folder = isName(name) ? await this.#folderNamed(name, signal) : undefined
      if (!folder) continue

      requireOutsideRules(path)
      // `newPath` is called only to validate the path. One level of depth stays free for the files.
      if (path.length > 0) newPath(path.join('/'), limits.pathDepthMax - 1)
      const { above } = await new Targets(writable(folder), this.#listings).directory(path)
      return { folder: name, folderId: folder.options.id, directory: above.join('/'), maxBytes, bytes: 0, files: 0 }
    }

    throw new NodeError('REF_NOT_FOUND', `'${ref}' is not in a shared folder; '${commands.folderLs()}' shows them`)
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

  /** Returns the file's size once it is durable. Throws LINK_FULL, LINK_ENDED, NAME_INVALID and UPLOADS_FULL. */
  async receive(secret: string, file: SentFile, signal: AbortSignal): Promise<number> {
    requireHarmless(file.name)

    const uploads = this.#underWay.get(secret) ?? new Set()
    if (uploads.size >= inboxLimits.atATimeMax)
      throw new NodeError('UPLOADS_FULL', 'too many files are being sent to this link; try again later')

    // The bytes that count against the limit: the declared size, or more once more have arrived.
    const progress = { bytes: file.sizeBytes ?? 0 }
    this.#underWay.set(secret, uploads.add(progress))

    try {
      return await this.#receive(secret, file, progress, signal)
    } catch (error) {
      if (progress.bytes > 0) this.#deps.collectSoon()
      throw error
    } finally {
      uploads.delete(progress)
      if (uploads.size === 0) this.#underWay.delete(secret)
    }
  }

  async #receive(secret: string, file: SentFile, progress: { bytes: number }, signal: AbortSignal): Promise<number> {
    const { requireRoom } = this.#deps
    const inbox = this.#requireWithinLimits(secret)
    const { store } = requireAccepting(inbox, await this.#folderNamed(inbox.folder, signal))
    await requireRoom(progress.bytes)

    using lease = store.lease('upload to a link')
    await using writer = store.writer(lease)
    const content = this.#withLimitChecks(secret, file.content, progress)
    const { cid, dagBytes, sizeBytes } = await addStream({ writer }, content, { profile: defaultProfile, signal })
    await writer.flush({ signal })

    // Update the totals before adding the file, so that a crash cannot let uploads exceed the limits.
    await this.#addToTotals(secret, inbox, progress, sizeBytes)
    await this.#addToFolder(inbox, file.name, { cid, sizeBytes, dagBytes }, signal)
    return sizeBytes
  }

  /** Moves an upload from those in progress to the link's stored totals. */
  #addToTotals(secret: string, inbox: Inbox, progress: { bytes: number }, sizeBytes: number): Promise<void> {
    return this.#totalsTurns.run(async () => {
      const { bytes, files } = this.#requireWithinLimits(secret)
      const link = this.#links.find(secret)!
      await this.#links.put({ ...link, inbox: { ...inbox, bytes: bytes + sizeBytes, files: files + 1 } })
      this.#underWay.get(secret)!.delete(progress)
    })
  }

  #addToFolder(inbox: Inbox, sentName: string, content: StoredContent, signal: AbortSignal): Promise<void> {
    const { needFolders, clock } = this.#deps
    const { cid } = content

    return needFolders().write(inbox.folder, signal, async (folder) => {
      const targets = new Targets(requireAccepting(inbox, folder), this.#listings)
      const { above, contents } = await targets.directory(pathOf(inbox.directory))

      // Choose a free name. The outcome is 'skipped' if the directory already has this file.
      const { name, outcome } = placeArrival(contents, { name: sentName, cid: cid.toString() })
      if (outcome === 'skipped') return await folder.state.keepContent([cid], { signal })

      const attributes = { mode: modeAfter(undefined), mtimeMs: fileTimeOf(clock.nowMs()) }
      const item = { type: 'file', ...content, ...attributes } as const
      await folder.state.put([{ names: [...above, name], before: null, item }], { signal, protectsRules: true })
    })
  }

  async *#withLimitChecks(
    secret: string,
    content: SentFile['content'],
    progress: { bytes: number },
  ): AsyncGenerator<Uint8Array> {
    let bytes = 0
    let checkedBytes = 0

    for await (const piece of content) {
      bytes += piece.byteLength
      if (bytes > progress.bytes) {
        progress.bytes = bytes
        this.#requireWithinLimits(secret)
      }
      if (bytes - checkedBytes >= inboxLimits.checkedBytes) {
        checkedBytes = bytes
        await this.#deps.requireRoom(inboxLimits.checkedBytes)
      }
      yield piece
    }
  }

  /** Checks the link's limits, counting the uploads in progress too. */
  #requireWithinLimits(secret: string): Inbox {
    const inbox = this.#links.find(secret)?.inbox
    if (!inbox) throw ended()

    const uploadsUnderWay = [...(this.#underWay.get(secret) ?? [])]
    if (inbox.files + uploadsUnderWay.length > inboxLimits.filesMax)
      throw new NodeError('LINK_FULL', `this link accepts at most ${inboxLimits.filesMax} files`)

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

const ended = (): NodeError => new NodeError('LINK_ENDED', 'this link has ended')

/** Returns the folder if it is still the inbox's and accepts changes. Throws otherwise. */
function requireAccepting({ folderId }: Inbox, folder: OpenFolder | undefined): OpenFolder {
  if (!folder?.ids.includes(folderId)) throw ended()
  if (folder.options.mode !== 'both')
    throw new NodeError('UPLOADS_FULL', 'this link does not accept files at the moment')

  folder.requireRunning()
  return folder
}

/** Throws NAME_INVALID for a name that hides or disguises a file, or affects other files, as a SQLite journal does. */
export function requireHarmless(name: string): void {
  const folded = foldedName(name)
  const problems = [
    { applies: name === '', text: 'be empty' },
    { applies: /[/\\]/.test(name), text: 'contain a slash' },
    { applies: /[\p{Cc}\p{Bidi_Control}]/u.test(name), text: 'contain control characters' },
    { applies: folded.startsWith('.'), text: 'start with a dot' },
    { applies: databaseOf(folded) !== undefined, text: 'be that of a database journal' },
    { applies: originalOf(name) !== undefined, text: 'be that of a conflict copy' },
  ]
  const problem = problems.find(({ applies }) => applies)
  if (problem) throw new FilesError('NAME_INVALID', `the name of a file must not ${problem.text}`)

  // Throws for any other name that a folder cannot have.
  newPath(name)
}
