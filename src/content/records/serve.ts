// Serves record requests from other members and from this peer itself. Only peers that have proven their membership are
// served. If a request depends on the ring and its sender has a different one, the answer is this peer's claims, from
// which the sender can update its ring. Likewise, a sender with an earlier layout gets this peer's.
// The *ring* assigns keys to members, and *claims* are the members' signed descriptions of themselves. The *layout* is
// the agreed list of voters for strict operations, and its *stamp* identifies it. A voter keeps its consensus state
// for a key in a *register*.

import { sameBytes } from '../../base/bytes.ts'
import { CodedError } from '../../base/errors.ts'
import { partitionOf } from '../../core/keyspace.ts'
import type { PeerId } from '../../core/peer.ts'
import type { AnswerCall, Membership } from '../../core/ports.ts'
import type { Audience } from './audience.ts'
import type { PartitionCoverage } from './coverage.ts'
import { hashOfRecord } from './digests.ts'
import { decodeWrite } from './encoding.ts'
import { RecordsError } from './errors.ts'
import { type LegacyServeDeps, serveLegacy } from './legacy/serve.ts'
import { recordLimits } from './limits.ts'
import {
  type Answer,
  answers,
  type Carried,
  isLayoutRequest,
  type KeyHash,
  type LayoutRequest,
  type Request,
  requests,
  type Watched,
} from './messages.ts'
import { type Readiness, requireComplete } from './readiness.ts'
import type { Replica } from './replica.ts'
import type { Rings } from './rings.ts'
import { type LayoutStore, requireNoPolicy } from './strict/layout-store.ts'
import type { Registers } from './strict/registers.ts'
import type { Write } from './version.ts'

export interface ServeDeps extends LegacyServeDeps {
  membership: Membership
  rings: Rings
  replica: Replica
  readiness: Readiness
  layouts: LayoutStore
  registers: Registers
  coverage: PartitionCoverage
  /** Copies the registers that this member takes over; true when it has them all. */
  fill: (stamp: string) => Promise<boolean>
  /** Functions to run before a listing, each with the prefix of the keys that it may write. */
  listingHooks: Map<() => Promise<unknown> | undefined, string>
  /** True when this peer has no partition left to hand off. */
  isDrained: () => boolean
  /** Gossips a key's record. Called after a write was issued here, and for an `announce` request. */
  onIssued: (key: string, missing?: readonly PeerId[]) => void
  audience: Audience
  /** What this peer watches. */
  watched: () => Watched
}

/** The handler for other peers' requests. It turns a `CodedError` into a `refused` answer. */
export function answerCalls(deps: ServeDeps): AnswerCall {
  return async (bytes, from) => {
    try {
      return answers.encode(await answerCall(deps, bytes, from))
    } catch (error) {
      if (!(error instanceof CodedError)) throw error
      return answers.encode({ type: 'refused', code: error.code, sentence: error.message, hasLayouts: true })
    }
  }
}

async function answerCall(deps: ServeDeps, bytes: Uint8Array, from: PeerId): Promise<Answer> {
  const { membership, rings, layouts } = deps
  if (!membership.proven(from))
    throw new RecordsError(
      'NOT_MEMBER',
      'the contacted peer has no proof that this peer is a member; join the cluster first',
    )

  const { epoch, claims, request, stamp, copies } = requests.decode(bytes)
  const runsVersionWithoutLayouts = stamp === undefined
  layouts.noteRelease(from, runsVersionWithoutLayouts)

  if (epoch !== rings.epoch && ringMatters(request)) {
    if (claims.length > 0) membership.learn([...claims])
    await rings.update()
    if (epoch !== rings.epoch) return { type: 'epoch', claims: membership.claims() }
  }

  const layoutAnswer = (): Answer => ({ type: 'layout', layout: layouts.current ?? null })
  if (isLayoutMismatch(layouts, request, stamp)) return layoutAnswer()

  try {
    return await act(deps, request, from, copies)
  } catch (error) {
    // A layout request fails if the layout changes while it is served.
    if (isLayoutRequest(request) && isLayoutMismatch(layouts, request, stamp)) return layoutAnswer()
    throw error
  }
}

/**
 * A request with a stamp of its own is valid only under exactly that layout. Any other request is served unless its
 * sender's layout is older than this peer's.
 */
function isLayoutMismatch(layouts: LayoutStore, request: Request, senderStamp: string | undefined): boolean {
  if ('stamp' in request) return request.stamp !== layouts.stamp
  return senderStamp !== undefined && senderStamp < layouts.stamp
}

