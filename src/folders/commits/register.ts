// The register: the linearizable record that orders the commits of a folder. It names the last commit of each writer,
// and the staged manifests, whose blocks members keep until the folder's groups have them. Commits that touch different
// keys need no order, since states merge. Pure.
import type { CID } from 'multiformats/cid'
import { sameBytes } from '../../base/bytes.ts'
import { sha256 } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import {
  bytes,
  cid,
  count,
  exactBytes,
  list,
  map,
  maybe,
  message,
  peerId,
  row,
  type TypeOf,
  text,
} from '../../core/shapes.ts'
import { FoldersError } from '../errors.ts'
import { hasSeen } from '../map/entries.ts'
import type { Vector } from '../map/types.ts'
import { commitLimits } from './limits.ts'
import { receiptsShape } from './receipts.ts'

const { writersMax, recentMax, changesMax, keyBytes, stagedMax, manifestsMax } = commitLimits

// Each writer (a machine's ID within the folder) numbers its writes. A `count` is the number of one such write, and a
// version vector has the latest count of each writer. A manifest is a list of the blocks that a commit has added.

/** The number of latest writers whose `recent` lists are kept. The others are unlikely to be in a race. */
const writersWithKeysMax = recentMax * 2

/** A recent commit: the writer's count before it, and the hashes of its keys. */
const recentShape = row('commit', { from: count('count'), keys: bytes('keys', changesMax * keyBytes) })
const stagedShape = row('manifest', { count: count('count'), manifest: cid('manifest') })

const positionShape = row('writer', {
  writer: text('writer', limits.folderWriterCharactersMax),
  count: count('count'),
  /** The state after the writer's last commit; for a private folder, the CID of the encrypted state block. */
  state: cid('state'),
  recent: list('list of commits', recentShape, recentMax),
  staged: list('list of manifests', stagedShape, stagedMax + manifestsMax),
})
/** What the register knows about one writer. */
export type Position = TypeOf<typeof positionShape>

/** The random ID of a *forwarded* write: one that a member sends to the preferred member, which commits it. */
export const ticket = exactBytes('ticket', commitLimits.ticketBytes)

const registerShape = map('register', {
  /** The folder's name. Absent for a private folder. */
  name: maybe(text('name', limits.recordKeyBytesMax)),
  /**
   * A counter that grows when a commit drops writers from the list, or a forwarded write is withdrawn. Commits based on
   * an earlier era must retry.
   */
  era: count('era'),
  writers: list('list of writers', positionShape, limits.membersMax),
  /** The member to which writes are forwarded, and the latest such writes. */
  preferred: maybe(row('member', { peer: peerId, tickets: list('list of tickets', ticket, commitLimits.ticketsMax) })),
  /** The latest conditional deletions. */
  receipts: maybe(receiptsShape),
})
export type Register = TypeOf<typeof registerShape>

export const registers = message(registerShape, {
  bytesMax: limits.recordValueBytesMax,
  refuse: (what) => new FoldersError('FOLDER_INVALID', `the record of a folder's commits has ${what}`),
})
export const emptyRegister: Register = {
  name: undefined,
  era: 0,
  writers: [],
  preferred: undefined,
  receipts: undefined,
}
export const registerPrefix = 'commit/'

export interface Commit extends Pick<Position, 'writer' | 'count' | 'state'> {
  /** The version vector of the state on which the commit is based. */
  base: Vector
  /** The register's era when the commit was drafted. */
  era: number
  keys: readonly string[]
  manifests: readonly CID[]
  tickets: readonly Uint8Array[]
  /** The call IDs of the commit's conditional deletions. */
  receipts: readonly Uint8Array[]
}

/** A pseudo-key for the bucket's settings, on which every commit depends. No object has this key. */
export const settingsKey = ''

/** False if a concurrent commit, which the author of `commit` had not seen, may have touched one of the same keys. */
export function mayFollow({ era, writers }: Register, commit: Commit): boolean {
  const ownHashes = new Set(unpackHashes(packHashes([...commit.keys, settingsKey])))
  return era === commit.era && writers.every((position) => isCompatible(position, commit, ownHashes))
}

/** True if `commit` has seen all commits of one writer, or if those that it has missed touched only other keys. */
function isCompatible({ writer, count, recent }: Position, commit: Commit, ownHashes: ReadonlySet<number>): boolean {
  const seenCount = commit.base.get(writer) ?? 0
  if (seenCount >= count) return true

  // An earlier attempt by this writer succeeded after all. It used the same counts, so this commit must be redone.
  if (writer === commit.writer) return false

  // The first unseen commit is the latest one that began at a count that the author had seen. For example, if commits
  // began at 3, 5 and 8 and the author has seen 5 writes, it has missed the last two.
  const firstUnseen = recent.findLastIndex(({ from }) => from <= seenCount)
  const areKeysKnown = firstUnseen >= 0
  if (!areKeysKnown) return false

  const unseenHashes = recent.slice(firstUnseen).flatMap(({ keys }) => unpackHashes(keys))
  return !unseenHashes.some((hash) => ownHashes.has(hash))
}

