// Untrusted clients of a gateway cannot read a private network's content, escape a directory, cause reads that nobody
// consumes, or lock out other clients.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import type { CID } from 'multiformats/cid'
import type { Resolved } from '../../../src/content/files/read/resolve.ts'
import { tarOf } from '../../../src/content/files/read/tar.ts'
import { zipOf } from '../../../src/content/files/read/zip.ts'
import { ZipMemoryBudget } from '../../../src/content/files/read/zip-budget.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { type Requester, refusalOf } from '../../../src/interfaces/gateway/access.ts'
import { dataPage } from '../../../src/interfaces/gateway/data-page.ts'
import { gatewayLimits } from '../../../src/interfaces/gateway/limits.ts'
import { rangeOf } from '../../../src/interfaces/http/ranges.ts'
import { ConcurrencyLimiter } from '../../../src/interfaces/http/request-rate.ts'
import { blocks, entry, fileIn, folder, gatewayAt, leaf, state } from '../../twins/gateway.ts'
import { settled } from '../../twins/until.ts'

const secret = await leaf('secret')
const root = await folder(entry('inner', await folder(entry('a', secret))))
const pieceBytes = 1024 * 1024
const pieces = await Promise.all(Array.from({ length: 64 }, (_, index) => leaf(Buffer.alloc(pieceBytes, `${index} `))))
const large = await fileIn(pieces)

const gateway = await gatewayAt({ network: 'private' })
const everywhere = await gatewayAt({ network: 'private', host: '0.0.0.0' })
after(() => Promise.all([gateway, everywhere].map((one) => one[Symbol.asyncDispose]())))

/** A request as it goes over the wire, which no client would make. */
function say(...lines: string[]): Socket {
  const socket = connect(Number(new URL(gateway.address).port), '127.0.0.1')
  socket.write([...lines, '', ''].join('\r\n'))
  return socket
}

const statusOf = async (...lines: string[]) => Number((await text(say(...lines, 'Connection: close'))).split(' ')[1])

test('a private network serves only this machine, and refuses other web sites', () => {
  const good: Requester = { address: '127.0.0.1', host: 'localhost:8101', headers: {}, hasToken: false }
  const here = { network: 'private', host: '127.0.0.1' } as const
  const statusFor = (other: Partial<Requester>, listener: Parameters<typeof refusalOf>[1] = here) =>
    refusalOf({ ...good, ...other }, listener, 'ipfs')?.status
  assert.equal(statusFor({}), undefined)
  assert.equal(statusFor({ address: '192.168.1.7' }), 403)
  // A DNS name of somebody else that points here.
  for (const host of ['rebound.example', 'localhost.example', '127.0.0.1.example', '', '192.168.1.2'])
    assert.equal(statusFor({ host }), 403, host)
  assert.equal(statusFor({ headers: { origin: 'http://rebound.example' } }), 403)
  assert.equal(statusFor({ headers: { 'x-forwarded-for': '1.2.3.4' } }), 403)
  assert.equal(statusFor({}, { network: 'private', host: '0.0.0.0' }), 403)
  assert.equal(statusFor({ address: '1.2.3.4' }, { network: 'open', host: '0.0.0.0' }), undefined)
})

test('a non-loopback listener serves nothing by CID, not even to this machine', async () => {
  const { port } = new URL(everywhere.address)
  assert.equal((await fetch(`http://127.0.0.1:${port}/ipfs/${secret.cid}`)).status, 403)
  assert.deepEqual([gateway.showsContent, everywhere.showsContent], [true, false], 'whoever starts it is told')
})

test('a foreign host name is refused, whatever the other headers claim', async () => {
  const line = `GET /ipfs/${secret.cid} HTTP/1.1`
  assert.equal(await statusOf(line, 'Host: 127.0.0.1'), 200)
  assert.equal(await statusOf(line, 'Host: rebound.example'), 403)
  assert.equal(await statusOf(line, 'Host: rebound.example', 'X-Forwarded-Host: 127.0.0.1'), 403)
  assert.equal(await statusOf(`GET http://rebound.example/ipfs/${secret.cid} HTTP/1.1`, 'Host: 127.0.0.1'), 403)
})

test('no path leads out of a folder or into anything else', async () => {
  const ways = [
    '..',
    '%2e%2e',
    '.%2E',
    '..%2f..%2fa',
    '%2e%2e%5ca',
    '..;',
    'inner/../../x',
    'inner%2fa',
    'a%00',
    '%',
    '%c0%ae%c0%ae',
  ]
  for (const way of ways) {
    const status = await statusOf(`GET /ipfs/${root.cid}/${way} HTTP/1.1`, 'Host: 127.0.0.1')
    assert.ok([400, 404].includes(status), `${way}: ${status}`)
  }
  assert.equal(await statusOf(`GET /ipfs/${root.cid}//inner///a HTTP/1.1`, 'Host: 127.0.0.1'), 200)
})