const ringIndependent = new Set<Request['type']>(['list', 'past', 'watch', 'await'])

function ringMatters(request: Request): boolean {
  return isLayoutRequest(request) ? request.type === 'status' : !ringIndependent.has(request.type)
}

async function actOnLayout(deps: ServeDeps, request: LayoutRequest, from: PeerId): Promise<Answer> {
  const { layouts, registers, rings } = deps
  switch (request.type) {
    case 'status':
      return { type: 'status', id: layouts.id, copies: rings.copies, older: layouts.older() }
    case 'elect':
      return await layouts.vote(request)
    case 'query':
      return await registers.query(request)
    case 'propose':
      return await registers.accept(request)
    case 'registers':
      return await registers.page(request, from)
    case 'adopt':
      await layouts.adopt(request.layout)
      break
    case 'fill': {
      const isFilled = await deps.fill(request.stamp)
      if (isFilled) break

      const sentence = 'could not copy the state of strict operations: too few previous owners answered'
      throw new RecordsError('QUORUM_UNAVAILABLE', sentence)
    }
    case 'announce':
      deps.onIssued(request.key, request.missing)
  }

  return { type: 'done', isDone: true }
}

/** Executes a request. Throws RECORD_INVALID, TOO_MANY_SIBLINGS and the table's errors. */
export async function act(
  deps: ServeDeps,
  request: Request,
  from: PeerId,
  copies = deps.rings.copies,
): Promise<Answer> {
  const { replica, rings } = deps
  if (isLayoutRequest(request)) return await actOnLayout(deps, request, from)

  switch (request.type) {
    case 'get':
      return getHere(deps, request)
    case 'issue': {
      const write = decodeWrite(request.write)
      const answer = await issueHere(deps, write, request.missing)
      if (!request.isQuiet) deps.onIssued(write.key)
      return answer
    }
    case 'put':
      return await putHere(deps, request, copies)
    case 'prepare':
    case 'accept':
      return await serveLegacy(deps, request)
    case 'list':
      return await listHere(deps, request)
    case 'past':
      return { type: 'past', writes: replica.past(request.key).map(({ bytes }) => bytes) }
    case 'hashes': {
      const hashes = request.ranges.map((range) => replica.digests.over(rings.sharedWithin(from, range, copies)))
      return { type: 'hashes', hashes, copies: rings.copies, changes: replica.digests.changes }
    }
    case 'keys':
      return keysHere(replica, request)
    case 'fetch':
      return recordsPage(deps, request.keys, (key) => replica.ownedBytesOf(key))
    case 'drop':
      return await dropHere(deps, request.keys)
    case 'watch':
      deps.audience.learn(from, request.watched)
      return { type: 'watched', watched: deps.watched(), ...deps.audience.recent(request.added, request.withinMs) }
    case 'await':
      deps.audience.addBriefly(from, request.key)
      return { type: 'done', isDone: true }
    case 'settled':
      return { type: 'done', isDone: deps.isDrained() }
  }
}

function getHere(deps: ServeDeps, { key, strict, isSearch }: Request & { type: 'get' }): Answer {
  const { replica, rings, readiness, coverage } = deps
  if (strict) requireComplete(readiness)

  const partition = partitionOf(key)
  const isOwner = rings.isOwner(partition)
  // If this peer is not an owner, its copy could bring back a removed key. Hide the copy if this peer has been away
  // for long, or if this is a search and the copy was kept as a stand-in and has already been delivered.
  const isLeftover = isSearch && !isOwnedOrUndelivered(replica, key)
  const isHidden = !isOwner && (readiness.wasAway || isLeftover)

  const set = isHidden ? null : (replica.bytesOf(key) ?? null)
  return { type: 'record', set, isOwner, isPartial: !coverage.has(partition), isNew: coverage.isNew }
}

function isOwnedOrUndelivered(replica: Replica, key: string): boolean {
  return replica.ownedBytesOf(key) !== undefined || replica.hints.ownersOf(key) !== undefined
}

// Throws if this peer is leaving, which may have begun after it was chosen as a stand-in.
function requireStay({ rings }: ServeDeps): void {
  if (rings.stays) return

  const sentence = 'this peer is leaving the cluster and accepts no more records for other members'
  throw new RecordsError('RING_CHANGED', sentence, { retryable: true })
}

