// Pinning, unpinning and listing pins. On a member, a pin is a request to the whole cluster, which src/content/pins
// replicates. On a hub, in an open network, or without a running peer, it is only a root in the local store. This file
// chooses between the two, and reports both as `PinInfo`.

import { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import type { Added, KeepOptions } from '../../api/content.ts'
import type { LongOptions } from '../../api/operation.ts'
import type { PinInfo } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { measureDag } from '../../content/files/read/dag.ts'
import type { DagEstimate, DagSizes } from '../../content/files/read/dag-sizes.ts'
import { PinsError, upgradeText } from '../../content/pins/errors.ts'
import { isClusterPin, pinKey, registeredRow, repinnedPrefix, unpinnedPrefix } from '../../content/pins/pin.ts'
import type { Pins } from '../../content/pins/pins.ts'
import type { Roots } from '../../content/pins/ports.ts'
import type { PinOptions, WaitOptions } from '../../content/pins/types.ts'
import { FingerprintSet, seededHash } from '../../content/store/marks.ts'
import type { Store } from '../../content/store/open.ts'
import { otherVersionOf, parseCid } from '../../core/cid.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Progress } from '../../core/progress.ts'
import { lastName, parseRef } from '../../core/ref.ts'
import { superseded } from '../../core/roots.ts'
import { times } from '../../core/times.ts'
import { formatSize, lastDateMs } from '../../core/units.ts'
import { sentenceOfTrouble } from '../../network/members/problems.ts'
import { lostText } from '../health/findings/sentences.ts'
import { lostFilesOfPin } from '../health/lost.ts'
import { NodeError } from '../home/errors.ts'
import { clusterTables } from '../home/tables.ts'
import type { Components } from '../node/assemble.ts'
import { requireMember } from '../node/membership.ts'
import { rootsOf } from '../node/roots.ts'
import { requireWithin, type SizeLimit } from './size-limit.ts'

export interface PinningDeps {
  store: Pick<Store, 'get' | 'has' | 'sizeOf' | 'pins' | 'table' | 'whole'>
  sizes: DagSizes
  components: Pick<Components, 'members' | 'pins' | 'roots' | 'exchange'> | undefined
  clock: Clock
  /** The default number of copies of a pin. */
  copies: number
}

export interface PinRequestOptions extends KeepOptions, SizeLimit {
  offload?: boolean | undefined
  /** The name that lists show for the pin. */
  label?: string | undefined
  replaces?: string | undefined
}

/** True if the request has options that need a cluster: copies, waiting, an expiry or offloading. */
function hasClusterOptions({ copies, wait, expiresMs, offload = false }: PinRequestOptions): boolean {
  return copies !== undefined || wait !== undefined || expiresMs !== undefined || offload
}

/** For content that is stored without a pin. Throws REQUEST_INVALID. */
export function requireNoPinOptions(request: PinRequestOptions): void {
  if (hasClusterOptions(request) || request.replaces !== undefined)
    throw new NodeError('REQUEST_INVALID', 'options for copies, expiry and replacing apply only to pinned content')
}

/** Throws COPIES_INVALID, REQUEST_INVALID, NO_PEER and NO_MEMBER before any work is done. */
export function requireValidPinRequest(pinning: PinningDeps, request: PinRequestOptions): void {
  if (!hasClusterOptions(request)) return
  const { copies, wait, expiresMs } = request
  requireCount('copies', copies)
  requireCount('wait', wait)
  const wanted = copies ?? pinning.copies
  if (wait !== undefined && wait > wanted)
    throw new PinsError(
      'COPIES_INVALID',
      `waiting for ${wait} of ${wanted} copies would never end; ask for --copies ${wait} too`,
    )
  if (expiresMs !== undefined && !(expiresMs > pinning.clock.nowMs() && expiresMs <= lastDateMs))
    throw new NodeError('REQUEST_INVALID', 'the expiry of a pin must be in the future, and before the year 275760')
  if (!pinning.components)
    throw new NodeError('NO_PEER', `copies need a running peer: start one with '${commands.start()}'`)
  requireMember(pinning.components)
}

function requireCount(name: string, count: number | undefined): void {
  if (count === undefined || (Number.isInteger(count) && count >= 1 && count <= limits.copiesMax)) return
  throw new PinsError('COPIES_INVALID', `${name} must be a number from 1 to ${limits.copiesMax}, not ${count}`)
}

/**
 * Pins a DAG whose blocks are all stored here and leased. When it resolves, the pin is durable here and the other
 * members have been asked for copies. `dagBytes` is the total size of the distinct blocks; it is measured if omitted.
 * Throws DAG_TOO_LARGE.
 */
export async function pinContent(
  pinning: PinningDeps,
  cid: CID,
  request: PinRequestOptions,
  {
    dagBytes,
    ...options
  }: Abortable & { dagBytes?: number } & Pick<PinOptions, 'blocks' | 'streamed' | 'tag' | 'writer'>,
): Promise<PinInfo> {
  const { signal } = options
  const pins = clusterPins(pinning)
  const needsSize = pins !== undefined || request.maxSize !== undefined
  const isMeasured = dagBytes === undefined && needsSize
  const estimate = isMeasured ? await estimateOf(pinning, cid, { ...request, signal }) : { dagBytes: dagBytes ?? 0 }
  const sizeBytes = estimate.dagBytes
  requireWithin(request, sizeBytes)

  if (!pins) {
    await pinLocally(pinning, cid, options.writer)
    const isForgotten = pinning.components?.members.standing === 'forgotten'
    const note = isForgotten && `only this machine keeps it: ${pinning.components!.members.status()}`
    return { ...localInfo(pinning, cid), ...(note && { note }) }
  }

  const { copies, expiresMs, offload } = request
  const label = request.label === undefined ? undefined : labelOf(request.label)
  const given = { copies, sizeBytes, expiresMs, offload, ...(label !== undefined && { label }) }
  const replaced = sizeBytes > limits.smallPinBytesMax ? parseCid(request.replaces?.trim()) : undefined
  const earlier = { ...(estimate.base && { base: estimate.base }), ...(replaced && { replaced }) }
  const pinned = await pins.pin(cid, { ...given, ...options, ...earlier })
  // `initialStatus` predicts obstacles to copying. Skip it if the caller waits for copies, since the wait reports them.
  const status = (isWaiting(request) ? undefined : await pins.initialStatus(cid, { signal })) ?? pinned
  return withNotes(pinning, request, status, pinned)
}

/** An upper bound on a DAG's size, or its exact size if the bound exceeds `maxSize`. */
async function estimateOf(
  { store, sizes }: PinningDeps,
  cid: CID,
  { maxSize = Number.POSITIVE_INFINITY, signal }: SizeLimit & Abortable,
): Promise<DagEstimate> {
  const estimate = await sizes.estimate(store, cid, { signal })
  if (estimate.dagBytes <= maxSize) return estimate

  return { ...estimate, dagBytes: (await measureDag(store, cid, { signal })).dagBytes }
}

/**
 * A member later records each root that no copy accounts for. Any other root needs a note, or this pin would end with
 * the one that keeps the root now.
 */
async function pinLocally(pinning: PinningDeps, cid: CID, writer: PinOptions['writer']): Promise<void> {
  const table = pinning.store.table(clusterTables.pins)
  const note = { put: repinnedPrefix + cid.toString(), value: cid.bytes }
  const rows = table.prepare([{ delete: registeredRow }, ...(isClusterPin(table, cid) ? [note] : [])])

  await rootsIn(pinning).add(cid, { edits: [], reason: superseded, rows, writer, keepsOtherVersion: true })
}

/** The cluster's pins, if enough other members can take content while it is still being added; else undefined. */
export async function streamingPins(
  pinning: PinningDeps,
  { copies, signal }: PinRequestOptions & Abortable,
): Promise<Pins | undefined> {
  const pins = clusterPins(pinning)
  const others = pinning.components?.members.members().filter(({ peer, state, capacity, liveness }) => {
    return peer !== pinning.components?.members.self && state === 'joined' && capacity > 0 && liveness !== 'dead'
  })
  if (!pins || (others?.length ?? 0) < (copies ?? defaultOffloadCopies(pinning))) return undefined
  return (await pins.pool.upgrades.check({ signal })).length === 0 ? pins : undefined
}

/** The default label for a pin of this REF: its last path segment, or undefined if that is a CID. */
export function defaultLabelOf(ref: string): string | undefined {
  const name = lastName(ref)
  try {
    return parseRef(name) && undefined
  } catch {
    return name
  }
}

/** Truncates a name to the longest label that a pin may have. */
function labelOf(name: string): string | undefined {
  return name.toWellFormed().slice(0, limits.pinLabelCharactersMax).toWellFormed() || undefined
}

function isWaiting({ wait, offload }: PinRequestOptions): boolean {
  return wait !== undefined || offload === true
}

/**
 * Waits for `wait` holders. With `offload`, waits until other members hold all wanted copies, and then releases the
 * local one. Throws COPIES_UNAVAILABLE.
 */
export async function waitForCopies(
  pinning: PinningDeps,
  cid: CID,
  request: PinRequestOptions,
  { signal, onProgress: report, pinned }: LongOptions & { pinned?: PinInfo | undefined },
): Promise<PinInfo | undefined> {
  const pins = clusterPins(pinning)
  // Include the CID in the progress, so that a user who cancels the wait knows what has been pinned.
  const onProgress = report && ((progress: Progress) => report({ ...progress, note: noted(cid, progress) }))
  const count = Math.max(request.wait ?? 0, request.offload ? (request.copies ?? defaultOffloadCopies(pinning)) : 0)
  if (!pins || count === 0) return undefined
  const onStalled = async (info: PinInfo): Promise<void> => {
    const lost = await lostFilesOfPin(pinning.components!, info, { isStalled: true, signal })
    // Fail only if files are lost and no offline machine could still have their blocks.
    if (lost?.away.length !== 0) return
    throw new PinsError('COPIES_UNAVAILABLE', `no copy of ${cid} can be made: ${lostText(lost)}; add it again`)
  }
  const options = { signal, onProgress, onStalled }
  const status = request.offload
    ? await handOver(pinning, pins, { ...options, cid, count })
    : await pins.wait(cid, count, options)
  return withNotes(pinning, request, status, pinned)
}

// Waits until `count` other members have proven their copies, and then releases this peer's own. If this peer is also a
// holder because of an earlier pin, that replica is released once another holder is found.
async function handOver(
  pinning: PinningDeps,
  pins: Pins,
  { cid, count, ...options }: WaitOptions & { cid: CID; count: number },
): Promise<PinInfo> {
  const { signal } = options
  try {
    for (;;) {
      const possible = holdersPossible(pinning, pinning.components?.members.self)
      if (possible < count)
        throw new PinsError(
          'COPIES_UNAVAILABLE',
          `too few other machines can store it (${count} needed, ${possible} available)`,
          {
            retryable: true,
          },
        )
      const status = await pins.wait(cid, count, options)
      if (heldByOthers(pinning, status) >= count && (await pins.releaseOwnCopy(cid, { signal }))) return status
      await sleep(pinning.clock, times.pinWaitMs, signal)
    }
  } catch (error) {
    if (codeOf(error) !== 'COPIES_UNAVAILABLE') throw error
    const why = `${cid} stays on this machine: ${sentenceOf(error)}`
    throw new PinsError('COPIES_UNAVAILABLE', why, { retryable: true, cause: error })
  }
}

function heldByOthers({ components }: PinningDeps, { places, held, groups }: PinInfo): number {
  const isSelf = ({ peerId }: { peerId: PeerId }) => peerId === components?.members.self
  if (groups !== undefined) return places.some((place) => isSelf(place) && place.state === 'held') ? 0 : held
  return places.filter((place) => place.state === 'held' && !isSelf(place)).length
}

/** Throws NOT_PINNED. */
export async function unpinContent(
  pinning: PinningDeps,
  cid: CID,
  { now = false, isAutomatic, signal }: Abortable & { now?: boolean | undefined; isAutomatic?: boolean },
): Promise<PinInfo> {
  const pins = clusterPins(pinning)
  let info = unpinnedInfo(cid.toString())
  const onStillPinned = (other: string): void => {
    info = { ...info, ...stillPinned(other) }
  }
  if (await pins?.unpin(cid, { isFinal: now, isAutomatic, onStillPinned, signal })) return info
  if (await pins?.isRemoved(cid, { signal })) throw notPinned(cid)

  const other = otherLocalVersion(pinning, cid)
  if (other) {
    const rows = pinning.store.table(clusterTables.pins).prepare([{ delete: repinnedPrefix + cid.toString() }])
    await rootsIn(pinning).add(other, { edits: [], reason: superseded, rows })
    return { ...info, final: true, ...stillPinned(other.toString()) }
  }

  // Remove the root here only if the pin is local. For a cluster pin, src/content/pins releases the copies, including
  // this peer's.
  const table = pinning.store.table(clusterTables.pins)
  const rows = table.prepare(isClusterPin(table, cid) ? [{ put: unpinnedPrefix + pinKey(cid), value: cid.bytes }] : [])
  const change = { edits: [], reason: { kind: 'withdrawn', isVoluntary: true }, rows } as const
  if (!(await rootsIn(pinning).remove(cid, change))) throw notPinned(cid)
  return { ...info, final: true }
}

function stillPinned(alsoAs: string): Pick<PinInfo, 'alsoAs' | 'note'> {
  return {
    alsoAs,
    note: `the content is still pinned under its other CID; '${commands.pinRm(alsoAs)}' unpins that too`,
  }
}

/** The other version of `cid`, if both are local pins. */
function otherLocalVersion(pinning: PinningDeps, cid: CID): CID | undefined {
  const versions = rootsIn(pinning).versionsOf?.(cid) ?? []
  return versions.length > 1 ? otherVersionOf(cid) : undefined
}

export function unpinnedInfo(cid: string): PinInfo {
  return { ...nowhere, cid, copies: 0, held: 0, holders: [], state: 'held' }
}

/** Throws NOT_REMOVED. */
export async function restorePin(pinning: PinningDeps, cid: CID, options: Abortable): Promise<PinInfo> {
  if (!(await clusterPins(pinning)?.restore(cid, options)))
    throw new NodeError(
      'NOT_REMOVED',
      `${cid} cannot be restored; '${commands.pinLsRemoved()}' lists the pins that can be restored`,
    )
  return await pinStatus(pinning, cid, options)
}

/** Throws NOT_PINNED. */
export async function pinStatus(pinning: PinningDeps, cid: CID, options: Abortable): Promise<PinInfo> {
  const pins = clusterPins(pinning)
  const status = await pins?.status(cid, options)
  const lost = status?.held === 0 ? await lostFilesOfPin(pinning.components!, status, options) : undefined
  if (status) return { ...status, ...(lost && { state: 'waiting', lost }) }
  if (!rootsIn(pinning).has(cid) || (await pins?.isRemoved(cid, options))) throw notPinned(cid)
  return localInfo(pinning, cid)
}

/** The fields about the pin in the result of `add`. */
export function copiesAdded(info: PinInfo | undefined): Pick<Added, 'copies' | 'held' | 'note' | 'overruled'> {
  if (!info) return {}
  const note = info.note === undefined ? {} : { note: info.note }
  const overruled = info.overruled && { overruled: info.overruled }
  // A size of null marks a local pin, which has no copies in the cluster to report.
  return info.size === null ? note : { copies: info.copies, held: info.held, ...overruled, ...note }
}

/** Lists the cluster's pins, then the local-only ones. With `removed`, lists the pins that can be restored instead. */
export async function* listPins(
  pinning: PinningDeps,
  options: Abortable & { removed?: boolean | undefined },
): AsyncGenerator<PinInfo> {
  if (options.removed) return yield* clusterPins(pinning)?.list(options) ?? []
  const listed = new FingerprintSet(seededHash(0))
  const begunMs = pinning.clock.nowMs()
  for await (const status of clusterPins(pinning)?.list(options) ?? []) {
    listed.add(CID.parse(status.cid).toV1().bytes)
    yield status
  }

  for (const { cid, addedMs } of pinning.store.pins.list()) {
    // The listing may have missed the record of a root that was added meanwhile.
    if (listed.has(cid.toV1().bytes) || (addedMs > begunMs && addedMs <= pinning.clock.nowMs())) continue

    const isRemoved = await clusterPins(pinning)?.isRemoved(cid, options)
    // The root may have been released since the listing began.
    if (!isRemoved && rootsIn(pinning).has(cid)) yield localInfo(pinning, cid)
  }
}

/** The cluster's pins; undefined if this peer is offline or not a member. */
export function clusterPins({ components }: PinningDeps): Pins | undefined {
  return components?.members.standing === 'member' ? components.pins : undefined
}

function rootsIn({ components, store }: PinningDeps): Roots {
  return components?.roots ?? rootsOf(store.pins)
}

function localInfo(pinning: PinningDeps, cid: CID): PinInfo {
  const here = pinning.store.has(cid)
  const holders = here && pinning.components ? [pinning.components.members.self] : []
  const orphans = clusterPins(pinning)?.orphansHere()
  const alone = orphans?.some((orphan) => orphan.cid === cid.toString())
    ? `the cluster has no record of it; '${commands.pinOrphans()}' restores or releases it`
    : orphans && 'kept on this peer alone: the other members do not know of this pin yet'
  const other = otherLocalVersion(pinning, cid)
  return {
    ...nowhere,
    cid: cid.toString(),
    ...(other && { alsoAs: other.toString() }),
    copies: 1,
    held: here ? 1 : 0,
    holders,
    state: here ? 'held' : 'incomplete',
    ...(alone !== undefined && { why: alone }),
  }
}

const nowhere = { size: null, places: [], bytesToGo: 0, bytesPerSecond: 0 }

/** Counts the members that can hold copies, other than `except`. */
export function holdersPossible({ components }: PinningDeps, except: PeerId | undefined): number {
  const members = components?.members.members() ?? []
  return members.filter(({ peer, state, capacity }) => state === 'joined' && capacity > 0 && peer !== except).length
}

/** The largest capacity of any member. */
function largestRoom({ components }: PinningDeps): number {
  const members = components?.members.members().filter(({ state }) => state === 'joined') ?? []
  return members.reduce((most, { capacity }) => Math.max(most, capacity), 0)
}

/** The default number of copies that other members must hold before an offloaded pin is released here. */
function defaultOffloadCopies(pinning: PinningDeps): number {
  return Math.max(1, Math.min(pinning.copies, holdersPossible(pinning, pinning.components?.members.self)))
}

function noted(cid: CID, { note }: Progress): string {
  return note === undefined ? `${cid}` : `${cid}: ${note}`
}

/** Adds to a later status what the request that gave `pinned` did not achieve. */
function withNotes(
  pinning: PinningDeps,
  request: PinRequestOptions,
  status: PinInfo,
  pinned: PinInfo | undefined,
): PinInfo {
  const notes = [pinned && overruledNote(request, pinned), noteOf(pinning, request, status).note]
  const note = notes.filter((one) => one !== undefined).join('; ')
  return { ...status, ...(pinned?.overruled && { overruled: pinned.overruled }), ...(note && { note }) }
}

function overruledNote({ copies }: PinRequestOptions, status: PinInfo): string | undefined {
  const kept: string[] = []
  if (status.overruled?.includes('copies')) kept.push(`keeps ${status.copies} copies instead of ${copies}`)
  if (status.overruled?.includes('expiry'))
    kept.push(status.expires === undefined ? 'does not expire' : `does not expire until ${status.expires}`)
  if (kept.length === 0) return undefined

  if (!status.overruled?.includes('expiry'))
    return `it was already pinned, and ${kept[0]}; to lower that, run '${commands.pinSet(status.cid, `${copies}`)}'`

  const removals = [status.cid, ...(status.alsoAs ? [status.alsoAs] : [])].map((cid) => `'${commands.pinRm(cid)}'`)
  return `it was already pinned, and ${kept.join(' and ')}; to lower that, run ${removals.join(' and ')} and pin it again`
}

const ordinals = ['first', 'second', 'third']

// Explains why a pin lacks copies. Too few members are mentioned only if the caller asked for a number of copies,
// because the default adapts to the size of the cluster.
function noteOf(pinning: PinningDeps, { copies, offload }: PinRequestOptions, status: PinInfo): { note?: string } {
  const { held, places, why } = status
  const sizeBytes = status.size ?? 0
  const { self, trouble } = pinning.components?.members ?? {}
  if (trouble) return { note: `${held === 1 ? 'only this machine keeps it: ' : ''}${sentenceOfTrouble(trouble)}` }
  const most = largestRoom(pinning)
  if (sizeBytes > most && status.groups === undefined) {
    const pending = clusterPins(pinning)?.pool.upgrades.pending() ?? []
    const advice = pending.length > 0 ? upgradeText('spreading it', pending) : "raise 'capacity' on some machines"
    return {
      note: `only this machine keeps it: it has ${formatSize(sizeBytes)}, and no member offers more than ${formatSize(most)}; ${advice}`,
    }
  }
  const possible = holdersPossible(pinning, offload ? self : undefined)
  const isHindered = places.some(({ state }) => state === 'full' || state === 'away' || state === 'failing')
  if (why !== undefined && isHindered && held < Math.min(status.copies, possible))
    return { note: `${held} of ${status.copies} copies are made, and no more can be made for now: ${why}` }
  if (copies === undefined || copies <= possible) return {}
  const there = `${possible === 1 ? 'there is 1' : `there are ${possible}`}${offload ? ' other' : ''}`
  const members = possible === 1 ? 'member' : 'members'
  const next = ordinals[possible] ?? `${possible + 1}th`
  return { note: `${there} ${members} that can hold it; it gets a ${next} copy when another joins` }
}

function notPinned(cid: CID): NodeError {
  return new NodeError('NOT_PINNED', `${cid} is not pinned; '${commands.pinLs()}' lists the pins`)
}
