// In the open network, a relay limits the bytes and duration of strangers' circuits as libp2p's relays do. A circuit
// that was cut off is never mistaken for a clean end.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { StreamChannel } from '../../../src/network/p2p/channel.ts'
import { newIdentity } from '../../../src/network/p2p/identity.ts'
import { TableDatastore } from '../../../src/network/p2p/libp2p/datastore.ts'
import { createNode, type Node } from '../../../src/network/p2p/libp2p/node.ts'
import { networkLimits } from '../../../src/network/p2p/limits.ts'
import { acceptReservation, requestReservation } from '../../../src/network/p2p/relay/reservation-request.ts'
import { Ed25519Signer } from '../../../src/network/p2p/signer.ts'
import { MemoryTable } from '../../twins/table.ts'
import { until } from '../../twins/until.ts'
import { addressOf, testHost } from './hosts.ts'

async function stranger(t: TestContext): Promise<Node> {
  const deps = { clock: systemClock, random: systemRandom, log: silentLog }
  const identity = newIdentity()
  const datastore = TableDatastore.open({ table: new MemoryTable(), ...deps })
  const options = { identity, listen: [], keyring: undefined, mdns: false }
  const made = await createNode({ ...deps, datastore, signer: new Ed25519Signer(identity) }, options)
  await made.node.start()
  t.after(() => made.node.stop())
  return made
}

/** A relay, a stranger with a reservation there, and one who dials it. */
async function relayed(t: TestContext) {
  const relay = await testHost({ network: { kind: 'open' }, relay: { alwaysRelay: true, relayRate: 0 } })
  t.after(() => relay[Symbol.asyncDispose]())
  const at = multiaddr(addressOf(relay))
  const [there, here] = [await stranger(t), await stranger(t)]
  const toRelay = await there.node.dial(at)
  const reply = await requestReservation(toRelay, AbortSignal.timeout(10_000))
  const reservation = acceptReservation(reply, { relay: relay.network.self, connection: toRelay, clock: systemClock })
  there.circuit.reservations.set(relay.network.self, reservation)
  return { there, dial: () => here.node.dial(multiaddr(`${at}/p2p-circuit/p2p/${there.node.peerId}`)) }
}

test('the byte limit of a circuit applies to each direction separately', async (t) => {
  const { there, dial } = await relayed(t)
  const echo = async (stream) => {
    const channel = new StreamChannel(stream, 'guest' as PeerId, { clock: systemClock })
    for (let pieces = await channel.read(); pieces; pieces = await channel.read()) await channel.write(pieces)
  }
  await there.node.handle('/test/echo', (stream) => echo(stream).catch(() => {}), { runOnLimitedConnection: true })
  const connection = await dial()
  const stream = await connection.newStream(['/test/echo'], { runOnLimitedConnection: true })
  const channel = new StreamChannel(stream, 'there' as PeerId, { clock: systemClock })
  const bytes = networkLimits.strangerCircuitBytes * 0.75
  await channel.write([new Uint8Array(bytes)])
  for (let received = 0; received < bytes;) for (const piece of (await channel.read())!) received += piece.byteLength
  const left = Number(connection.limits?.bytes)
  assert.ok(left > 0 && left < networkLimits.strangerCircuitBytes - bytes, `${left} bytes are left`)
})

test('a circuit of strangers ends at its byte limit, and both sides see an error', async (t) => {
  const { there, dial } = await relayed(t)
  let received = 0
  let end: unknown
  const sink = async (channel: StreamChannel) => {
    for (let pieces = await channel.read(); pieces; pieces = await channel.read())
      for (const piece of pieces) received += piece.byteLength
    return 'a clean end'
  }
  await there.node.handle(
    '/test/sink',
    async (stream) => {
      end = await sink(new StreamChannel(stream, 'guest' as PeerId, { clock: systemClock })).catch(
        (error: unknown) => error,
      )
    },
    { runOnLimitedConnection: true },
  )
  const connection = await dial()
  assert.equal(connection.limits?.bytes !== undefined && connection.limits.bytes <= 128n * 1024n, true)
  assert.ok((connection.limits?.seconds ?? 0) > 100)
  const stream = await connection.newStream(['/test/sink'], { runOnLimitedConnection: true })
  const channel = new StreamChannel(stream, 'there' as PeerId, { clock: systemClock })
  const sending = async () => {
    for (;;) await channel.write([new Uint8Array(16 * 1024)])
  }
  await assert.rejects(sending(), { code: 'STREAM_BROKEN' })
  await until('the other side has seen it', () => end !== undefined)
  assert.equal((end as { code?: string }).code, 'STREAM_BROKEN', String(end))
  assert.ok(
    received > networkLimits.strangerCircuitBytes / 2 && received <= networkLimits.strangerCircuitBytes,
    `${received} bytes`,
  )
})
