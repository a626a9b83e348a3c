// Bookkeeping for the files that `get` writes. Their blocks, called pieces here, bypass the store, so that fetched
// content is not on the disk twice. The location of each piece is recorded as a reference, so that this peer can still
// read and serve it. Each partial file has a table row, called a note, so that an interrupted `get` can resume.
import type { CID } from 'multiformats/cid'
import { logged } from '../../../base/failures.ts'
import { type StepResult, type Worker, whileActive } from '../../../base/worker.ts'
import { times } from '../../../core/times.ts'
import { fileIoLimits, fileIoTimes } from '../limits.ts'
import { describe, remove } from '../system/disk.ts'
import { decodeNote, filePrefix, legacyPiece, legacyPieceRows, type Names, type Note, noteRows } from './piece-notes.ts'
import { type HalfWritten, PiecesOfFile, WholeFiles, type WrittenPiecesDeps } from './piece-recorders.ts'
import { isTemporary, underWay } from './temporary.ts'

const isComplete = ({ path, target }: Note) => path === target
/** True for a partial file that is not being written now. */
const isInterrupted = (note: Note) => !isComplete(note) && !underWay.has(note.path)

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
      const rows = [...table.range({ ...legacyPieceRows, limit: fileIoLimits.folderNotesTogether })]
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
    const rows = this.#deps.table.range(noteRows)
    return Array.from(rows, ([key, value]) => ({ key, ...decodeNote(value) }))
  }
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
