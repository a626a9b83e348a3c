// One request and one response on a stream of their own, as dial-back and AutoNAT use them. Both have a size limit, and
// the server has a deadline.
import type { Connection, Stream } from '@libp2p/interface'
import type { Registrar } from '@libp2p/interface-internal'
import { lpStream } from '@libp2p/utils'
import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { NetError } from '../errors.ts'
import { networkLimits, networkTimes } from '../limits.ts'

const framing = { maxDataLength: networkLimits.dialBackBytesMax }

/** Makes the response. When it throws, the stream is reset. */
export type Respond = (request: Uint8Array, from: Connection, signal: AbortSignal) => Promise<Uint8Array>

/** The server side; the returned function stops it. */
export async function serveRequests(
  { registrar, clock, log }: { registrar: Registrar; clock: Clock; log: Log },
  protocol: string,
  respond: Respond,
): Promise<() => Promise<void>> {
  const stop = new AbortController()

  const handle = async (stream: Stream, from: Connection) => {
    const answer = async (signal: AbortSignal) => {
      const frames = lpStream(stream, framing)
      const request = await frames.read({ signal })

      const response = await respond(request.subarray(), from, signal)
      await frames.write(response, { signal })
      await stream.close({ signal })
    }

    try {
      await withDeadline(clock, networkTimes.dialBackMs, 'dialing back', answer, { signal: stop.signal })
    } catch (error) {
      log.debug(`serving ${protocol} for ${from.remotePeer} failed: ${sentenceOf(error)}`)
      stream.abort(error as Error)
    }
  }

  await registrar.handle(protocol, handle, { maxInboundStreams: 1 })
  return async () => {
    stop.abort(new NetError('STREAM_BROKEN', 'this peer is stopping'))
    await registrar.unhandle(protocol)
  }
}

/** The client side. Throws what libp2p throws. */
export async function sendRequest(
  connection: Connection,
  protocol: string,
  request: Uint8Array,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const stream = await connection.newStream([protocol], { signal })

  try {
    const frames = lpStream(stream, framing)
    await frames.write(request, { signal })
    const response = (await frames.read({ signal })).subarray()

    await stream.close({ signal })
    return response
  } catch (error) {
    stream.abort(error as Error)
    throw error
  }
}
