// How many bytes may be on their way on a stream, and when the other side is told.
//
// Yamux lets a stream have twice as many each time that it used them up within four round trips. On a line of one machine or one house
// these take less than a millisecond, and the stream then never gets more: it stands still whenever one of its ends does something
// else for a moment. So a round trip counts for no less than such a moment.
//
// It also tells the other side after each piece of data, however small, that it may send as much again: a request and its answer
// were four messages, each encrypted and sent by itself, and each waking the other side. What is held back until it is worth a
// message is a small part of what may be on its way, so that nobody waits for it.

import type { StreamMuxerFactory } from '@libp2p/interface'
import { yamux } from '@libp2p/yamux'
import { limits } from '../../../core/limits.ts'
import { FrameParts } from './frame-parts.ts'
import { decodeFramesWith, type FramedStream, onNewStream, roundTripsOf } from './internals.ts'

const leastRoundTripMs = 10

// A window larger than the buffer lets a fast sender overrun a reader that has paused, and the stream is reset.
const windows = { maxStreamWindowSize: limits.streamWindowBytes, maxReadBufferLength: 2 * limits.streamWindowBytes }

/** The type of a frame that says how much more may be sent, from the specification of yamux. */
const windowUpdate = 1

/** Yamux with windows that open as far as two busy ends need it. */
export function yamuxWithWindows(): () => StreamMuxerFactory {
  // connections/keepalive.ts sends the pings.
  const make = yamux({ streamOptions: windows, enableKeepAlive: false })
  return () => {
    const factory = make()
    const create = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = (connection) => {
      const muxer = create(connection)
      const timed = roundTripsOf(muxer)
      const measuredMs = timed.getRTT.bind(timed)
      timed.getRTT = () => Math.max(measuredMs(), leastRoundTripMs)
      decodeFramesWith(muxer, new FrameParts())
      onNewStream(muxer, holdSmallUpdates)
      return muxer
    }
    return factory
  }
}

function holdSmallUpdates(stream: FramedStream): void {
  const send = stream.sendFrame
  let heldBytes = 0
  stream.sendFrame = (header, data) => {
    // Flags open and end streams.
    if (header.type !== windowUpdate || header.flag !== 0) return send(header, data)
    heldBytes += header.length
    if (heldBytes < limits.streamUpdateBytesMin) return true
    const length = heldBytes
    heldBytes = 0
    return send({ ...header, length })
  }
}
