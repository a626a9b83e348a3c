// A hub gets the new key of its cluster from the members that it knows, and from nobody else.
import assert from 'node:assert/strict'
import test from 'node:test'
import { systemClock } from '../../../../src/base/clock.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import type { Host } from '../../../../src/network/p2p/host.ts'
import {
  HubRenewal,
  type HubRenewalDeps,
  renewed,
  serveHubRenewal,
} from '../../../../src/network/p2p/secrets/hub-renewal.ts'
import { deriveKeys } from '../../../../src/network/p2p/secrets/keys.ts'
import { rotationLimits } from '../../../../src/network/p2p/secrets/limits.ts'
import { signRotation } from '../../../../src/network/p2p/secrets/rotation-message.ts'
import { type Rotation, rotated, secretsOf } from '../../../../src/network/p2p/secrets/secrets.ts'
import { VirtualClock } from '../../../twins/clock.ts'
import { newPeerId } from '../../../twins/dht.ts'
import { until } from '../../../twins/until.ts'
import { addressOf, privateNetwork, secret, testHost } from '../hosts.ts'

const random = seededRandom(5)
const [inviter, member, stranger] = [newPeerId(random), newPeerId(random), newPeerId(random)]
const key = (fill: number) => deriveKeys(new Uint8Array(32).fill(fill)).networkKey
const nowMs = 1_000

test('a hub trusts its configured peers, and then the members that they list', () => {
  const first = secretsOf({ kind: 'hub', bytes: key(1) })
  const renewal = { generation: 1, networkKey: key(2), members: [inviter, member] }
  const known = [inviter]
  assert.throws(() => renewed(first, renewal, { from: member, known, nowMs }), { code: 'ROTATION_REFUSED' })
  const second = renewed(first, renewal, { from: inviter, known, nowMs })
  assert.deepEqual([second.current.bytes, second.previous[0]?.secret], [key(2), key(1)])
  assert.equal(renewed(second, renewal, { from: member, known, nowMs }), second, 'what it has is no news')
  const next = { generation: 2, networkKey: key(3), members: [member] }
  assert.throws(() => renewed(second, next, { from: stranger, known, nowMs }), { code: 'ROTATION_REFUSED' })
  assert.equal(renewed(second, next, { from: member, known, nowMs }).previous.length, 2)
  assert.equal(renewed(second, { ...renewal, generation: 0 }, { from: inviter, known, nowMs }), second)
  const member1 = secretsOf({ kind: 'member', bytes: key(1) })
  assert.throws(() => renewed(member1, renewal, { from: inviter, known, nowMs }), { code: 'ROTATION_REFUSED' })
})

const depsOf = (host: Host, known: Host[]): HubRenewalDeps => ({
  network: host.network,
  membership: { proven: () => false },
  isForgotten: () => false,
  clock: systemClock,
  log: silentLog,
  secrets: () => host.secrets(),
  adopt: async (secrets) => host.changeSecrets(secrets),
  known: known.map(({ network }) => network.self),
})

for (const excludes of [false, true]) {
  test(`a connected hub ${excludes ? 'gets no new key after an exclusion' : 'has the new key at once'}`, async () => {
    const hubSecrets = secretsOf({ kind: 'hub', bytes: deriveKeys(secret).networkKey })
    await using host = await testHost()
    await using hub = await testHost({ network: { kind: 'private', secrets: hubSecrets } })
    const stop = await serveHubRenewal(depsOf(hub, [host]))
    await host.network.connect(addressOf(hub))
    const rotation: Rotation = {
      by: host.network.self,
      generation: 1,
      secret: new Uint8Array(32).fill(9),
      members: [host.network.self],
      excluded: excludes ? [stranger] : [],
      startedMs: Math.round(systemClock.nowMs()),
    }
    const signed = signRotation(host.signer, rotation)
    host.changeSecrets(rotated(host.secrets()!, rotation, signed, systemClock.nowMs()))
    using renewal = new HubRenewal(depsOf(host, []))
    await until('the hub says what it speaks', () => host.network.connected()[0]!.protocols.length > 0)
    const { signal } = new AbortController()
    await renewal.step(signal)
    // A busy machine may answer too late: it is told again.
    if (!excludes)
      await until('it is told', async () => (await renewal.step(signal)) && hub.secrets()!.generation === 1)
    assert.deepEqual(hub.secrets()!.current.bytes, key(excludes ? 7 : 9))
    await stop()
    if (excludes) return
    await using newcomer = await testHost({ network: privateNetwork(new Uint8Array(32).fill(9)) })
    assert.equal(await newcomer.network.connect(addressOf(hub)), hub.network.self)
  })
}

test('a hub that has the losing key of two concurrent rotations gets the winning key', async () => {
  const hubSecrets = secretsOf({ kind: 'hub', bytes: deriveKeys(secret).networkKey })
  await using host = await testHost()
  await using hub = await testHost({ network: { kind: 'private', secrets: hubSecrets } })
  const stop = await serveHubRenewal(depsOf(hub, [host]))
  await host.network.connect(addressOf(hub))
  await until('the hub lists its protocols', () => host.network.connected()[0]!.protocols.length > 0)
  // This clock stands still, so no deadline expires on a busy machine.
  using renewal = new HubRenewal({ ...depsOf(host, []), clock: new VirtualClock() })
  for (const fill of [8, 9]) {
    const rotation: Rotation = {
      by: host.network.self,
      generation: 1,
      secret: new Uint8Array(32).fill(fill),
      members: [host.network.self],
      excluded: [],
      startedMs: Math.round(systemClock.nowMs()),
    }
    host.changeSecrets(rotated(host.secrets()!, rotation, signRotation(host.signer, rotation), systemClock.nowMs()))
    await renewal.step(new AbortController().signal)
    assert.deepEqual(hub.secrets()!.current.bytes, key(fill))
  }
  await stop()
})

test('a known hub gets the key even if it was connected before it listed the protocol', async () => {
  const hubSecrets = secretsOf({ kind: 'hub', bytes: deriveKeys(secret).networkKey })
  await using host = await testHost()
  await using hub = await testHost({ network: { kind: 'private', secrets: hubSecrets } })
  await host.network.connect(addressOf(hub))
  const self = host.network.self
  const rotation = {
    by: self,
    generation: 1,
    secret: new Uint8Array(32).fill(9),
    members: [self],
    excluded: [],
    startedMs: 0,
  }
  host.changeSecrets(rotated(host.secrets()!, rotation, signRotation(host.signer, rotation), 0))
  using renewal = new HubRenewal({ ...depsOf(host, []), clock: new VirtualClock(), hubs: () => [hub.network.self] })
  const { signal } = new AbortController()

  assert.deepEqual(await renewal.step(signal), { next: 'later', delayMs: rotationLimits.offerMs })
  const stop = await serveHubRenewal(depsOf(hub, [host]))
  await renewal.step(signal)
  assert.deepEqual(hub.secrets()!.current.bytes, key(9))
  await stop()
})
