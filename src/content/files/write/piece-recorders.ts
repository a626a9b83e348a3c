// Record where the blocks of a download are while `get` writes its files. written-pieces.ts creates these recorders,
// and explains the terms.
import type { CID } from 'multiformats/cid'
import type { Clock } from '../../../base/clock.ts'
import { logged } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import type { Random } from '../../../base/random.ts'
import { codecs } from '../../../core/block.ts'
import type { ReferencedFile, References, Table } from '../../../core/ports.ts'
import { fileIoLimits, fileIoTimes } from '../limits.ts'
import { encodeNote, filePrefix, idCharacters, type Names } from './piece-notes.ts'

export interface WrittenPiecesDeps {
  table: Table
  references: References
  clock: Clock
  log: Log
  random: Random
}

/** A file that `get` has begun to write. */
export interface HalfWritten {
  fileId: string
  path: string
}

type Piece = ReferencedFile['blocks'][number]

/**
 * Records the pieces of one file while it is written. Locations are saved at most once a second, and a crash loses
 * those that are not saved yet.
 */
export class PiecesOfFile {
  readonly #deps: WrittenPiecesDeps
  readonly #key: string
  readonly #file: Names
  #hasWrittenAny: boolean
  #hasNote = false
  #unsaved: Piece[] = []
  #savedMs: number
  #lastSave: Promise<unknown> = Promise.resolve()

  constructor(deps: WrittenPiecesDeps, file: Names, earlier?: HalfWritten) {
    this.#deps = deps
    this.#file = file
    const fileId = earlier?.fileId ?? Buffer.from(deps.random.bytes(idCharacters / 2)).toString('hex')
    this.#key = filePrefix + fileId
    this.#hasWrittenAny = earlier !== undefined
    this.#savedMs = deps.clock.monotonicMs()
    if (!earlier) return

    // The resumed file has been renamed. Record that now, or a crash in the first second would lose all earlier
    // progress.
    this.#save()
    this.#enqueue(() => deps.references.move(earlier.path, file.path))
  }

  /** True if any block has been written, in this attempt or an earlier one. */
  get areAny(): boolean {
    return this.#hasWrittenAny
  }

  wrote({ cid, offset, length }: Piece): void {
    // Only raw blocks are exact byte ranges of the file.
    if (cid.code === codecs.raw) this.#unsaved.push({ cid, offset, length })
    this.#hasWrittenAny = true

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
      // Both `move` and `forget` drop the locations in an earlier file at `target`, which this one has replaced.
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
    if (this.#hasWrittenAny) this.#save()
    await this.#lastSave
  }

  #save(): void {
    const { table, references, clock } = this.#deps
    const blocks = this.#unsaved.splice(0)
    const value = encodeNote({ ...this.#file, pieces: 0, wroteMs: Math.round(clock.nowMs()) })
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
  readonly #downloadPath: string
  readonly #log: Log
  readonly #references: References
  #unsaved: ReferencedFile[] = []
  #lastSave: Promise<void> = Promise.resolve()

  constructor(downloadPath: string, { references, log }: WrittenPiecesDeps) {
    this.#log = log
    this.#downloadPath = downloadPath
    this.#references = references
  }

  /** Records a file that has reached its final path. */
  add({ cid, path, sizeBytes }: { cid: CID; path: string; sizeBytes: number }): void {
    // The bytes of a block that is not raw differ from the file's.
    if (cid.code !== codecs.raw) return
    // If the whole download is this one file, its block is in the store anyway.
    if (path === this.#downloadPath) return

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
