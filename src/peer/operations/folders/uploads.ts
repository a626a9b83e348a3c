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
import { NodeError } from '../../home/errors.ts'
import { requireCount, requireTime } from './arguments.ts'
import { Availability } from './availability.ts'
import { failureOf, requireBatch } from './batches.ts'
import { type FolderFilesDeps, newPath } from './files.ts'
import { fileLimits } from './limits.ts'
import type { ListingCache } from './listings.ts'
import { namesWith, placeArrival } from './naming.ts'
import { Targets } from './targets.ts'
import { type Claim, UploadParts, type UploadPartsDeps } from './upload-parts.ts'

type Methods = Pick<PeerFolders, 'uploadCheck' | 'uploadWrite' | 'uploadFinish' | 'uploadCancel'>
type Results = Awaited<ReturnType<Methods['uploadFinish']>>['results']
type Content = Pick<Ingested, 'cid' | 'sizeBytes' | 'dagBytes'>

export interface FolderUploadsDeps extends FolderFilesDeps {
  /** A function, because these dependencies are created after the folder operations. */
  uploading: () => Omit<UploadPartsDeps, 'clock'>
}

export function folderUploads(deps: FolderUploadsDeps, listings: ListingCache): Methods {
  const { operations, needFolders, clock } = deps
  const availability = new Availability(clock)
  let uploadParts: UploadParts | undefined
  const parts = (): UploadParts => {
    uploadParts ??= new UploadParts({ clock, ...deps.uploading() })
    return uploadParts
  }

  const open = async (name: string, signal: AbortSignal): Promise<OpenFolder> => {
    const folder = requireAcceptsUploads(await needFolders().attach(name, signal))
    folder.requireRunning()
    return folder
  }

  return {
    uploadCheck: (name, file, cid, size, options = {}) =>
      operations.run(options, async (signal) => {
        const claim = claimOf({ file, cid, size })
        const folder = await open(name, signal)
        await folder.catchUp(signal)

        const { contents } = await new Targets(folder, listings).directory(claim.names.slice(0, -1))
        const isListed = contents.namesWith(claim.cid).length > 0
        if (isListed && (await availability.check(folder, cid, signal))) return { offset: size }

        const offset = parts().offset(folder, claim)
        if (offset < size) await parts().requireRoom(folder, claim, offset)
        return { offset }
      }),
    uploadWrite: (name, file, cid, size, offset, content, options = {}) =>
      operations.run(options, async (signal) => {
        const claim = claimOf({ file, cid, size })
        requireCount('offset', offset)

        const written = await parts().write(await open(name, signal), claim, { offset, content, signal })
        return { offset: written }
      }),
    uploadFinish: (name, files, { replace, ...options } = {}) =>
      operations.run(options, async (signal) => {
        requireBatch(files)

        const results = await needFolders().write(name, signal, async (folder) => {
          await using batch = new UploadBatch(requireAcceptsUploads(folder), {
            ...options,
            parts: parts(),
            listings,
            availability,
            signal,
          })

          const results: Results = []
          for (const file of files) {
            const placing = batch.add({ ...file, modifiedMs: file.modifiedMs ?? clock.nowMs() }, replace)
            const result = await placing.then(
              (placed) => ({ placed }),
              (error) => ({ failed: failureOf(file.file, error) }),
            )
            results.push(result)
          }

          await batch.commit()
          return results
        })

        return { results }
      }),
    uploadCancel: (name, file, cid, size, options = {}) =>
      operations.run(options, async (signal) => {
        const claim = claimOf({ file, cid, size })
        using handle = await needFolders().read(name, signal)

        const bytes = parts().offset(handle.folder, claim)
        await parts().discard(handle.folder, claim)
        return { bytes }
      }),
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

    if (outcome === 'skipped') {
      await this.#skip(claim)
    } else {
      requirePermitted([{ names }], this.#deps)
      const { cid, sizeBytes, dagBytes } = await this.#content(claim, above)
      const mtimeMs = fileTimeOf(file.modifiedMs)

      const { nodes, state } = this.#folder.state
      const replaced = outcome === 'replaced' ? await nodes.shownAt(state.top, names) : undefined
      const mode = modeAfter(replaced?.item)

      // `before: null` says that the name was free; undefined replaces the file that the folder has now.
      // If two files of this batch replace the same file, the second becomes a conflict copy.
      const before = outcome === 'replaced' ? undefined : null
      this.#puts.push({ names, before, item: { type: 'file', cid, sizeBytes, dagBytes, mode, mtimeMs } })
      contents.add(name, { type: 'file', cid: claim.cid })
    }

    this.#placedClaims.push(claim)
    return { file: claim.names.join('/'), storedAs: names.join('/'), outcome }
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
