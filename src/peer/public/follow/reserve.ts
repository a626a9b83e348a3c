// Ends the fetch of a followed name's version on all disks, once it no longer fits on one of them. The rule for that is
// in content/store/room.ts.
import { PinsError } from '../../../content/pins/errors.ts'
import type { DiskRoom } from '../../../content/store/room.ts'
import type { BeforeWrite } from '../../../core/ports.ts'
import type { DiskSpace } from '../../../core/reserves.ts'

/** Guards all writes of one version. */
export class ReserveWatch {
  readonly #room: Pick<DiskRoom, 'meterStranger'>
  readonly #full = new AbortController()
  /** Aborts with NO_ROOM, so that the blocks which have arrived are not kept for another attempt. */
  readonly signal = this.#full.signal

  constructor(room: Pick<DiskRoom, 'meterStranger'>) {
    this.#room = room
  }

  /** The `beforeWrite` of a lease. `space` measures the disk, if it is not the store's. */
  guard(space?: () => Promise<DiskSpace>): BeforeWrite {
    const refusal = (): unknown => {
      this.#full.abort(new PinsError('NO_ROOM', "it does not fit on the store's disk beside twice the reserve"))
      return this.signal.reason
    }
    return this.#room.meterStranger(refusal, space)
  }
}
