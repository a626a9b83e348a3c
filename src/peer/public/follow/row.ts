// The stored state of one *follow* of an IPNS name, which keeps the name's newest version as a pin, in a directory, or
// both. A *version* is the content that the name leads to at one time.
import type { SignedName } from '../../../core/ipns-record.ts'
import { cid, count, flag, list, map, maybe, message, peerId, type TypeOf, text } from '../../../core/shapes.ts'
import { NodeError } from '../../home/errors.ts'
import { guestLimits } from '../../sharing/tickets/limits.ts'

/** A name may lead through other names, of which its author can make any number. */
const marksMax = 64
const anyText = text('text', 64 * 1024)
/** IPNS counts up to 2^64. */
const largeNumber = text('number', 40)

/** The newest record of a name that the follow has accepted. */
const mark = map('mark', { name: peerId, sequence: largeNumber, validUntilNs: largeNumber })
export type Mark = TypeOf<typeof mark>

const nameFollow = map('followed name', {
  /** Random. It names the follow's roots, and its requests in the cluster. */
  id: anyText,
  /** `/ipns/NAME[/PATH]` */
  ref: anyText,
  directory: maybe(anyText),
  isPinned: flag,
  isPublic: flag,
  preserveMode: flag,
  preserveMtime: flag,
  maxSize: maybe(count('size')),
  copies: maybe(count('number')),
  label: maybe(anyText),
  /** The newest complete version, and the `CID[/PATH]` that has led to it. Undefined before the first. */
  current: maybe(map('version', { cid: cid('CID'), source: anyText, sinceMs: count('time') })),
  previous: maybe(cid('CID')),
  /** The versions of which the directory may have files: several after an interrupted update, undefined at first. */
  bases: list('list of versions', maybe(cid('CID')), guestLimits.basesMax),
  marks: list('list of marks', mark, marksMax),
})
export type NameFollow = TypeOf<typeof nameFollow>

export const followRows = message(nameFollow, {
  refuse: (what) => new NodeError('HOME_INVALID', `the state of a followed name has ${what}`),
})

/** What `follow ls` shows and `follow rm` takes. */
export function subjectOf({ directory, ref }: Pick<NameFollow, 'directory' | 'ref'>): string {
  return directory ?? ref
}

/** True if a record is older than one that was accepted. Anybody can replay a record while it is valid. Pure. */
export function isRollback(marks: readonly Mark[], names: readonly SignedName[]): boolean {
  return names.some((signed) => marks.some((known) => isOlder(signed, known)))
}

/** The marks after these records have been accepted. Pure. */
export function withMarks(marks: readonly Mark[], names: readonly SignedName[]): Mark[] {
  const newer = names.filter((signed) => !isRollback(marks, [signed]))
  const added = newer.map(({ name, record }) => ({
    name,
    sequence: `${record.sequence}`,
    validUntilNs: `${record.validUntilNs}`,
  }))

  const others = marks.filter((known) => !newer.some(({ name }) => name === known.name))
  return [...others, ...added].slice(-marksMax)
}

function isOlder({ name, record }: SignedName, known: Mark): boolean {
  if (name !== known.name) return false
  if (record.sequence !== BigInt(known.sequence)) return record.sequence < BigInt(known.sequence)
  return record.validUntilNs < BigInt(known.validUntilNs)
}
