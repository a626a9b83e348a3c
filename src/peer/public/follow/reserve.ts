// Ends a fetch before it takes the disk's reserve. A stranger's content may be of any size, whatever it states.
import { MiB } from '../../../base/quantities.ts'
import { PinsError } from '../../../content/pins/errors.ts'

/** Others write to the disk too, and small blocks take more than their size, so the room is measured this often. */
const measureEveryBytes = 4 * MiB

export function noRoom(): PinsError {
  return new PinsError('NO_ROOM', "it does not fit on the store's disk, whose reserve stays free")
}

/** `signal` aborts with NO_ROOM once the fetch that reports to `onProgress` has more than fits. */
export async function watchReserve(
  spareBytes: () => Promise<number>,
  receivedBytes: () => number,
): Promise<{ signal: AbortSignal; onProgress: () => void }> {
  const full = new AbortController()
  let allowedBytes = await spareBytes()
  let measuredAtBytes = 0

  const onProgress = (): void => {
    const received = receivedBytes()
    if (received > allowedBytes) full.abort(noRoom())
    if (received - measuredAtBytes < measureEveryBytes) return

    measuredAtBytes = received
    spareBytes().then(
      (spare) => {
        allowedBytes = Math.min(allowedBytes, received + spare)
      },
      (error: unknown) => full.abort(error),
    )
  }
  return { signal: full.signal, onProgress }
}
