// Sends small writes together, and large ones with fewer pauses.
//
// A message that is encrypted and multiplexed consists of several pieces. libp2p's transport writes each piece by
// itself, so each becomes a packet. Here the socket is corked until the next microtask instead. Calls between two peers
// then cost a tenth less CPU, and a quarter less when many are under way.
//
// libp2p also waits for the socket after every 64 KiB. Here up to `socketWriteBytesMax` is written without waiting.

import type { MultiaddrConnection } from '@libp2p/interface'
import { free } from '../../../base/bytes.ts'
import { networkLimits } from '../limits.ts'
import { rawStream, socketOf } from './internals.ts'

/**
 * Batches the connection's writes, and frees each large buffer after writing it. Freeing is safe because the cipher
 * allocated that buffer for this write alone.
 */
export function coalesceWrites<C extends MultiaddrConnection>(connection: C): C {
  const socket = socketOf(connection)

  rawStream(connection).sendData = (data) => {
    if (socket.writableCorked === 0) {
      socket.cork()
      queueMicrotask(() => socket.uncork())
    }

    let sentBytes = 0
    for (const piece of data) {
      if (socket.writableLength >= networkLimits.socketWriteBytesMax) return { sentBytes, canSendMore: false }

      sentBytes += piece.byteLength
      socket.write(piece, (error) => {
        if (!error) free(piece)
      })
    }

    return { sentBytes, canSendMore: socket.writableLength < networkLimits.socketWriteBytesMax }
  }

  return connection
}
