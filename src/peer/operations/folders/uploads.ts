// The operations of resumable uploads. The CID that a client declares is compared only with the files of the target
// directory and with the bytes sent. The store is never searched for it, so a client cannot probe for other content.
// A client checks where to continue, writes the rest, and finishes a batch of files, which adds them to the folder.

import type { CID } from 'multiformats/cid'
import type { PlacedFile, UploadedFile } from '../../../api/folder-uploads.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import { Scope } from '../../../base/scope.ts'
import { CoreError } from '../../../core/block.ts'
import { formatSize } from '../../../core/units.ts'
import { type ChangeOptions, requirePermitted } from '../../../folders/ignore/protection.ts'
import { modeAfter } from '../../../folders/map/attributes.ts'
import { fileTimeOf } from '../../../folders/map/dates.ts'
import type { Put } from '../../../folders/map/put.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { Ingested } from '../../buckets/folders.ts'
import { requireCount, requireTime } from '../../ground/folders/arguments.ts'
import { type FolderFilesDeps, newPath } from '../../ground/folders/files.ts'
import { fileLimits } from '../../ground/folders/limits.ts'
import type { ListingCache } from '../../ground/folders/listings.ts'
import { namesWith, placeArrival } from '../../ground/folders/naming.ts'
import { Targets } from '../../ground/folders/targets.ts'
import { NodeError } from '../../home/errors.ts'
import { Availability } from './availability.ts'
import { failureOf, requireBatch } from './batches.ts'
import { type Claim, UploadParts, type UploadPartsDeps } from './upload-parts.ts'

type Methods = Pick<PeerFolders, 'uploadCheck' | 'uploadWrite' | 'uploadFinish' | 'uploadCancel'>
type Results = Awaited<ReturnType<Methods['uploadFinish']>>['results']
type Content = Pick<Ingested, 'cid' | 'sizeBytes' | 'dagBytes'>

export interface FolderUploadsDeps extends FolderFilesDeps {
  /** A function, because these dependencies are created after the folder operations. */
  uploading: () => Omit<UploadPartsDeps, 'clock'>
}

export function folderUploads(deps: FolderUploadsDeps, listings: ListingCache): Methods {
  const { operations } = deps
  const uploads = new ResumableUploads(deps, listings)

  return {
    uploadCheck: (name, file, cid, size, options = {}) =>
      operations.run(options, async (signal) => await uploads.check(name, claimOf({ file, cid, size }), signal)),
    uploadWrite: (name, file, cid, size, offset, content, options = {}) =>
      operations.run(options, async (signal) => {
        const claim = claimOf({ file, cid, size })
        return await uploads.write(name, claim, { offset, content, signal })
      }),
    uploadFinish: (name, files, { replace, ...options } = {}) =>
      operations.run(options, (signal) => uploads.finish(name, files, { ...options, replace, signal })),
    uploadCancel: (name, file, cid, size, options = {}) =>
      operations.run(options, async (signal) => await uploads.cancel(name, claimOf({ file, cid, size }), signal)),
  }
}

/** A claim is what the client declares about a file: its path, CID and size. */
class ResumableUploads {
  readonly #deps: FolderUploadsDeps
  readonly #listings: ListingCache
  readonly #availability: Availability
  #createdParts: UploadParts | undefined

  constructor(deps: FolderUploadsDeps, listings: ListingCache) {
    this.#deps = deps
    this.#listings = listings
    this.#availability = new Availability(deps.clock)
  }

