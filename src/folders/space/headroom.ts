// A folder claims room before it stores content (core/claims.ts), so that files do not use up the space that the
// catalog, the maps of folders and other programs need. This notes which folders were refused.

import * as diskAdvice from '../../advice/disks.ts'
import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import { advise } from '../../base/suggestions.ts'
import { FilesError } from '../../content/files/errors.ts'
import type { Store } from '../../content/store/open.ts'
import { isShortage, type RoomClaims } from '../../core/claims.ts'
import { type DiskSpace, reserveOf } from '../../core/reserves.ts'
import { formatSize } from '../../core/units.ts'

/** The interface through which one folder claims space in the store. */
export interface StoreRoom {
  /**
   * Reserves space for content that is about to be stored, until the result is disposed of. `exactBytes` is called
   * only if the estimate `mostBytes` does not fit. Throws DISK_FULL.
   */
  claim(mostBytes: number, exactBytes?: () => Promise<number>): Promise<Disposable>
  /** After a write beside the store has found its disk full. True if blocks in a grace period have yielded. */
  make(neededBytes: number): Promise<boolean>
}

interface HeadroomDeps extends Pick<Headroom, 'space' | 'collect' | 'claims'> {
  store: Pick<Store, 'room'>
  log: Log
}

function diskFull(space: DiskSpace): FilesError {
  const why =
    space.reserveBytes === undefined
      ? `the disk with potluck's home directory is full, apart from a reserve of ${formatSize(reserveOf(space))}`
      : advise`the peer's disks are full or missing; ${diskAdvice.seeStates}`
  return new FilesError('DISK_FULL', why)
}

export class Headroom {
  /** By folder ID, the size of the last claim that was refused. */
  readonly refused = new Map<string, number>()
  readonly refusals: Listeners<void>
  readonly space: () => Promise<DiskSpace>
  /** Schedules a garbage collection. */
  readonly collect: () => void
  /** For content that is not in a folder yet, and whose refusal leaves none waiting. */
  readonly claims: RoomClaims
  readonly #deps: HeadroomDeps

  constructor(deps: HeadroomDeps) {
    this.#deps = deps
    this.collect = deps.collect
    this.space = deps.space
    this.claims = deps.claims
    this.refusals = new Listeners(deps.log, 'the space for folders')
  }

  roomOf(id: string): StoreRoom {
    const { claims, store } = this.#deps

    const claim: StoreRoom['claim'] = async (mostBytes, exactBytes = async () => mostBytes) => {
      const answer = await claims.claim('own', { mostBytes, exactBytes })
      if (!isShortage(answer)) return answer

      this.refused.set(id, answer.neededBytes)
      this.refusals.emit()
      throw diskFull(await this.space())
    }
    return { claim, make: (neededBytes) => store.room.make(neededBytes) }
  }
}
