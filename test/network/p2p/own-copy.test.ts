// Two machines with one identity and no third peer: both detect it, if either one knows the other's address.
import assert from 'node:assert/strict'
import test from 'node:test'
import type { Host } from '../../../src/network/p2p/host.ts'
import { newIdentity } from '../../../src/network/p2p/identity.ts'
import { MemoryTable } from '../../twins/table.ts'
import { until } from '../../twins/until.ts'
import { addressOf, testHost } from './hosts.ts'

function placesMet(host: Host): string[] {
  const places: string[] = []
  host.onOwnCopy((place) => places.push(place))
  return places
}

for (const network of ['private', 'open'] as const) {
  test(`a copied peer dials its former address, and both copies detect each other (${network} network)`, async () => {
    const options = { identity: newIdentity(), ...(network === 'open' && { network: { kind: network } }) }
    const datastore = new MemoryTable()
    const before = await testHost({ ...options, datastore })
    const listen = [addressOf(before).split('/p2p/')[0]!]
    await until('it is noted', async () => (await before.findPeer(before.network.self))?.addresses.length === 1)
    await before[Symbol.asyncDispose]()
    await using original = await testHost({ ...options, listen })
    const places = placesMet(original)
    await using copy = await testHost({ ...options, datastore })
    const others = placesMet(copy)
    await until('both know', () => places.length > 0 && others.length > 0)
    assert.deepEqual([places[0], others[0]], ['127.0.0.1', '127.0.0.1'])
  })
}

test('dialing a copy reports it as one, and a peer that dials itself does not', async () => {
  const identity = newIdentity()
  await using one = await testHost({ identity })
  await using other = await testHost({ identity })
  const [places, others] = [placesMet(one), placesMet(other)]
  await assert.rejects(one.network.connect(addressOf(one)), /is the address of this peer itself/)
  assert.deepEqual(places, [])
  await assert.rejects(one.network.connect(addressOf(other)), /a copy of this peer's home directory is in use there/)
  await until('the other knows too', () => others.length > 0)
})

test('two copies that cannot be dialed detect each other through their relay', async () => {
  await using relay = await testHost()
  const options = { identity: newIdentity(), listen: [], bootstrap: [addressOf(relay)] }
  await using one = await testHost(options)
  await using other = await testHost(options)
  const [places, others] = [placesMet(one), placesMet(other)]
  await until('both know', () => places.length > 0 && others.length > 0)
  assert.equal(places[0], 'reached through a relay')
})
