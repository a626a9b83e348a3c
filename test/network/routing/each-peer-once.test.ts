// `find` lists each peer once.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { eachPeerOnce } from '../../../src/network/routing/each-peer-once.ts'

const provider = fc.record({
  peer: fc.constantFrom('a', 'b', 'c'),
  addresses: fc.subarray(['/ip4/127.0.0.1/tcp/1']),
  via: fc.constantFrom('ring', 'peers', 'dht', 'hub'),
})

test('each peer is listed once, with addresses if any source has some', async () => {
  const property = fc.asyncProperty(fc.array(provider), async (found) => {
    const listed = await Array.fromAsync(eachPeerOnce(Readable.from(found)))

    const byPeer = Map.groupBy(found, ({ peer }) => peer)
    const expected = [...byPeer.values()].map((all) => all.find(({ addresses }) => addresses.length > 0) ?? all[0])
    assert.equal(listed.length, expected.length)
    assert.ok(expected.every((each) => listed.includes(each)))
  })
  await fc.assert(property, { seed: 1 })
})
