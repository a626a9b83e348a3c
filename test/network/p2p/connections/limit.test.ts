// Limits on connections and handshakes: filling a peer with silent connections, at any stage, keeps no other peer out.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { test } from 'node:test'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import * as fc from 'fast-check'
import { createLibp2p } from 'libp2p'
import { siteOf } from '../../../../src/network/p2p/addresses.ts'
import { type Candidate, HandshakeLimiter, toEvict } from '../../../../src/network/p2p/connections/limit.ts'
import { networkLimits, networkTimes } from '../../../../src/network/p2p/limits.ts'
import { until } from '../../../twins/until.ts'
import { addressOf, testHost } from '../hosts.ts'

const idleMs = networkTimes.connectionIdleMs
const candidate = (changed: Partial<Candidate> & { name: string }) => ({
  site: changed.name,
  isProtected: false,
  isUseful: false,
  isBusy: false,
  ageMs: 2 * idleMs,
  ...changed,
})

test('the longest silent connection is evicted first, and useful ones last', () => {
  const order = [
    candidate({ name: 'silent for long', ageMs: 4 * idleMs }),
    candidate({ name: 'silent' }),
    candidate({ name: 'new', ageMs: 10 }),
    candidate({ name: 'newer', ageMs: 5 }),
    candidate({ name: 'busy', isBusy: true }),
    candidate({ name: 'useful', isUseful: true }),
    candidate({ name: 'the newest member', isProtected: true, ageMs: 1 }),
    candidate({ name: 'a member', isProtected: true }),
  ]
  const left = order.toReversed()
  const gone: string[] = []
  for (let next = toEvict(left); next; next = toEvict(left))
    gone.push(...left.splice(left.indexOf(next), 1).map(({ name }) => name))
  assert.deepEqual(
    gone,
    order.map(({ name }) => name),
  )
})

test('a site with too many connections loses one first, however active they are', async () => {
  const any = fc.record({ isUseful: fc.boolean(), isBusy: fc.boolean(), ageMs: fc.nat(10 * idleMs) })
  const more = { minLength: networkLimits.connectionsPerSite + 1, maxLength: 2 * networkLimits.connectionsPerSite }
  const others = fc.array(any, { maxLength: networkLimits.connectionsPerSite })
  await fc.assert(
    fc.property(fc.array(any, more), others, (crowd, honest) => {
      const candidates = [
        ...crowd.map((each) => candidate({ name: 'crowd', ...each })),
        ...honest.map((each, at) => candidate({ name: `${at}`, ...each })),
      ]
      assert.equal(toEvict(candidates)?.name, 'crowd')
    }),
  )
})

test('IPv6 addresses are grouped by site', () => {
  const site = (ip: string) => siteOf(multiaddr(`/ip6/${ip}/tcp/1`))
  assert.equal(site('2001:db8:7:1::5'), site('2001:db8:7:ffff:1:2:3:4'))
  assert.notEqual(site('2001:db8:7::5'), site('2001:db8:8::5'))
  assert.equal(site('2001:db8::5'), '2001:db8:0')
  assert.equal(siteOf(multiaddr('/ip4/8.8.8.8/tcp/1/p2p-circuit')), '8.8.8.8')
})

test('with too many handshakes, the oldest from the busiest site is closed', () => {
  const gone: string[] = []
  const handshakes = new HandshakeLimiter()
  const enter = (ip: string, name: string) =>
    handshakes.enter({ remoteAddr: multiaddr(`/ip4/${ip}/tcp/1`), abort: () => gone.push(name) } as never)
  enter('8.8.8.8', 'honest')
  for (let at = 1; at < networkLimits.handshakesMax; at++) enter('9.9.9.9', `${at}`)
  assert.deepEqual(gone, [])
  const leave = enter('8.8.4.4', 'newcomer')
  enter('9.9.9.9', 'more')
  assert.deepEqual(gone, ['1', '2'])
  leave()
  enter('8.8.4.4', 'another')
  assert.deepEqual(gone, ['1', '2'], 'who is done makes room')
})

test('a private peer full of silent sockets still accepts members', async (t) => {
  await using host = await testHost()
  const port = Number(/\/tcp\/(\d+)/.exec(addressOf(host))?.[1])
  const sockets: Socket[] = []
  t.after(() => sockets.map((socket) => socket.destroy()))
  // From several addresses, since new ones from each are counted by the second.
  const open = async (localAddress: string) => {
    const socket = connect({ host: '127.0.0.1', port, localAddress })
    sockets.push(socket.on('error', () => {}))
    await once(socket, 'connect').catch(() => {})
  }
  for (let at = 0; at < 300; at++) await open(`127.0.1.${1 + (at % 8)}`)
  await using guest = await testHost()
  await guest.network.connect(addressOf(host))
  await until('it is a guest', () => host.network.connected().length === 1)
  const left = () => sockets.filter(({ destroyed }) => !destroyed).length
  await until('the others have room for no more than that', () => left() <= networkLimits.handshakesMax)
})

test('a peer at its limit of silent connections still accepts new ones', async (t) => {
  const network = { kind: 'open' } as const
  const connectionsMax = 5
  await using host = await testHost({ network, connectionsMax })
  const crowd = await createLibp2p({ transports: [tcp()], connectionEncrypters: [noise()], streamMuxers: [yamux()] })
  t.after(() => crowd.stop())
  const dial = () => crowd.dial(multiaddr(addressOf(host)), { force: true })
  for (let made = 0; made < connectionsMax; made++) await dial()
  await using guest = await testHost({ network })
  await guest.network.connect(addressOf(host))
  await until('it is a guest', () => host.network.connected().some(({ peer }) => peer === guest.network.self))
  await until('one of the others has gone', () => crowd.getConnections().length < connectionsMax)
})
