// An application's topics and protocols: who takes part, their limits, and how streams end.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { buffer, text } from 'node:stream/consumers'
import { test } from 'node:test'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import { settled, until } from '../../twins/until.ts'
import { idOf, invited, temporary } from './peers.ts'

const echo = ({ readable, writable }) => readable.pipeTo(writable)
const hostOf = (peer) => partsOf(peer).local.rpc.deps.needOnline().host
const publish = (peer, topic, data) =>
  until('it has a subscriber', async () => (await peer.topics.publish(topic, data)).recipients > 0)

for (const network of ['private', 'open'])
  test(`topics, protocols and watches that begin before the peers meet work in the ${network} network`, async () => {
    await using first = await temporary({ network })
    await using second = await temporary({ network })
    const [messages, changes] = [second.topics.subscribe('news'), second.names.watch()]
    const handling = second.protocols.handle('/echo/1', echo)
    if (network === 'open') await first.connect(second.identity().addresses[0])
    else {
      await first.names.set('earlier', 'x')
      await second.join((await first.invite()).line)
      assert.equal((await changes.next()).value.name, 'earlier')
    }
    await publish(first, 'news', 'é')
    assert.deepEqual((await messages.next()).value, { from: idOf(first), data: Uint8Array.of(195, 169) })

    const content = randomBytes(3_000_000)
    const stream = await first.protocols.dial(idOf(second), '/echo/1')
    assert.ok(content.equals(await buffer(new Blob([content]).stream().pipeThrough(stream))))
    await handling[Symbol.asyncDispose]()
    await assert.rejects(first.protocols.dial(idOf(second), '/echo/1'), { code: 'PROTOCOL_UNSUPPORTED' })
    second.protocols.handle('/echo/1', ({ peerId, writable }) => ReadableStream.from([peerId]).pipeTo(writable))
    assert.equal(await text((await first.protocols.dial(idOf(second), '/echo/1')).readable), idOf(first))
  })

test('storage machines and hubs take no part, also after a change of role', async () => {
  await using admin = await temporary()
  await using member = await invited(admin, { role: 'member' })
  await using hub = await invited(admin, { hub: true }, { hub: true })
  const served = []
  admin.protocols.handle('/echo/1', (stream) => served.push(stream.peerId) && echo(stream))
  member.protocols.handle('/echo/1', echo)
  const earlier = await admin.protocols.dial(idOf(member), '/echo/1')
  await admin.role(idOf(member), 'storage')
  await assert.rejects(earlier.writable.getWriter().write('secret'))
  await Promise.all(
    [
      [member, 'ROLE_REFUSED'],
      [hub, 'NO_MEMBER'],
    ].map(async ([peer, code]) => {
      await until('it knows its role', () =>
        peer.topics.publish('news', '').then(
          () => false,
          (error) => error.code === code,
        ),
      )
      await assert.rejects(peer.topics.subscribe('news').next(), { code })
      await assert.rejects(admin.protocols.dial(idOf(peer), '/echo/1'), { code: 'NOT_ADMITTED' })
      // As a program would that skips its own checks.
      await assert.rejects(
        hostOf(peer)
          .network.open(idOf(admin), ['/echo/1'])
          .then((channel) => channel.read()),
      )
    }),
  )
  assert.deepEqual(served, [])
})

test("potluck's own topics and protocols are out of reach, and the limits leave room for them", async () => {
  await using first = await temporary()
  for (let at = 0; at < 32; at++) first.protocols.handle(`/${at}/`.padEnd(100, 'x'), echo)
  assert.throws(() => first.protocols.handle('/more', echo), { code: 'REQUESTS_FULL' })
  await using second = await invited(first)
  const own = hostOf(second)
    .network.connected()[0]
    .protocols.filter((id) => !/^\/\d/.test(id))
  assert.ok(own.length > 10)
  for (const id of [...own, 'bare', '/a\n', 1]) {
    assert.throws(() => second.protocols.handle(id, echo), { code: 'REQUEST_INVALID' }, `${id}`)
    await assert.rejects(second.protocols.dial(idOf(first), id), { code: 'REQUEST_INVALID' })
  }
  for (const topic of ['potluck/records/1', '', 'x'.repeat(257)])
    await assert.rejects(first.topics.publish(topic, ''), { code: 'REQUEST_INVALID' })
  await assert.rejects(first.topics.publish('news', new Uint8Array(2 ** 18 + 1)), { code: 'GOSSIP_TOO_LARGE' })

  const [reading, unread] = [second.topics.subscribe('news'), second.topics.subscribe('news')]
  for (let at = 0; at < 24; at++) await Promise.all([publish(first, 'news', Buffer.alloc(2 ** 18, at)), reading.next()])
  assert.deepEqual([(await unread.next()).value.data[0], (await unread.next()).value.data[0]], [0, 9])
})

test('a writer waits for its reader, and a stream that breaks never ends as if it were complete', async () => {
  await using first = await temporary()
  await using second = await invited(first)
  const dial = (id) => first.protocols.dial(idOf(second), id)
  second.protocols.handle('/fails', () => assert.fail())
  await assert.rejects(
    dial('/fails').then(({ readable }) => text(readable)),
    { code: 'STREAM_BROKEN' },
  )

  second.protocols.handle('/echo', echo)
  const many = await Promise.allSettled(Array.from({ length: 65 }, () => dial('/echo')))
  assert.equal(many.pop().reason.code, 'REQUESTS_FULL')
  await Promise.all(many.map(({ value }) => text(ReadableStream.from(['x']).pipeThrough(value))))
  await dial('/echo')

  let [megabytes, sending] = [0, undefined]
  const endless = () => new ReadableStream({ pull: (controller) => controller.enqueue(Buffer.alloc(1e6, megabytes++)) })
  second.protocols.handle('/endless', ({ writable }) => (sending = endless().pipeTo(writable)))
  const unwanted = await dial('/endless')
  await until('it sends', () => megabytes > 0)
  assert.ok((await settled('the sender', () => megabytes)) < 64)
  await unwanted.readable.cancel()
  await assert.rejects(sending, { code: 'STREAM_BROKEN' })

  second.protocols.handle('/half', ({ writable }) => writable.getWriter().write('half'))
  const reader = (await dial('/half')).readable.getReader()
  await reader.read()
  await second.close()
  await assert.rejects(reader.read(), { code: 'STREAM_BROKEN' })
})

test("a topic's subscribers are listed and followed until they unsubscribe, disconnect or lose their role", async () => {
  await using admin = await temporary()
  await using first = await invited(admin, { role: 'member' })
  await using second = await invited(admin)
  const news = first.topics.subscribe('news')
  await until('it has a subscriber', async () => (await admin.topics.subscribers('news')).length > 0)
  assert.deepEqual([await admin.topics.subscribers('news'), await admin.topics.subscribers('x')], [[idOf(first)], []])

  const changes = admin.topics.watchSubscribers('news')
  const expect = async (peerId, subscribed) => assert.deepEqual((await changes.next()).value, { peerId, subscribed })
  const [firstId, secondId] = [idOf(first), idOf(second)]
  await expect(firstId, true)
  const kept = [second.topics.subscribe('news')]
  await expect(secondId, true)
  await news.return()
  await expect(firstId, false)
  await second.close()
  await expect(secondId, false)

  kept.push(first.topics.subscribe('news'))
  await expect(firstId, true)
  await admin.role(firstId, 'storage')
  await expect(firstId, false)
  for (const subscription of kept) await subscription.return()
})
