// Pieces of files that `get` has written. They lie in the user's files alone, not in the store as well, or whatever people fetch
// would take its size twice. It is noted where they lie, so that they are found again: by a `get` that goes on after it was
// interrupted, by whoever reads or pins the same content here, and by others who ask for it. Nobody may rely on them, since people change
// and delete their files. Each is compared with its hash whenever it is read, so that nothing else of a file is ever shown to anybody.
import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { readVarint, varintBytes } from '../../base/frames.ts'
import type { Random } from '../../base/random.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import { Block, codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { cid, count, message, row, text } from '../../core/shapes.ts'
import { times } from '../../core/times.ts'
import { FilesError } from '../errors.ts'
import { closeFile, describe, describeOpen, openToRead, readAt, remove } from '../system/disk.ts'
import { isTemporary, underWay } from './temporary.ts'

const { encode, decode } = message(
  row('note of a file', {
    /** Where it lies. */
    path: text('path', Number.MAX_SAFE_INTEGER),
    /** Where it will lie when it is whole. */
    target: text('path', Number.MAX_SAFE_INTEGER),
    root: cid('CID of a file'),
    pieces: count('number of pieces'),
    /** Wall time. */
    wroteMs: count('time'),
  }),
  { refuse: (what) => new FilesError('DISK_FAILED', `the note of where pieces of files lie has ${what}`) },
)

type Note = ReturnType<typeof decode>

const isWhole = ({ path, target }: Note) => path === target

/** A file that `get` has begun to write. */
export interface HalfWritten {
  fileId: string
  path: string
}

interface Place {
  path: string
  offset: number
  length: number
}

/**
 * Keys: `file/ID` for a file, `piece/MULTIHASH` for where in which file a piece lies. Files of one piece share the note of a folder, and
 * the rest of their path is with the piece.
 */
const [files, afterFiles] = ['file/', 'file0']
const [pieces, afterPieces] = ['piece/', 'piece0']
const idCharacters = 12

export interface WrittenPiecesDeps {
  table: Table
  clock: Clock
  random: Random
}

export class WrittenPieces implements Worker {
  readonly name = 'files of get'
  readonly #deps: WrittenPiecesDeps
  readonly #dropping = new Set<string>()
  #hasAny: boolean

  constructor(deps: WrittenPiecesDeps) {
    this.#deps = deps
    this.#hasAny = [...deps.table.range({ limit: 1 })].length > 0
  }

  /** Most peers have none, and are asked for blocks all the time. */
  get hasAny(): boolean {
    return this.#hasAny
  }

