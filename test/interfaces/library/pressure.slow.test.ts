// Topics and streams under pressure: the sender slows down, and nothing breaks.
import assert from 'node:assert/strict'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { systemClock } from '../../../src/base/clock.ts'
import { times } from '../../../src/core/times.ts'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import { until } from '../../twins/until.ts'
import { idOf, invited, temporary } from './peers.ts'

const MiB = 2 ** 20
const hostOf = (peer) => partsOf(peer).local.rpc.deps.needOnline().host
const frame = (number) => Buffer.alloc(200_000, number)
const numbers = (count) => Array.from({ length: count }, (_, at) => at)

/** The first byte of each message that arrives. */
function heard(peer, topic) {
  const firstBytes = []
  Array.fromAsync(peer.topics.subscribe(topic), ({ data }) => firstBytes.push(data[0])).catch(() => {})
  return firstBytes
}

const hasSubscribers = (peer, topic, count) =>
  until('the subscribers are known', async () => (await peer.topics.subscribers(topic)).length === count)

const arrives = (sender, topic, firstBytes, number) =>
  until(`message ${number} arrives`, async () => {
    await sender.topics.publish(topic, Uint8Array.of(number))
    return firstBytes.includes(number)
  })

/** Records the gossip streams that peers open from now on. The result finds the open ones between two peers. */
async function gossipStreams(t) {
  const { gossipsub } = await import('@libp2p/gossipsub')
  const logger = { forComponent: () => Object.assign(() => {}, { error() {} }) }
  const prototype = Object.getPrototypeOf(gossipsub()({ logger }))
  const { mock } = t.mock.method(prototype, 'createInboundStream')

  return (from, to) =>
    mock.calls
      .filter((call) => `${call.arguments[0]}` === idOf(from) && `${call.this.components.peerId}` === idOf(to))
      .map((call) => call.arguments[1])
      .filter(({ status }) => status === 'open')
}

test('a burst arrives whole and in order, also if nobody awaits its messages', async () => {
  await using sender = await temporary()
  await using receiver = await invited(sender)
  const frames = heard(receiver, 'frames')
  await hasSubscribers(sender, 'frames', 1)

  await Promise.all(numbers(150).map((number) => sender.topics.publish('frames', frame(number))))
  await until('the burst has arrived', () => frames.length === 150)
  assert.deepEqual(frames, numbers(150))
})

test("a stalled subscriber holds up neither the others nor potluck's own messages, and recovers", async (t) => {
  const streams = await gossipStreams(t)
  await using sender = await temporary()
  await using reader = await invited(sender)
  await using stalled = await invited(sender)
  const [frames, missed, own] = [heard(reader, 'frames'), heard(stalled, 'frames'), []]
  hostOf(stalled).broadcast.subscribe('potluck/test', ({ bytes }) => own.push(bytes[0]))
  await hasSubscribers(sender, 'frames', 2)
  await until('it listens', () => hostOf(sender).broadcast.listenersTo('potluck/test').length === 1)

  const paused = [sender, reader].flatMap((peer) => streams(peer, stalled))
  for (const stream of paused) stream.pause()
  const sent = []
  for (const number of numbers(150)) sent.push(await sender.topics.publish('frames', frame(number)))
  await until('the burst has arrived', () => frames.length === 150)
  assert.deepEqual([sent.at(0), sent.at(-1)], [{ recipients: 2 }, { recipients: 1 }])
  assert.equal(await hostOf(sender).broadcast.publish('potluck/test', Uint8Array.of(7)), 1)

  for (const stream of paused) stream.resume()
  await until("potluck's own message arrives", () => own.includes(7))
  await arrives(sender, 'frames', missed, 200)
})

test('a gossip stream that either side resets is opened again', async (t) => {
  const streams = await gossipStreams(t)
  await using first = await temporary()
  await using second = await invited(first)
  const [atFirst, atSecond] = [heard(first, 'chat'), heard(second, 'chat')]

  for (const [number, ends] of [
    [first, second],
    [second, first],
  ].entries()) {
    await arrives(first, 'chat', atSecond, 10 + number)
    await arrives(second, 'chat', atFirst, 10 + number)
    const open = streams(...ends)
    assert.ok(open.length > 0)
    for (const stream of open) stream.abort(new Error('reset'))

    await arrives(first, 'chat', atSecond, number)
    await arrives(second, 'chat', atFirst, number)
  }
})

test('paused readers keep their streams, and block no other stream of the connection', async (t) => {
  await using writer = await temporary()
  await using reader = await invited(writer)
  const resume = Promise.withResolvers()
  const sizes = []
  reader.protocols.handle('/film/1', async ({ readable, writable }) => {
    await resume.promise
    sizes.push((await buffer(readable)).byteLength)
    await writable.close()
  })
  reader.protocols.handle('/echo/1', ({ readable, writable }) => readable.pipeTo(writable))

  // The deadline for stalled writes, if one were set, would pass at once.
  const { timer } = systemClock
  const isOfWrite = () => new Error().stack.includes('waitForReader')
  t.mock.method(systemClock, 'timer', (ms, work) => timer(ms === times.stallMs && isOfWrite() ? 0 : ms, work))

  const film = new Uint8Array(5 * MiB)
  const streams = await Promise.all(numbers(16).map(() => writer.protocols.dial(idOf(reader), '/film/1')))
  const writes = streams.map(({ writable }) => ReadableStream.from([film]).pipeTo(writable))
  const echo = await writer.protocols.dial(idOf(reader), '/echo/1')
  assert.equal((await buffer(ReadableStream.from([film, film, film]).pipeThrough(echo))).byteLength, 15 * MiB)

  resume.resolve()
  await Promise.all(writes)
  await until('all is read', () => sizes.length === 16)
  assert.deepEqual(new Set(sizes), new Set([5 * MiB]))
})

test('a client may write megabytes to an echo before it reads', async () => {
  await using client = await temporary()
  await using server = await invited(client)
  server.protocols.handle('/echo/1', ({ readable, writable }) => readable.pipeTo(writable))

  const { readable, writable } = await client.protocols.dial(idOf(server), '/echo/1')
  await ReadableStream.from([new Uint8Array(3 * MiB)]).pipeTo(writable)
  assert.equal((await buffer(readable)).byteLength, 3 * MiB)
})

test('abort ends a pipe whose reader never reads', async () => {
  await using writer = await temporary()
  await using reader = await invited(writer)
  const accepted = Promise.withResolvers()
  reader.protocols.handle('/film/1', accepted.resolve)

  const stream = await writer.protocols.dial(idOf(reader), '/film/1')
  const piping = ReadableStream.from([new Uint8Array(20 * MiB)]).pipeTo(stream.writable)
  const { readable } = await accepted.promise
  stream.abort()

  await assert.rejects(piping, { code: 'STREAM_BROKEN' })
  await assert.rejects(buffer(readable), { code: 'STREAM_BROKEN' })
})
