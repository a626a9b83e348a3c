// The status of one pin, and the list of all. The cluster's pins and those that are only in the local store are both
// reported as `PinInfo`.
import { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import { FingerprintSet, seededHash } from '../../../content/store/mark-sets.ts'
import { NodeError } from '../../home/errors.ts'
import { repairAdvice } from './damaged-pins.ts'
import { localLabelOf } from './local-labels.ts'
import { otherLocalVersion, rootsIn } from './local-pins.ts'
import { lostFilesOfPin } from './lost.ts'
import { clusterPins, type PinningDeps } from './pinning-deps.ts'

export function unpinnedInfo(cid: string): PinInfo {
  return { ...noClusterCopies, cid, copies: 0, held: 0, holders: [], state: 'held' }
}

/** Throws NOT_PINNED. */
export async function pinStatus(pinning: PinningDeps, cid: CID, options: Abortable): Promise<PinInfo> {
  const pins = clusterPins(pinning)

  const status = await pins?.status(cid, options)
  if (status) {
    const lost = status.held === 0 ? await lostFilesOfPin(pinning.components!, status, options) : undefined
    return { ...status, ...(lost && { state: 'waiting', lost }) }
  }

  const isLocalPin = rootsIn(pinning).has(cid) && !(await pins?.isRemoved(cid, options))
  if (!isLocalPin) throw notPinned(cid)

  return localInfo(pinning, cid, await pinning.damagedPins.missingFrom(cid, options))
}

/** Lists the cluster's pins, then the local-only ones. With `removed`, lists the pins that can be restored instead. */
export async function* listPins(
  pinning: PinningDeps,
  options: Abortable & { removed?: boolean | undefined },
): AsyncGenerator<PinInfo> {
  if (options.removed) {
    yield* clusterPins(pinning)?.list(options) ?? []
    return
  }

  // Remember only a 64-bit hash of each CID, to save memory in a long listing.
  const listedCids = new FingerprintSet(seededHash(0))
  const begunMs = pinning.clock.nowMs()
  for await (const status of clusterPins(pinning)?.list(options) ?? []) {
    listedCids.add(CID.parse(status.cid).toV1().bytes)
    yield status
  }

  // One check of all pins walks the DAGs that they share only once.
  if (!clusterPins(pinning)) await pinning.damagedPins.all(options)

  for (const { cid, addedMs } of pinning.store.pins.list()) {
    if (listedCids.has(cid.toV1().bytes)) continue

    // The listing may have missed the record of a root that was added meanwhile.
    const isAddedMeanwhile = addedMs > begunMs && addedMs <= pinning.clock.nowMs()
    if (isAddedMeanwhile) continue

    const isRemoved = await clusterPins(pinning)?.isRemoved(cid, options)
    // The root may have been released since the listing began.
    if (isRemoved || !rootsIn(pinning).has(cid)) continue

    yield localInfo(pinning, cid, await pinning.damagedPins.missingFrom(cid, options))
  }
}

/** `missing` is a block that the pin lacks. */
export function localInfo(pinning: PinningDeps, cid: CID, missing?: CID): PinInfo {
  const isHere = missing === undefined
  const holders = isHere && pinning.components ? [pinning.components.members.self] : []
  const why = missing ? `block ${missing} is missing; ${repairAdvice(cid)}` : whyOnlyLocal(pinning, cid)
  const otherVersion = otherLocalVersion(pinning, cid)

  return {
    ...noClusterCopies,
    cid: cid.toString(),
    ...(otherVersion && { alsoAs: otherVersion.toString() }),
    ...localLabelOf(pinning.store.pins, pinning.components, cid),
    ...(pinning.store.pins.get(cid)?.isForNames && { forNames: true }),
    copies: 1,
    held: isHere ? 1 : 0,
    holders,
    state: isHere ? 'held' : 'incomplete',
    ...(why !== undefined && { why }),
  }
}

/** Explains a local pin on a member. Undefined on other peers, where all pins are local. */
function whyOnlyLocal(pinning: PinningDeps, cid: CID): string | undefined {
  const orphans = clusterPins(pinning)?.orphansHere()
  if (!orphans) return undefined

  const isOrphan = orphans.some((orphan) => orphan.cid === cid.toString())
  if (isOrphan) return `the cluster has no record of it; '${commands.pinOrphans()}' restores or releases it`

  return 'kept on this peer alone: the other members do not know of this pin yet'
}

const noClusterCopies = { size: null, places: [], bytesToGo: 0, bytesPerSecond: 0 }

export function notPinned(cid: CID): NodeError {
  return new NodeError('NOT_PINNED', advise`${cid} is not pinned; '${commands.pinLs()}' lists the pins`)
}
