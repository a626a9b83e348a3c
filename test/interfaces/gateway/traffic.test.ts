// No visitor starves the others of a gateway's slots or memory: behind a proxy, by stalling, by asking for what is
// missing, or by pipelining.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { mock, test } from 'node:test'
import * as fc from 'fast-check'
import { readFile } from '../../../src/content/files/read/read.ts'
import { SharedReadAhead } from '../../../src/content/files/read/read-ahead-budget.ts'
import { gatewayLimits, gatewayTimes } from '../../../src/interfaces/gateway/limits.ts'
import { requestToDisplace } from '../../../src/interfaces/gateway/request-slots.ts'
import { Proxies } from '../../../src/network/p2p/proxies.ts'
import { blocks, clock, entry, fileIn, folder, gatewayAt, leaf, never, state } from '../../twins/gateway.ts'
import { settled, until } from '../../twins/until.ts'

const { requestsMax } = gatewayLimits
const small = await leaf('small')
const pieces = await Promise.all(Array.from({ length: 40 }, (_, index) => leaf(Buffer.alloc(1024 * 1024, `${index} `))))
const large = await fileIn(pieces)
const album = await folder(entry('large', large))

async function behindProxy() {
  const gateway = await gatewayAt({ network: 'open', proxies: new Proxies(['127.0.0.1']) })
  const sockets: Socket[] = []

  const send = (visitor: string, path: string, { times = 1 } = {}): Socket => {
    const socket = connect(Number(new URL(gateway.address).port), '127.0.0.1').on('error', () => {})
    const ending = times === 1 ? 'Connection: close\r\n' : ''
    socket.write(`GET /ipfs/${path} HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: ${visitor}\r\n${ending}\r\n`.repeat(times))
    sockets.push(socket)
    return socket
  }
  const running = (count: number) => until(`${count} requests run`, () => gateway.traffic().running === count)
  const close = async () => {
    for (const socket of sockets) socket.destroy()
    await running(0)
    await gateway[Symbol.asyncDispose]()
  }
  return { send, running, traffic: gateway.traffic, [Symbol.asyncDispose]: close }
}

const statusOf = async (socket: Socket) => Number((await text(socket)).split(' ')[1])

test('a visitor with fewer slots is admitted, and a request that progresses ends only for such a visitor', async () => {
  const request = fc.record({
    visitor: fc.constantFrom('a', 'b', 'c', 'd'),
    hasBegun: fc.boolean(),
    progressMs: fc.constantFrom(0, -500, -gatewayTimes.searchingMs, -gatewayTimes.stalledMs),
  })

  await fc.assert(
    fc.property(fc.array(request, { maxLength: 8 }), (running) => {
      const countOf = (visitor: string) => running.filter((each) => each.visitor === visitor).length
      const displaced = requestToDisplace(running, 'a', 0)
      if (running.some(({ visitor }) => countOf(visitor) > countOf('a') + 1)) assert.ok(displaced)
      if (!displaced) return

      const surplus = countOf(displaced.visitor) - countOf('a')
      const isProgressing = displaced.hasBegun && displaced.progressMs > -gatewayTimes.stalledMs
      assert.ok(surplus >= (isProgressing ? 2 : 0))
    }),
    { numRuns: 2_000 },
  )
})

test('a visitor behind a proxy may use all free slots, and loses them to others', async () => {
  await using gateway = await behindProxy()
  const searches = Array.from({ length: requestsMax }, () => statusOf(gateway.send('192.0.2.1', `${never}`)))
  await gateway.running(requestsMax)

  assert.equal(await statusOf(gateway.send('192.0.2.1', `${small.cid}`)), 429)
  assert.equal(await statusOf(gateway.send('192.0.2.2', `${small.cid}`)), 200)
  assert.equal(await Promise.any(searches), 429)

  const { displaced, responses, bytesSent } = gateway.traffic()
  assert.deepEqual([displaced, bytesSent], [1, small.bytes.byteLength])
  assert.deepEqual(Object.fromEntries(responses.map(({ status, count }) => [status, count])), { 200: 1, 429: 2 })
})

test('searches for missing content make way, however many visitors have begun them', async () => {
  await using gateway = await behindProxy()
  for (let visitor = 0; visitor < requestsMax; visitor++) gateway.send(`198.51.100.${visitor}`, `${never}`)
  await gateway.running(requestsMax)

  await clock.advance(gatewayTimes.searchingMs)
  assert.equal(await statusOf(gateway.send('192.0.2.2', `${small.cid}`)), 200)
})

test('pipelined requests free their slots and end their searches when their connection closes', async () => {
  await using gateway = await behindProxy()
  const socket = gateway.send('192.0.2.1', `${never}`, { times: 20 })
  await gateway.running(20)

  socket.destroy()
  await gateway.running(0)
  await until('no search is left', () => state.waiting === 0)
})

for (const path of [`${large.cid}`, ...['car', 'tar', 'zip'].map((format) => `${album.cid}?format=${format}`)])
  test(`stalled readers of ${path.replace(/^\w+/, 'CID')} share one budget for reading ahead`, async () => {
    await using gateway = await behindProxy()
    const readers = Array.from({ length: 12 }, () => gateway.send('192.0.2.1', path))
    await Promise.all(readers.map((socket) => once(socket, 'readable')))
    await settled('reading', () => state.asked)

    const { blocksAhead } = gateway.traffic()
    assert.ok(blocksAhead > readers.length && blocksAhead <= gatewayLimits.readAheadBlocks, `${blocksAhead}`)
    assert.ok(state.lent <= gatewayLimits.readAheadBlocks + readers.length, `${state.lent} blocks are held`)

    for (const socket of readers) socket.destroy()
    await until('all is given back', () => gateway.traffic().blocksAhead === 0 && state.lent === 0)
  })

test('a fast reader takes over the budget of a stalled one, which later gets its bytes all the same', async () => {
  const words = Array.from({ length: 20 }, (_, index) => `word ${index} `)
  const { cid } = await fileIn(await Promise.all(words.map(leaf)))
  let nowMs = 0
  const readAhead = new SharedReadAhead({ monotonicMs: () => nowMs }, 4)
  const readerOf = () => {
    const get = mock.fn((cid) => blocks.get(cid))
    return { get, readAhead }
  }

  const stalled = readFile(readerOf(), cid)
  const first = await stalled.next()
  const early = readerOf()
  const earlyRead = readFile(early, cid)
  await earlyRead.next()
  assert.equal(early.get.mock.callCount(), 2, 'only the root and the block that it needs')
  await earlyRead.return(undefined)

  nowMs += 5_000
  const late = readerOf()
  const lateRead = readFile(late, cid)
  await lateRead.next()
  assert.equal(late.get.mock.callCount(), 2 + 4)
  await lateRead.return(undefined)

  assert.equal(`${Buffer.concat([first.value, ...(await Array.fromAsync(stalled))])}`, words.join(''))
  assert.equal(readAhead.blocks, 0)
})
