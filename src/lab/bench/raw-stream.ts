// Transfers bytes over a bare libp2p stream without storing them, as an upper bound for fetch throughput. The request
// is the number of bytes, as text.
import type { Channel } from '../../core/ports.ts'

export const rawProtocol = '/potluck/bench-raw/1.0.0'
const pieceBytes = 1 << 20

export async function sendRaw(channel: Channel, newPiece: (length: number) => Uint8Array): Promise<void> {
  const request = await channel.read()
  const piece = newPiece(pieceBytes)
  const requestedBytes = Number(Buffer.concat(request ?? []).toString())

  for (let sentBytes = 0; sentBytes < requestedBytes; sentBytes += pieceBytes) await channel.write([piece])
  await channel.close()
}

/** Requests `sizeBytes` and discards them. `what` names the stream in the error if it ends early. */
export async function receiveRaw(channel: Channel, sizeBytes: number, what: string): Promise<void> {
  await channel.write([Buffer.from(String(sizeBytes))])
  let received = 0
  for (let pieces = await channel.read(); pieces; pieces = await channel.read())
    for (const piece of pieces) received += piece.byteLength
  if (received < sizeBytes) throw new Error(`${what} ended after ${received} of ${sizeBytes} bytes`)
  await channel.close()
}