  /** Files that were begun and that nobody writes now, by `halfKey` of what they are for. */
  halfWritten(): Map<string, HalfWritten> {
    const found = new Map<string, HalfWritten>()
    for (const { key, ...note } of this.#notes())
      if (!isWhole(note) && !underWay.has(note.path))
        found.set(halfKey(note.root, note.target), { fileId: key.slice(files.length), path: note.path })
    return found
  }

  /** A file that is being written at a temporary path, perhaps one that was begun earlier. */
  begin(file: Pick<Note, 'root' | 'path' | 'target'>, earlier?: HalfWritten): PiecesOfFile {
    this.#hasAny = true
    return new PiecesOfFile(this.#deps, file, earlier)
  }

  /** Files of one piece that are written below a folder. */
  below(root: CID, path: string): WholeFiles {
    return new WholeFiles(path, () => this.begin({ root, path, target: path }))
  }

  /** Length of a piece; undefined if it was not written here. It may be gone. */
  sizeOf(cid: CID): number | undefined {
    return this.#placeOf(cid)?.length
  }

  pathOf(cid: CID): string | undefined {
    return this.#placeOf(cid)?.path
  }

  /** Undefined if it is not where it was written. */
  async read(cid: CID): Promise<Block | undefined> {
    const place = this.#placeOf(cid)
    if (!place) return undefined
    // Where it cannot be read now, as with too many open files, it may be the next time.
    const bytes = await readPiece(place).catch((error) => (codeOf(error) === 'NOT_FOUND_PATH' ? nothing : undefined))
    if (!bytes) return undefined
    const block = Block.matching(cid, bytes)
    if (!block) this.#drop(keyOf(cid))
    return block
  }

  // Nobody waits for the disk here: who fetches a folder again that was deleted comes by for each of its files.
  #drop(key: string): void {
    this.#dropping.add(key)
    void this.#write([{ delete: key }]).then(() => this.#dropping.delete(key))
  }

  status(): string {
    return this.#hasAny
      ? 'forgets those that are gone, and deletes what was left half-written for a week'
      : 'there are none'
  }

  /**
   * Forgets files that are gone, some of them each time, and the oldest ones when there are too many. What was left half-written, and
   * nobody has gone on with for a week, is deleted.
   */
  async step(): Promise<StepResult> {
    const { clock, random } = this.#deps
    const notes = this.#notes()
    const start = Math.floor(random.unit() * notes.length)
    const looked = new Set([...notes, ...notes].slice(start, start + limits.writtenFilesLooked))
    const forgotten: string[] = []
    let kept = 0
    for (const note of notes.toSorted((a, b) => b.wroteMs - a.wroteMs)) {
      const isLeft = !isWhole(note) && !underWay.has(note.path) && clock.nowMs() - note.wroteMs > times.trashMs
      if (isLeft && isTemporary(note.path)) await remove(note.path).catch(() => {})
      const isGone = isLeft || (looked.has(note) && (await isMissing(note)))
      if (isGone || (isWhole(note) && kept + note.pieces > limits.writtenPiecesMax)) forgotten.push(note.key)
      else kept += note.pieces
    }
    if (forgotten.length > 0) await this.#forget(forgotten)
    return { next: 'later', delayMs: times.piecesTidyMs }
  }

  #notes(): (Note & { key: string })[] {
    const rows = this.#hasAny ? this.#deps.table.range({ from: files, to: afterFiles }) : []
    return Array.from(rows, ([key, value]) => ({ key, ...decode(value) }))
  }

  async #forget(keys: string[]): Promise<void> {
    const { table } = this.#deps
    await this.#write(keys.map((key) => ({ delete: key })))
    const ids = new Set(keys.map((key) => key.slice(files.length)))
    for (let from: string | undefined = pieces; from !== undefined; ) {
      const some: [string, Uint8Array][] = [
        ...table.range({ from, to: afterPieces, limit: limits.folderNotesTogether }),
      ]
      await this.#write(some.filter(([, value]) => ids.has(idIn(value))).map(([key]) => ({ delete: key })))
      from = some.length < limits.folderNotesTogether ? undefined : `${some.at(-1)![0]}0`
    }
  }

  #placeOf(cid: CID): Place | undefined {
    if (!this.#hasAny) return undefined
    const { table } = this.#deps
    const key = keyOf(cid)
    const value = this.#dropping.has(key) ? undefined : table.get(key)
    const note = value && table.get(files + idIn(value))
    if (!note) return undefined
    const offset = readVarint(value, idCharacters)
    const length = readVarint(value, offset.next)
    const rest = Buffer.from(value.subarray(length.next)).toString()
    return { path: decode(note).path + rest, offset: offset.value, length: length.value }
  }

  // A note that could not be written costs the next one who wants the piece some time.
  async #write(operations: TableOperation[]): Promise<void> {
    if (operations.length > 0) await this.#deps.table.write(operations).catch(() => {})
  }
}

/** The pieces of one file, noted while it is written: a crash loses those of the last second. */
export class PiecesOfFile {
  readonly #deps: WrittenPiecesDeps
  readonly #fileId: string
  readonly #isBegun: boolean
  #file: Pick<Note, 'root' | 'path' | 'target'>
  #pieces = 0
  #waiting: TableOperation[] = []
  #notedMs: number
  #noting: Promise<void> = Promise.resolve()

