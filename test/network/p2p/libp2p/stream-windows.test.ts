// The window of a busy stream on a fast link grows, and that of a slow stream does not. Small messages cause no window
// updates, yet a sender never blocks forever waiting for one.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import type { MultiaddrConnection, Stream, StreamMuxer } from '@libp2p/interface'
import { defaultLogger } from '@libp2p/logger'
import { multiaddrConnectionPair } from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'
import { systemClock } from '../../../../src/base/clock.ts'
import { limits } from '../../../../src/core/limits.ts'
import type { PeerId } from '../../../../src/core/peer.ts'
import { StreamChannel } from '../../../../src/network/p2p/channel.ts'
import { yamuxWithWindows } from '../../../../src/network/p2p/libp2p/stream-windows.ts'

const [dataType, windowType] = [0, 1]
const firstWindowBytes = 256 * 1024

/** A frame of yamux for the first stream: version, type, flags, stream and length, then its bytes. */
function frame(type: number, length: number): Uint8Array {
  const bytes = new Uint8Array(12 + (type === dataType ? length : 0))
  bytes[1] = type
  new DataView(bytes.buffer).setUint32(4, 1)
  new DataView(bytes.buffer).setUint32(8, length)
  return bytes
}

/** What the other side may send at once, after it has used up all that it may, so many times and so long apart. */
async function windowAfter(rounds: number, everyMs: number, setNow: (ms: number) => void): Promise<number> {
  let mayBytes = firstWindowBytes
  const connection = Object.assign(new EventTarget(), {
    log: defaultLogger().forComponent('test'),
    direction: 'outbound',
    send: (sent: Uint8Array | Uint8ArrayList) => {
      const header = new DataView(sent.slice().buffer)
      if (header.getUint8(1) === windowType) mayBytes += header.getUint32(8)
      return true
    },
  })
  const muxer = yamuxWithWindows()().createStreamMuxer(connection as unknown as MultiaddrConnection)
  const inner = muxer as StreamMuxer & { rtt: number; onData: (bytes: Uint8Array) => void }
  // As on every line of one machine.
  inner.rtt = 0
  const stream = await muxer.createStream()
  stream.addEventListener('message', () => {})
  for (let round = 0; round < rounds; round++) {
    setNow((round + 1) * everyMs)
    const bytes = mayBytes
    mayBytes = 0
    inner.onData(frame(dataType, bytes))
  }
  return mayBytes
}

test("a stream's window grows while it is used up quickly, up to a limit", async (t) => {
  t.mock.timers.enable({ apis: ['Date'] })
  const setNow = (ms: number) => t.mock.timers.setTime(ms)
  assert.equal(await windowAfter(10, 20, setNow), limits.streamWindowBytes)
  t.mock.timers.reset()
  t.mock.timers.enable({ apis: ['Date'] })
  assert.equal(await windowAfter(10, 1_000, setNow), firstWindowBytes)
})

async function openStream() {
  const [near, far] = multiaddrConnectionPair()
  const factory = yamuxWithWindows()()
  const [nearMuxer, farMuxer] = [near, far].map((end) => factory.createStreamMuxer(end)) as [StreamMuxer, StreamMuxer]
  const came = once(farMuxer, 'stream')
  const here = await nearMuxer.createStream()
  const there = ((await came)[0] as CustomEvent<Stream>).detail
  const counted = { messages: 0 }
  for (const end of [near, far]) end.addEventListener('message', () => counted.messages++)
  return { here, there, counted }
}

test('a request and its answer are two messages', async () => {
  const { here, there, counted } = await openStream()
  there.addEventListener('message', ({ data }) => void there.send(data))
  for (let call = 0; call < 50; call++) {
    here.send(new Uint8Array(100))
    await once(here, 'message')
  }
  // A few more open the stream and its windows.
  assert.ok(counted.messages < 120, `${counted.messages} messages`)
})

test('a sender of small pieces can send more than one window in total', async () => {
  const { here, there } = await openStream()
  let takenBytes = 0
  const all = Promise.withResolvers<void>()
  const pieces = (4 * firstWindowBytes) / 1_024
  there.addEventListener('message', ({ data }) => {
    takenBytes += data.byteLength
    if (takenBytes === pieces * 1_024) all.resolve()
  })
  for (let piece = 0; piece < pieces; piece++) if (!here.send(new Uint8Array(1_024))) await once(here, 'drain')
  await all.promise
  assert.equal(takenBytes, pieces * 1_024)
})

test('a widened stream takes its whole window while nobody reads, even if it is narrowed meanwhile', async () => {
  const { here, there } = await openStream()
  const [reader, writer] = [here, there].map((end) => new StreamChannel(end, 'peer' as PeerId, { clock: systemClock }))
  const extraBytes = 3 * limits.streamWindowBytes
  const sent = new Uint8Array(limits.streamWindowBytes + extraBytes)

  reader!.widenWindow(extraBytes)
  reader!.widenWindow(0)
  await writer!.write([sent])
  while (reader!.unreadBytes + here.readBufferLength < sent.byteLength && here.status === 'open')
    await new Promise(setImmediate)

  assert.equal(here.status, 'open')
  reader!.abort(new Error('done'))
})