export function withCommit(before: Register, commit: Commit): Register {
  const previous = before.writers.find(({ writer }) => writer === commit.writer)
  const others = before.writers.filter((position) => position !== previous)

  // When the list is full, drop the writers that have no staged manifests and whose commits the new state includes.
  const isNeeded = (position: Position): boolean => position.staged.length > 0 || !hasSeen(commit.base, position)
  const isFull = others.length >= writersMax
  const kept = isFull ? others.filter(isNeeded) : others

  const hasDropped = kept.length < others.length
  const era = hasDropped ? before.era + 1 : before.era

  const writers = withoutOldKeys([...kept, positionAfter(previous, commit)])
  return { ...before, era, writers }
}

function positionAfter(previous: Position | undefined, commit: Commit): Position {
  const { writer, count, state, base } = commit

  const latest = { from: base.get(writer) ?? 0, keys: packHashes(commit.keys) }
  const recent = [...(previous?.recent ?? []), latest].slice(-recentMax)

  const newlyStaged = commit.manifests.map((manifest) => ({ count, manifest }))
  const staged = [...(previous?.staged ?? []), ...newlyStaged]

  return { writer, count, state, recent, staged }
}

/** Clears the `recent` lists of all but the latest writers, which are at the end. */
function withoutOldKeys(writers: readonly Position[]): Position[] {
  const firstWithKeys = writers.length - writersWithKeysMax
  return writers.map((position, at) => (at < firstWithKeys ? { ...position, recent: [] } : position))
}

/**
 * Merges concurrent registers, taking each writer's later position. After a recovery, a machine that was asleep can
 * return with a concurrent value whose commits only that machine has staged.
 */
export function joinRegisters(a: Register, b: Register): Register {
  const isAhead = (position: Position): boolean =>
    !a.writers.some(({ writer, count }) => writer === position.writer && count >= position.count)
  const ahead = b.writers.filter(isAhead)
  const kept = a.writers.filter(({ writer }) => !ahead.some((position) => position.writer === writer))

  return { ...a, era: Math.max(a.era, b.era), writers: [...ahead, ...kept], preferred: undefined }
}

/**
 * Whether the forwarded write with the ticket `own` has been committed. The register lists only the newest tickets, so
 * a missing one may have been committed and then pushed out. `earlier` is a ticket that was listed before the write was
 * sent. While that is still listed, no later ticket can have been pushed out.
 */
export function outcomeOf(
  { preferred }: Register,
  own: Uint8Array,
  earlier: Uint8Array,
): 'applied' | 'dropped' | 'unknown' {
  const tickets = preferred?.tickets ?? []
  const isListed = (ticket: Uint8Array): boolean => tickets.some((listed) => sameBytes(listed, ticket))

  if (isListed(own)) return 'applied'
  return isListed(earlier) ? 'dropped' : 'unknown'
}

/**
 * The staged commits of a writer before its latest one, oldest first. A commit can have several manifests. Only its
 * last one is returned, because the final block in that manifest is the folder's state after the commit.
 */
export function earlierCommits({ count, staged }: Position): Position['staged'] {
  return staged.filter((entry, at) => {
    const isLastOfCommit = staged[at + 1]?.count !== entry.count
    return entry.count < count && isLastOfCommit
  })
}

/** Removes the settled manifests, whose blocks the groups have. `settled` contains their `stagedId`. */
export function withoutSettled(before: Register, settled: ReadonlySet<string>): Register {
  if (settled.size === 0) return before

  const writers = before.writers.map((position) => ({
    ...position,
    staged: position.staged.filter((entry) => !settled.has(stagedId(position, entry))),
  }))
  return { ...before, writers }
}

/** Includes the writer and its count, because the same manifest may be staged again for a later commit. */
export function stagedId({ writer }: Position, { count, manifest }: Position['staged'][number]): string {
  return `${writer} ${count} ${manifest}`
}

export function manifestsIn({ writers }: Register): CID[] {
  return writers.flatMap(({ staged }) => staged.map(({ manifest }) => manifest))
}

/** The first `keyBytes` bytes of each key's hash, joined together, as the register stores them. */
function packHashes(keys: readonly string[]): Uint8Array {
  return Buffer.concat(keys.map((key) => sha256(Buffer.from(key)).subarray(0, keyBytes)))
}

function unpackHashes(packed: Uint8Array): number[] {
  const view = Buffer.from(packed.buffer, packed.byteOffset, packed.byteLength)
  const length = Math.floor(packed.byteLength / keyBytes)
  return Array.from({ length }, (_, at) => view.readUInt32BE(at * keyBytes))
}
