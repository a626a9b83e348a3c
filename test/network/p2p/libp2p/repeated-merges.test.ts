// Merges into the peer store are skipped only while they would add nothing.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { mergeRememberedMs, skipRepeatedMerges } from '../../../../src/network/p2p/libp2p/repeated-merges.ts'
import { VirtualClock } from '../../../twins/clock.ts'

test('a merge reaches the store if it adds data, follows another change, or the cache has expired', async (context) => {
  const [node, clock] = [await createLibp2p({ start: false }), new VirtualClock()]
  const id = peerIdFromPrivateKey(await generateKeyPair('Ed25519'))
  const { mock } = context.mock.method(node.peerStore, 'merge')
  skipRepeatedMerges(node, clock)
  const reaches = async (data) => {
    mock.resetCalls()
    await node.peerStore.merge(id, data)
    return mock.callCount() > 0
  }
  const first = { protocols: ['/a'] }
  for (const data of [first, { protocols: ['/b'] }, { multiaddrs: [multiaddr('/ip4/127.0.0.1/tcp/1')] }])
    assert.deepEqual([await reaches(data), await reaches(data)], [true, false])
  assert.equal(await reaches({ tags: { kept: { value: 1 } } }), true)
  await node.peerStore.patch(id, { protocols: [] })
  assert.equal(await reaches(first), true)
  await clock.advance(mergeRememberedMs)
  assert.equal(await reaches(first), true)
})
