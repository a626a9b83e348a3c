// The gaps between the messages to a Kubo, in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { paceGossipToKubo } from '../../../../src/network/p2p/gossip/kubo-pacing.ts'
import { VirtualClock } from '../../../twins/clock.ts'

function pacedGossip() {
  const clock = new VirtualClock()
  const node = new EventTarget()
  const sent = { kubo: [], helia: [] }
  const gossip = { sendRpc: (peer, { messages = [] }) => sent[peer].push(messages[0]?.topic ?? 'control') > 0 }
  const stop = paceGossipToKubo({ node, gossip, clock })

  for (const peerId of ['kubo', 'helia'])
    node.dispatchEvent(new CustomEvent('peer:identify', { detail: { peerId, agentVersion: `${peerId}/0.40.1/` } }))

  const send = (peer, topic, sizeBytes = 1) =>
    gossip.sendRpc(peer, { messages: [{ topic, data: Buffer.alloc(sizeBytes) }] })
  return { clock, gossip, sent, send, stop }
}

test('a Kubo gets a burst one message at a time, and nobody else waits for it', async () => {
  const { clock, gossip, sent, send, stop } = pacedGossip()
  for (const topic of 'abcd') for (const peer of ['kubo', 'helia']) send(peer, topic)
  gossip.sendRpc('kubo', { control: {} })
  assert.deepEqual(sent, { kubo: ['a', 'control'], helia: [...'abcd'] })

  await clock.advance(40)
  assert.deepEqual(sent.kubo.slice(2), ['b'])

  stop()
  assert.deepEqual(sent.kubo.slice(2), [...'bcd'])
})

test('the queue of a Kubo is bounded, and takes messages again once it has room', async () => {
  const { clock, send } = pacedGossip()

  for (const [sizeBytes, count] of [
    [1, 2_001],
    [1024 * 1024, 5],
  ]) {
    const taken = Array.from({ length: count + 1 }, () => send('kubo', 'news', sizeBytes))
    assert.equal(taken.indexOf(false), count)
    await clock.advance(20_000)
  }
})
