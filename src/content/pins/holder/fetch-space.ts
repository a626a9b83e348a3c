// Reserves space for a holder's fetch. If there is too little, it empties the trash, makes the fetch wait, or fails it.
// `afterNoSpace` in decide.ts chooses between waiting and failing.

import type { BeforeWrite, Lease } from '../../../core/ports.ts'
import type { Context } from '../context.ts'
import { PinsError } from '../errors.ts'
import { isOnlyFollowed } from '../name-tags.ts'
import type { Reservation } from '../room.ts'
import type { Replica } from './copy-index.ts'
import { afterNoSpace, noObstacle, noRoom } from './decide.ts'
import type { FetchStates } from './fetch-states.ts'
import type { ProgressReports } from './progress-reports.ts'

export interface Eviction {
  /** The room is for a version of a followed name. */
  isForStranger: boolean
  signal: AbortSignal
}

interface FetchSpaceParts {
  states: FetchStates
  reports: ProgressReports
  /** Releases replicas in the trash to make room. Resolves to true if there were any. */
  evictTrash: (needBytes: number, options: Eviction) => Promise<boolean>
}

/** True for a new copy of a followed name's version. A repair is not limited, as its space was granted before. */
export const isStrangersCopy = ({ pin, wasHeld }: Replica): boolean => !wasHeld && isOnlyFollowed(pin)

export const noRoomForStranger = (): PinsError =>
  new PinsError('NO_ROOM', 'the copy of a followed name does not fit on the disk beside twice the reserve')

/** Throws NO_ROOM if such a copy would take disk space that the user needs. */
export async function requireStrangerFits({ store }: Context, absentBytes: number): Promise<void> {
  if (store.room && !(await store.room.fitsStranger(absentBytes))) throw noRoomForStranger()
}

/** For the lease of a fetch. The user may take the room of a stranger's copy after it was granted. */
export function meterOf({ store }: Context, replica: Replica): BeforeWrite | undefined {
  return isStrangersCopy(replica) ? store.room?.meterStranger(noRoomForStranger) : undefined
}

export class FetchSpace {
  readonly #deps: Context
  readonly #holder: FetchSpaceParts

  constructor(deps: Context, holder: FetchSpaceParts) {
    this.#deps = deps
    this.#holder = holder
  }

  /** Reserves space for a fetch. Returns undefined if the fetch must wait for space. Throws NO_ROOM. */
  async reserve(
    replica: Replica,
    { needBytes, lease, signal }: { needBytes: number; lease: Lease; signal: AbortSignal },
  ): Promise<Reservation | undefined> {
    const { room } = this.#deps

    const eviction = { isForStranger: isOnlyFollowed(replica.pin), signal }
    let verdict = room.verdict(needBytes)
    if (verdict === 'full' && (await this.#holder.evictTrash(needBytes, eviction))) verdict = 'later'
    if (verdict !== 'fits') {
      this.#noteNoSpace(replica, needBytes, verdict)
      return undefined
    }

    const { isFull } = this.#holder.states.update(replica, { waits: 0 })
    if (isFull) {
      this.#holder.states.update(replica, noObstacle)
      void this.#holder.reports.send([replica])
    }

    return room.reserve(needBytes, lease)
  }

  /** Makes the replica wait for space. Throws NO_ROOM if the fetch is to fail instead. */
  #noteNoSpace(replica: Replica, needBytes: number, verdict: 'later' | 'full'): void {
    const { room, clock } = this.#deps

    const { hasFailed, state } = afterNoSpace(this.#holder.states.of(replica), verdict, clock.monotonicMs())
    this.#holder.states.update(replica, state)
    if (hasFailed) throw new PinsError('NO_ROOM', noRoom(needBytes, room))

    if (this.#holder.states.of(replica).isUndecided && !room.mayFitLater(needBytes)) {
      this.#holder.states.update(replica, { isUndecided: false, why: noRoom(needBytes, room) })
      void this.#holder.reports.send([replica])
    }
  }
}
