// The shorter way through Noise's record layer gives the same bytes, and takes nothing that was changed on its way.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { generateKeyPair } from '@libp2p/crypto/keys'
import type { MessageStream, StreamMessageEvent } from '@libp2p/interface'
import { defaultLogger } from '@libp2p/logger'
import type { NoiseComponents } from '@libp2p/noise'
import { multiaddrConnectionPair } from '@libp2p/utils'
import fc from 'fast-check'
import { rawStream } from '../../../src/net/libp2p/internals.ts'
import { leanNoise } from '../../../src/net/libp2p/lean-noise.ts'

async function securedPair() {
  const encrypter = async () => {
    const upgrader = { getStreamMuxers: () => new Map() }
    const components = { privateKey: await generateKeyPair('Ed25519'), logger: defaultLogger(), upgrader }
    return leanNoise()(components as unknown as NoiseComponents)
  }
  const [dialer, listener] = multiaddrConnectionPair()
  const [out, inn] = await Promise.all([
    (await encrypter()).secureOutbound(dialer),
    (await encrypter()).secureInbound(listener),
  ])
  return { dialer, listener, from: out.connection, to: inn.connection }
}

function receive(stream: MessageStream, sizeBytes: number): Promise<Buffer> {
  const pieces: Uint8Array[] = []
  let left = sizeBytes
  return new Promise((resolve) => {
    const take = ({ data }: StreamMessageEvent) => {
      pieces.push(data.subarray())
      left -= data.byteLength
      if (left > 0) return
      stream.removeEventListener('message', take)
      resolve(Buffer.concat(pieces))
    }
    stream.addEventListener('message', take)
  })
}

test('messages of every size arrive as they were sent', async () => {
  const { from, to } = await securedPair()
  const sizes = fc.oneof(fc.integer({ min: 1, max: 3_000 }), fc.integer({ min: 60_000, max: 200_000 }))
  await fc.assert(
    fc.asyncProperty(sizes, fc.nat(255), async (sizeBytes, first) => {
      const bytes = Buffer.from(Uint8Array.from({ length: sizeBytes }, (_, at) => first + at * 7))
      const received = receive(to, sizeBytes)
      from.send(bytes)
      assert.ok((await received).equals(bytes))
    }),
    { numRuns: 40 },
  )
})

test('a message that was changed on its way breaks the connection, also one too short for its tag', async () => {
  for (const change of [
    (bytes: Uint8Array) => bytes.with(bytes.byteLength - 1, bytes.at(-1)! ^ 1),
    () => Uint8Array.of(0, 3, 1, 2, 3),
  ]) {
    const { dialer, from, to } = await securedPair()
    const raw = rawStream(dialer)
    const sendData = raw.sendData.bind(raw)
    raw.sendData = (data) => {
      const sentBytes = data.byteLength
      data.append(change(data.subarray()))
      data.consume(sentBytes)
      return { ...sendData(data), sentBytes }
    }
    const closed = once(to, 'close')
    to.addEventListener('message', () => assert.fail('it was taken'))
    from.send(Buffer.alloc(5_000, 1))
    const [event] = await closed
    assert.ok(event.error)
  }
})

test('messages are found wherever the wire cuts them', async () => {
  const { dialer, listener, from, to } = await securedPair()
  const sizes = fc.array(fc.oneof(fc.integer({ min: 1, max: 40 }), fc.integer({ min: 1, max: 70_000 })), {
    minLength: 1,
  })
  await fc.assert(
    fc.asyncProperty(sizes, sizes, async (messages, cuts) => {
      const sealed: Uint8Array[] = []
      rawStream(dialer).sendData = (data) => {
        sealed.push(data.slice())
        return { sentBytes: data.byteLength, canSendMore: true }
      }
      const sent = messages.map((sizeBytes, at) => Buffer.alloc(sizeBytes, `message ${at}`))
      const received = receive(to, Buffer.concat(sent).byteLength)
      for (const bytes of sent) from.send(bytes)
      let rest = Buffer.concat(sealed)
      for (const cut of [1, ...cuts, rest.byteLength]) {
        rawStream(listener).onData(new Uint8Array(rest.subarray(0, cut)))
        rest = rest.subarray(cut)
      }
      assert.ok((await received).equals(Buffer.concat(sent)))
    }),
  )
})

test('what has to wait for the socket is sent as it was, whatever becomes of its memory', async () => {
  const { from, to } = await securedPair()
  const received = receive(to, 5_000)
  const bytes = Buffer.alloc(5_000, 1)
  from.writableNeedsDrain = true
  from.send(bytes)
  bytes.fill(2)
  from.dispatchEvent(new Event('drain'))
  assert.ok((await received).equals(Buffer.alloc(5_000, 1)))
})
