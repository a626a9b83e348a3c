// Synchronous writes are sent as one write, in order, and later writes are not delayed. A socket with a full buffer
// accepts no more.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { Writable } from 'node:stream'
import { test } from 'node:test'
import type { MultiaddrConnection } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { type RawStream, rawStream } from '../../../../src/network/p2p/libp2p/internals.ts'
import { coalesceWrites } from '../../../../src/network/p2p/libp2p/write-coalescing.ts'
import { networkLimits } from '../../../../src/network/p2p/limits.ts'

const bytesOf = (...pieces: string[]) => new Uint8ArrayList(...pieces.map((piece) => Buffer.from(piece)))

function connectionOver(socket: Writable): RawStream {
  return rawStream(coalesceWrites({ socket } as unknown as MultiaddrConnection))
}

test('synchronous writes are sent together', async () => {
  const left: string[] = []
  const socket = new Writable({
    write: (piece, _, done) => done(void left.push(String(piece))),
    writev: (pieces, done) => done(void left.push(pieces.map(({ chunk }) => String(chunk)).join('+'))),
  })
  const connection = connectionOver(socket)
  connection.sendData(bytesOf('a', 'b'))
  connection.sendData(bytesOf('c'))
  assert.deepEqual(left, [])
  await Promise.resolve()
  assert.deepEqual(left, ['a+b+c'])
  connection.sendData(bytesOf('d'))
  await Promise.resolve()
  assert.deepEqual(left, ['a+b+c', 'd'])
})

test('a blocked socket accepts data only up to the limit, and signals when it has drained', async () => {
  const taken: (() => void)[] = []
  const socket = new Writable({ write: (_, __, done) => void taken.push(done) })
  const connection = connectionOver(socket)
  const pieces = new Uint8ArrayList(...Array.from({ length: 100 }, () => new Uint8Array(64 * 1024)))
  assert.deepEqual(connection.sendData(pieces), { sentBytes: networkLimits.socketWriteBytesMax, canSendMore: false })
  assert.deepEqual(connection.sendData(pieces), { sentBytes: 0, canSendMore: false })
  const drained = once(socket, 'drain')
  while (socket.writableLength > 0) {
    taken.shift()?.()
    await Promise.resolve()
  }
  await drained
  assert.equal(connection.sendData(bytesOf('a')).canSendMore, true)
})
