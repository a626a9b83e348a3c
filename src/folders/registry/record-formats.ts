// The stored forms of the records in records.ts, and functions that decode a record. A record may have several values
// (*siblings*) after concurrent writes; those that cannot be decoded are ignored.

import { CID } from 'multiformats/cid'
import type { Keeps } from '../../content/pins/folder-set.ts'
import type { Found } from '../../content/records/types.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { cid, count, flag, list, map, maybe, message, sentence, type TypeOf, text, word } from '../../core/shapes.ts'
import { times } from '../../core/times.ts'
import { lastDateMs } from '../../core/units.ts'
import { invalid } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import { decoded } from './definitions.ts'

/** The stored form of a `Head`. */
export const headShape = map('head', {
  root: cid('CID'),
  machine: text('name of a machine', limits.folderWriterCharactersMax),
  atMs: count('time'),
  files: count('number of files'),
  bytes: count('size'),
  why: maybe(sentence('reason', folderLimits.reasonCharactersMax)),
  isWhole: flag,
  trouble: maybe(sentence('reason', folderLimits.reasonCharactersMax)),
  readsRetention: maybe(flag),
  keeps: maybe(word<Keeps>('kind of copy', ['all', 'files', 'nothing'])),
  isScanning: maybe(flag),
  isFirstScan: maybe(flag),
  acceptsPushes: maybe(flag),
  edits: maybe(count('number of edits')),
  grouped: maybe(cid('CID')),
  sequence: maybe(count('sequence number')),
  isClosed: maybe(flag),
})
export const headCodec = message(headShape, { bytesMax: limits.recordValueBytesMax, refuse: invalid })

export const retentionShape = map('retention', {
  keepMs: count('time'),
  atMs: count('time'),
  historyMaxBytes: maybe(count('size')),
})

const states = list('list of CIDs', text('CID', limits.cidCharactersMax), folderLimits.writersMax)
export const pinnedCodec = message(states, { bytesMax: limits.recordValueBytesMax, refuse: invalid })

export const endedShape = map('ended folder', {
  name: text('name', limits.recordKeyBytesMax),
  ids: list('list of ids', text('id', limits.folderWriterCharactersMax), limits.recordSiblingsHeldMax),
  keepMs: count('time'),
  atMs: count('time', lastDateMs - times.trashMs),
  /** The last states of all machines. */
  states,
  /** How long the removed folder keeps its copies before its time in the trash begins. */
  sparedMs: maybe(count('time')),
  createdMs: maybe(count('time')),
})
export const endedCodec = message(endedShape, { bytesMax: limits.recordValueBytesMax, refuse: invalid })

/** A list with the sibling's decoded value. It is empty for a removal, and for a value that cannot be decoded. */
export function decodedValue<T>(format: { decode(bytes: Uint8Array): T }, { value }: Found['siblings'][number]): T[] {
  return value ? decoded(format, value) : []
}

/** A machine's heads, newest first. Those that another machine wrote are ignored: they could claim a false copy. */
export function headsIn(found: Found): (TypeOf<typeof headShape> & { peer: PeerId })[] {
  const peer = peerOf(found)
  const own = siblingsByOwnerIn(found).flatMap((sibling) => decodedValue(headCodec, sibling))
  return own.map((head) => ({ peer, ...head })).sort((a, b) => b.atMs - a.atMs)
}

export function isClosed(found: Found): boolean {
  const own = siblingsByOwnerIn(found)
  return own.length > 0 && own.every(({ value }) => value === undefined)
}

function siblingsByOwnerIn(found: Found): Found['siblings'] {
  return found.siblings.filter(({ author }) => author === peerOf(found))
}

export function peerOf({ key }: Pick<Found, 'key'>): PeerId {
  return key.slice(key.lastIndexOf('/') + 1) as PeerId
}

export function isCid(text: string): boolean {
  try {
    return Boolean(CID.parse(text))
  } catch {
    return false
  }
}
