// The verdict from dial-backs and its explanation, the addresses that are dialed back for a requester, and the order in
// which a peer's addresses are dialed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import * as fc from 'fast-check'
import { reachableFrom, withoutLoopback } from '../../../../src/network/p2p/addresses.ts'
import { DialOrder } from '../../../../src/network/p2p/connections/dial-order.ts'
import { newIdentity, peerIdOf } from '../../../../src/network/p2p/identity.ts'
import { announcedAddresses } from '../../../../src/network/p2p/reach/announced-addresses.ts'
import { ownAddresses, trustedAddresses } from '../../../../src/network/p2p/reach/dial-back.ts'
import {
  confirmedAddresses,
  type DialBackResult,
  kindOf,
  type ReachFacts,
  verdictOf,
  whyOf,
} from '../../../../src/network/p2p/reach/verdict.ts'
import { VirtualClock } from '../../../twins/clock.ts'

const yes = (observed: string): DialBackResult => ({ observed, worked: [`/ip4/${observed}/tcp/4101`] })
const no = (observed: string): DialBackResult => ({ observed, worked: [] })

test('one successful dial-back from the internet is enough, but local ones are not', () => {
  const verdict = (...results: DialBackResult[]) => verdictOf(results, { listens: true, strangers: false })
  assert.equal(verdict(), 'unknown')
  assert.equal(verdict(yes('8.8.8.8'), no('8.8.8.8')), 'dialable')
  assert.equal(verdict(yes('8.8.8.8'), no('9.9.9.9')), 'dialable')
  assert.equal(verdict(no('8.8.8.8')), 'undialable')
  assert.equal(verdict(yes('192.168.1.5'), no('8.8.8.8')), 'undialable')
  assert.equal(verdict(yes('192.168.1.5'), yes('192.168.1.5')), 'dialable')
  assert.equal(verdict(yes('192.168.1.5'), no('192.168.1.5')), 'dialable', 'a neighbour with trouble of its own')
  assert.equal(verdict(yes('192.168.1.5'), no('10.7.0.2')), 'undialable', 'a second NAT')
  assert.equal(verdictOf([yes('8.8.8.8')], { listens: false, strangers: false }), 'undialable')
})

test('among strangers the majority decides, and an unknown address needs half of them', () => {
  const verdict = (...results: DialBackResult[]) => verdictOf(results, { listens: true, strangers: true })
  assert.equal(verdict(), 'unknown')
  assert.equal(verdict(yes('8.8.8.8'), no('')), 'undialable')
  assert.equal(verdict(yes('8.8.8.8'), yes('8.8.8.8'), no('')), 'dialable')
  const own = ['/ip4/192.168.1.5/tcp/4101', '/ip6/2001:db8::1/tcp/4101']
  const liar: DialBackResult = { observed: '9.9.9.9', worked: ['/ip4/9.9.9.9/tcp/4101'] }
  const second: DialBackResult = { observed: '2001:db8::1', worked: [own[1]!] }
  const results = [yes('8.8.8.8'), yes('8.8.8.8'), yes('8.8.8.8'), liar, second, no('')]
  assert.deepEqual(confirmedAddresses(results, { own, strangers: true }), ['/ip4/8.8.8.8/tcp/4101', own[1]])
  assert.equal(confirmedAddresses(results, { own, strangers: false }).length, 3)
})

test("a peer's announced addresses are filtered by where it connects from", () => {
  const told = ['/ip4/8.8.8.8/tcp/1', '/ip4/192.168.1.5/tcp/1', '/ip4/127.0.0.1/tcp/1'].map((text) => multiaddr(text))
  const from = (ip: string) => reachableFrom(multiaddr(`/ip4/${ip}/tcp/50000`), told).length
  assert.deepEqual(['8.8.8.8', '192.168.1.5', '127.0.0.1'].map(from), [1, 2, 3])
  const [far, near, here] = told as [Multiaddr, Multiaddr, Multiaddr]
  assert.deepEqual(withoutLoopback([here, near, far]), [near, far])
  const relayed = multiaddr(`/ip4/8.8.8.8/tcp/1/p2p/${peerIdOf(newIdentity())}/p2p-circuit`)
  assert.deepEqual(withoutLoopback([here, relayed]), [here, relayed], 'peers of its machine need no relay')
})

