// The door: a machine without a cluster key reaches one service of a peer, and nothing else.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import test from 'node:test'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { Channel } from '../../../src/core/ports.ts'
import { knock } from '../../../src/network/p2p/door/knock.ts'
import { doorLimits } from '../../../src/network/p2p/door/limits.ts'
import type { Host } from '../../../src/network/p2p/host.ts'
import { newIdentity, peerIdOf } from '../../../src/network/p2p/identity.ts'
import { openHost } from '../../../src/network/p2p/open-host.ts'
import { reservedPort } from '../../twins/ports.ts'
import { MemoryTable } from '../../twins/table.ts'
import { until } from '../../twins/until.ts'
import { addressOf, privateNetwork, testHost } from './hosts.ts'

const identity = newIdentity()
const service = '/test/1'
const mib = 1024 * 1024

function visit(host: Host, options: { address?: string; service?: string } = {}): Promise<Channel> {
  return knock({ clock: systemClock, log: silentLog }, { identity, address: addressOf(host), service, ...options })
}

async function digestOf(channel: Channel): Promise<string> {
  const hash = createHash('sha256')
  for (let pieces = await channel.read(); pieces; pieces = await channel.read())
    for (const piece of pieces) hash.update(piece)
  return hash.digest('hex')
}

async function send(channel: Channel, mibs: number, onSent = () => {}): Promise<string> {
  const hash = createHash('sha256')
  for (let at = 0; at < mibs; at++) {
    const piece = Buffer.alloc(mib, at)
    hash.update(piece)
    await channel.write([piece])
    onSent()
  }
  await channel.close()
  return hash.digest('hex')
}

test('both ends learn the proven identity, and the visitor does not become a libp2p connection', async () => {
  await using host = await testHost()
  host.door.handle(service, async (channel) => channel.write([Buffer.from(channel.peer)]))
  const channel = await visit(host)
  assert.equal(channel.peer, host.network.self)
  assert.equal(Buffer.concat((await channel.read())!).toString(), peerIdOf(identity))
  assert.equal(await channel.read(), undefined)
  assert.deepEqual(host.network.connected(), [])
  await using member = await testHost()
  assert.equal(await member.network.connect(addressOf(host)), host.network.self)
})

test('a closed door, an unknown service, a wrong peer and a closed port give distinct errors', async () => {
  await using host = await testHost()
  await assert.rejects(visit(host), { code: 'PROTOCOL_UNSUPPORTED' })
  const stop = host.door.handle(service, (channel) => digestOf(channel).then(() => {}))
  await assert.rejects(visit(host, { service: '/other/1' }), { code: 'PROTOCOL_UNSUPPORTED' })
  const bare = addressOf(host).replace(/\/p2p\/.*/, '')
  await assert.rejects(visit(host, { address: `${bare}/p2p/${peerIdOf(newIdentity())}` }), /another peer answers/)
  await assert.rejects(visit(host, { address: `/ip4/127.0.0.1/tcp/${await reservedPort()}` }), { code: 'DIAL_FAILED' })
  const channel = await visit(host, { address: bare })
  stop()
  await assert.rejects(channel.read(), { code: 'STREAM_BROKEN' })
  await assert.rejects(visit(host), { code: 'PROTOCOL_UNSUPPORTED' })
})

test('a download waits for its reader, and arrives whole', async () => {
  await using host = await testHost()
  let sentMibs = 0
  const sent = Promise.withResolvers<string>()
  host.door.handle(service, async (channel, accept) => {
    accept()
    sent.resolve(await send(channel, 96, () => sentMibs++))
  })
  host.door.handle('/ping/1', async () => {})
  const channel = await visit(host)
  await channel.close()
  for (let round = 0; round < 20; round++) (await visit(host, { service: '/ping/1' })).abort(new Error('done'))
  assert.ok(sentMibs < 48, `${sentMibs} MiB were sent to a visitor that does not read`)
  assert.equal(await digestOf(channel), await sent.promise)
})

test('an upload arrives whole after the peer has closed its half', async () => {
  await using host = await testHost()
  const received = Promise.withResolvers<string>()
  host.door.handle(service, async (channel, accept) => {
    accept()
    await channel.close()
    received.resolve(digestOf(channel))
  })
  const channel = await visit(host)
  assert.equal(await channel.read(), undefined)
  assert.equal(await send(channel, 32), await received.promise)
})

test('only a few visitors are served at a time, and a finished one makes room', async () => {
  await using host = await testHost()
  host.door.handle(service, async (channel, accept) => {
    accept()
    await channel.write([Uint8Array.of(1)])
    await digestOf(channel)
  })
  const served = async () => {
    const channel = await visit(host)
    await channel.read()
    return channel
  }
  const [first] = await Promise.all(Array.from({ length: doorLimits.acceptedMax }, served))
  await assert.rejects(served())
  await first!.close()
  await digestOf(first!)
  await until('there is room', () => served().then(Boolean, () => false))
})

test('a visitor that is not accepted is dropped at the deadline, or when too many wait', async () => {
  const deadlines = new Set<() => void>()
  const clock: typeof systemClock = Object.create(systemClock)
  clock.timer = (delayMs, run) => {
    if (delayMs === doorLimits.acceptMs) deadlines.add(run)
    const cancel = systemClock.timer(delayMs, run)
    return () => {
      deadlines.delete(run)
      cancel()
    }
  }
  await using host = await openHost(
    { clock, random: systemRandom, log: silentLog, datastore: new MemoryTable() },
    {
      identity: newIdentity(),
      listen: ['/ip4/127.0.0.1/tcp/0'],
      bootstrap: [],
      network: privateNetwork(),
      mdns: false,
    },
  )
  host.door.handle(service, async (channel, accept) => {
    await channel.read()
    accept()
    await channel.write([Uint8Array.of(1)])
    await channel.write((await channel.read())!)
  })
  const accepted = await visit(host)
  await accepted.write([Uint8Array.of(1)])
  await accepted.read()
  const waiting: Channel[] = []
  for (let count = 0; count <= doorLimits.waitingMax; count++) waiting.push(await visit(host))
  await assert.rejects(waiting[0]!.read())
  assert.ok(!waiting[1]!.gone.aborted)
  for (const run of [...deadlines]) run()
  await assert.rejects(waiting[1]!.read())
  await accepted.write([Uint8Array.of(7)])
  assert.deepEqual([...Buffer.concat((await accepted.read())!)], [7])
})
