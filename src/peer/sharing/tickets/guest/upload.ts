// `send --to`: adds files and directories through an upload link. The link's owner answers each header, and then a
// file's bytes, with a *receipt*: 'ok', or the reason for a refusal.
import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { join, posix } from 'node:path'
import type { Uploaded, UploadOptions } from '../../../../api/tickets.ts'
import { withDeadline } from '../../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../../base/errors.ts'
import { Scope } from '../../../../base/scope.ts'
import { addStream, discardingWriter } from '../../../../content/files/add/add.ts'
import { FilesError } from '../../../../content/files/errors.ts'
import {
  closeFile,
  describeOpen,
  markAt,
  openToRead,
  readAt,
  readFolder,
} from '../../../../content/files/system/disk.ts'
import { defaultProfile } from '../../../../content/files/unixfs/profiles.ts'
import { sha256Text } from '../../../../core/block.ts'
import type { Message } from '../../../../core/shapes.ts'
import { counted } from '../../../../core/units.ts'
import { ThrottledChannel } from '../../../../network/exchange/throttled-network.ts'
import { leftOutOf, noOmissions, omissionsIn } from '../../../ground/local-paths/contents.ts'
import { NodeError } from '../../../home/errors.ts'
import type { Outgoing } from '../../gate/outgoing.ts'
import { isUnwantedKind, parseUploadPath } from '../../links/upload-path.ts'
import { guestLimits, guestTimes } from '../limits.ts'
import {
  type Beginning,
  Dialog,
  fileHeaders,
  type Receipt,
  receipts,
  resumeAnswers,
  resumeOffers,
} from '../messages.ts'
import { type GatherDeps, gatherFiles, type SendSource, type SentFiles } from '../owner/sent-files.ts'
import { asReceiver } from './dial.ts'
import { openUploadJournal, type UploadJournal } from './upload-journal.ts'
import { type GuestDeps, interrupted, Visit } from './visit.ts'

const pieceBytes = 256 * 1024

interface Entry {
  /** On this machine. */
  path: string
  /** The path below the link's directory. */
  target: string
  isFolder: boolean
}

/**
 * Sends all that it can, and then throws LINK_FULL, NAME_INVALID or ADD_INCOMPLETE if something is missing. Throws what
 * `Visit` and `gatherFiles` throw. Repeating it sends only what has not arrived.
 */
export async function uploadFiles(
  deps: GuestDeps,
  { source, outgoingAt }: Pick<GatherDeps, 'outgoingAt'> & { source: SendSource },
  ticket: string,
  options: UploadOptions,
): Promise<Uploaded> {
  using visit = new Visit(deps, ticket, options.password, asReceiver)
  // A stream cannot be read again, so try the ticket first. The connection might not outlast the stream.
  if (typeof source !== 'string') {
    const { dialog } = await visit.enter('upload', undefined, options)
    dialog.channel.abort(new Error('the test is over'))
  }

  await using scope = new Scope()
  const files = await gatherFiles({ home: deps.home, random: deps.random, outgoingAt, scope }, source, options)

  const journal = await openUploadJournal(deps, visit.ticket.secret)
  return await new GuestUpload(deps, { visit, journal, files }, options).run()
}

/** Reads a file's bytes in this range. Throws FILE_CHANGED. */
type ReadRange = (from: number, to: number) => AsyncGenerator<Uint8Array>

interface UploadParts {
  visit: Visit
  journal: UploadJournal
  files: SentFiles
}

class GuestUpload {
  readonly #deps: GuestDeps
  readonly #parts: UploadParts
  readonly #options: UploadOptions
  readonly #result = { files: 0, size: 0, earlier: 0, refused: [] as string[] }
  /** Why entries are missing that the sender expects to arrive. */
  readonly #failures: Error[] = []
  /** Undefined after a file that was broken off, since the owner still waits for its bytes. */
  #dialog: Dialog | undefined
  #ownerResumes = false

  constructor(deps: GuestDeps, parts: UploadParts, options: UploadOptions) {
    this.#deps = deps
    this.#parts = parts
    this.#options = options
  }

