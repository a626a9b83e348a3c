// Rotations in a cluster with roles, in virtual time: whose rotation counts, who gets which key, and how mismatches are
// repaired.
import assert from 'node:assert/strict'
import test from 'node:test'
import * as dagCbor from '@ipld/dag-cbor'
import { silentLog } from '../../../../src/base/log.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import { Scope } from '../../../../src/base/scope.ts'
import { runWorkers } from '../../../../src/base/worker.ts'
import { newIdentity } from '../../../../src/network/p2p/identity.ts'
import { renewed } from '../../../../src/network/p2p/secrets/hub-renewal.ts'
import { rotationLimits } from '../../../../src/network/p2p/secrets/limits.ts'
import {
  openRotation,
  rotationOf,
  signRotation,
  storageFormOf,
} from '../../../../src/network/p2p/secrets/rotation-message.ts'
import {
  decodeSecrets,
  encodeSecrets,
  keysOf,
  rotated,
  secretsOf,
} from '../../../../src/network/p2p/secrets/secrets.ts'
import { ValidSecrets } from '../../../../src/network/p2p/secrets/valid-secrets.ts'
import { Ed25519Signer } from '../../../../src/network/p2p/signer.ts'
import { StoredSecrets } from '../../../../src/peer/node/stored-secrets.ts'
import { VirtualClock } from '../../../twins/clock.ts'
import { MemoryNetwork } from '../../../twins/memory-network.ts'
import { MemoryTable } from '../../../twins/table.ts'

const first = secretsOf({ kind: 'member', bytes: new Uint8Array(32).fill(1) })
const repairMs = 2 * rotationLimits.repairDelayMs

/** Machines with these roles. Each has its own view of them, which a test changes. */
async function clusterOf(scope: Scope, given: string[], hubReleases = new Map()) {
  const [clock, random, networks] = [new VirtualClock(), seededRandom(1), new Map()]
  const signers = given.map(() => new Ed25519Signer(newIdentity()))
  const listeners = new Set<() => void>()
  const open = async (signer: Ed25519Signer, at: number) => {
    const { self } = signer
    const roles = new Map(signers.map(({ self }, at) => [self, given[at]]))
    const ledger = {
      hasRoles: true,
      roleOf: (peer) => roles.get(peer),
      wasAdmin: (peer) => given[signers.findIndex(({ self }) => self === peer)] === 'admin',
      admitted: () => [...roles.keys()],
      syncWith: async () => {},
      onChange: (listener) => {
        listeners.add(listener)
        return () => listeners.delete(listener)
      },
    }
    const invited =
      given[at] === 'storage' ? secretsOf({ kind: 'storage', bytes: keysOf(first.current).networkKey }) : first
    const kept = new StoredSecrets({ clock, table: new MemoryTable() }, { self, invited })
    const machine = { self, roles, isAway: false, held: () => kept.live.secrets }
    const network = new MemoryNetwork(networks, self)
    const membership = { self, members: () => [], member: () => undefined, proven: () => !machine.isAway }
    Object.assign(network, { releaseOf: (peer) => hubReleases.get(peer) })
    const hubs = () => [...hubReleases.keys()]
    const deps = { hubs, network, membership, ledger, signer, clock, random, log: silentLog }
    const rotations = scope.use(await kept.openRotations(deps))
    runWorkers(scope, deps, [rotations])
    return Object.assign(machine, {
      rotations,
      rotate: (more) => clock.until(rotations.rotate({ exclude: [], ...more })),
    })
  }
  const all = await Promise.all(signers.map(open))
  await all[0].rotate()
  const assign = ({ self }, role) => {
    for (const { roles } of all) roles.set(self, role)
    for (const listener of listeners) listener()
  }
  return { all, clock, assign }
}

test("only an admin's rotation is adopted, even if another author believes it is one", async () => {
  await using scope = new Scope()
  const { all, clock } = await clusterOf(scope, ['admin', 'member', 'storage'])
  const [admin, member, storage] = all
  await assert.rejects(member.rotate(), { code: 'ROLE_REFUSED' })
  member.roles.set(member.self, 'admin')
  assert.deepEqual((await member.rotate()).reached, [])
  await clock.advance(repairMs)
  assert.deepEqual([admin.held().generation, storage.held().generation], [1, 1])
})

test('a storage machine hands the network key on to another, and never gets the secret', async () => {
  await using scope = new Scope()
  const { all, clock } = await clusterOf(scope, ['admin', 'storage', 'storage'])
  const [admin, near, far] = all
  far.isAway = true
  assert.deepEqual((await admin.rotate()).missed, [far.self])
  Object.assign(admin, { isAway: true })
  far.isAway = false
  await clock.advance(repairMs)
  for (const { held } of [near, far]) {
    assert.deepEqual(held().current, { kind: 'storage', bytes: keysOf(admin.held().current).networkKey })
    assert.ok(!Buffer.from(encodeSecrets(held())).includes(Buffer.from(admin.held().current.bytes)))
  }
})

