// The catalog's map of locations, each of which says that a block is stored at an offset of a user's file. A file is
// identified by the first 8 bytes of the SHA-256 of its path. Each location has two rows, so that it can be found by
// block (0) and by file (1). Each file has one more row (2). Numbers are big-endian; times are doubles.
//
//   key                                   value
//   0, multihash, file ID, offset (6)     length (4)
//   1, file ID, offset (6), length (4)    uses (1), modification time, multihash
//   2, file ID                            modification time, missing since, path
//
// Changed only within transactions of the catalog. What to record and when to remove it is decided in references.ts.
import { bytesOfText, sameBytes } from '../../base/bytes.ts'
import { sha256Text } from '../../core/block.ts'
import type { OrderedMap } from './ordered-map.ts'

/** Why a location is kept, as bits. `lasting`: while the file matches. `listed`: while the catalog lists the block. */
export const uses = { lasting: 1, listed: 2 }

export interface Location {
  /** The block's multihash. */
  key: Uint8Array
  fileId: Uint8Array
  offset: number
  length: number
}

export interface LocationRow extends Location {
  uses: number
  /** The file's modification time when this location was recorded; 0 if unknown. */
  mtimeMs: number
}

export interface FileRow {
  path: string
  /** The file's modification time when the latest location was recorded or checked; 0 if unknown. */
  mtimeMs: number
  /** The wall time at which the file was first found missing; 0 if the file was there at the last check. */
  missingSinceMs: number
}

const byBlockTag = 0
const byFileTag = 1
const fileRowTag = 2
const idBytes = 8
const offsetBytes = 6
const lengthBytes = 4
const timeBytes = 8
const offsetMax = 2 ** (8 * offsetBytes) - 1
/** Where the multihash begins in the value of a location by file, after the uses and the time. */
const multihashAt = 1 + timeBytes
/** Where the path begins in the value of a file, after the two times. */
const pathAt = 2 * timeBytes

export function fileIdOf(path: string): Uint8Array {
  return bytesOfText(sha256Text(path).slice(0, idBytes))
}

export class FileLocations {
  readonly #map: OrderedMap
  /** False if the map was empty when opened and nothing has been added since. Lookups are then skipped. */
  #mayHaveAny: boolean

  constructor(map: OrderedMap) {
    this.#map = map
    this.#mayHaveAny = Array.from(map.getRange({ limit: 1 })).length > 0
  }

  get mayHaveAny(): boolean {
    return this.#mayHaveAny
  }