  async run(): Promise<Uploaded> {
    const { name, signal } = this.#options
    const { parts } = this.#parts.files
    const omissions = noOmissions()
    await this.#connect()

    for (const part of parts) {
      // A link takes no hidden names, but a directory that was asked for by its path is meant to arrive.
      const ownName = part.isFolder ? part.name.replace(/^\.+/, '') : part.name
      const target = parts.length > 1 ? posix.join(name ?? '', ownName) : (name ?? ownName)
      await this.#sendTree(part, { path: part.path, target, isFolder: part.isFolder })

      const found = await omissionsIn(part, { isHidden: (name) => name.startsWith('.'), signal })
      for (const kind of ['ignored', 'hidden', 'special'] as const)
        for (const path of found[kind]) omissions[kind].push(parts.length > 1 ? `${target}/${path}` : path)
    }

    if (this.#failures.length > 0) throw this.#incomplete()
    const leftOut = leftOutOf(omissions)
    return { ...this.#result, ignored: leftOut.ignored.count, leftOut }
  }

  async #connect(): Promise<Dialog> {
    if (this.#dialog) return this.#dialog

    const { dialog, answer } = await this.#parts.visit.enter('upload', undefined, this.#options)
    if (answer.kind !== 'ready' || !answer.keepsPaths)
      throw new NodeError(
        'LINK_FLAT',
        "the link's owner runs a potluck before 0.7.0, which keeps no directories or times; nothing is sent until the owner has upgraded",
      )

    this.#ownerResumes = answer.resumes
    this.#dialog = new Dialog(new ThrottledChannel(dialog.channel, this.#deps.throttles))
    return this.#dialog
  }

  /** Sends an entry and all below it. A failure that concerns only one entry is noted. */
  async #sendTree(part: Outgoing, entry: Entry): Promise<void> {
    const { path, target, isFolder } = entry
    const { refused } = this.#result
    this.#options.signal?.throwIfAborted()

    try {
      const receipt = await this.#sendOnce(entry)
      if (receipt === 'ended') throw this.#parts.visit.errorFor('unknown')
      if (receipt === 'unavailable') throw unavailable(path, this.#result.files)
      if (receipt === 'full') this.#failures.push(new NodeError('LINK_FULL', `the link has no room for '${path}'`))
      if (receipt === 'name' && (path === part.path || isMissed(target, isFolder)))
        this.#failures.push(misnamed(target))
      if (receipt === 'name') refused.push(path)
      if (receipt !== 'ok' || !isFolder) return

      const listing = await readFolder(path)
      for (const name of listing.misnamed) this.#failures.push(misnamed(`${target}/${name}`))

      await part.enter(path, listing.entries)
      for (const child of listing.entries) {
        const below = { path: join(path, child.name), target: `${target}/${child.name}`, isFolder: child.isDirectory() }
        if (part.isLeftOut(below.path, below.isFolder)) continue

        if (below.isFolder || child.isFile()) await this.#sendTree(part, below)
        else refused.push(below.path)
      }
    } catch (error) {
      if (!(error instanceof FilesError)) throw error
      this.#failures.push(error)
    }
  }

  /** Sends an entry, unless it has arrived before as it is now. */
  async #sendOnce(entry: Entry): Promise<Receipt> {
    const { journal } = this.#parts
    if (!isUploadPath(entry.target, entry.isFolder)) return 'name'

    const key = `${entry.target}\0${await this.#versionOf(entry)}`
    const hasArrived = journal.has(key)
    if (!hasArrived) {
      const receipt = await this.#send(entry, sha256Text(key, 'hex'))
      if (receipt !== 'ok') return receipt
      await journal.add(key)
    }

    if (!entry.isFolder) this.#result.files++
    if (!entry.isFolder && hasArrived) this.#result.earlier++
    return 'ok'
  }

  /** A text that changes with the entry. */
  async #versionOf({ path, isFolder }: Entry): Promise<string> {
    if (isFolder) return ''

    try {
      if (!this.#parts.files.isStream) return `${path} ${markAt(path)?.mark}`

      const hash = createHash('sha256')
      for await (const piece of createReadStream(path, { signal: this.#options.signal })) hash.update(piece)
      return hash.digest('hex')
    } catch (cause) {
      this.#options.signal?.throwIfAborted()
      throw new FilesError('DISK_FAILED', `cannot read '${path}': ${sentenceOf(cause)}`, { cause })
    }
  }

  /** Throws the best explanation of a failure: a cancellation, a local file, an ended ticket, or the network. */
  async #send(entry: Entry, id: string): Promise<Receipt> {
    const dialog = await this.#connect()

    try {
      if (!entry.isFolder) return await this.#sendFile(dialog, entry, id)

      await dialog.say(fileHeaders, { ...headerOf(entry), sizeBytes: 0, mtimeMs: undefined, id: undefined })
      return await this.#hear(dialog, receipts)
    } catch (error) {
      this.#options.signal?.throwIfAborted()
      if (error instanceof FilesError) throw error

      // This throws if the ticket has ended.
      await this.#parts.visit.enter('upload', undefined, this.#options)
      throw interrupted(error, asReceiver)
    }
  }

  async #sendFile(dialog: Dialog, entry: Entry, id: string): Promise<Receipt> {
    const { signal, onProgress } = this.#options
    const { path, target } = entry
    const descriptor = await openToRead(path)
    await using _closing = { [Symbol.asyncDispose]: () => closeFile(descriptor, path) }
    const { size, mtimeMs } = await describeOpen(descriptor, path)

    const sentMs = Math.round(mtimeMs)
    const header = { ...headerOf(entry), sizeBytes: size, mtimeMs: Number.isSafeInteger(sentMs) ? sentMs : undefined }
    const isResumable = this.#ownerResumes && size > defaultProfile.chunkBytes
    await dialog.say(fileHeaders, { ...header, id: isResumable ? id : undefined })
    const headerReceipt = await this.#hear(dialog, receipts)
    if (headerReceipt !== 'ok') return headerReceipt

    const read: ReadRange = async function* (from, to) {
      for (let offset = from; offset < to; offset += pieceBytes) {
        const piece = await readAt(descriptor, path, offset, Math.min(pieceBytes, to - offset))
        const isUnchanged = (await describeOpen(descriptor, path)).mtimeMs === mtimeMs
        if (!piece || !isUnchanged) throw new FilesError('FILE_CHANGED', `'${path}' changed while it was being sent`)
        yield piece
      }
    }

    try {
      const offset = isResumable ? await this.#agreeOnOffset(dialog, read, size) : 0
      for await (const piece of read(offset, size)) {
        const { byteLength } = piece
        await dialog.channel.write([piece], { signal })
        this.#result.size += byteLength
        onProgress?.({ phase: 'copying', done: this.#result.size, unit: 'bytes', note: target })
      }
    } catch (error) {
      dialog.channel.abort(error as Error)
      this.#dialog = undefined
      throw error
    }

    return await this.#hear(dialog, receipts)
  }

  /** Continues what the owner has only if that is, byte for byte, how the file begins. */
  async #agreeOnOffset(dialog: Dialog, read: ReadRange, size: number): Promise<number> {
    const { beginning } = await this.#hear(dialog, resumeOffers)
    if (!beginning) return 0

    const continues = beginning.sizeBytes < size && (await this.#beginsWith(read, beginning))
    await dialog.say(resumeAnswers, { continues })
    return continues ? beginning.sizeBytes : 0
  }

  async #beginsWith(read: ReadRange, { cid, sizeBytes }: Beginning): Promise<boolean> {
    const hash = (signal: AbortSignal) =>
      addStream({ writer: discardingWriter }, read(0, sizeBytes), { profile: defaultProfile, signal })

    try {
      const own = await withDeadline(this.#deps.clock, guestTimes.compareMs, 'comparing', hash, this.#options)
      return own.cid.equals(cid)
    } catch (error) {
      this.#options.signal?.throwIfAborted()
      if (codeOf(error) !== 'TIMED_OUT') throw error
      return false
    }
  }

  #hear<T>(dialog: Dialog, kind: Message<T>): Promise<T> {
    const { signal } = this.#options
    return withDeadline(this.#deps.clock, guestTimes.idleMs, 'the receipt', () => dialog.hear(kind), { signal })
  }

  /** One error that names the first failures. It keeps their code if they agree on one. */
  #incomplete(): Error {
    const failures = this.#failures
    const named = failures.slice(0, guestLimits.unreadableNamedMax).map(({ message }) => message)
    if (failures.length > named.length) named.push(`${failures.length - named.length} more are missing too`)

    const message = `${named.join('; ')}; ${counted(this.#result.files, 'other file')} arrived`
    const codes = new Set(failures.map(codeOf))
    if (codes.size === 1) return Object.assign(failures[0]!, { message })
    return new NodeError(codes.has('LINK_FULL') ? 'LINK_FULL' : 'ADD_INCOMPLETE', message)
  }
}

function headerOf({ target, isFolder }: Entry): { name: string; path: string; isDirectory: boolean } {
  return { name: posix.basename(target), path: target, isDirectory: isFolder }
}

function isUploadPath(path: string, isDirectory: boolean): boolean {
  try {
    parseUploadPath(path, { isDirectory })
    return true
  } catch {
    return false
  }
}

/** A sender can expect some kinds of files to stay behind, but not one with an odd name or a long path. */
function isMissed(target: string, isDirectory: boolean): boolean {
  return !isUnwantedKind(posix.basename(target)) && !isUploadPath(target, isDirectory)
}

function misnamed(target: string): FilesError {
  const rule =
    'it takes only plain UTF-8 names, and no hidden files, database journals, conflict copies or names that its folder ignores'
  return new FilesError('NAME_INVALID', `the link refuses the name '${target}': ${rule}`)
}

function unavailable(path: string, arrived: number): NodeError {
  const message = `the link cannot take '${path}' now; ${counted(arrived, 'file')} arrived before`
  return new NodeError('LINK_UNAVAILABLE', message, { retryable: true })
}
