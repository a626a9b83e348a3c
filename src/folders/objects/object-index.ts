// The keys of a folder's objects in byte order. The map is ordered by hash, so listings read this table instead. It is
// updated from the differences between the last indexed state and the current one, and can be rebuilt at any time.
// Two roots in the store track the progress: `done` is the last indexed state, and `next` the one being indexed.
//
// A table key is `SPACE/STEM`. The *stem* encodes the first bytes of the object key, and sorts as they do. If the
// object key is longer than that, the table key is `SPACE/STEM HASH`, with a hash of the whole object key.
//
// A *marker* is an empty object whose key ends in a slash. It is either stored, or implied by an empty directory.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { Turns } from '../../base/turns.ts'
import { sha256Text } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { prefixed } from '../../core/prefixed.ts'
import type { NamedRoots } from '../../core/roots.ts'
import { bytes, count, integer, maybe, message, row, text } from '../../core/shapes.ts'
import { changedKeys, infoOf, KeyVersions } from '../bucket/key-versions.ts'
import { FoldersError } from '../errors.ts'
import { mapLimits } from '../map/limits.ts'
import { longNamesIn } from '../map/names.ts'
import type { Directory, Row, State } from '../map/types.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import { readState } from '../state/state.ts'
import { placeOfKey } from './key-place.ts'
import { keyOfPath, markerName } from './keys.ts'
import { impliedMarker } from './markers.ts'
import { type ObjectInfo, objectIn } from './rows.ts'

const keyBytesMax = 64 * 1024
const tableValues = message(
  row('object', {
    key: text('key', keyBytesMax),
    object: maybe(
      row('object', {
        cid: bytes('CID', limits.cidCharactersMax),
        sizeBytes: count('size'),
        versionId: text('version', 64),
        writtenMs: count('time'),
        mtimeMs: integer('time'),
        extension: maybe(bytes('extension', mapLimits.extensionBytesMax)),
      }),
    ),
  }),
  { refuse: (what) => new FoldersError('FOLDER_INVALID', `the index of a folder's objects has ${what}`) },
)

/** `live`: current objects. `past`: keys with versions in the file tree. `versioned`: keys with S3 versions. */
export type Space = 'live' | 'past' | 'versioned'

export interface Indexed {
  key: string
  bytes: Buffer
  /** Available only for keys in the `live` space. */
  object(): ObjectInfo
}

export const indexRootPrefix = 'object-index/'
/** Marks the index format. An index without this table row is older, and lacks the markers of empty directories. */
const revisionRow = 'revision/2'

export class ObjectIndex {
  readonly #folder: OpenFolder
  readonly #table: Table
  readonly #turns = new Turns()

  /** `table` is shared by the indexes of all folders. */
  constructor(table: Table, folder: OpenFolder) {
    this.#folder = folder
    this.#table = prefixed(table, `${folder.options.id}/`)
  }

  get isCurrent(): boolean {
    return !this.#isOutdated && this.#root('done')?.toString() === this.#folder.state.cid?.toString()
  }

