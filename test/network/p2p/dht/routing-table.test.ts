// The routing table of a private DHT: only a few peers are dialed for it, and disconnected peers are removed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Libp2p } from '@libp2p/interface'
import { Scope } from '../../../../src/base/scope.ts'
import { sha256 } from '../../../../src/core/block.ts'
import { limits } from '../../../../src/core/limits.ts'
import { sharedBits } from '../../../../src/core/xor-distance.ts'
import { limitRoutingTable, neededContacts } from '../../../../src/network/p2p/dht/routing-table.ts'
import { newIdentity, peerIdOf } from '../../../../src/network/p2p/identity.ts'
import type { Kad, KadTable } from '../../../../src/network/p2p/libp2p/internals.ts'
import { networkLimits, networkTimes } from '../../../../src/network/p2p/limits.ts'
import { libp2pPeerId } from '../../../../src/network/p2p/peer-id.ts'
import { VirtualClock } from '../../../twins/clock.ts'
import { until } from '../../../twins/until.ts'
import { addressOf, testHost } from '../hosts.ts'

function contact() {
  const peerId = libp2pPeerId(peerIdOf(newIdentity()))
  return { peerId, kadId: sha256(peerId.toMultihash().bytes) }
}

test('the bits that two positions share are counted from the front', () => {
  assert.equal(sharedBits(Uint8Array.of(0xff, 0), Uint8Array.of(0x7f, 0)), 0)
  assert.equal(sharedBits(Uint8Array.of(0xff, 0), Uint8Array.of(0xff, 1)), 15)
  assert.equal(sharedBits(Uint8Array.of(0xff, 0x10), Uint8Array.of(0xff, 0x20)), 10)
  assert.equal(sharedBits(Uint8Array.of(1, 2), Uint8Array.of(1, 2)), 16)
})

test('each bucket limits its dials, including pending ones, and its contacts', async () => {
  const self = contact()
  const far: ReturnType<typeof contact>[] = []
  while (far.length < 2 * networkLimits.dhtServersPerDistance) {
    const other = contact()
    if (sharedBits(self.kadId, other.kadId) === 0) far.push(other)
  }
  const gone = far.pop()!
  const known = new Set<(typeof far)[number]>()
  const connected = new Set<unknown>()
  const answers: (() => void)[] = []
  const kb: KadTable['kb'] = { verify: async () => assert.fail('kad-dht dials'), toIterable: () => known }
  const node = {
    peerId: self.peerId,
    getConnections: (peer: unknown) => (connected.has(peer) ? [{}] : []),
    dial: async (peer: unknown) => {
      await new Promise<void>((resolve) => answers.push(resolve))
      if (peer === gone.peerId) throw new Error('nobody there')
      known.add(far.find(({ peerId }) => peerId === peer)!)
    },
    addEventListener: () => {},
  }
  let seen = 0
  const routingTable = { kb, safeDispatchEvent: () => ++seen > 0 }
  const clock = new VirtualClock()
  const deps = { node: node as unknown as Libp2p, clock }
  limitRoutingTable(deps, { routingTable } as unknown as Kad)
  const missed = kb.verify(gone)
  answers.shift()!()
  assert.equal(await missed, false)
  const silent = kb.verify(gone)
  await clock.advance(networkTimes.dialAddressMs)
  assert.equal(await silent, false, 'who says nothing is not waited for')
  answers.length = 0
  const dialed = far.map((other) => kb.verify(other))
  assert.equal(answers.length, networkLimits.dhtDialedPerDistance)
  for (const answer of answers.splice(0)) answer()
  assert.equal((await Promise.all(dialed)).filter(Boolean).length, networkLimits.dhtDialedPerDistance)
  const others = far.slice(networkLimits.dhtDialedPerDistance)
  assert.equal(await kb.verify(others[0]!), false)
  for (const { peerId } of others) connected.add(peerId)
  for (const other of others) if (await kb.verify(other)) known.add(other)
  assert.equal(known.size, networkLimits.dhtServersPerDistance)
  assert.equal(seen, networkLimits.dhtServersPerDistance)
})

test('in the open network, a disconnected server loses its place only if it cannot be dialed', async () => {
  const self = contact()
  const far: ReturnType<typeof contact>[] = []
  while (far.length <= networkLimits.dhtServersPerDistance) {
    const other = contact()
    if (sharedBits(self.kadId, other.kadId) === 0) far.push(other)
  }
  const newcomer = far.pop()!
  const offline = far[1]!
  let known = far
  const node = {
    peerId: self.peerId,
    getConnections: (peer: unknown) => (peer === newcomer.peerId ? [{}] : []),
    dial: async (peer: unknown) => assert.notEqual(peer, offline.peerId),
    addEventListener: () => assert.fail('a disconnection must change nothing'),
  }
  const kb: KadTable['kb'] = { verify: async () => false, toIterable: () => known }
  const remove = async (peer: unknown) => {
    known = known.filter(({ peerId }) => peerId !== peer)
  }
  const deps = { node: node as unknown as Libp2p, clock: new VirtualClock(), keepsDisconnected: true }
  limitRoutingTable(deps, { routingTable: { kb, remove, safeDispatchEvent: () => true } } as unknown as Kad)

  assert.equal(await kb.verify(newcomer), false, 'the oldest server is online')
  assert.equal(await kb.verify(newcomer), true)
  assert.deepEqual(known, far.toSpliced(1, 1))
})

test('the needed contacts are the nearest ones and the oldest few of each bucket', () => {
  const own = Uint8Array.of(0, 0)
  const at = (position: number) => ({ ...contact(), kadId: Uint8Array.of(position >> 8, position & 255) })
  const near = Array.from({ length: limits.dhtReplicas }, (_, index) => at(index + 1))
  const middle = Array.from({ length: 9 }, (_, index) => at(0x1000 + index))
  const far = Array.from({ length: 9 }, (_, index) => at(0x9000 - index))
  const needed = neededContacts(own, [...far, ...near, ...middle])
  const few = networkLimits.dhtDialedPerDistance
  const expected = [...near, ...middle.slice(0, few), ...far.slice(0, few)]
  assert.deepEqual([...needed].sort(), expected.map(({ peerId }) => peerId.toString()).sort())
})

test('a peer that is lost leaves the table, and comes back when it connects', async () => {
  await using scope = new Scope()
  const identity = newIdentity()
  const hub = scope.use(await testHost())
  const first = await testHost({ identity, bootstrap: [addressOf(hub)] })
  await until('the hub knows it', () => hub.dht.size() === 1)
  await first[Symbol.asyncDispose]()
  await until('the hub has forgotten it', () => hub.dht.size() === 0)
  scope.use(await testHost({ identity, bootstrap: [addressOf(hub)] }))
  await until('the hub knows it again', () => hub.dht.size() === 1)
})
