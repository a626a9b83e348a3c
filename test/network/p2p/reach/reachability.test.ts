// Which peers are asked to dial back, and the resulting verdict. The connections are fakes that answer immediately.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as dagCbor from '@ipld/dag-cbor'
import { peerIdFromString } from '@libp2p/peer-id'
import { streamPair } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { sleep } from '../../../../src/base/clock.ts'
import { varintBytes } from '../../../../src/base/frames.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { WorkerLoop } from '../../../../src/base/worker.ts'
import { newIdentity, peerIdOf } from '../../../../src/network/p2p/identity.ts'
import { networkLimits, networkTimes } from '../../../../src/network/p2p/limits.ts'
import { askDialBack } from '../../../../src/network/p2p/reach/dial-back.ts'
import { Reachability } from '../../../../src/network/p2p/reach/reachability.ts'
import { VirtualClock } from '../../../twins/clock.ts'

type Connection = ReturnType<ConstructorParameters<typeof Reachability>[0]['connections']>[number]

/** A connection to somebody at this IP address who sees us at `observed`, and dials us there if he can. */
function wayTo(ip: string, how: { observed: string; isAble: boolean }, asked: string[]): Connection {
  return {
    remotePeer: peerIdFromString(peerIdOf(newIdentity())),
    remoteAddr: multiaddr(`/ip4/${ip}/tcp/1`),
    direct: true,
    status: 'open',
    newStream: async () => {
      asked.push(ip)
      const [ours, theirs] = await streamPair()
      theirs.addEventListener('message', () => {
        const { observed, isAble } = how
        const answer = dagCbor.encode({ observed, worked: isAble ? [`/ip4/${observed}/tcp/4101`] : [], nowMs: 0 })
        theirs.send(Buffer.concat([varintBytes(answer.byteLength), answer]))
        void theirs.close().catch(() => {})
      })
      return ours
    },
  } as unknown as Connection
}

function setUp(ways: Connection[], clock = new VirtualClock(), onLook = () => {}): Reachability {
  return new Reachability({
    candidates: () => {
      onLook()
      return ['/ip4/192.168.1.9/tcp/4101']
    },
    connections: () => ways,
    canDialBack: () => true,
    ask: (way, addresses, signal) => askDialBack(way, addresses, { signal }),
    strangers: false,
    confirmed: [],
    onChange: () => {},
    clock,
    log: silentLog,
  })
}

test('a peer from another network is asked even if local peers connected first', async () => {
  const asked: string[] = []
  const near = { observed: '192.168.1.9', isAble: true }
  const ways = Array.from({ length: 8 }, (_, at) => wayTo(`192.168.1.${at + 10}`, near, asked))
  const clock = new VirtualClock()
  const reachability = setUp(ways, clock)
  const { signal } = new AbortController()
  await reachability.step(signal)
  assert.deepEqual([asked.length, reachability.verdict], [networkLimits.dialBackAskedMax, 'dialable'])
  ways.push(wayTo('203.0.113.5', { observed: '198.51.100.7', isAble: false }, asked))
  await clock.advance(networkTimes.reachSettledDebounceMs)
  await reachability.step(signal)
  assert.deepEqual(asked.slice(networkLimits.dialBackAskedMax), ['203.0.113.5'])
  assert.equal(reachability.verdict, 'undialable', 'it is behind a NAT after all')
  for (let at = 0; at < 50; at++) ways.push(wayTo(`10.${at}.0.1`, near, asked))
  await clock.advance(networkTimes.reachSettledDebounceMs)
  await reachability.step(signal)
  assert.ok(asked.length <= networkLimits.dialBackAskedMax + networkLimits.dialBackNetworksMax)
})

test('a busy peer is asked again soon', async () => {
  const clock = new VirtualClock()
  const way = wayTo('203.0.113.5', { observed: '198.51.100.7', isAble: false }, [])
  const { newStream } = way
  way.newStream = async () => Promise.reject(new Error('not now'))
  const reachability = setUp([way], clock)
  const { signal } = new AbortController()
  await reachability.step(signal)
  assert.equal(reachability.verdict, 'unknown')
  way.newStream = newStream
  await clock.advance(20_000)
  await reachability.step(signal)
  await clock.advance(networkTimes.reachDebounceMs)
  await reachability.step(signal)
  assert.equal(reachability.verdict, 'undialable')
})

