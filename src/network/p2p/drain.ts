// Waits for a libp2p stream's write buffer to drain, and detects a remote reader that has stalled.

import type { Stream } from '@libp2p/interface'
import type { Clock } from '../../base/clock.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { connectionLost } from './channel-errors.ts'

/**
 * Resolves at the stream's next `drain` event. `failure` returns the error of the stream's channel, if it has failed.
 */
export function drained(
  stream: Stream,
  failure: () => Error | undefined,
  signal: AbortSignal | undefined,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const stop = () => {
      stream.removeEventListener('drain', onDrain)
      stream.removeEventListener('close', onClose)
      signal?.removeEventListener('abort', onAbort)
    }
    const onDrain = () => {
      stop()
      resolve()
    }
    const onClose = () => {
      stop()
      reject(failure() ?? connectionLost())
    }
    const onAbort = () => {
      stop()
      reject(signal?.reason)
    }

    if (failure()) {
      reject(failure())
      return
    }

    stream.addEventListener('drain', onDrain)
    stream.addEventListener('close', onClose)
    signal?.addEventListener('abort', onAbort)
  })
}

/** Calls `onStall` if the reader takes almost nothing for `times.stallMs`. Returns a function that stops this. */
export function watchForStall(stream: Stream, clock: Clock, onStall: () => void): () => void {
  let waitingBytes = stream.writeBufferLength

  const check = (): void => {
    const takenBytes = waitingBytes - stream.writeBufferLength
    if (takenBytes < limits.stallBytes) {
      onStall()
      return
    }

    waitingBytes -= takenBytes
    cancel = clock.timer(times.stallMs, check)
  }

  let cancel = clock.timer(times.stallMs, check)
  return () => cancel()
}
