// Provider records of multihashes other than SHA-256, on this release's servers and on those that refuse them.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { systemClock } from '../../../../src/base/clock.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { seededRandom, systemRandom } from '../../../../src/base/random.ts'
import { dhtKeys, isSha256Key } from '../../../../src/core/dht-key.ts'
import { newIdentity } from '../../../../src/network/p2p/identity.ts'
import { TableDatastore } from '../../../../src/network/p2p/libp2p/datastore.ts'
import { createNode } from '../../../../src/network/p2p/libp2p/node.ts'
import { Ed25519Signer } from '../../../../src/network/p2p/signer.ts'
import { MemoryTable } from '../../../twins/table.ts'
import { until } from '../../../twins/until.ts'
import { addressOf, testHost } from '../hosts.ts'

const random = seededRandom(5)
const network = { kind: 'open' } as const
const cidOf = (code: number, length: number) => CID.createV1(0x55, Digest.create(code, random.bytes(length)))

/** A server like those of js-libp2p before kad-dht 16.5, which take only SHA-256 keys. */
async function refusingServer(t: TestContext) {
  const deps = { clock: systemClock, random: systemRandom, log: silentLog }
  const identity = newIdentity()
  const datastore = TableDatastore.open({ table: new MemoryTable(), ...deps })
  const options = { identity, listen: ['/ip4/127.0.0.1/tcp/0'], keyring: undefined, mdns: false }
  const { node, dhts } = await createNode({ ...deps, datastore, signer: new Ed25519Signer(identity) }, options)
  for (const { kad } of dhts) {
    const handle = kad.rpc.handleMessage.bind(kad.rpc)
    kad.rpc.handleMessage = async (peer, message) => {
      if (message.type.includes('PROVIDER') && !isSha256Key(message.key)) throw new Error('Invalid CID')
      return await handle(peer, message)
    }
  }
  await node.start()
  t.after(() => node.stop())
  return node
}

test('a server that refuses a plain key still takes the rest, and providers are found by the fallback key', async (t) => {
  const server = await refusingServer(t)
  await using provider = await testHost({ network })
  await using seeker = await testHost({ network })
  for (const host of [provider, seeker]) await server.dial(multiaddr(addressOf(host)))
  await until('both know the server', () => provider.dht.size() > 0 && seeker.dht.size() > 0)
  const cids = [cidOf(0x13, 64), cidOf(0x12, 32), cidOf(0xb220, 32)]
  const keys = cids.flatMap((cid) => dhtKeys(cid.multihash))
  await provider.dht.addProviders({ peer: server.peerId.toString(), addresses: [] }, keys)
  for (const cid of cids)
    assert.deepEqual(await Array.fromAsync(seeker.dht.findProviders(cid), ({ peer }) => peer), [provider.network.self])
})

test('a server answers for a plain key', async () => {
  await using server = await testHost({ network })
  await using provider = await testHost({ network, bootstrap: [addressOf(server)] })
  await until('they know each other', () => provider.dht.size() > 0)
  const cid = cidOf(0x13, 64)
  const key = cid.multihash.bytes
  await provider.dht.addProviders({ peer: server.network.self, addresses: [] }, [key])
  assert.deepEqual(await Array.fromAsync(server.dht.findProviders(cid), ({ peer }) => peer), [provider.network.self])
})
