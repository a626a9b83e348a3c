// A fetch from outside needs its size twice: in its own store, and where it is then written.
import { PinsError } from '../../../content/pins/errors.ts'
import type { Progress } from '../../../core/progress.ts'
import { formatSize } from '../../../core/units.ts'

/** The blocks in a grace period, which give way to the fetch. `make` never throws. */
interface Room {
  yieldingBytes: number
  make(neededBytes: number): Promise<unknown>
}

/** `signal` aborts with NO_ROOM once the fetch that reports to `onProgress` cannot fit twice. */
export function watchRoom(
  room: Room,
  spareBytes: number,
): { signal: AbortSignal; onProgress: (progress: Progress) => void } {
  const roomBytes = spareBytes + room.yieldingBytes
  const full = new AbortController()
  let making: Promise<unknown> | undefined

  const onProgress = ({ phase, unit, done }: Progress): void => {
    if (phase !== 'fetching' || unit !== 'bytes' || done <= spareBytes / 2) return

    if (done > roomBytes / 2)
      full.abort(new PinsError('NO_ROOM', `it needs its size twice, and only ${formatSize(roomBytes)} are free`))
    else making ??= room.make(done).finally(() => (making = undefined))
  }
  return { signal: full.signal, onProgress }
}
