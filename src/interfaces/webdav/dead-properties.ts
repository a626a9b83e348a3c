// Stores the properties that clients set ("dead" in RFC 4918) in a table on this member only. A *place* is a folder's
// ID followed by a path in it. Its key has a fixed-size hash of each of those segments, so a subtree is one key range.
// A value is a JSON list of `DeadProperty`. Callers must not change one folder's properties concurrently.
import { createHash } from 'node:crypto'
import type { Table, TableOperation } from '../../core/ports.ts'
import type { XmlName } from '../http/xml.ts'
import { davLimits } from './limits.ts'
import type { Path } from './paths.ts'
import { Refusal } from './refusal.ts'

export interface DeadProperty extends XmlName {
  /** The property's element, serialized with its tags. */
  readonly xml: string
}

/** The new values by table key. An undefined value deletes its row. */
type Rows = Map<string, Uint8Array | undefined>

const levelCharacters = 12
const keyCharactersMax = levelCharacters * davLimits.propertyLevelsMax

export class DeadProperties {
  readonly #table: Table
  /** The total size of each folder's rows, by the folder's key prefix. Computed when its properties first change. */
  readonly #usedBytes = new Map<string, number>()

  constructor(table: Table) {
    this.#table = table
  }

  get(place: Path): DeadProperty[] {
    if (place.length > davLimits.propertyLevelsMax) return []

    const value = this.#table.get(keyOf(place))
    return value ? JSON.parse(Buffer.from(value).toString()) : []
  }

  /** True if the resource or anything below it has properties. */
  hasAny(place: Path): boolean {
    return [...this.#range(keyOf(place), 1)].length > 0
  }

  /** Replaces all properties of a resource. Throws 507 if that would exceed a limit. */
  async set(place: Path, properties: readonly DeadProperty[]): Promise<void> {
    if (properties.length === 0 && this.get(place).length === 0) return

    const value = properties.length > 0 ? Buffer.from(JSON.stringify(properties)) : undefined
    if (value && value.length > davLimits.propertyBytesMax)
      throw new Refusal(507, `the properties of a resource are limited to ${davLimits.propertyBytesMax} bytes`)

    const write = this.#prepare(new Map([[keyOf(place), value]]))
    await write()
  }

  /** Deletes the properties of a resource and of all below it. */
  async remove(place: Path): Promise<void> {
    const write = this.#prepare(this.#deletionsBelow(place))
    await write()
  }

  /**
   * Prepares to copy or move a resource's properties, and returns the function that writes the change. Throws 507
   * before anything is written if the change would exceed a limit.
   */
  prepareTransfer(from: Path, to: Path, how: { isDeep: boolean; removesSource: boolean }): () => Promise<void> {
    const source = keyOf(from)
    const target = keyOf(to)

    const rows = this.#deletionsBelow(to)
    if (how.removesSource) {
      for (const key of this.#deletionsBelow(from).keys()) rows.set(key, undefined)
    }
    for (const [key, value] of this.#range(source)) {
      if (how.isDeep || key === source) rows.set(target + key.slice(source.length), value)
    }

    return this.#prepare(rows)
  }

  #deletionsBelow(place: Path): Rows {
    return new Map(Array.from(this.#range(keyOf(place)), ([key]) => [key, undefined]))
  }

  #range(prefix: string, limit?: number): Iterable<[string, Uint8Array]> {
    if (prefix.length > keyCharactersMax) return []
    // `~` sorts after every character of a key.
    return this.#table.range({ from: prefix, to: `${prefix}~`, ...(limit && { limit }) })
  }

  /** Checks the limits, and returns the function that writes the rows. All rows must belong to one folder. */
  #prepare(rows: Rows): () => Promise<void> {
    const folderPrefix = rows.keys().next().value?.slice(0, levelCharacters)
    if (folderPrefix === undefined) return async () => {}

    const usedBytes = this.#usedBytesOf(folderPrefix)
    let addedBytes = 0
    const operations: TableOperation[] = []
    for (const [key, value] of rows) {
      if (key.length > keyCharactersMax) throw new Refusal(507, 'the path has too many levels to have properties')
      addedBytes += sizeOf(key, value) - sizeOf(key, this.#table.get(key))
      operations.push(value ? { put: key, value } : { delete: key })
    }

    if (addedBytes > 0 && usedBytes + addedBytes > davLimits.folderPropertyBytesMax)
      throw new Refusal(507, `the properties of a folder are limited to ${davLimits.folderPropertyBytesMax} bytes`)

    return async () => {
      await this.#table.write(operations)
      this.#usedBytes.set(folderPrefix, usedBytes + addedBytes)
    }
  }

  #usedBytesOf(folderPrefix: string): number {
    const cachedBytes = this.#usedBytes.get(folderPrefix)
    if (cachedBytes !== undefined) return cachedBytes

    let usedBytes = 0
    for (const [key, value] of this.#range(folderPrefix)) usedBytes += sizeOf(key, value)
    this.#usedBytes.set(folderPrefix, usedBytes)
    return usedBytes
  }
}

function keyOf(place: Path): string {
  return place.map((name) => createHash('sha256').update(name).digest('base64url').slice(0, levelCharacters)).join('')
}

function sizeOf(key: string, value: Uint8Array | undefined): number {
  return value ? key.length + value.length : 0
}
