// A handshake with an overloaded peer outlives the dial that began it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withDeadline } from '../../../../src/base/abort.ts'
import { sleep } from '../../../../src/base/clock.ts'
import { SlowHandshakes } from '../../../../src/network/p2p/connections/slow-handshakes.ts'
import { networkTimes } from '../../../../src/network/p2p/limits.ts'
import { VirtualClock } from '../../../twins/clock.ts'

function setUp({ accepts = true, takesMs = 3_600_000 } = {}) {
  const clock = new VirtualClock()
  const handshakes = new SlowHandshakes(clock)
  const sockets = []
  const connect = async (signal, onAccepted) => {
    sockets.push(signal)
    if (accepts) onAccepted()
    await sleep(clock, takesMs, signal)
    return 'connection'
  }
  const dial = (options) =>
    clock.until(withDeadline(clock, 4_000, 'a dial', (signal) => handshakes.dial('address', connect, signal), options))

  return { clock, handshakes, sockets, dial }
}

test('the next dial continues a handshake that was too slow for the first', async () => {
  const { clock, sockets, dial } = setUp({ takesMs: 6_000 })
  await assert.rejects(dial(), { code: 'TIMED_OUT' })

  assert.equal(await dial(), 'connection')
  assert.equal(sockets.length, 1)
  assert.equal(clock.pendingTimers, 0)
})

test('a dial that was not accepted, or was cancelled, leaves nothing behind', async () => {
  const dead = setUp({ accepts: false })
  await assert.rejects(dead.dial())
  assert.ok(dead.sockets[0].aborted)

  const { clock, sockets, dial } = setUp()
  const caller = new AbortController()
  clock.timer(100, () => caller.abort())
  await assert.rejects(dial(caller))
  assert.ok(sockets[0].aborted)
})

test('an overdue handshake ends after a limit, or when the peer stops', async () => {
  const { clock, handshakes, sockets, dial } = setUp()
  await assert.rejects(dial())
  await clock.advance(networkTimes.slowHandshakeMs)
  assert.ok(sockets[0].aborted)

  await assert.rejects(dial())
  await clock.advance(2 * networkTimes.slowHandshakeMs)
  assert.ok(!sockets[1].aborted, 'a repetition waits longer')
  handshakes[Symbol.dispose]()
  assert.ok(sockets[1].aborted)
})
