// Reads and writes the relay protocol's HOP and STOP messages on a stream, each length-prefixed and limited in size.
// Afterwards `take` returns the raw stream, with any bytes after the last message still unread.
import type { Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { networkLimits } from '../limits.ts'
import { type CircuitMessage, decodeCircuit, encodeCircuit, hopTypes, stopTypes } from './messages.ts'

interface Signalled {
  signal: AbortSignal
}

export interface CircuitStream {
  read(options: Signalled): Promise<CircuitMessage>
  write(message: CircuitMessage, options: Signalled): Promise<void>
  /** Sends a status message and closes the stream. */
  refuse(status: number, options: Signalled): Promise<void>
  /** Unwraps the raw stream. No more messages can be read or written afterwards. */
  take(): Stream
}

export function circuitStream(stream: Stream, kind: 'hop' | 'stop'): CircuitStream {
  const messages = lpStream(stream, { maxDataLength: networkLimits.circuitMessageBytesMax })
  const write = (message: CircuitMessage, options: Signalled) => messages.write(encodeCircuit(kind, message), options)

  return {
    read: async (options) => decodeCircuit(kind, (await messages.read(options)).subarray()),
    write,
    async refuse(status, options) {
      const type = kind === 'hop' ? hopTypes.status : stopTypes.status
      await write({ type, status }, options)
      await stream.close(options)
    },
    take: () => messages.unwrap(),
  }
}
