// Encodes a folder's map as blocks, and validates blocks from other machines. The encoding is deterministic, so two
// states can be compared by their CIDs. types.ts explains the fields. Pure.
//
// The shape `row` packs an object as an array of its values, and `rows` does so for a union; neither is related to the
// map's type `Row`. A shape's first argument only names the value in error messages.

import { limits } from '../../core/limits.ts'
import {
  bytes,
  cid,
  count,
  flag,
  integer,
  list,
  map,
  maybe,
  message,
  row,
  rows,
  type Shape,
  type TypeOf,
  text,
  tuple,
} from '../../core/shapes.ts'
import { invalid } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import type { Item } from '../types.ts'
import { hasEarlyDate, packDate, unpackDate } from './dates.ts'
import { mapLimits } from './limits.ts'
import { isName } from './names.ts'
import { checked, extended } from './shape-wrappers.ts'
import type { Directory, Form, Node, Part, Purged, Row, SnapshotEntry, State, StoredItem, Summary } from './types.ts'

const content = { cid: cid('CID'), sizeBytes: count('size'), dagBytes: count('size') }
const mode = count('mode', 0o7777)

export const item: Shape<Item> = rows('item', 'type', {
  file: { ...content, mode, mtimeMs: integer('time') },
  link: content,
  folder: { mode },
})

// Of all items, only files are packed as six values, so only they can have an extension.
const extendedItem = extended<StoredItem, 'extension'>(item, {
  key: 'extension',
  width: 6,
  shape: bytes('extension', mapLimits.extensionBytesMax),
})

const storedItem: Shape<StoredItem> = {
  pack: (value) => extendedItem.pack(packDate(value)),
  read(packed, refuse) {
    // An honest writer never stores a negative time: `packDate` moves a date before 1970 into the extension.
    const value = extendedItem.read(packed, refuse)
    if (hasEarlyDate(value)) throw refuse('a bad time')
    return unpackDate(value)
  },
}

/** A writer ID becomes part of the names of conflict copies, so it must be safe in a path. */
const writer = checked(
  text('writer', limits.folderWriterCharactersMax),
  (id) => !/[/\\\p{Cc}]/u.test(id),
  'a writer ID with a slash, a backslash or a control character',
)

const dot = row('dot', {
  writer,
  count: count('count of writes'),
})

const onlyTrue: Shape<true> = {
  pack: () => true,
  read(value, refuse) {
    if (value !== true) throw refuse('a bad purged version')
    return value
  },
}
const purged = extended<Purged, 'andEarlier'>(dot, { key: 'andEarlier', width: 2, shape: onlyTrue })

const entry = { dot, item: storedItem, atMs: count('time'), isCopy: flag }
const versionsMost = mapLimits.versionsLast + mapLimits.versionsMax

const directory = row('directory', {
  names: cid('CID'),
  unixfsRoot: cid('CID'),
  unixfsBytes: count('size'),
  items: count('number of items'),
  files: count('number of files'),
  bytes: count('size'),
  copies: count('number of copies'),
  odd: count('number of names'),
  oldestMs: maybe(count('time')),
  latestMs: count('time'),
}) satisfies Shape<Directory>

const mapRow: Shape<Row> = row('row', {
  live: list('list of entries', row('entry', entry), folderLimits.writersMax),
  past: list('list of versions', row('version', { ...entry, untilMs: count('time'), by: maybe(dot) }), versionsMost),
  purged: list('list of versions', purged, Number.POSITIVE_INFINITY),
  below: maybe(directory),
})

// Long names are accepted in every form (format revision), because potluck up to 0.4.0 stored them unchecked.
const name = checked(text('name', mapLimits.nameBytesMax), isName, 'a bad name')

const summary: Shape<Summary> = row('summary', {
  copies: count('number of copies'),
  oldestMs: maybe(count('time')),
  latestMs: count('time'),
})
const part = extended<Part, 'summary'>(
  row('part', { cid: cid('CID'), weight: count('size'), count: count('number of names') }),
  { key: 'summary', width: 3, shape: summary },
)

const namedRow = tuple<[string, Row]>('named row', name, mapRow)

const node: Shape<Node> = map('node', {
  rows: maybe(list('list of names', namedRow, Number.POSITIVE_INFINITY)),
  parts: maybe(list('list of parts', maybe(part), mapLimits.nodeParts)),
})

const bytesMax = limits.blockBytesMax

export const nodes = message(node, { bytesMax, refuse: invalid })
export const rowBytes = message(namedRow, { refuse: invalid })

/** True for a valid snapshot label, which must be safe to show in listings and to type in commands. */
export function isLabel(label: string): boolean {
  const hasPlainStart = /^[^-\s]/u.test(label)
  // An `@`, a control character, or a space at the end.
  const hasForbidden = /[@\p{Cc}\p{Bidi_Control}]|\s$/u.test(label)
  return hasPlainStart && !hasForbidden && label.isWellFormed() && label.length <= mapLimits.labelCharactersMax
}

const label = checked(text('label', mapLimits.labelCharactersMax), isLabel, 'a bad label')

const snapshot = { dot, label, atMs: count('time'), top: directory }
const files = count('number of files')
const snapshotEntry: Shape<SnapshotEntry> = rows('snapshot', 'kind', {
  named: { ...snapshot, lockedUntilMs: maybe(count('time')) },
  monthly: snapshot,
  yearly: snapshot,
  massChange: { ...snapshot, loss: row('loss', { deleted: files, rewritten: files, added: files, machine: writer }) },
  schedule: { dot, monthly: count('number of months'), yearly: count('number of years') },
})
export const snapshotEntries = message(snapshotEntry, { refuse: invalid })

const form: Shape<Form> = {
  pack: (value) => value,
  read(value, refuse) {
    if (value === 1 || value === 2 || value === 3 || value === 4) return value
    throw refuse('an unknown folder format, perhaps of a newer release: update potluck on this machine')
  },
}

const packedState = row('state', {
  form,
  vector: list(
    'list of writers',
    tuple<[string, number]>('writer', writer, count('count of writes')),
    folderLimits.writersMax,
  ),
  forgottenMs: count('time'),
  top: maybe(directory),
})

type WithSnapshots = TypeOf<typeof packedState> & Pick<State, 'snapshots'>
type WithBucket = WithSnapshots & Pick<State, 'bucket'>

const stateWithSnapshots = extended<WithSnapshots, 'snapshots'>(packedState, {
  key: 'snapshots',
  width: 4,
  shape: list('list of snapshots', snapshotEntry, mapLimits.snapshotEntriesMax),
})
const withBucket = extended<WithBucket, 'bucket'>(stateWithSnapshots, {
  key: 'bucket',
  width: 5,
  shape: directory,
})
const states = message(withBucket, { bytesMax, refuse: invalid })

export function encodeState({ vector, ...state }: State): Uint8Array {
  return states.encode({
    // Fields are positional, so a state with a bucket tree needs a list of snapshots before it, even an empty one.
    ...(state.bucket && { snapshots: [] }),
    ...state,
    vector: [...vector].sort(([a], [b]) => (a < b ? -1 : 1)),
  })
}

/** Throws FOLDER_INVALID. */
export function decodeState(bytes: Uint8Array): State {
  const { form, vector, forgottenMs, top, snapshots, bucket } = states.decode(bytes)
  const state: State = { form, vector: new Map(vector), forgottenMs, top }
  const predatesSnapshots = form < 3
  if (predatesSnapshots) return state

  const withSnapshots = snapshots?.length ? { ...state, snapshots } : state
  return bucket ? { ...withSnapshots, bucket } : withSnapshots
}
