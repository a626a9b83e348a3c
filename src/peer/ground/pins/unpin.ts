// Removes a pin, in the cluster or in the local store, and restores one from the trash. Versions 0 and 1 of a CID name
// the same content, and may both be pinned.
import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import { NodeError } from '../../home/errors.ts'
import { otherLocalVersion, removeLocalRoot, unpinOneVersion } from './local-pins.ts'
import { notPinned, pinStatus, unpinnedInfo } from './pin-list.ts'
import { clusterPins, type PinningDeps } from './pinning-deps.ts'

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

  // If the cluster has the pin, src/content/pins releases its copies, including this peer's.
  if (await pins?.unpin(cid, { isFinal: now, isAutomatic, onStillPinned, signal })) return info
  if (await pins?.isRemoved(cid, { signal })) throw notPinned(cid)

  // Otherwise the pin is local.
  const otherVersion = otherLocalVersion(pinning, cid)
  if (otherVersion) {
    await unpinOneVersion(pinning, { cid, kept: otherVersion })
    return { ...info, final: true, ...stillPinned(otherVersion.toString()) }
  }

  const wasPinned = await removeLocalRoot(pinning, cid)
  if (!wasPinned) throw notPinned(cid)

  return { ...info, final: true }
}

function stillPinned(alsoAs: string): Pick<PinInfo, 'alsoAs' | 'note'> {
  return {
    alsoAs,
    note: `the content is still pinned under its other CID; '${commands.pinRm(alsoAs)}' unpins that too`,
  }
}

/** Throws NOT_REMOVED. */
export async function restorePin(pinning: PinningDeps, cid: CID, options: Abortable): Promise<PinInfo> {
  const isRestored = await clusterPins(pinning)?.restore(cid, options)
  if (!isRestored)
    throw new NodeError(
      'NOT_REMOVED',
      advise`${cid} cannot be restored; '${commands.pinLsRemoved()}' lists the pins that can be restored`,
    )

  return await pinStatus(pinning, cid, options)
}
