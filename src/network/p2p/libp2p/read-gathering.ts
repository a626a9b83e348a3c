// Batches a socket's reads within one turn of the event loop. Node.js reads 64 KiB at a time, and passing each read
// through Noise, yamux and a channel separately costs as much as decrypting it. This never waits for more data.
import type { MultiaddrConnection } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { networkLimits } from '../limits.ts'
import { rawStream, socketOf } from './internals.ts'

/** A shorter read means that the kernel's buffer is empty. */
const fullReadBytes = 64 * 1024

export function gatherReads<C extends MultiaddrConnection>(connection: C): C {
  const raw = rawStream(connection)
  const onData = raw.onData.bind(raw)
  let gathered: Uint8ArrayList | undefined

  const flush = () => {
    const all = gathered
    gathered = undefined
    if (all) onData(all)
  }

  raw.onData = (data) => {
    const isLast = data.byteLength < fullReadBytes
    if (isLast && !gathered) {
      onData(data)
      return
    }

    if (!gathered) {
      gathered = new Uint8ArrayList()
      setImmediate(flush)
    }
    gathered.append(data)

    if (isLast || gathered.byteLength >= networkLimits.socketReadBytesMax) flush()
  }

  socketOf(connection).prependListener('end', flush).prependListener('error', flush)
  return connection
}
