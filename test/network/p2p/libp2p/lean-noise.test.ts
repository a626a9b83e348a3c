// The optimized Noise record layer delivers the same bytes, and rejects messages that were altered in transit.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { generateKeyPair } from '@libp2p/crypto/keys'
import type { MessageStream, StreamMessageEvent } from '@libp2p/interface'
import { defaultLogger } from '@libp2p/logger'
import type { NoiseComponents } from '@libp2p/noise'
import { multiaddrConnectionPair } from '@libp2p/utils'
import * as fc from 'fast-check'
import { AesDirection } from '../../../../src/network/p2p/libp2p/aes-records.ts'
import { rawStream } from '../../../../src/network/p2p/libp2p/internals.ts'
import { leanNoise } from '../../../../src/network/p2p/libp2p/lean-noise.ts'

async function encrypter(offersAes) {
  const upgrader = { getStreamMuxers: () => new Map([['/yamux/1.0.0', {}]]) }
  const components = { privateKey: await generateKeyPair('Ed25519'), logger: defaultLogger(), upgrader }
  return leanNoise({ offersAes })(components as unknown as NoiseComponents)
}

async function securedPair([dialerOffers, listenerOffers] = [false, false]) {
  const [dialer, listener] = multiaddrConnectionPair()
  const [out, inn] = await Promise.all([
    (await encrypter(dialerOffers)).secureOutbound(dialer),
    (await encrypter(listenerOffers)).secureInbound(listener),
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
    fc.property(sizes, fc.nat(255), async (sizeBytes, first) => {
      const bytes = Buffer.from(Uint8Array.from({ length: sizeBytes }, (_, at) => first + at * 7))
      const received = receive(to, sizeBytes)
      from.send(bytes)
      assert.ok((await received).equals(bytes))
    }),
    { numRuns: 40 },
  )
})

test('an altered message breaks the connection, and so does one too short for its tag', async () => {
  for (const aes of [false, true])
    for (const change of [
      (bytes: Uint8Array) => bytes.with(bytes.byteLength - 1, bytes.at(-1)! ^ 1),
      () => Uint8Array.of(0, 3, 1, 2, 3),
    ]) {
      const { dialer, from, to } = await securedPair([aes, aes])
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

for (const aes of [false, true])
  test(`messages are decoded however the input is split (AES: ${aes})`, async () => {
    const { dialer, listener, from, to } = await securedPair([aes, aes])
    const sizes = fc.array(fc.oneof(fc.integer({ min: 1, max: 40 }), fc.integer({ min: 1, max: 70_000 })), {
      minLength: 1,
    })
    await fc.assert(
      fc.property(sizes, sizes, async (messages, cuts) => {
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

test('queued data is sent intact even if the caller reuses its buffer', async () => {
  const { from, to } = await securedPair()
  const received = receive(to, 5_000)
  const bytes = Buffer.alloc(5_000, 1)
  from.writableNeedsDrain = true
  from.send(bytes)
  bytes.fill(2)
  from.dispatchEvent(new Event('drain'))
  assert.ok((await received).equals(Buffer.alloc(5_000, 1)))
})

test('AES is used only if both sides offer it, with a key for each connection and direction', async (t) => {
  const { mock } = t.mock.method(AesDirection.prototype, 'seal')
  const bytes = Buffer.alloc(100, 1)
  const sealed = new Set()
  for (const offers of [
    [true, false],
    [false, true],
    [true, true],
    [true, true],
  ]) {
    mock.resetCalls()
    const { from, to } = await securedPair(offers)
    const received = Promise.all([receive(to, 100), receive(from, 100)])
    for (const side of [from, to]) side.send(bytes)
    assert.deepEqual(await received, [bytes, bytes])
    assert.equal(mock.callCount(), offers.includes(false) ? 0 : 2)
    for (const { result } of mock.calls) sealed.add(result.subarray().join())
  }
  assert.equal(sealed.size, 4)
})

test('AES repeats no key stream when it changes its key, and refuses a repeated message', () => {
  const [sending, receiving] = [0, 1].map(() => new AesDirection(new Uint8Array(32), 3))
  const bytes = Buffer.alloc(20)
  const sealed = Array.from({ length: 10 }, () => sending.seal(bytes).subarray())
  assert.equal(new Set(sealed.map((one) => one.join())).size, 10)
  for (const one of sealed) assert.ok(bytes.equals(receiving.open(one).subarray()))
  assert.throws(() => receiving.open(sealed[1]))
})

test('a message whose beginning arrives with the end of the handshake is not lost', async () => {
  for (const missingBytes of [0, 1, 10, 22]) {
    const [dialer, listener] = multiaddrConnectionPair()
    const deliver = rawStream(listener).onData.bind(listener)
    const held = []
    let heldBytes = 0

    const inbound = (await encrypter(false)).secureInbound(listener)
    const outbound = (await encrypter(false)).secureOutbound(dialer)
    await once(listener, 'message')
    rawStream(dialer).sendData = (data) => {
      held.push(data.slice())
      heldBytes += data.byteLength
      return { sentBytes: data.byteLength, canSendMore: true }
    }
    const from = (await outbound).connection
    from.send(Buffer.from('first'))

    const bytes = Buffer.concat(held)
    deliver(bytes.subarray(0, heldBytes - missingBytes))
    const to = (await inbound).connection
    deliver(bytes.subarray(heldBytes - missingBytes))

    assert.equal(to.readBufferLength, 5, `${missingBytes} bytes came later`)
  }
})
