// Updates piggybacked on probes: the least sent come first, each has a limit, and refuted suspicions are dropped.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { simulatedSigner } from '../../../src/lab/sim/proofs.ts'
import { type Entry, signClaim, signNotice } from '../../../src/network/members/claim.ts'
import { memberLimits } from '../../../src/network/members/limits.ts'
import { Rumours } from '../../../src/network/members/rumours.ts'
import { newPeerId } from '../../twins/dht.ts'

const random = seededRandom(3)
const [a, b, c] = [newPeerId(random), newPeerId(random), newPeerId(random)]
const claimOf = (incarnation: number, addresses: string[] = []): Entry =>
  signClaim(simulatedSigner(a), { peer: a, incarnation, state: 'joined', zone: 'home', capacity: 1, addresses })
const doubt = (peer: typeof a, incarnation: number, from: typeof a) =>
  ({ peer, incarnation, liveness: 'suspect', from }) as const

test('each update is sent O(log n) times for n members', () => {
  for (const [members, times] of [
    [1, 1],
    [3, 2],
    [500, 9],
  ] as const) {
    const rumours = new Rumours()
    rumours.addEntry(claimOf(1))
    let told = 0
    while (rumours.pick(members).length > 0) told++
    assert.equal(told, times * memberLimits.rumourRounds)
  }
})

test('a claim drops earlier suspicions about its member only, and a notice drops all about it', () => {
  const rumours = new Rumours()
  rumours.addOpinion(doubt(a, 1, b))
  rumours.addOpinion(doubt(a, 2, c))
  rumours.addOpinion(doubt(b, 1, c))
  const claim = claimOf(2)
  rumours.addEntry(claim)
  assert.deepEqual(rumours.pick(100), [doubt(a, 2, c), doubt(b, 1, c), claim.bytes])
  const notice = signNotice(simulatedSigner(b), a)
  rumours.addEntry(notice)
  assert.deepEqual(rumours.pick(100), [notice.bytes, doubt(b, 1, c)])
})

test('new updates are sent first, and those that do not fit wait or are refused', () => {
  const rumours = new Rumours()
  rumours.addEntry(claimOf(1, ['x'.repeat(256), 'y'.repeat(256), 'z'.repeat(256), 'u'.repeat(256), 'v'.repeat(256)]))
  assert.deepEqual(rumours.pick(100), [])
  const peers = Array.from({ length: memberLimits.rumoursMax + 40 }, () => newPeerId(random))
  for (const peer of peers) rumours.addOpinion(doubt(peer, 1, b))
  const seen = new Set<string>()
  for (let time = 0; time < 80; time++) {
    const picked = rumours.pick(100)
    assert.ok(picked.length > 3 && picked.length <= memberLimits.rumourBytesMax / 100)
    for (const rumour of picked) if (!(rumour instanceof Uint8Array)) seen.add(rumour.peer)
  }
  assert.equal(seen.size, memberLimits.rumoursMax)
})
