// Concurrent callers that connect to the same member share one handshake, and can abort independently.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { Connected, Network } from '../../../src/core/ports.ts'
import { Handshakes } from '../../../src/network/members/handshake.ts'
import type { MemberList } from '../../../src/network/members/member-list.ts'
import { answers } from '../../../src/network/members/messages.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { newPeerId } from '../../twins/dht.ts'

test('a caller that aborts a shared handshake does not end it for the others', async () => {
  const clock = new VirtualClock()
  const random = seededRandom(1)
  const peer = newPeerId(random)
  const digest = new Uint8Array(32)
  const network = { connected: () => [{ peer, protocols: [] } as unknown as Connected] } as unknown as Network
  const memberList = { own: { state: 'joined' }, digest, isForgotten: () => false } as unknown as MemberList
  let asked = 0
  const call = async (_peer: unknown, _request: unknown, { signal }: { signal?: AbortSignal | undefined } = {}) => {
    asked++
    await new Promise<void>((resolve, reject) => {
      clock.timer(1_000, resolve)
      signal?.addEventListener('abort', () => reject(signal.reason))
    })
    return answers.hello.encode({ first: digest, more: undefined, digest, notice: undefined })
  }
  const handshakes = new Handshakes({
    calls: () => ({ call, [Symbol.asyncDispose]: async () => {} }),
    network,
    admission: { proof: () => digest, proves: () => true },
    memberList,
    clock,
    random,
    log: silentLog,
    neighbours: () => new Set(),
    onProven: () => {},
    onOtherSecret: () => {},
    reconcile: async () => {},
  })
  const impatient = new AbortController()
  const first = handshakes.connect(peer, { signal: impatient.signal })
  const second = handshakes.connect(peer)
  await clock.advance(500)
  impatient.abort(new Error('too slow'))
  await assert.rejects(first, /too slow/)
  await clock.until(second)
  assert.ok(handshakes.proven(peer))
  assert.equal(asked, 1)
  // One that all have given up is begun anew for the next.
  const given = handshakes.connect(peer, { signal: AbortSignal.timeout(0) })
  await assert.rejects(given)
  await clock.until(handshakes.connect(peer))
  assert.equal(asked, 3)
})