  /** Returns the offset from which the client has to send. It is the file's size if nothing needs to be sent. */
  async check(name: string, claim: Claim, signal: AbortSignal): Promise<{ offset: number }> {
    const folder = await this.#open(name, signal)
    await folder.catchUp(signal)
    await folder.uploadCheck.require(claim, { signal })

    const { contents } = await new Targets(folder, this.#listings).directory(claim.names.slice(0, -1))
    const isListed = contents.namesWith(claim.cid).length > 0
    if (isListed && (await this.#availability.check(folder, claim.cid, signal))) return { offset: claim.size }

    const offset = this.#parts.offset(folder, claim)
    if (offset < claim.size) await this.#parts.requireRoom(folder, claim, offset)
    return { offset }
  }

  async write(
    name: string,
    claim: Claim,
    part: { offset: number; content: AsyncIterable<Uint8Array>; signal: AbortSignal },
  ): Promise<{ offset: number }> {
    requireCount('offset', part.offset)

    const offset = await this.#parts.write(await this.#open(name, part.signal), claim, part)
    return { offset }
  }

  /** Adds the files to the folder in one change. A file that fails is reported, and does not hold up the others. */
  async finish(
    name: string,
    files: readonly UploadedFile[],
    { replace, ...options }: ChangeOptions & { replace: boolean | undefined; signal: AbortSignal },
  ): Promise<{ results: Results }> {
    const { needFolders, clock } = this.#deps
    requireBatch(files)

    return await needFolders().write(name, options.signal, async (folder) => {
      await using batch = new UploadBatch(requireAcceptsUploads(folder), {
        ...options,
        parts: this.#parts,
        listings: this.#listings,
        availability: this.#availability,
      })

      const results: Results = []
      for (const file of files) {
        const datedFile = { ...file, modifiedMs: file.modifiedMs ?? clock.nowMs() }
        try {
          results.push({ placed: await batch.add(datedFile, replace) })
        } catch (error) {
          results.push({ failed: failureOf(file.file, error) })
        }
      }

      await batch.commit()
      return { results }
    })
  }

  /** Discards what has been sent, and returns its size. */
  async cancel(name: string, claim: Claim, signal: AbortSignal): Promise<{ bytes: number }> {
    using handle = await this.#deps.needFolders().read(name, signal)

    const bytes = this.#parts.offset(handle.folder, claim)
    await this.#parts.discard(handle.folder, claim)
    return { bytes }
  }

  async #open(name: string, signal: AbortSignal): Promise<OpenFolder> {
    const folder = requireAcceptsUploads(await this.#deps.needFolders().attach(name, signal))
    folder.requireRunning()
    return folder
  }

  /** The stored parts of unfinished uploads. */
  get #parts(): UploadParts {
    this.#createdParts ??= new UploadParts({ clock: this.#deps.clock, ...this.#deps.uploading() })
    return this.#createdParts
  }
}

interface BatchDeps extends ChangeOptions {
  parts: UploadParts
  listings: ListingCache
  availability: Availability
  signal: AbortSignal
}

/** The files of one `uploadFinish`. Each file's name is chosen with the earlier files of the batch in place. */
class UploadBatch implements AsyncDisposable {
  readonly #folder: OpenFolder
  readonly #deps: BatchDeps
  readonly #scope = new Scope()
  readonly #targets: Targets
  readonly #puts: Put[] = []
  /** Uploaded content of files that the folder already lists. */
  readonly #sentAgain: CID[] = []
  readonly #placedClaims: Claim[] = []

  constructor(folder: OpenFolder, deps: BatchDeps) {
    this.#folder = folder
    this.#deps = deps
    this.#targets = new Targets(folder, deps.listings)
  }

  async add(file: UploadedFile & { modifiedMs: number }, replace: boolean | undefined): Promise<PlacedFile> {
    const claim = claimOf(file)
    requireTime('modifiedMs', file.modifiedMs, Number.MAX_SAFE_INTEGER)

    const { above, contents } = await this.#targets.directory(claim.names.slice(0, -1))
    const arrival = { name: claim.names.at(-1)!, cid: claim.cid, anyName: file.anyName, replace }
    const { name, outcome } = placeArrival(contents, arrival)
    const names = [...above, name]
    await this.#folder.uploadCheck.require({ names }, { signal: this.#deps.signal })

    if (outcome === 'skipped') {
      await this.#skip(claim)
    } else {
      const put = await this.#putOf(claim, { names, modifiedMs: file.modifiedMs, isReplacing: outcome === 'replaced' })
      this.#puts.push(put)
      contents.add(name, { type: 'file', cid: claim.cid })
    }

    this.#placedClaims.push(claim)
    return { file: claim.names.join('/'), storedAs: names.join('/'), outcome }
  }

  /** The edit that stores the file at the path `names`. */
  async #putOf(
    claim: Claim,
    { names, modifiedMs, isReplacing }: { names: string[]; modifiedMs: number; isReplacing: boolean },
  ): Promise<Put> {
    requirePermitted([{ names }], this.#deps)
    const { cid, sizeBytes, dagBytes } = await this.#content(claim, names.slice(0, -1))
    const mtimeMs = fileTimeOf(modifiedMs)

    const { nodes, state } = this.#folder.state
    const replaced = isReplacing ? await nodes.shownAt(state.top, names) : undefined
    const mode = modeAfter(replaced?.item)

    // `before: null` says that the name was free; undefined replaces the file that the folder has now.
    // If two files of this batch replace the same file, the second becomes a conflict copy.
    const before = isReplacing ? undefined : null
    return { names, before, item: { type: 'file', cid, sizeBytes, dagBytes, mode, mtimeMs } }
  }

  /** Adds the files to the folder. The stored uploads are discarded last, so a failure loses nothing that was sent. */
  async commit(): Promise<void> {
    const { parts, signal } = this.#deps
    if (this.#sentAgain.length > 0) await this.#folder.state.keepContent(this.#sentAgain, { signal })
    if (this.#puts.length > 0) await this.#folder.state.put(this.#puts, { signal })
    await Promise.all(this.#placedClaims.map((claim) => parts.discard(this.#folder, claim, { isUsed: true })))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#scope.close()
  }

  /** The uploaded content, or else an identical file in the same directory. Throws UPLOAD_UNKNOWN and MISMATCH. */
  async #content(claim: Claim, above: readonly string[]): Promise<Content> {
    const { parts, listings, signal } = this.#deps
    const uploaded = await parts.join(this.#folder, claim, signal)
    if (uploaded) return this.#scope.use(uploaded)

    const { nodes, state } = this.#folder.state
    const [identicalName] = namesWith((await listings.at(this.#folder, above)).entries, claim.cid)
    if (identicalName === undefined) throw notSent()

    const item = (await nodes.shownAt(state.top, [...above, identicalName]))?.item
    if (item?.type !== 'file' || item.cid.toString() !== claim.cid) throw notSent()

    await this.#requireAvailable(claim)
    return item
  }

  /**
   * Handles a file that the folder already lists. If it was uploaded anyway, the existing file may be unreadable and
   * the upload its only copy, so the upload is kept. Throws UPLOAD_UNKNOWN and MISMATCH.
   */
  async #skip(claim: Claim): Promise<void> {
    const uploaded = await this.#deps.parts.join(this.#folder, claim, this.#deps.signal)
    if (uploaded) this.#sentAgain.push(this.#scope.use(uploaded).cid)
    else await this.#requireAvailable(claim)
  }

  async #requireAvailable({ cid }: Claim): Promise<void> {
    if (!(await this.#deps.availability.confirm(this.#folder, cid, this.#deps.signal))) throw notSent()
  }
}

function notSent(): NodeError {
  return new NodeError('UPLOAD_UNKNOWN', 'the file has not been sent completely, or its upload has expired')
}

/** Throws ROLE_REFUSED if the folder is send-only or receive-only. That code tells a client to stop all uploads. */
function requireAcceptsUploads(folder: OpenFolder): OpenFolder {
  const { name, mode } = folder.options
  if (mode === 'both') return folder
  throw new CoreError(
    'ROLE_REFUSED',
    `the folder '${name}' is ${mode}-only on this machine; upload through another machine`,
  )
}

/** A CIDv1 in base32 with a SHA-256 hash, of a raw block (`bafkrei…`) or a dag-pb node (`bafybei…`). */
const fileCidPattern = /^baf(kre|ybe)i[a-z2-7]{52}$/

/** Throws REQUEST_INVALID and NAME_INVALID. */
function claimOf({ file, cid, size }: Pick<UploadedFile, 'file' | 'cid' | 'size'>): Claim {
  requireCount('size', size)
  if (size > fileLimits.uploadBytesMax)
    throw new NodeError('REQUEST_INVALID', `an upload can have at most ${formatSize(fileLimits.uploadBytesMax)}`)
  if (!fileCidPattern.test(cid))
    throw new NodeError('REQUEST_INVALID', "cid must be the file's CIDv1 with SHA-256, in base32")

  return { names: newPath(file), cid, size }
}
