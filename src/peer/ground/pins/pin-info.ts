// The results and errors that both kinds of pins share (pinset.ts). Nothing here reads or changes a pin; its functions
// only build values.
import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { PinInfo } from '../../../api/pins.ts'
import { advise } from '../../../base/suggestions.ts'
import { NodeError } from '../../home/errors.ts'

export const noClusterCopies = { size: null, places: [], bytesToGo: 0, bytesPerSecond: 0 }

export function unpinnedInfo(cid: string): PinInfo {
  return { ...noClusterCopies, cid, copies: 0, held: 0, holders: [], state: 'held' }
}

/** Versions 0 and 1 of a CID name the same content, and may both be pinned. */
export function stillPinned(alsoAs: string): Pick<PinInfo, 'alsoAs' | 'note'> {
  return {
    alsoAs,
    note: `the content is still pinned under its other CID; '${commands.pinRm(alsoAs)}' unpins that too`,
  }
}

export function notPinned(cid: CID): NodeError {
  return new NodeError('NOT_PINNED', advise`${cid} is not pinned; '${commands.pinLs()}' lists the pins`)
}

export function notRemoved(cid: CID): NodeError {
  return new NodeError(
    'NOT_REMOVED',
    advise`${cid} cannot be restored; '${commands.pinLsRemoved()}' lists the pins that can be restored`,
  )
}
