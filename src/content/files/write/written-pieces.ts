// Bookkeeping for the files that `get` writes. Their blocks, called pieces here, bypass the store, so that fetched
// content is not on the disk twice. The location of each piece is recorded as a reference, so that this peer can still
// read and serve it. Each partial file has a table row, called a note, so that an interrupted `get` can resume.
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import type { Clock } from '../../../base/clock.ts'
import { logged } from '../../../base/failures.ts'
import { readVarint } from '../../../base/frames.ts'
import type { Log } from '../../../base/log.ts'
import type { Random } from '../../../base/random.ts'
import { type StepResult, type Worker, whileActive } from '../../../base/worker.ts'
import { codecs } from '../../../core/block.ts'
import type { ReferencedFile, References, Table } from '../../../core/ports.ts'
import { cid, count, message, row, text } from '../../../core/shapes.ts'
import { times } from '../../../core/times.ts'
import { FilesError } from '../errors.ts'
import { fileIoLimits, fileIoTimes } from '../limits.ts'
import { describe, remove } from '../system/disk.ts'
import { isTemporary, underWay } from './temporary.ts'

const { encode, decode } = message(
  row('note of a file', {
    /** The file's current, temporary path. */
    path: text('path', Number.MAX_SAFE_INTEGER),
    /** Its path once it is complete. */
    target: text('path', Number.MAX_SAFE_INTEGER),
    root: cid('CID of a file'),
    /** Not used any more. */
    pieces: count('number of pieces'),
    /** The wall time of the last write. */
    wroteMs: count('time'),
  }),
  { refuse: (what) => new FilesError('DISK_FAILED', `the saved index of downloaded file pieces has ${what}`) },
)

type Note = ReturnType<typeof decode>

const isComplete = ({ path, target }: Note) => path === target
/** True for a partial file that is not being written now. */
const isInterrupted = (note: Note) => !isComplete(note) && !underWay.has(note.path)

/** A file that `get` has begun to write. */
export interface HalfWritten {
  fileId: string
  path: string
}

/**
 * The table's key ranges. A `file/ID` row stores the `Note` of a partly written file. Earlier releases kept these rows
 * for complete files too. They also wrote a `piece/MULTIHASH` row with the location of each written block: a file ID,
 * an offset, a length and a path suffix. A range ends at its prefix with `0`, the character that follows `/`.
 */
const filePrefix = 'file/'
const afterFilePrefix = 'file0'
const piecePrefix = 'piece/'
const afterPiecePrefix = 'piece0'
const idCharacters = 12

export interface WrittenPiecesDeps {
  table: Table
  references: References
  clock: Clock
  log: Log
  random: Random
}

type Piece = ReferencedFile['blocks'][number]
type Names = Pick<Note, 'root' | 'path' | 'target'>

export class WrittenPieces implements Worker {
  readonly name = 'files of get'
  readonly #deps: WrittenPiecesDeps

  constructor(deps: WrittenPiecesDeps) {
    this.#deps = deps
  }

  /**
   * Moves the block locations that earlier releases kept in `piece/` rows into `references`, then deletes the notes of
   * complete files. An interruption is safe, because a row is deleted only after its location has been saved.
   */
  async migrate(): Promise<void> {
    const { table, references } = this.#deps
    for (;;) {
      const rows = [
        ...table.range({ from: piecePrefix, to: afterPiecePrefix, limit: fileIoLimits.folderNotesTogether }),
      ]
      if (rows.length === 0) break

      const located = rows.map(([key, value]) => legacyPiece(table, key, value))
      await references.add(located.filter((file) => file !== undefined))
      await table.write(rows.map(([key]) => ({ delete: key })))
    }

    const complete = this.#notes().filter(isComplete)
    if (complete.length > 0) await table.write(complete.map(({ key }) => ({ delete: key })))
  }