test('an admin replaces a secret that a storage machine knows, and role invites stay valid', async () => {
  await using scope = new Scope()
  const { all, clock, assign } = await clusterOf(scope, ['admin', 'member'])
  const [admin, demoted] = all
  const known = demoted.held().current.bytes
  assign(demoted, 'storage')
  await clock.advance(10 * repairMs)
  assert.deepEqual([admin.held().generation, demoted.held().current.kind], [2, 'storage'])
  assert.equal(rotationOf(admin.held()).roles.ticketsSince, 1)
  assert.ok(!Buffer.from(encodeSecrets(demoted.held())).includes(Buffer.from(known)))
  assign(demoted, 'member')
  await clock.advance(repairMs)
  const stored = decodeSecrets(encodeSecrets(demoted.held()))
  const keyIds = (secrets) =>
    new ValidSecrets(clock, { self: admin.self, secrets, bootstrap: [] }).list().map(({ keys }) => keys.keyId)
  assert.deepEqual(keyIds(stored), keyIds(admin.held()))
})

test('machines that took the secret of an admin who was demoted meanwhile end with the same one as the others', async () => {
  await using scope = new Scope()
  const { all, clock, assign } = await clusterOf(scope, ['admin', 'admin', 'member'])
  const [winner, loser, member] = all
  winner.isAway = true
  await loser.rotate()
  await loser.rotate()
  assign(loser, 'member')
  winner.isAway = false
  await clock.advance(repairMs)
  assert.equal(rotationOf(winner.held()).by, winner.self)
  for (const { held } of [loser, member]) assert.deepEqual(held().current, winner.held().current)
})

test('a rotation that invalidates role invites is repeated if it loses to one that keeps them', async () => {
  await using scope = new Scope()
  const { all, clock } = await clusterOf(scope, ['admin', 'admin'])
  for (const machine of all) machine.isAway = true
  await all[0].rotate()
  for (const _ of [2, 3]) await all[1].rotate({ keepsRoleInvites: true })
  for (const machine of all) machine.isAway = false
  await clock.advance(repairMs)
  for (const { held } of all) assert.equal(rotationOf(held()).roles.ticketsSince, 4)
})

test('a rotation without its signature for storage machines is refused, and one without roles is stored as before', () => {
  const signer = new Ed25519Signer(newIdentity())
  const secret = new Uint8Array(32).fill(2)
  const plain = { by: signer.self, generation: 1, secret, members: [signer.self], excluded: [], startedMs: 0 }
  const withRoles = signRotation(signer, { ...plain, roles: { storage: [], ticketsSince: 1 } })
  const { storageSignature: _, ...stripped } = dagCbor.decode(withRoles)
  assert.throws(() => openRotation(signer, dagCbor.encode(stripped)), { code: 'ROTATION_REFUSED' })
  assert.ok(openRotation(signer, storageFormOf(withRoles)).secretHash)

  const body = dagCbor.encode(plain)
  const signature = signer.sign(Buffer.concat([Buffer.from('potluck rotation 1\n'), body]))
  const rotation = dagCbor.encode({ body, signature })
  const secrets = rotated(first, plain, signRotation(signer, plain), 0)
  const previous = [{ secret: first.current.bytes, untilMs: 604_800_000, members: plain.members, bootstrap: true }]
  const stored = dagCbor.encode({ kind: 'member', bytes: secret, generation: 1, rotation, previous })
  assert.deepEqual(Buffer.from(encodeSecrets(secrets)), Buffer.concat([Buffer.from('potluck cluster key 1\n'), stored]))
})

test('a hub admits storage machines with its previous key, and accepts no key from them', () => {
  const clock = new VirtualClock()
  const key = (byte: number) => new Uint8Array(32).fill(byte)
  const renewal = { generation: 1, networkKey: key(2), members: ['admin'], storage: ['store'] }
  const told = { from: 'admin', known: ['admin'], nowMs: clock.nowMs() }
  const secrets = renewed(secretsOf({ kind: 'hub', bytes: key(1) }), renewal, told)
  const valid = new ValidSecrets(clock, { self: 'hub', secrets: decodeSecrets(encodeSecrets(secrets)), bootstrap: [] })
  assert.ok(valid.connects(valid.list()[1], 'store'))
  const next = { ...renewal, generation: 2, networkKey: key(3) }
  assert.throws(() => renewed(secrets, next, { ...told, from: 'store' }), { code: 'ROTATION_REFUSED' })
})

test('a return is not promised through a hub that is old, or whose release is unknown', async () => {
  await using scope = new Scope()
  const releases = new Map()
  const { all } = await clusterOf(scope, ['admin'], releases)

  releases.set('old', '0.7.0').set('new', '0.8.0').set('silent', undefined)
  assert.deepEqual(all[0].rotations.doubtfulHubs(), [{ peerId: 'old', release: '0.7.0' }, { peerId: 'silent' }])
})