  constructor(deps: WrittenPiecesDeps, file: Pick<Note, 'root' | 'path' | 'target'>, earlier?: HalfWritten) {
    this.#deps = deps
    this.#file = file
    this.#fileId = earlier?.fileId ?? Buffer.from(deps.random.bytes(idCharacters / 2)).toString('hex')
    this.#isBegun = earlier !== undefined
    this.#notedMs = deps.clock.monotonicMs()
    // It has another name by now. A crash within the first second would lose all that had come before.
    if (earlier) this.#note()
  }

  /** True if something of the file has come, now or earlier. */
  get areAny(): boolean {
    return this.#isBegun || this.#pieces > 0
  }

  wrote({ cid, offset, length }: { cid: CID; offset: number; length: number }, restOfPath = ''): void {
    const value = Buffer.concat([
      Buffer.from(this.#fileId),
      varintBytes(offset),
      varintBytes(length),
      Buffer.from(restOfPath),
    ])
    this.#waiting.push({ put: keyOf(cid), value })
    this.#pieces++
    const nowMs = this.#deps.clock.monotonicMs()
    if (nowMs - this.#notedMs < times.piecesNotedMs) return
    this.#notedMs = nowMs
    this.#note()
  }

  /** The file is whole and lies where it should. */
  async placed(): Promise<void> {
    this.#file = { ...this.#file, path: this.#file.target }
    await this.end()
  }

  /** Resolves when all pieces have been noted, as far as that is possible. */
  async end(): Promise<void> {
    if (this.#pieces > 0) this.#note()
    await this.#noting
  }

  #note(): void {
    const waiting = this.#waiting
    this.#waiting = []
    const note: Note = { ...this.#file, pieces: this.#pieces, wroteMs: Math.round(this.#deps.clock.nowMs()) }
    const operations = [{ put: files + this.#fileId, value: encode(note) }, ...waiting]
    this.#noting = this.#noting.then(() => this.#deps.table.write(operations)).catch(() => {})
  }
}

/** Files of one piece each. Some hundred have one note, and are forgotten together. */
export class WholeFiles implements AsyncDisposable {
  readonly #folder: string
  readonly #begin: () => PiecesOfFile
  #some: PiecesOfFile | undefined
  #count = 0
  #noted: Promise<unknown> = Promise.resolve()

  constructor(folder: string, begin: () => PiecesOfFile) {
    this.#folder = folder
    this.#begin = begin
  }

  /** It lies at its path now. */
  add({ cid, path, sizeBytes }: { cid: CID; path: string; sizeBytes: number }): void {
    // Other blocks have more in them than the file, and a root is in the store.
    if (cid.code !== codecs.raw || path === this.#folder) return
    this.#some ??= this.#begin()
    this.#some.wrote({ cid, offset: 0, length: sizeBytes }, path.slice(this.#folder.length))
    if (++this.#count % limits.folderNotesTogether === 0) this.#note()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#note()
    await this.#noted
  }

  #note(): void {
    this.#noted = Promise.all([this.#noted, this.#some?.end()])
    this.#some = undefined
  }
}

const nothing = new Uint8Array(0)

/** Nothing if the file is not long enough any more, or is none. */
async function readPiece({ path, offset, length }: Place): Promise<Uint8Array> {
  const descriptor = await openToRead(path)
  try {
    const { size } = await describeOpen(descriptor, path)
    return size < offset + length ? nothing : ((await readAt(descriptor, path, offset, length)) ?? nothing)
  } finally {
    await closeFile(descriptor, path)
  }
}

async function isMissing({ path }: Note): Promise<boolean> {
  return (await describe(path).catch(() => 'there')) === undefined
}

/** What a half-written file is for. */
export function halfKey(root: CID, target: string): string {
  return `${root} ${target}`
}

function keyOf({ multihash }: CID): string {
  return pieces + Buffer.from(multihash.bytes).toString('hex')
}

function idIn(value: Uint8Array): string {
  return Buffer.from(value.subarray(0, idCharacters)).toString('latin1')
}
