// Peers named in DHT responses: a repeated mention is ignored for a while, unless the addresses have changed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import { limits } from '../../../../src/core/limits.ts'
import { skipRepeatedPeers } from '../../../../src/network/p2p/dht/repeated-peers.ts'
import { newIdentity, peerIdOf } from '../../../../src/network/p2p/identity.ts'
import { networkTimes } from '../../../../src/network/p2p/limits.ts'
import { libp2pPeerId } from '../../../../src/network/p2p/peer-id.ts'
import { VirtualClock } from '../../../twins/clock.ts'

test('a peer is reported again only after a delay or with a new address', async () => {
  const clock = new VirtualClock()
  let told = 0
  const answers = { safeDispatchEvent: () => ++told > 0 }
  skipRepeatedPeers(answers, clock)
  const tell: (type: string, init: object) => boolean = answers.safeDispatchEvent
  const id = libp2pPeerId(peerIdOf(newIdentity()))
  const mention = (peer = id, port = 1) => {
    tell('peer', { detail: { id: peer, multiaddrs: [multiaddr(`/ip4/127.0.0.1/tcp/${port}`)] } })
    return told
  }
  assert.equal(mention(), 1)
  assert.equal(mention(), 1)
  assert.equal(mention(libp2pPeerId(peerIdOf(newIdentity()))), 2)
  assert.equal(mention(id, 2), 3)
  assert.equal(mention(id, 2), 3)
  await clock.until(new Promise<void>((resolve) => clock.timer(networkTimes.dhtMentionMs, resolve)))
  assert.equal(mention(id, 2), 4)
})

test('the addresses of a peer are limited in number and length', () => {
  const heard: { multiaddrs: object[] }[] = []
  const answers = {
    safeDispatchEvent: (_: string, init: object) => heard.push((init as { detail: (typeof heard)[0] }).detail) > 0,
  }
  skipRepeatedPeers(answers, new VirtualClock())
  const tell: (type: string, init: object) => boolean = answers.safeDispatchEvent
  const id = libp2pPeerId(peerIdOf(newIdentity()))
  const [long, ...many] = [
    `/dns4/${'a'.repeat(100_000)}/tcp/1`,
    ...Array.from({ length: 1_000 }, (_, at) => `/ip4/10.0.0.1/tcp/${at + 1}`),
  ].map((text) => multiaddr(text))
  tell('peer', { detail: { id, multiaddrs: [long, ...many] } })
  assert.deepEqual(heard[0]?.multiaddrs, many.slice(0, limits.addressesPerPeerMax - 1))
})