/** Issues a write on this peer. `onDecided` receives the new set before it is durable. Throws like `act`. */
export async function issueHere(
  deps: ServeDeps,
  write: Write,
  missing: readonly PeerId[] = [],
  onDecided?: (set: Uint8Array) => void,
): Promise<Answer> {
  requireNoPolicy(deps.layouts, write.key)

  const isOwner = deps.rings.isOwner(partitionOf(write.key))
  if (!isOwner && missing.length === 0)
    throw new RecordsError('RECORD_INVALID', `this peer does not own '${write.key}'`)
  if (!isOwner) requireStay(deps)

  const stored = await deps.replica.issue(write, missing, onDecided)
  return { type: 'record', set: stored.bytes, isOwner, isPartial: false, isNew: deps.coverage.isNew }
}

// Stores the records that this peer owns or stands in for. A former owner stores nothing new, even if it still holds
// the partition. It is sent the request only to make sure that it knows that the ring has changed.
async function putHere(
  deps: ServeDeps,
  { records, missing, tells: reportsMerged, known: onlyKnownKeys }: Request & { type: 'put' },
  copies: number,
): Promise<Answer> {
  const { replica, rings } = deps

  let ownsAll = true
  // Resolves to the merged set if the sender wants it and it differs from the one sent, and otherwise to null.
  const keep = async ([key, set]: Carried): Promise<Uint8Array | null> => {
    // Also act as an owner if the sender's `copies` setting makes this peer one, because the sender then counts this
    // answer as a stored copy.
    const isOwned = rings.isOwner(partitionOf(key)) || rings.isOwnerWith(partitionOf(key), copies)
    if (!isOwned) {
      ownsAll = false

      const isAskedAsStandIn = missing.length > 0
      if (!isAskedAsStandIn) return null
      requireStay(deps)
    }
    if (onlyKnownKeys && !replica.bytesOf(key)) return null

    const { bytes } = await replica.merge(key, set, missing)
    return reportsMerged && !sameBytes(bytes, set) ? bytes : null
  }

  const news = await Promise.all(records.map(keep))
  return { type: 'kept', news, isOwner: ownsAll }
}

async function dropHere({ replica, registers }: ServeDeps, keys: readonly KeyHash[]): Promise<Answer> {
  // Keep the tombstone of a key whose register has a value, which may be the one that the tombstone removed.
  const droppable = keys.filter(([key]) => !registers.hasValue(key))
  const dropIfUnchanged = ([key, hash]: KeyHash) =>
    replica.drop(key, (bytes) => sameBytes(hashOfRecord(key, bytes), hash))

  const dropped = await Promise.all(droppable.map(dropIfUnchanged))
  return { type: 'done', isDone: dropped.every(Boolean) }
}

async function listHere(deps: ServeDeps, request: Request & { type: 'list' }): Promise<Answer> {
  const { replica, listingHooks } = deps
  const { prefix, after, limit, target } = request
  const hooks = [...listingHooks].filter(([, other]) => other.startsWith(prefix) || prefix.startsWith(other))
  if (hooks.length > 0) await Promise.allSettled(hooks.map(([prepare]) => prepare()))

  const bytesOf = (key: string): Uint8Array | undefined => replica.bytesOf(key)
  if (target === undefined) {
    const cursor = after === '' ? undefined : after
    return recordsPage(deps, replica.keys(prefix, cursor), bytesOf, limit)
  }

  const { keys, more } = replica.nameTargets.find(target, after)
  const page = recordsPage(deps, keys, bytesOf, limit)
  return { ...page, more: page.more || more }
}

/** As many records as one message carries; at least one, whatever its size. */
function recordsPage(
  { coverage, rings }: ServeDeps,
  keys: Iterable<string>,
  bytesOf: (key: string) => Uint8Array | undefined,
  most: number = recordLimits.perMessage,
): Answer & { type: 'records' } {
  const state = { isNew: coverage.isNew, isReceiving: !coverage.isCurrent, epoch: rings.epoch }
  const countMax = Math.min(most, recordLimits.perMessage)
  const records: Carried[] = []
  let sizeBytes = 0

  for (const key of keys) {
    const bytes = bytesOf(key)
    if (!bytes) continue

    sizeBytes += bytes.byteLength + key.length
    const isFull = records.length >= countMax || sizeBytes > recordLimits.bytesPerMessage
    if (isFull && records.length > 0) return { type: 'records', records, more: true, ...state }
    records.push([key, bytes])
  }
  return { type: 'records', records, more: false, ...state }
}

function keysHere(replica: Replica, { partition, after }: Request & { type: 'keys' }): Answer {
  const keys: KeyHash[] = []
  for (const hash of replica.hashesIn(partition, after)) {
    if (keys.length === recordLimits.hashesPerMessage) return { type: 'keys', keys, more: true }
    keys.push(hash)
  }
  return { type: 'keys', keys, more: false }
}