test('any Range header selects existing bytes, the whole file, or nothing', async () => {
  const whole = Array.from({ length: 20 }, (_, index) => index)
  const number = fc.oneof(fc.nat(30), fc.constantFrom(2 ** 53 - 1, 1e15, 1e20))
  const end = fc.option(number, { nil: undefined })
  await fc.assert(
    fc.property(end, end, (from, to) => {
      const range = rangeOf(`bytes=${from ?? ''}-${to ?? ''}`, whole.length)
      const given = range === 'none' ? [] : range ? whole.slice(range.offset, range.offset + range.length) : whole
      const isNonsense =
        (from === undefined && to === undefined) || (from !== undefined && to !== undefined && to < from)
      const isTail = from === undefined && to !== undefined
      const wanted = isTail
        ? whole.slice(Math.max(0, whole.length - to))
        : whole.slice(from, to === undefined ? undefined : to + 1)
      assert.deepEqual(given, isNonsense ? whole : wanted)
    }),
  )
  for (const odd of [
    'bytes=a-b',
    'bytes=--1',
    'lines=1-2',
    'bytes=1-2-3',
    `bytes=${'0-1,'.repeat(2_000)}x`,
    'bytes=1e3-',
  ])
    assert.equal(rangeOf(odd, 20), undefined, odd.slice(0, 40))
})

test('oversized headers and malformed requests are refused', async () => {
  const tooLong = `X-Long: ${'x'.repeat(gatewayLimits.headerBytesMax)}`
  assert.equal(await statusOf(`GET /ipfs/${secret.cid} HTTP/1.1`, 'Host: 127.0.0.1', tooLong), 431)
  assert.equal(await statusOf('GET', 'x'), 400)
})

test('a remote client gets its share of a limiter, and loopback may use all', () => {
  const underWay = new ConcurrencyLimiter({ perClient: 32, total: 128 })
  const begun = (address: string, count: number) =>
    Array.from({ length: count }, () => underWay.begin(address)).filter((end) => end !== undefined)
  const ends = begun('192.0.2.1', 128)
  assert.equal(ends.length, 32)
  assert.equal(begun('2001:db8::1', 100).length + begun('2001:db8::ffff', 100).length, 32)
  ends[0]!()
  assert.equal(begun('192.0.2.1', 2).length, 1)
  assert.equal(begun('127.0.0.1', 1_000).length, 64)
})

test('reading stops when a client stalls or disconnects', async () => {
  const before = state.asked
  const socket = say(`GET /ipfs/${large.cid} HTTP/1.1`, 'Host: 127.0.0.1')
  await once(socket, 'readable')
  // What has come waits in the sockets: the rest is not even read from the store.
  const asked = (await settled('reading', () => state.asked)) - before
  assert.ok(asked < pieces.length - 10, `${asked} blocks were read for somebody who takes nothing`)
  socket.destroy()
  await once(socket, 'close')
  const left = (await settled('reading', () => state.asked)) - before
  assert.ok(left < pieces.length - 10, `${left} blocks were read, also after the reader had left`)
  assert.equal(state.lent, 0, 'the memory of all blocks is back')
})

test('an archive of a huge directory tree is streamed', async () => {
  let within = await folder()
  for (let level = 0; level < 40; level++) within = await folder(entry('a', within), entry('b', within))
  const found: Resolved = { cid: within.cid, block: within, type: 'directory', sizeBytes: undefined, way: [] }
  let asked = 0
  const get = async (cid: CID) => {
    if (++asked > 100_000) throw new Error('all of it is kept in memory')
    return await blocks.get(cid)
  }
  for await (const piece of tarOf({ get }, found, 'x')) {
    assert.ok(piece.byteLength < 2 * 1024 * 1024)
    break
  }
  // What has a list at its end cannot go on for ever.
  const room = new ZipMemoryBudget(100_000)
  await assert.rejects(Array.fromAsync(zipOf({ get }, found, { name: 'x', atMs: 0, room })), { code: 'ARCHIVES_FULL' })
  assert.doesNotThrow(() => room.take(100_000), 'what it took is free again')
})

test('the page for deeply nested data is not much larger than the data', async () => {
  const levels = 500
  const deep = Block.of(
    codecs.dagJson,
    Buffer.from(`${'['.repeat(levels)}${'1,'.repeat(10_000)}1${']'.repeat(levels)}`),
  )
  assert.ok(dataPage({ cid: deep.cid, block: deep }, 'dag-json', undefined).length < 2 * deep.bytes.byteLength)
  const plain = Block.of(codecs.dagJson, Buffer.from('{"a":[1]}'))
  assert.match(dataPage({ cid: plain.cid, block: plain }, 'dag-json', undefined), /\n {4}1\n/)
})

test('a client receives the right bytes although buffers are reused immediately', async () => {
  const { body } = await fetch(`${gateway.address}/ipfs/${large.cid}`)
  let at = 0
  for await (const bytes of body!) {
    const piece = Math.floor(at / pieceBytes)
    const expected = [piece, piece + 1].map((index) => Buffer.from(pieces[index]?.bytes ?? []))
    const from = at - piece * pieceBytes
    assert.ok(
      Buffer.concat(expected)
        .subarray(from, from + bytes.length)
        .equals(bytes),
      `from byte ${at} on`,
    )
    at += bytes.length
    await new Promise(setImmediate)
  }
  assert.equal(at, pieces.length * pieceBytes)
})
