// Ends a fetch before it takes the room that the user needs. A stranger's content may be of any size, whatever it states.
import { PinsError } from '../../../content/pins/errors.ts'
import type { DiskSpace } from '../../../content/store/disk-space.ts'
import type { GraceRoom } from '../../../content/store/grace-room.ts'
import { storeLimits } from '../../../content/store/limits.ts'

/** Guards all writes of one version. */
export class ReserveWatch {
  readonly #room: Pick<GraceRoom, 'fitsStranger'>
  readonly #full = new AbortController()
  /** Aborts with NO_ROOM, so that the blocks which have arrived are not kept for another attempt. */
  readonly signal = this.#full.signal

  constructor(room: Pick<GraceRoom, 'fitsStranger'>) {
    this.#room = room
  }

  /** The `beforeWrite` of a lease. `space` measures the disk, if it is not the store's. */
  guard(space?: () => Promise<DiskSpace>): (sizeBytes: number) => Promise<void> | undefined {
    let allowedBytes = 0
    let measuring: Promise<void> | undefined

    const measure = async (): Promise<void> => {
      const fits = await this.#room.fitsStranger(storeLimits.graceCheckBytes, space)
      if (!fits)
        this.#full.abort(new PinsError('NO_ROOM', "it does not fit on the store's disk beside twice the reserve"))

      this.signal.throwIfAborted()
      measuring = undefined
    }

    const beforeWrite = (sizeBytes: number): Promise<void> | undefined => {
      // One measurement must not admit all the blocks that arrive together.
      if (measuring) return measuring.then(() => beforeWrite(sizeBytes))

      allowedBytes -= sizeBytes + storeLimits.entryBytes
      if (allowedBytes > 0) return undefined

      allowedBytes = storeLimits.graceCheckBytes
      measuring = measure()
      return measuring
    }
    return beforeWrite
  }
}
