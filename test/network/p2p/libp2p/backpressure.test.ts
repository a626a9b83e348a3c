// A peer that opens a stream for each message and never waits for it, as Kubo does. No message may be lost, however
// slow the receiver is.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Channel } from '../../../../src/core/ports.ts'
import { networkLimits } from '../../../../src/network/p2p/limits.ts'
import { settled } from '../../../twins/until.ts'
import { addressOf, testHost } from '../hosts.ts'

const messages = 400

async function readAll(channel: Channel): Promise<number> {
  let bytes = 0
  for (let pieces = await channel.read(); pieces; pieces = await channel.read())
    for (const piece of pieces) bytes += piece.byteLength
  return bytes
}

test('a peer that opens streams faster than we process them is slowed down, and nothing is lost', async () => {
  await using here = await testHost()
  await using there = await testHost()
  await here.network.connect(addressOf(there))
  const gate = Promise.withResolvers<void>()
  const lengths = new Set<number>()
  await there.network.handle('/test/many', { streamsMax: messages / 2 }, async (channel) => {
    await gate.promise
    lengths.add(await readAll(channel))
    await channel.close()
  })
  let sent = 0
  const sending = (async () => {
    for (; sent < messages; sent++) {
      const channel = await here.network.open(there.network.self, ['/test/many'])
      await channel.write([new Uint8Array(1_000 + sent)])
      await channel.close()
    }
  })()
  await settled('the sender', () => sent)
  assert.ok(sent >= networkLimits.endedStreamsMax && sent < messages / 2, `${sent} were sent`)
  gate.resolve()
  await sending
  await settled('what arrives', () => lengths.size)
  assert.equal(lengths.size, messages)
})

test('unread data is limited across all streams of a peer', async () => {
  await using here = await testHost()
  await using there = await testHost()
  await here.network.connect(addressOf(there))
  const gate = Promise.withResolvers<void>()
  await there.network.handle('/test/unread', { streamsMax: 200 }, () => gate.promise)
  let taken = 0
  const send = async () => {
    const channel = await here.network.open(there.network.self, ['/test/unread'])
    for (let piece = 0; piece < 16; piece++) {
      await channel.write([new Uint8Array(64 * 1024)])
      taken += 64 * 1024
    }
  }
  const sending = Promise.allSettled(Array.from({ length: 150 }, send))
  await settled('what it takes', () => taken)
  // What the system keeps for a connection comes on top; without a common bound it is 75 MiB.
  assert.ok(taken > 8 * 1024 * 1024 && taken < networkLimits.connectionWaitingBytesMax * 1.5, `${taken} bytes`)
  gate.resolve()
  await there[Symbol.asyncDispose]()
  await sending
})
