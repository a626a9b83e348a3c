// The errors with which a channel (channel.ts) fails. All of them are retryable.

import { sentenceOf } from '../../base/errors.ts'
import { CoreError } from '../../core/block.ts'
import { times } from '../../core/times.ts'
import { formatTime } from '../../core/units.ts'
import { NetError } from './errors.ts'

export function notTaken(): CoreError {
  const why = `the other side has read almost no data for ${formatTime(times.stallMs)}`
  return new CoreError('NOT_TAKEN', why, { retryable: true })
}

export function connectionLost(): NetError {
  return new NetError('STREAM_BROKEN', 'the connection closed during the transfer', { retryable: true })
}

export function brokenStreamError(cause: unknown): NetError {
  const reset = (cause as Error | undefined)?.name === 'StreamResetError'
  const why = reset ? 'the other side dropped it' : sentenceOf(cause)
  return new NetError('STREAM_BROKEN', `the stream broke: ${why}`, { retryable: true, cause })
}
