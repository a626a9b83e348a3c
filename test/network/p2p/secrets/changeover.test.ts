// The secret from before roles: whom it admits, and for how long.
import assert from 'node:assert/strict'
import test from 'node:test'
import * as fc from 'fast-check'
import { seededRandom } from '../../../../src/base/random.ts'
import { times } from '../../../../src/core/times.ts'
import { handedToAdmin } from '../../../../src/network/p2p/secrets/changeover.ts'
import { renewed } from '../../../../src/network/p2p/secrets/hub-renewal.ts'
import { Keyring } from '../../../../src/network/p2p/secrets/keyring.ts'
import { stillAwaiting } from '../../../../src/network/p2p/secrets/previous-secret.ts'
import {
  decodeSecrets,
  encodeSecrets,
  keysOf,
  rotated,
  secretsOf,
} from '../../../../src/network/p2p/secrets/secrets.ts'
import { ValidSecrets } from '../../../../src/network/p2p/secrets/valid-secrets.ts'
import { VirtualClock } from '../../../twins/clock.ts'
import { newPeerId } from '../../../twins/dht.ts'

const random = seededRandom(1)
const peers = Array.from({ length: 5 }, () => newPeerId(random))
const [desk, laptop, nas, hub, stranger] = peers
const secret = (fill) => new Uint8Array(32).fill(fill)
const first = secretsOf({ kind: 'member', bytes: secret(1) })
const old = keysOf(first.current)

function rotate(secrets, clock, { members = [desk, laptop, nas], excluded = [], awaited = [] } = {}) {
  const generation = secrets.generation + 1
  const rotation = { by: desk, generation, secret: secret(generation + 1), members, excluded, startedMs: clock.nowMs() }
  return rotated(secrets, rotation, secret(0), clock.nowMs(), { awaited })
}

/** Those who can connect with the first secret, after a restart. */
function admitted(secrets, clock, bootstrap = []) {
  const valid = new ValidSecrets(clock, { self: desk, secrets: decodeSecrets(encodeSecrets(secrets)), bootstrap })
  const found = valid.list().find(({ keys }) => keys.keyId === old.keyId)
  return peers.filter((peer) => found && valid.connects(found, peer))
}

test('whatever follows, the old secret admits exactly the awaited peers that are not excluded', async () => {
  const step = fc.constantFrom('rotate', 'rotate', 'rotate', 'wait', 'exclude nas', 'laptop returns')
  const property = fc.property(fc.array(step, { maxLength: 30, size: 'max' }), async (steps) => {
    const clock = new VirtualClock()
    const expected = new Set([laptop, nas, hub])
    let members = [desk, laptop, nas]
    let secrets = rotate(first, clock, { awaited: [...expected] })

    for (const one of steps) {
      if (one === 'wait') await clock.advance(times.rotationOverlapMs / 2)
      if (one === 'rotate') secrets = rotate(secrets, clock, { members })
      if (one === 'exclude nas') {
        members = [desk, laptop]
        secrets = rotate(secrets, clock, { members, excluded: [nas] })
        for (const peer of [nas, hub]) expected.delete(peer)
      }
      if (one === 'laptop returns') {
        secrets = { ...secrets, previous: stillAwaiting(secrets.previous, (peer) => peer !== laptop) }
        expected.delete(laptop)
      }
    }

    await clock.advance(times.rotationOverlapMs)
    assert.deepEqual(admitted(secrets, clock, [stranger]), [...expected])
  })
  await fc.assert(property, { seed: 1 })
})

test("after the usual overlap, the old secret proves only awaited members, and opens no hub's index", async () => {
  const clock = new VirtualClock()
  const ringOf = (self, secrets) => new Keyring({ clock, random }, { self, secrets, bootstrap: [] })
  const ring = ringOf(desk, rotate(first, clock, { awaited: [laptop] }))
  await clock.advance(60 * times.rotationOverlapMs)

  const proven = [laptop, nas, stranger].filter((peer) => ring.proves(peer, ringOf(peer, first).proof()))
  assert.deepEqual(proven, [laptop])
  assert.ok(ringOf(laptop, first).proves(desk, ring.proof(laptop)))
  assert.equal(ring.unseal('topic', nas, ringOf(nas, first).seal('topic', secret(7))), undefined)
  assert.equal(ring.hubTokens().length, 1)
})

test('a new admin admits the awaited members, and nobody else', () => {
  const clock = new VirtualClock()
  const issuers = rotate(first, clock, { awaited: [laptop, hub] })
  const previous = handedToAdmin(issuers, (peer) => peer !== hub)

  assert.deepEqual(admitted({ ...issuers, previous }, clock, [stranger]), [laptop])
  assert.deepEqual(
    handedToAdmin(rotate(first, clock), () => true),
    [],
  )
})

test('a hub admits the awaited members, even if it got its key from a member that named none', async () => {
  const clock = new VirtualClock()
  const renewal = { generation: 1, networkKey: secret(9), members: [desk, laptop, nas] }
  const naming = { ...renewal, awaited: [{ keyId: old.keyId, peers: [laptop] }] }
  const from = (peer) => ({ from: peer, known: [desk], nowMs: clock.nowMs() })
  const before = secretsOf({ kind: 'hub', bytes: old.networkKey })
  const atOnce = renewed(before, naming, from(desk))
  const plain = renewed(before, renewal, from(desk))
  await clock.advance(times.rotationOverlapMs)

  assert.deepEqual(admitted(atOnce, clock), [laptop])
  assert.deepEqual(admitted(plain, clock), [])
  assert.deepEqual(admitted(renewed(plain, naming, from(nas)), clock), [laptop])
  assert.equal(renewed(plain, naming, from(stranger)), plain)
})

test('a hub whose inviter is gone takes the changeover from the first secret, and no other key, from any member', async () => {
  const clock = new VirtualClock()
  const renewal = { generation: 1, networkKey: secret(9), members: [laptop, nas] }
  const changeover = { ...renewal, awaited: [{ keyId: old.keyId, peers: [hub, nas] }] }
  const sender = { from: laptop, known: [desk], nowMs: clock.nowMs() }
  const key = { kind: 'hub', bytes: old.networkKey }

  const changed = renewed(secretsOf(key), changeover, sender)
  assert.deepEqual(changed.current.bytes, secret(9))
  await clock.advance(times.rotationOverlapMs)
  assert.deepEqual(admitted(changed, clock, [desk]), [nas, hub])

  const refusal = { code: 'ROTATION_REFUSED' }
  assert.throws(() => renewed(secretsOf(key), renewal, sender), refusal)
  assert.throws(() => renewed(secretsOf(key, 1), { ...changeover, generation: 2 }, sender), refusal)
  assert.throws(
    () => renewed(changed, { ...changeover, networkKey: secret(8) }, { ...sender, from: stranger }),
    refusal,
  )
})