const facts: ReachFacts = {
  verdict: 'undialable',
  results: [no('8.8.8.8')],
  listens: true,
  port: 4101,
  relayCount: 0,
  mapped: false,
  private: true,
  connections: 2,
}

test('each case has an explanation that says what to do', () => {
  const say = (changed: Partial<ReachFacts>) => {
    const all = { ...facts, ...changed }
    return `${kindOf(all)}: ${whyOf(all)}`
  }
  assert.match(say({}), /^unreachable: .*NAT.*private cluster needs one reachable machine.*forward TCP port 4101.*hub/)
  assert.match(say({ private: false }), /^unreachable: .*NAT.*connect to peers that relay/)
  assert.match(say({ relayCount: 2 }), /^relayed: .*through 2 relays\. To allow direct connections, switch UPnP on/)
  assert.match(
    say({ relayCount: 1, listens: false, results: [] }),
    /^relayed: this peer has no listening address.*1 relay\..*--listen/,
  )
  assert.match(say({ verdict: 'dialable', results: [yes('8.8.8.8')] }), /^direct: others reach this peer directly$/)
  assert.match(say({ verdict: 'dialable', results: [yes('8.8.8.8')], mapped: true }), /^direct: .*UPnP/)
  assert.match(
    say({ verdict: 'dialable', results: [yes('10.0.0.2')] }),
    /^direct: .*access from the internet has not been confirmed/,
  )
  assert.match(
    say({ verdict: 'dialable', results: [yes('10.0.0.2')], mapped: true }),
    /access from the internet has not been confirmed/,
    'a mapping alone shows nothing',
  )
  assert.match(say({ verdict: 'unknown', results: [], connections: 0 }), /^unknown: no other peer is connected/)
  assert.match(say({ verdict: 'unknown', results: [] }), /^unknown: it is not known yet/)
  assert.match(say({ connections: 0 }), /^unknown: no other peer is connected/)
  assert.match(say({ connections: 0, listens: false, results: [] }), /^unreachable: this peer has no listening address/)
  assert.match(say({ mapped: true }), /although the router maps a port/)
})

test("a dial-back goes only to the requester's own addresses", async () => {
  const near = ['192.168.1.9/24']
  assert.deepEqual(ownAddresses(['/ip4/8.8.8.8/tcp/4101', '/ip4/1.1.1.1/tcp/80'], '8.8.8.8', near), [
    '/ip4/8.8.8.8/tcp/4101',
    '/ip4/8.8.8.8/tcp/80',
  ])
  const local = ownAddresses(['/ip4/192.168.1.7/tcp/1', '/ip4/10.0.0.1/tcp/2'], '192.168.1.7', near)
  assert.deepEqual(local, ['/ip4/192.168.1.7/tcp/1', '/ip4/192.168.1.7/tcp/2'])
  const hosts = fc.constantFrom('8.8.8.8', '10.0.0.1', '192.168.1.3', '127.0.0.1', '203.0.113.7')
  const text = fc.oneof(
    fc.tuple(hosts, fc.integer({ min: 1, max: 65_535 })).map(([host, port]) => `/ip4/${host}/tcp/${port}`),
    fc.constantFrom('nonsense', '/dns4/bank.example/tcp/443', '/ip4/8.8.8.8/udp/53', '/ip6/::1/tcp/1', ''),
  )
  await fc.assert(
    fc.property(fc.array(text, { maxLength: 40 }), fc.constantFrom('8.8.4.4', '203.0.113.9'), (named, observed) => {
      const dialed = ownAddresses(named, observed, near)
      assert.ok(dialed.length <= 8)
      for (const address of dialed) assert.ok(address.startsWith(`/ip4/${observed}/tcp/`), address)
    }),
  )
})

test('an answer is trusted only for our own addresses, and for our port at the observed IP address', () => {
  const asked = ['/ip4/192.168.1.7/tcp/4101', '/dns4/home.example/tcp/4102']
  const worked = [
    asked[0]!,
    '/ip4/203.0.113.5/tcp/4101',
    '/ip4/9.9.9.9/tcp/4101',
    '/ip4/203.0.113.5/tcp/22',
    '/dns4/elsewhere.example/tcp/4101',
  ]
  assert.deepEqual(trustedAddresses(worked, '203.0.113.5', asked), worked.slice(0, 2))
})