  /** The partial files that are not being written now, keyed by `partialFileKey`. */
  halfWritten(): Map<string, HalfWritten> {
    const found = new Map<string, HalfWritten>()
    for (const { key, ...note } of this.#notes()) {
      if (!isInterrupted(note)) continue
      found.set(partialFileKey(note.root, note.target), { fileId: key.slice(filePrefix.length), path: note.path })
    }
    return found
  }

  /** Starts recording a file that is written at a temporary path. `earlier` is the partial file that it resumes. */
  begin(file: Names, earlier?: HalfWritten): PiecesOfFile {
    return new PiecesOfFile(this.#deps, file, earlier)
  }

  /** Returns a recorder for the single-block files that are written below a directory. */
  below(path: string): WholeFiles {
    return new WholeFiles(path, this.#deps)
  }

  isRecorded({ cid, path }: { cid: CID; path: string }): boolean {
    return this.#deps.references.pathsOf(cid).includes(path)
  }

  status(): string {
    return 'forgets deleted files, and removes partial downloads after a week'
  }

  async step(signal?: AbortSignal): Promise<StepResult> {
    for (const { key, ...note } of this.#notes()) {
      if (isInterrupted(note)) await this.#tidyPartialFile(key, note)
    }

    await this.#deps.references.tidy({ signal })
    return whileActive(fileIoTimes.piecesTidyMs)
  }

  /** Deletes a partial file that was abandoned long ago, and forgets one that was abandoned or is gone. */
  async #tidyPartialFile(key: string, note: Note): Promise<void> {
    const { table, references, clock, log } = this.#deps
    const isAbandoned = clock.nowMs() - note.wroteMs > times.trashMs
    if (isAbandoned && isTemporary(note.path)) await remove(note.path).catch(logged(log, 'delete a temporary file'))

    const isObsolete = isAbandoned || (await isMissing(note))
    if (!isObsolete) return

    await references.forget([note.path])
    await table.write([{ delete: key }])
  }

  #notes(): (Note & { key: string })[] {
    const rows = this.#deps.table.range({ from: filePrefix, to: afterFilePrefix })
    return Array.from(rows, ([key, value]) => ({ key, ...decode(value) }))
  }
}

/**
 * Records the pieces of one file while it is written. Locations are saved at most once a second, and a crash loses
 * those that are not saved yet.
 */
export class PiecesOfFile {
  readonly #deps: WrittenPiecesDeps
  readonly #key: string
  readonly #file: Names
  #areAny: boolean
  #hasNote = false
  #unsaved: Piece[] = []
  #savedMs: number
  #lastSave: Promise<unknown> = Promise.resolve()

  constructor(deps: WrittenPiecesDeps, file: Names, earlier?: HalfWritten) {
    this.#deps = deps
    this.#file = file
    const fileId = earlier?.fileId ?? Buffer.from(deps.random.bytes(idCharacters / 2)).toString('hex')
    this.#key = filePrefix + fileId
    this.#areAny = earlier !== undefined
    this.#savedMs = deps.clock.monotonicMs()
    if (!earlier) return

    // The resumed file has been renamed. Record that now, or a crash in the first second would lose all earlier
    // progress.
    this.#save()
    this.#enqueue(() => deps.references.move(earlier.path, file.path))
  }

  /** True if any block has been written, in this attempt or an earlier one. */
  get areAny(): boolean {
    return this.#areAny
  }

  wrote({ cid, offset, length }: Piece): void {
    // Only raw blocks are exact byte ranges of the file.
    if (cid.code === codecs.raw) this.#unsaved.push({ cid, offset, length })
    this.#areAny = true

    const nowMs = this.#deps.clock.monotonicMs()
    if (nowMs - this.#savedMs < fileIoTimes.piecesNotedMs) return
    this.#savedMs = nowMs
    this.#save()
  }

  /** Call once the file is complete and renamed. Records its pieces under the final path, and deletes its note. */
  async placed(): Promise<void> {
    const { table, references } = this.#deps
    const { path, target } = this.#file
    const blocks = this.#unsaved.splice(0)

    this.#enqueue(async () => {
      // Move the locations that were saved under the temporary path. Either call also drops those of a replaced file.
      if (this.#hasNote) await references.move(path, target)
      else await references.forget([target])

      const adding = references.add([{ path: target, blocks }])
      const deletingNote = this.#hasNote ? table.write([{ delete: this.#key }]) : undefined
      await Promise.all([adding, deletingNote])
    })
    await this.#lastSave
  }