  get #isOutdated(): boolean {
    return !this.#table.get(revisionRow) && this.#root('done') !== undefined
  }

  /** Resolves once the index reflects the state at the time of the call, or a later one. */
  update(options: Abortable): Promise<void> {
    return this.#turns.run(async () => {
      if (this.#isOutdated) await clearIndex(this.#table, this.#folder.store.pins, this.#folder.options.id)
      try {
        await this.#follow(options)
      } catch (error) {
        // Lost blocks of a superseded state are never repaired, so rebuild the index from scratch.
        if (codeOf(error) !== 'NOT_FOUND' && codeOf(error) !== 'CORRUPT') throw error
        await clearIndex(this.#table, this.#folder.store.pins, this.#folder.options.id)
        await this.#follow(options)
      }
    })
  }

  /** Iterates in order over the keys that sort at or after `first`. */
  *from(space: Space, first: Buffer): Generator<Indexed> {
    const sorted = (keys: Indexed[]): Indexed[] =>
      keys.filter(({ bytes }) => bytes.compare(first) >= 0).sort((a, b) => a.bytes.compare(b.bytes))

    // Long keys with the same stem are adjacent in the table, but not in order. Collect and sort each such group.
    let stem = ''
    const group: Indexed[] = []
    // '0' is the character after '/', so the range ends after the last key that begins with `SPACE/`.
    const range = { from: `${space}/${stemOf(first)}`, to: `${space}0` }
    for (const [tableKey, value] of this.#table.range(range)) {
      const [withoutHash = ''] = tableKey.split(' ')
      if (withoutHash !== stem) yield* sorted(group.splice(0))
      stem = withoutHash

      const { key, object } = tableValues.decode(value)
      group.push({ key, bytes: Buffer.from(key), object: () => ({ ...object!, key, cid: CID.decode(object!.cid) }) })
    }
    yield* sorted(group)
  }

  async #follow(options: Abortable): Promise<void> {
    // Finish an interrupted pass first. It has written some rows of its target state, which no other diff would
    // correct.
    const interrupted = this.#root('next')
    if (interrupted && !this.#isIndexed(interrupted)) await this.#indexUpTo(interrupted, options)

    const current = this.#folder.state.cid
    if (current && !this.#isIndexed(current)) await this.#indexUpTo(current, options)
  }

  #isIndexed(root: CID): boolean {
    return this.#root('done')?.equals(root) === true
  }

  /** One pass: applies the differences between the last indexed state and the state `next`. */
  async #indexUpTo(next: CID, options: Abortable): Promise<void> {
    const { store } = this.#folder
    const done = this.#root('done')
    await store.pins.keep(this.#rootName('next'), next, { metadataOnly: true })
    const [before, now] = await Promise.all([done && readState(store, done, options), readState(store, next, options)])

    const batch: TableOperation[] = []
    const isNewIndex = !done
    if (isNewIndex) batch.push({ put: revisionRow, value: Uint8Array.of(1) })

    for await (const operation of this.#allChanges(before, now)) {
      options.signal?.throwIfAborted()
      batch.push(operation)
      if (batch.length === limits.tableBatchMax) await this.#table.write(batch.splice(0))
    }
    await this.#table.write(batch)

    await store.pins.keep(this.#rootName('done'), next, { metadataOnly: true, drops: this.#rootName('next') })
  }

  /** The operations for the changes in the file tree, and then for those in the S3 versions. */
  async *#allChanges(before: State | undefined, now: State): AsyncGenerator<TableOperation> {
    const { nodes } = this.#folder.state
    yield* this.#changes(before?.top, now.top, [], now.top)

    for await (const [key, hasVersions] of changedKeys(nodes, before?.bucket, now.bucket)) {
      yield hasVersions ? putKey('versioned', key) : deleteKey('versioned', key)

      // Index the current object from its S3 version, so that a version that becomes current again keeps its date.
      const { current } = await KeyVersions.of(nodes, now, key)
      const object = current && (infoOf(current) as ObjectInfo)
      if (object) yield putObject(object)
    }
  }

  /** The operations for the changes within the directory at the path `above`. `top` is the root of the new state. */
  async *#changes(
    before: Directory | undefined,
    now: Directory | undefined,
    above: string[],
    top: Directory | undefined,
  ): AsyncGenerator<TableOperation> {
    const { nodes } = this.#folder.state

    for await (const rows of nodes.differences(before?.names, now?.names)) {
      for (const [name, oldRow, newRow] of rows) {
        const names = [...above, name]

        // A stored marker has the same key as an implied one, and either may replace the other. So delete an implied
        // marker before the directory's entries are indexed, and add one after them.
        const oldMarker = impliedMarkerAt(names, oldRow)
        const newMarker = impliedMarkerAt(names, newRow)
        if (oldMarker && !newMarker) yield deleteKey('live', oldMarker.key)
        if (oldRow?.below || newRow?.below) yield* this.#changes(oldRow?.below, newRow?.below, names, top)
        if (newMarker) yield putObject(newMarker)

        const key = keyOfPath(names)
        if (key === undefined || key.length > keyBytesMax) continue

        // A key with a long segment can correspond to several paths, so look up the row that the key resolves to.
        const place = longNamesIn(key).length > 0 ? await placeOfKey(nodes, top, key) : undefined
        const currentRow = place ? place.row : newRow

        const object = objectIn(key, currentRow)
        if (object) yield putObject(object)
        else if (oldRow?.live.length) yield deleteKey('live', key)

        if (currentRow?.past.length) yield putKey('past', key)
        else if (oldRow?.past.length) yield deleteKey('past', key)
      }
    }
  }

  #root(name: 'next' | 'done'): CID | undefined {
    return this.#folder.store.pins.kept(this.#rootName(name))
  }

  #rootName(name: 'next' | 'done'): string {
    return `${indexRootPrefix}${this.#folder.options.id}/${name}`
  }
}

function putObject({ key, cid, ...rest }: ObjectInfo): TableOperation {
  return { put: tableKeyOf('live', key), value: tableValues.encode({ key, object: { ...rest, cid: cid.bytes } }) }
}

function putKey(space: 'past' | 'versioned', key: string): TableOperation {
  return { put: tableKeyOf(space, key), value: tableValues.encode({ key, object: undefined }) }
}

function deleteKey(space: Space, key: string): TableOperation {
  return { delete: tableKeyOf(space, key) }
}

/** The marker that the directory at the path `names` implies, if it is empty. */
function impliedMarkerAt(names: readonly string[], directory: Row | undefined): ObjectInfo | undefined {
  const row = impliedMarker(directory)
  const key = row && keyOfPath([...names, markerName])
  return key && key.length <= keyBytesMax ? objectIn(key, row) : undefined
}

/**
 * Deletes one folder's index from its `table`. The `next` root is released last, so that an interrupted removal is
 * noticed and repeated.
 */
export async function clearIndex(table: Table, roots: NamedRoots, id: string): Promise<void> {
  await roots.release([`${indexRootPrefix}${id}/done`], { kind: 'cache' })
  for (;;) {
    const rows = Array.from(table.range({ limit: limits.tableBatchMax }), ([row]) => ({ delete: row }))
    if (rows.length === 0) break
    await table.write(rows)
  }
  await roots.release([`${indexRootPrefix}${id}/next`], { kind: 'cache' })
}

/** A table key has room for this many bytes of an object key. Longer keys with the same start are sorted in memory. */
const stemBytes = 630
const base64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
const ordered = '-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz'
/** Maps the character code of a digit in `base64` to that of the same digit in `ordered`. */
const orderedDigits = Buffer.alloc(128)
for (const [at, digit] of [...base64].entries()) orderedDigits[digit.charCodeAt(0)] = ordered.charCodeAt(at)

/** Base64 with an alphabet in ASCII order, which sorts as the bytes do. */
function stemOf(key: Buffer): string {
  const encoded = Buffer.from(key.subarray(0, stemBytes).toString('base64url'))
  for (const [at, digit] of encoded.entries()) encoded[at] = orderedDigits[digit]!
  return encoded.toString('latin1')
}

function tableKeyOf(space: Space, key: string): string {
  const bytes = Buffer.from(key)
  if (bytes.byteLength <= stemBytes) return `${space}/${stemOf(bytes)}`

  return `${space}/${stemOf(bytes)} ${sha256Text(bytes, 'hex').slice(0, 32)}`
}
