// Decoding yamux frames in parts: streams get the same data however it is split, and a declared length is not buffered.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { multiaddrConnectionPair } from '@libp2p/utils'
import * as fc from 'fast-check'
import { FrameParts } from '../../../../src/network/p2p/libp2p/frame-parts.ts'
import { type FrameHeader, rawStream } from '../../../../src/network/p2p/libp2p/internals.ts'
import { yamuxWithWindows } from '../../../../src/network/p2p/libp2p/stream-windows.ts'

function headerOf({ type, flag, streamID, length }: FrameHeader): Buffer {
  const bytes = Buffer.alloc(12)
  bytes.writeUInt8(type, 1)
  bytes.writeUInt16BE(flag, 2)
  bytes.writeUInt32BE(streamID, 4)
  bytes.writeUInt32BE(length, 8)
  return bytes
}

/** What a frame means, step by step. */
function stepsOf({ type, flag, streamID, length }: FrameHeader, data: Uint8Array): string[] {
  if (type !== 0) return [`${streamID} ${type} ${flag} ${length}`]
  assert.equal(length, data.byteLength)
  const steps = [...(flag & 3 ? [`opens ${flag & 3}`] : []), ...data, ...(flag & 12 ? [`ends ${flag & 12}`] : [])]
  return steps.map((step) => `${streamID} ${step}`)
}

test('streams are opened before their first byte and ended after their last, wherever a frame is cut', async () => {
  const number = fc.integer({ min: 0, max: 2 ** 32 - 1 })
  const frame = fc
    .tuple(fc.constantFrom(0, 0, 1, 2), fc.nat(15), number, number, fc.uint8Array({ maxLength: 40, size: 'max' }))
    .map(([type, flag, streamID, length, data]) =>
      type === 0
        ? { header: { type, flag, streamID, length: data.length }, data }
        : { header: { type, flag, streamID, length }, data: new Uint8Array(0) },
    )
  await fc.assert(
    fc.property(fc.array(frame), fc.integer({ min: 1, max: 60 }), (frames, every) => {
      const bytes = Buffer.concat(frames.flatMap(({ header, data }) => [headerOf(header), data]))
      const parts = new FrameParts()
      const steps: string[] = []
      for (let at = 0; at < bytes.length; at += every)
        for (const { header, data } of parts.emitFrames(bytes.subarray(at, at + every)))
          steps.push(...stepsOf(header, data?.subarray() ?? new Uint8Array(0)))
      assert.deepEqual(
        steps,
        frames.flatMap(({ header, data }) => stepsOf(header, data)),
      )
    }),
    { numRuns: 500 },
  )
})

test('a peer that declares a frame of 4 GiB is dropped once it exceeds the window', () => {
  const [, connection] = multiaddrConnectionPair()
  yamuxWithWindows()().createStreamMuxer(connection)
  const raw = rawStream(connection)
  raw.onData(headerOf({ type: 0, flag: 1, streamID: 1, length: 2 ** 32 - 1 }))
  assert.equal(connection.status, 'open')
  raw.onData(new Uint8Array(1 << 20))
  assert.equal(connection.status, 'aborted')
})

test('another version of yamux is refused', () => {
  assert.throws(() => [...new FrameParts().emitFrames(Buffer.alloc(12, 1))], { code: 'STREAM_BROKEN' })
})
