// Pings in virtual time: when each connection is pinged, and which are closed. The tests of real hosts cover real pings
// by checking the reported latency.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../../src/base/log.ts'
import { WorkerLoop } from '../../../../src/base/worker.ts'
import { times } from '../../../../src/core/times.ts'
import { type ConnectionView, Keepalive } from '../../../../src/network/p2p/connections/keepalive.ts'
import { networkTimes } from '../../../../src/network/p2p/limits.ts'
import { VirtualClock } from '../../../twins/clock.ts'

function world(ids: string[], { vital = [] as string[], dead = new Set<string>() } = {}) {
  const clock = new VirtualClock()
  const asked: string[] = []
  const lines = ids.map((id) => {
    const line = {
      id,
      status: 'open' as ConnectionView['status'],
      abort: () => void Object.assign(line, { status: 'aborted' }),
    }
    return line as ConnectionView
  })
  const ping = async ({ id }: ConnectionView, signal: AbortSignal) => {
    asked.push(id)
    if (!dead.has(id)) return 7
    return await new Promise<number>((_, reject) =>
      signal.addEventListener('abort', () => reject(signal.reason), { once: true }),
    )
  }
  const worker = new Keepalive({
    connections: () => lines,
    isVital: ({ id }) => vital.includes(id),
    ping,
    clock,
    log: silentLog,
  })
  const loop = new WorkerLoop({ worker, clock, log: silentLog })
  loop.start()
  const count = (id: string) => asked.filter((one) => one === id).length
  return { clock, lines, loop, count, [Symbol.asyncDispose]: () => loop.stop() }
}

test('a connection is pinged at once and then rarely, but often if it leads to a relay', async () => {
  await using it = world(['a', 'relay'], { vital: ['relay'] })
  await it.clock.advance(networkTimes.pingPollMs)
  assert.deepEqual([it.count('a'), it.count('relay')], [1, 1])
  assert.equal(it.lines[0]!.rtt, 7)
  await it.clock.advance(4 * networkTimes.pingEveryMs)
  assert.ok(it.count('a') >= 4 && it.count('a') <= 5, `${it.count('a')}`)
  assert.ok(
    it.count('relay') >= (4 * networkTimes.pingEveryMs) / (networkTimes.pingVitalEveryMs + networkTimes.pingPollMs),
  )
})

test('only silent connections are closed, sooner if they lead to a relay', async () => {
  const dead = new Set<string>()
  await using it = world(['a', 'b', 'relay'], { vital: ['relay'], dead })
  await it.clock.advance(networkTimes.pingEveryMs)
  dead.add('b').add('relay')
  await it.clock.advance(networkTimes.pingVitalEveryMs + networkTimes.pingVitalMs + 2 * networkTimes.pingPollMs)
  assert.deepEqual(
    it.lines.map(({ status }) => status),
    ['open', 'open', 'aborted'],
  )
  await it.clock.advance(networkTimes.pingEveryMs + networkTimes.pingMs)
  assert.deepEqual(
    it.lines.map(({ status }) => status),
    ['open', 'aborted', 'aborted'],
  )
})

test('every connection is pinged as soon as the machine wakes from sleep', async () => {
  await using it = world(['a'])
  await it.clock.advance(2 * networkTimes.pingPollMs)
  assert.equal(it.count('a'), 1)
  it.clock.jump(times.sleptMs + 5_000)
  await it.clock.advance(2 * networkTimes.pingPollMs)
  assert.equal(it.count('a'), 2)
})

test('a connection whose last answer was slow gets more time for the next', async () => {
  const dead = new Set<string>()
  await using it = world(['a'], { dead })
  await it.clock.advance(networkTimes.pingPollMs)
  it.lines[0].rtt = 15_000
  dead.add('a')

  await it.clock.advance(networkTimes.pingEveryMs + 2 * networkTimes.pingMs)
  assert.equal(it.lines[0].status, 'open')
  await it.clock.advance(networkTimes.pingMostMs)
  assert.equal(it.lines[0].status, 'aborted')
})
