// AutoNAT with fake connections. A peer that asks as Kubo does is dialed on a new connection, gets the result, and
// stays connected. A peer that disconnects when we ask, as js-libp2p does, is not asked again.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Connection, Stream } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { lpStream, streamPair } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { systemClock } from '../../../../src/base/clock.ts'
import { silentLog } from '../../../../src/base/log.ts'
import type { PeerId } from '../../../../src/core/peer.ts'
import { newIdentity, peerIdOf } from '../../../../src/network/p2p/identity.ts'
import { networkLimits } from '../../../../src/network/p2p/limits.ts'
import { Autonat, serveAutonat } from '../../../../src/network/p2p/reach/autonat.ts'
import {
  autonatStatus,
  decodeResult,
  encodeQuestion,
  encodeResult,
} from '../../../../src/network/p2p/reach/autonat-messages.ts'
import type { DialBackDeps } from '../../../../src/network/p2p/reach/dial-back.ts'

const signal = AbortSignal.timeout(60_000)
const bytesOf = (text: string) => multiaddr(text).bytes

/** A peer that answers AutoNAT, and whom it dialed. */
async function setUp() {
  let handler: ((stream: Stream, way: Connection) => Promise<void>) | undefined
  const dialed: string[] = []
  const transport = {
    dial: async (to: { toString(): string }) => {
      dialed.push(to.toString().split('/p2p/')[0]!)
      if (!to.toString().includes('/tcp/4001/')) throw new Error('nobody listens there')
    },
  }
  const deps = {
    registrar: {
      handle: async (_: string, given: typeof handler) => {
        handler = given
      },
      unhandle: async () => {},
    },
    transportManager: { dialTransportForMultiaddr: () => transport },
    upgrader: {},
    interfaces: () => [],
    clock: { ...systemClock, monotonicMs: () => 0 },
    log: silentLog,
  } as unknown as DialBackDeps
  const stop = await serveAutonat(deps)
  const ask = async (from: string, named: string[], who: { as?: PeerId; claims?: PeerId } = {}) => {
    const { as = peerIdOf(newIdentity()), claims = as } = who
    const way = { remotePeer: peerIdFromString(as), remoteAddr: multiaddr(from), direct: true, status: 'open' }
    // Whatever else is done to the connection fails the test: there is nothing to close it with.
    const [ours, theirs] = await streamPair()
    const done = handler?.(theirs, way as Connection)
    const frames = lpStream(ours)
    const peer = peerIdFromString(claims).toMultihash().bytes
    await frames.write(encodeQuestion({ peer, addresses: named.map(bytesOf) }), { signal })
    const { status, address } = decodeResult((await frames.read({ signal })).subarray())
    await done
    return [status, address && multiaddr(address).toString()]
  }
  return { ask, dialed, stop }
}

test('a requester is dialed at its observed address, and told which address worked', async () => {
  const { ask, dialed, stop } = await setUp()
  const from = '/ip4/203.0.113.5/tcp/50123'
  const named = ['/ip4/192.168.1.5/tcp/4001', '/ip4/198.51.100.1/tcp/22', '/ip4/203.0.113.5/udp/4001/quic-v1']
  assert.deepEqual(await ask(from, named), [autonatStatus.ok, '/ip4/203.0.113.5/tcp/4001'])
  assert.deepEqual(dialed, ['/ip4/203.0.113.5/tcp/4001', '/ip4/203.0.113.5/tcp/22'], 'nobody else')
  assert.deepEqual(await ask(from, ['/ip4/203.0.113.5/tcp/4002']), [autonatStatus.dialError, undefined])
  assert.deepEqual(await ask(from, ['/ip4/203.0.113.5/udp/4001/quic-v1']), [autonatStatus.dialRefused, undefined])
  assert.deepEqual(await ask('/ip4/192.168.1.5/tcp/1', named), [autonatStatus.dialRefused, undefined])
  const claims = peerIdOf(newIdentity())
  assert.deepEqual(await ask(from, named, { claims }), [autonatStatus.badRequest, undefined])
  await stop()
})

test('a peer that asks too often is refused and not dialed', async () => {
  const { ask, dialed, stop } = await setUp()
  const as = peerIdOf(newIdentity())
  const how = () => ask('/ip4/203.0.113.5/tcp/1', ['/ip4/203.0.113.5/tcp/4001'], { as })
  for (let times = 0; times < networkLimits.dialBacksPerMinute; times++)
    assert.equal((await how())[0], autonatStatus.ok)
  assert.equal((await how())[0], autonatStatus.dialRefused)
  assert.equal(dialed.length, networkLimits.dialBacksPerMinute)
  await stop()
})

/** A connection to a stranger that gives this answer to any question, or hangs up. */
function strangerWay(answer: Uint8Array | undefined): Connection {
  const way = {
    remotePeer: peerIdFromString(peerIdOf(newIdentity())),
    status: 'open',
    newStream: async () => {
      const [ours, theirs] = await streamPair()
      theirs.addEventListener('message', () => {
        if (answer) return void lpStream(theirs).write(answer)
        way.status = 'closed'
        theirs.abort(new Error('the connection closes'))
      })
      return ours
    },
  }
  return way as unknown as Connection
}

test('an answer is trusted only for our own ports, and a peer that hangs up is not asked again', async () => {
  const autonat = new Autonat(new Uint8Array(34), () => true)
  const own = ['/ip4/192.168.1.5/tcp/4101']
  const ask = (answer: Parameters<typeof encodeResult>[0]) =>
    autonat.ask(strangerWay(encodeResult(answer)), own, signal)
  const found = '/ip4/203.0.113.5/tcp/4101'
  assert.deepEqual(await ask({ status: 0, address: bytesOf(found) }), { observed: '203.0.113.5', worked: [found] })
  assert.deepEqual(await ask({ status: autonatStatus.dialError }), { observed: '', worked: [] })
  await assert.rejects(ask({ status: 0, address: bytesOf('/ip4/203.0.113.5/tcp/22') }), { code: 'STREAM_BROKEN' })
  await assert.rejects(ask({ status: 0 }), { code: 'STREAM_BROKEN' })
  await assert.rejects(ask({ status: autonatStatus.dialRefused }), { code: 'STREAM_BROKEN' })
  const rude = strangerWay(undefined)
  const peer = rude.remotePeer.toString() as PeerId
  assert.ok(autonat.canDialBack(peer))
  await assert.rejects(autonat.ask(rude, own, signal))
  assert.ok(!autonat.canDialBack(peer))
})