test('a single failed dial-back is retried soon and does not override an earlier success', async () => {
  const clock = new VirtualClock()
  const how = { observed: '198.51.100.7', isAble: false }
  const asked: string[] = []
  const reachability = setUp([wayTo('203.0.113.5', how, asked)], clock)
  const { signal } = new AbortController()
  const after = async (ms: number) => {
    await clock.advance(ms)
    await reachability.step(signal)
    return reachability.verdict
  }
  assert.equal(await after(0), 'undialable')
  how.isAble = true
  assert.equal(await after(networkTimes.reachRetryFirstMs), 'dialable')
  how.isAble = false
  assert.equal(await after(networkTimes.reachEveryMs), 'dialable')
  assert.equal(await after(networkTimes.reachRetryFirstMs), 'undialable')
  const before = asked.length
  for (let passedMs = 0; passedMs < 3_600_000; passedMs += 10_000) await after(10_000)
  assert.ok(asked.length - before <= 3_600_000 / networkTimes.reachRetryMs + 2, 'and then less and less often')
})

test('peers that connect at the same time are handled in one batch after a short delay', async () => {
  const clock = new VirtualClock()
  let looks = 0
  const reachability = setUp([], clock, () => looks++)
  const loop = new WorkerLoop({ worker: reachability, clock, log: silentLog })
  loop.start()
  await clock.settle()
  assert.equal(looks, 1)
  for (let peer = 0; peer < 20; peer++) {
    reachability.wake()
    await clock.advance(1)
  }
  assert.equal(looks, 1)
  await clock.advance(networkTimes.reachDebounceMs)
  assert.equal(looks, 2)
  await loop.stop()
})

test('a dial-back that fails under overload is no verdict, and is repeated only afterwards', async () => {
  const asked: string[] = []
  const way = wayTo('203.0.113.5', { observed: '198.51.100.7', isAble: false }, asked)
  const clock = new VirtualClock()
  const reachability = setUp([way], clock)
  const { signal } = new AbortController()

  const asking = reachability.step(signal)
  way.rtt = 10_000
  await asking
  await clock.advance(networkTimes.dialBackBusyMs)
  await reachability.step(signal)
  assert.deepEqual([asked.length, reachability.verdict], [1, 'unknown'])

  way.rtt = 10
  await clock.advance(networkTimes.dialBackBusyMs)
  await reachability.step(signal)
  assert.equal(reachability.verdict, 'undialable')
})

test('a closed port is noticed although Kubo takes 15 s, and earlier witnesses refuse to check again', async () => {
  const clock = new VirtualClock()
  const address = '/ip4/198.51.100.7/tcp/4101'
  const ways = Array.from({ length: 12 }, (_, at) => wayTo(`11.${at}.0.2`, {}, []))
  const witnesses = new Set()
  let isOpen = true

  const ask = async (way, _, signal) => {
    if (isOpen) witnesses.add(way)
    else if (witnesses.has(way)) throw new Error('refused')
    else await sleep(clock, 15_200, signal)
    return { observed: '198.51.100.7', worked: isOpen ? [address] : [] }
  }
  const confirmed = []
  const deps = { candidates: () => [address], connections: () => ways, canDialBack: () => true, onChange() {} }
  const reachability = new Reachability({ ...deps, ask, strangers: true, confirmed, clock, log: silentLog })
  const step = () => clock.until(reachability.step(new AbortController().signal))

  await step()
  assert.deepEqual([reachability.verdict, confirmed.length], ['dialable', 1])

  isOpen = false
  await clock.advance(networkTimes.reachEveryMs)
  await step()
  await step()
  assert.deepEqual([reachability.verdict, confirmed.length], ['undialable', 0])
})
