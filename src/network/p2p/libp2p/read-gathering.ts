// Hands on what a socket has brought in one turn all together. Node.js reads 64 KiB at a time, and each read would go through the
// events and lists of Noise, yamux and a channel by itself, which costs as much as to decrypt it. Nothing waits for more to come.
import type { MultiaddrConnection } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { limits } from '../../../core/limits.ts'
import { rawStream, socketOf } from './internals.ts'

/** After a shorter read the system has nothing more. */
const fullReadBytes = 64 * 1024

export function gatherReads<C extends MultiaddrConnection>(connection: C): C {
  const raw = rawStream(connection)
  const onData = raw.onData.bind(raw)
  let gathered: Uint8ArrayList | undefined
  const handOn = () => {
    const all = gathered
    gathered = undefined
    if (all) onData(all)
  }
  raw.onData = (data) => {
    const isLast = data.byteLength < fullReadBytes
    if (isLast && !gathered) return onData(data)
    if (!gathered) setImmediate(handOn)
    gathered ??= new Uint8ArrayList()
    gathered.append(data)
    if (isLast || gathered.byteLength >= limits.socketReadBytesMax) handOn()
  }
  socketOf(connection).prependListener('end', handOn).prependListener('error', handOn)
  return connection
}