  /** The first location of a block, or the one that follows `after`. */
  next(key: Uint8Array, after?: Pick<Location, 'fileId' | 'offset'>): Location | undefined {
    if (!this.#mayHaveAny) return undefined

    const prefix = keyOf(byBlockTag, key)
    const start = after ? blockKey({ key, ...after }) : prefix

    // The range has at most one row.
    for (const row of this.#map.getRange({ start, exclusiveStart: true, end: endOf(prefix), limit: 1 })) {
      const rest = Buffer.from(row.key.subarray(prefix.length))
      const offset = rest.readUIntBE(idBytes, offsetBytes)
      const length = Buffer.from(row.value).readUInt32BE()
      return { key, fileId: rest.subarray(0, idBytes), offset, length }
    }
    return undefined
  }

  /** The first location of a block in a file with a greater ID. */
  nextFile({ key, fileId }: Location): Location | undefined {
    return this.next(key, { fileId, offset: offsetMax })
  }

  /** Locations in a file by offset, beginning after `after`. */
  inFile(fileId: Uint8Array, after: Location | undefined, limit: number): LocationRow[] {
    if (!this.#mayHaveAny) return []

    const prefix = keyOf(byFileTag, fileId)
    const start = after ? fileKey(after) : prefix
    const rows = this.#map.getRange({ start, exclusiveStart: true, end: endOf(prefix), limit })

    return Array.from(rows, ({ key, value }) => {
      const rest = Buffer.from(key.subarray(prefix.length))
      const offset = rest.readUIntBE(0, offsetBytes)
      const length = rest.readUInt32BE(offsetBytes)
      return decodeRow({ fileId, offset, length }, value)
    })
  }

  /** Undefined if the location has been removed, or now holds another block. */
  row(location: Location): LocationRow | undefined {
    const row = this.#rowAt(location)
    return row && sameBytes(row.key, location.key) ? row : undefined
  }

  /**
   * Adds a location, or adds `uses` bits to an existing one. If another block was recorded at the same offset and
   * length of the file, this one replaces it. The file must have been recorded with `putFile`.
   */
  put(row: LocationRow): void {
    this.#mayHaveAny = true
    const old = this.#rowAt(row)
    if (old && sameBytes(old.key, row.key)) {
      const mergedUses = old.uses | row.uses
      if (mergedUses !== old.uses || row.mtimeMs !== old.mtimeMs) this.#putRow({ ...row, uses: mergedUses })
      return
    }

    if (old) void this.#map.remove(blockKey(old))
    const length = Buffer.allocUnsafe(lengthBytes)
    length.writeUInt32BE(row.length)
    void this.#map.put(blockKey(row), length)
    this.#putRow(row)
  }

  /** Sets a location's `uses`. A location without any is removed, and so is the row of a file without locations. */
  setUses(row: LocationRow, newUses: number): void {
    if (newUses !== 0) {
      if (newUses !== row.uses) this.#putRow({ ...row, uses: newUses })
      return
    }

    void this.#map.remove(blockKey(row))
    void this.#map.remove(fileKey(row))

    const wasLast = this.inFile(row.fileId, undefined, 1).length === 0
    if (wasLast) void this.#map.remove(keyOf(fileRowTag, row.fileId))
  }

  /** Removes the use `listed` from all locations of a block. */
  unlist(key: Uint8Array): void {
    for (let location = this.next(key); location; location = this.next(key, location)) {
      const row = this.row(location)
      if (row) this.setUses(row, row.uses & ~uses.listed)
    }
  }

  file(fileId: Uint8Array): FileRow | undefined {
    const value = this.#mayHaveAny ? this.#map.get(keyOf(fileRowTag, fileId)) : undefined
    return value && decodeFile(value)
  }

  putFile(fileId: Uint8Array, { path, mtimeMs, missingSinceMs }: FileRow): void {
    this.#mayHaveAny = true

    const value = Buffer.allocUnsafe(pathAt + Buffer.byteLength(path))
    value.writeDoubleBE(mtimeMs, 0)
    value.writeDoubleBE(missingSinceMs, timeBytes)
    value.write(path, pathAt)

    void this.#map.put(keyOf(fileRowTag, fileId), value)
  }

  /** Files in the order of their IDs, beginning after `after`. */
  files(after: Uint8Array | undefined, limit: number): FileRow[] {
    const start = keyOf(fileRowTag, after ?? new Uint8Array(0))
    return Array.from(this.#map.getRange({ start, exclusiveStart: true, limit }), ({ value }) => decodeFile(value))
  }

  #rowAt(place: Omit<Location, 'key'>): LocationRow | undefined {
    const value = this.#map.get(fileKey(place))
    return value && decodeRow(place, value)
  }

  #putRow(row: LocationRow): void {
    const value = Buffer.allocUnsafe(multihashAt + row.key.length)
    value[0] = row.uses
    value.writeDoubleBE(row.mtimeMs, 1)
    value.set(row.key, multihashAt)
    void this.#map.put(fileKey(row), value)
  }
}

/** A key that begins with `kind` and `first`. The caller fills the `spareBytes` that follow. */
function keyOf(kind: number, first: Uint8Array, spareBytes = 0): Buffer {
  const key = Buffer.allocUnsafe(1 + first.length + spareBytes)
  key[0] = kind
  key.set(first, 1)
  return key
}

/** Greater than all keys with this prefix. */
function endOf(prefix: Uint8Array): Uint8Array {
  return Buffer.concat([prefix, Buffer.alloc(idBytes + offsetBytes + 1, 0xff)])
}

function blockKey({ key, fileId, offset }: Omit<Location, 'length'>): Uint8Array {
  const bytes = keyOf(byBlockTag, key, idBytes + offsetBytes)
  bytes.set(fileId, 1 + key.length)
  bytes.writeUIntBE(offset, 1 + key.length + idBytes, offsetBytes)
  return bytes
}

function fileKey({ fileId, offset, length }: Omit<Location, 'key'>): Uint8Array {
  const bytes = keyOf(byFileTag, fileId, offsetBytes + lengthBytes)
  bytes.writeUIntBE(offset, 1 + idBytes, offsetBytes)
  bytes.writeUInt32BE(length, 1 + idBytes + offsetBytes)
  return bytes
}

function decodeRow({ fileId, offset, length }: Omit<Location, 'key'>, value: Uint8Array): LocationRow {
  const bytes = Buffer.from(value)
  return { key: bytes.subarray(multihashAt), fileId, offset, length, uses: bytes[0]!, mtimeMs: bytes.readDoubleBE(1) }
}

function decodeFile(value: Uint8Array): FileRow {
  const bytes = Buffer.from(value)
  return {
    mtimeMs: bytes.readDoubleBE(0),
    missingSinceMs: bytes.readDoubleBE(timeBytes),
    path: bytes.toString('utf8', pathAt),
  }
}