test('direct addresses go before relays, private ones of other networks after them, and failures last', async () => {
  const clock = new VirtualClock()
  const [near, gone] = [
    '12D3KooWHY4hqz5CTbKRDSyC2dEmyaHGkLhGSVu6XxtY9fXsYGZd',
    '12D3KooWKnDdG3iXw9eTFijk3EWSunZcFi54Zka4wmtqtt6rPxc8',
  ]
  const order = new DialOrder({
    clock,
    interfaces: () => ['192.168.1.9/24', '127.0.0.1/8'],
    isConnected: (peer) => peer === near,
  })
  const [through, dead] = [near, gone].map((peer) => multiaddr(`/ip4/9.9.9.8/tcp/1/p2p/${peer}/p2p-circuit`)) as [
    Addr,
    Addr,
  ]
  const relay = '12D3KooWEJShqWnN9q9YDBoLEL4C9SfKkDkNKww4r5f4VZyaEHnz'
  const [lan, wan, loop, circuit, other] = [
    '/ip4/192.168.1.20/tcp/4101',
    '/ip4/8.8.8.8/tcp/4101',
    '/ip4/127.0.0.1/tcp/4101',
    `/ip4/9.9.9.9/tcp/4101/p2p/${relay}/p2p-circuit`,
    '/ip4/10.1.2.3/tcp/4101',
  ].map((text) => multiaddr(text)) as [Addr, Addr, Addr, Addr, Addr]
  const sorted = () => [other, circuit, loop, wan, lan].sort((a, b) => order.compare(a, b)).map(String)
  assert.deepEqual(sorted(), [lan, wan, loop, circuit, other].map(String))
  order.failed(multiaddr('/ip4/9.9.9.8/tcp/1').encapsulate(`/p2p/${gone}`))
  assert.deepEqual(
    [dead, circuit, through].sort((a, b) => order.compare(a, b)).map(String),
    [through, circuit, dead].map(String),
  )
  order.failed(lan)
  assert.deepEqual(sorted(), [wan, loop, circuit, other, lan].map(String))
  await clock.advance(61_000)
  assert.deepEqual(sorted()[0], String(lan), 'forgiven after a minute')
  order.failed(lan)
  await clock.advance(61_000)
  assert.equal(sorted().at(-1), String(lan), 'the second time it takes longer')
  order.worked(lan)
  assert.equal(sorted()[0], String(lan))
})

type Addr = ReturnType<typeof multiaddr>

test('public addresses are announced first, relays last, each once and with the tail', () => {
  const self = '12D3KooWEJShqWnN9q9YDBoLEL4C9SfKkDkNKww4r5f4VZyaEHnz'
  const relay = '12D3KooWHY4hqz5CTbKRDSyC2dEmyaHGkLhGSVu6XxtY9fXsYGZd'
  const [local, far] = [multiaddr('/ip4/10.0.0.7/tcp/1'), multiaddr('/ip4/8.8.8.8/tcp/1')]
  const relayed = [multiaddr(`/ip4/9.9.9.9/tcp/2/p2p/${relay}/p2p-circuit`)]
  const told = announcedAddresses(
    { believed: [local.encapsulate(`/p2p/${self}`)], listening: [local], confirmed: [far], relayed },
    self,
  )
  assert.deepEqual(
    told.map(String),
    [far, local, relayed[0]].map((address) => `${address}/p2p/${self}`),
  )
})

test('success over IPv6 does not override a failure over IPv4, and temporary addresses are deduplicated', () => {
  const verdict = (...results) => verdictOf(results, { listens: true, strangers: false })
  assert.equal(verdict(yes('2001:db8::1')), 'dialable')
  assert.equal(verdict(yes('2001:db8::1'), no('8.8.8.8')), 'undialable')
  const self = peerIdOf(newIdentity())
  const hosts = ['ip6/2001:db8::1', 'ip6/2001:db8::2', 'ip6/fd00::1', 'ip4/192.168.1.5']
  const told = announcedAddresses({ listening: hosts.map((host) => multiaddr(`/${host}/tcp/1`)) }, self)
  assert.deepEqual(
    told.map(String),
    [hosts[3], hosts[0], hosts[2]].map((host) => `/${host}/tcp/1/p2p/${self}`),
  )
})