  /** Call if the file stays incomplete. Records the pieces written so far, ignoring errors. */
  async end(): Promise<void> {
    if (this.#areAny) this.#save()
    await this.#lastSave
  }

  #save(): void {
    const { table, references, clock } = this.#deps
    const blocks = this.#unsaved.splice(0)
    const value = encode({ ...this.#file, pieces: 0, wroteMs: Math.round(clock.nowMs()) })
    this.#hasNote = true
    this.#enqueue(() =>
      Promise.all([table.write([{ put: this.#key, value }]), references.add([{ path: this.#file.path, blocks }])]),
    )
  }

  // Queues a write after the earlier ones. A failure only causes pieces to be fetched again.
  #enqueue(work: () => Promise<unknown>): void {
    this.#lastSave = this.#lastSave.then(work).catch(logged(this.#deps.log, 'record the locations of written blocks'))
  }
}

/** Files of one piece each, recorded in batches. */
export class WholeFiles implements AsyncDisposable {
  readonly #folder: string
  readonly #log: Log
  readonly #references: References
  #unsaved: ReferencedFile[] = []
  #lastSave: Promise<void> = Promise.resolve()

  constructor(folder: string, { references, log }: WrittenPiecesDeps) {
    this.#log = log
    this.#folder = folder
    this.#references = references
  }

  /** Records a file that has reached its final path. */
  add({ cid, path, sizeBytes }: { cid: CID; path: string; sizeBytes: number }): void {
    // Skip a block that is not raw, because its bytes differ from the file's. Also skip a download that is a single
    // file, because its root block is in the store anyway.
    if (cid.code !== codecs.raw || path === this.#folder) return
    this.#unsaved.push({ path, blocks: [{ cid, offset: 0, length: sizeBytes }] })
    if (this.#unsaved.length >= fileIoLimits.folderNotesTogether) this.#save()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#save()
    await this.#lastSave
  }

  #save(): void {
    const files = this.#unsaved.splice(0)
    const record = async () => {
      await this.#references.forget(files.map(({ path }) => path))
      await this.#references.add(files)
    }
    this.#lastSave = this.#lastSave.then(record).catch(logged(this.#log, 'record the locations of written blocks'))
  }
}

/** Decodes the block location in an earlier release's `piece/` row. Undefined if its `file/` row is missing. */
function legacyPiece(table: Table, key: string, value: Uint8Array): ReferencedFile | undefined {
  const fileId = Buffer.from(value.subarray(0, idCharacters)).toString('latin1')
  const note = table.get(filePrefix + fileId)
  if (!note) return undefined

  const offset = readVarint(value, idCharacters)
  const length = readVarint(value, offset.next)
  const pathSuffix = Buffer.from(value.subarray(length.next)).toString()

  const multihash = Digest.decode(Buffer.from(key.slice(piecePrefix.length), 'hex'))
  const cid = CID.createV1(codecs.raw, multihash)
  return { path: decode(note).path + pathSuffix, blocks: [{ cid, offset: offset.value, length: length.value }] }
}

/** False if the path cannot be examined, because the file may still be there. */
async function isMissing({ path }: Note): Promise<boolean> {
  const stats = await describe(path).catch(() => 'unknown')
  return stats === undefined
}

/** Identifies a partial file by its content and its target path. */
export function partialFileKey(root: CID, target: string): string {
  return `${root} ${target}`
}
