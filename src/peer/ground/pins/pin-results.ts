// What an operation that pins reports about the copies: the options that an existing pin has overruled, and why copies
// are missing. It changes nothing.
import type { Added } from '../../../api/content.ts'
import type { PinInfo } from '../../../api/pins.ts'
import type { PeerId } from '../../../core/peer.ts'
import { missingCopiesNote } from './missing-copies.ts'
import { overruledNote } from './pin-notes.ts'
import type { PinRequestOptions } from './pin-request.ts'
import { holdersPossible, type PinningDeps } from './pinning-deps.ts'

/** The fields about the pin in the result of `add`. */
export function copiesAdded(info: PinInfo | undefined): Pick<Added, 'copies' | 'held' | 'note' | 'overruled'> {
  if (!info) return {}

  const { copies, held, overruled, note } = info
  const remarks = { ...(overruled && { overruled }), ...(note !== undefined && { note }) }

  // A size of null marks a local pin, which has no copies in the cluster to report.
  return info.size === null ? remarks : { copies, held, ...remarks }
}

/**
 * Adds a note for the user to `status`, the pin's latest state. The note says which options an existing pin has
 * overruled, and why copies are missing. `pinned` is the result of pinning, which alone lists the overruled options.
 */
export function withNotes(
  pinning: PinningDeps,
  request: PinRequestOptions,
  { status, pinned }: { status: PinInfo; pinned: PinInfo | undefined },
): PinInfo {
  const cluster = {
    members: pinning.components?.members,
    countHolders: (except: PeerId | undefined) => holdersPossible(pinning, except),
  }
  const notes = [pinned && overruledNote(request, pinned), missingCopiesNote(cluster, request, status)]
  const note = notes.filter((text) => text !== undefined).join('; ')

  return { ...status, ...(pinned?.overruled && { overruled: pinned.overruled }), ...(note && { note }) }
}
