// Tunes yamux's flow control: how a stream's window grows, and when window updates are sent.
//
// Yamux doubles a window whenever it is used up within four round trips. On loopback or a LAN these take less than a
// millisecond, so the window never grows, and the stream stalls whenever either end is briefly busy. The round-trip
// time is therefore given a lower bound.
//
// Yamux also sends a window update after every piece of data, however small. A request and its response then take four
// messages, each of which is encrypted separately and wakes the other side. Small updates are therefore accumulated.
// The amount held back is a small fraction of the window, so the sender never blocks on it.

import type { StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import { yamux } from '@libp2p/yamux'
import { limits } from '../../../core/limits.ts'
import { networkLimits } from '../limits.ts'
import { FrameParts } from './frame-parts.ts'
import { decodeFramesWith, type FramedStream, onNewStream, roundTripsOf } from './internals.ts'

const leastRoundTripMs = 10

// Keep the read buffer larger than the window. Otherwise a fast sender could overflow the buffer of a paused reader,
// which resets the stream.
const windows = {
  maxStreamWindowSize: limits.streamWindowBytes,
  maxReadBufferLength: 2 * limits.streamWindowBytes,
}

/** The frame type of a window update in the yamux specification. */
const windowUpdate = 1

/** A yamux factory with both adjustments. */
export function yamuxWithWindows(): () => StreamMuxerFactory {
  // connections/keepalive.ts sends the pings.
  const make = yamux({ streamOptions: windows, enableKeepAlive: false })

  return () => {
    const factory = make()
    const create = factory.createStreamMuxer.bind(factory)

    factory.createStreamMuxer = (connection) => {
      const muxer = create(connection)
      boundRoundTripTime(muxer)
      decodeFramesWith(muxer, new FrameParts())
      onNewStream(muxer, holdSmallUpdates)
      return muxer
    }

    return factory
  }
}

/** Makes the muxer see a round-trip time of at least `leastRoundTripMs`. */
function boundRoundTripTime(muxer: StreamMuxer): void {
  const timed = roundTripsOf(muxer)
  const measuredMs = timed.getRTT.bind(timed)
  timed.getRTT = () => Math.max(measuredMs(), leastRoundTripMs)
}

function holdSmallUpdates(stream: FramedStream): void {
  const send = stream.sendFrame
  let heldBytes = 0

  stream.sendFrame = (header, data) => {
    // A frame with flags opens or closes a stream and must not be delayed.
    if (header.type !== windowUpdate || header.flag !== 0) return send(header, data)

    heldBytes += header.length
    if (heldBytes < networkLimits.streamUpdateBytesMin) return true

    const length = heldBytes
    heldBytes = 0
    return send({ ...header, length })
  }
}
