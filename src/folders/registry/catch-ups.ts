// Decides whether a write to a folder must *catch up* first, which lists the other machines' heads and merges their
// states. A write must see all that was acknowledged before it arrived, so any catch-up that began later will do.

import type { View } from '../../core/member.ts'
import type { Membership } from '../../core/ports.ts'
import { isOnlyMember } from '../heads/head-status.ts'
import type { OpenFolder } from '../open/open-folder.ts'

type Folder = Pick<OpenFolder, 'catchUp' | 'ids' | 'state'>

interface CatchUp {
  /** The number of writes that had arrived when it began. */
  arrivals: number
  /** The members when it began, if this machine was the only one. */
  loneView: View | undefined
  /** The number of the folder's IDs, which grows when it is merged with another folder. */
  idCount: number
}

export class CatchUps {
  readonly #membership: Membership
  readonly #last = new WeakMap<Folder, CatchUp>()
  #arrivals = 0

  constructor(membership: Membership) {
    this.#membership = membership
  }

  /** Call when a write arrives, before it waits for its turn. Pass the result to `before`. */
  noteArrival(): number {
    this.#arrivals++
    return this.#arrivals
  }

  /** Catches up for a write, unless that is unnecessary. Throws as `OpenFolder.catchUp` does. */
  async before(arrival: number, folder: Folder, signal: AbortSignal): Promise<void> {
    const loneView = isOnlyMember(this.#membership) ? this.#membership.view() : undefined
    const next = { arrivals: this.#arrivals, loneView, idCount: folder.ids.length }
    const last = this.#last.get(folder)
    if (last && folder.state.cid && suffices(last, next, arrival)) return

    await folder.catchUp(signal)
    this.#last.set(folder, next)
  }
}

function suffices(last: CatchUp, next: CatchUp, arrival: number): boolean {
  if (last.idCount !== next.idCount) return false
  if (last.arrivals >= arrival) return true

  // No other machine can have written since. A member that has joined and left again has changed the view.
  return next.loneView !== undefined && next.loneView === last.loneView
}
