// What is written in one go leaves in one write, in order, and what is written later does not wait for anything. A socket that
// has enough to send takes no more.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { Writable } from 'node:stream'
import { test } from 'node:test'
import type { MultiaddrConnection } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { limits } from '../../../../src/core/limits.ts'
import { type RawStream, rawStream } from '../../../../src/network/p2p/libp2p/internals.ts'
import { coalesceWrites } from '../../../../src/network/p2p/libp2p/write-coalescing.ts'

const bytesOf = (...pieces: string[]) => new Uint8ArrayList(...pieces.map((piece) => Buffer.from(piece)))

function connectionOver(socket: Writable): RawStream {
  return rawStream(coalesceWrites({ socket } as unknown as MultiaddrConnection))
}

test('what is written in one go leaves together', async () => {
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

test('a socket that does not get rid of its bytes takes so many and no more, and tells when it takes more', async () => {
  const taken: (() => void)[] = []
  const socket = new Writable({ write: (_, __, done) => void taken.push(done) })
  const connection = connectionOver(socket)
  const pieces = new Uint8ArrayList(...Array.from({ length: 100 }, () => new Uint8Array(64 * 1024)))
  assert.deepEqual(connection.sendData(pieces), { sentBytes: limits.socketWriteBytesMax, canSendMore: false })
  assert.deepEqual(connection.sendData(pieces), { sentBytes: 0, canSendMore: false })
  const drained = once(socket, 'drain')
  while (socket.writableLength > 0) {
    taken.shift()?.()
    await Promise.resolve()
  }
  await drained
  assert.equal(connection.sendData(bytesOf('a')).canSendMore, true)
})
