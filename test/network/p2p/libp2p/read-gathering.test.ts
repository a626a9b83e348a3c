// Reads in one turn of the event loop are delivered together and in order, and none is lost when the connection ends.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import type { MultiaddrConnection } from '@libp2p/interface'
import { rawStream } from '../../../../src/network/p2p/libp2p/internals.ts'
import { gatherReads } from '../../../../src/network/p2p/libp2p/read-gathering.ts'
import { networkLimits } from '../../../../src/network/p2p/limits.ts'

const full = 64 * 1024

test('full reads wait for a short one, for the limit, or for the end of the turn or of the socket', async () => {
  const heard: (number | string)[] = []
  const socket = new EventEmitter().on('end', () => heard.push('end'))
  const onData = ({ byteLength }: Uint8Array) => heard.push(byteLength)
  const raw = rawStream(gatherReads({ socket, onData } as unknown as MultiaddrConnection))
  const read = (...sizes: number[]) => {
    for (const size of sizes) raw.onData(new Uint8Array(size))
    return heard.splice(0)
  }
  assert.deepEqual(read(5, full, full, 7), [5, 2 * full + 7])
  assert.deepEqual(read(...Array(networkLimits.socketReadBytesMax / full + 1).fill(full)), [
    networkLimits.socketReadBytesMax,
  ])
  await new Promise(setImmediate)
  assert.deepEqual(read(full), [full])
  socket.emit('end')
  assert.deepEqual(heard, [full, 'end'])
})
