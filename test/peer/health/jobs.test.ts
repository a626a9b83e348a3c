// Background jobs that fail or stall: what their loops report, and when that is a problem. Virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BaseError } from '../../../src/base/errors.ts'
import { countingLog } from '../../../src/base/failures.ts'
import { silentLog } from '../../../src/base/log.ts'
import { WorkerLoop } from '../../../src/base/worker.ts'
import { jobNotices, jobProblems } from '../../../src/peer/health/problems/jobs.ts'
import { problemLimits } from '../../../src/peer/health/problems/limits.ts'
import { forOutside } from '../../../src/peer/health/problems/problem.ts'
import { StallWatch } from '../../../src/peer/health/problems/stall-watch.ts'
import { LinkTable } from '../../../src/peer/sharing/links/link-table.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { MemoryTable } from '../../twins/table.ts'

const settings = { 'alerts.after': 3_600_000, 'repair.sleep': 7 * 86_400_000 }

function running(worker, clock = new VirtualClock()) {
  const log = countingLog(silentLog, clock)
  const loop = new WorkerLoop({ worker, clock, log, folderId: 'f1' })
  loop.start()

  const evidence = (changed) => {
    const times = { nowMs: clock.monotonicMs(), connectedSinceMs: 0 }
    return { setbacks: log.setbacks.all(), ...times, listed: new Set(), ...changed }
  }
  return {
    clock,
    problems: ({ others = [], ...changed } = {}) => jobProblems(evidence(changed), { self: 'me', settings, others }),
    notices: () => jobNotices(evidence({}), settings),
    [Symbol.asyncDispose]: () => loop.stop(),
  }
}

function failingWith(error) {
  const worker = {
    name: 'storing /home/anna/diary',
    error,
    status: () => '',
    async step() {
      if (worker.error) throw worker.error
      return { next: 'later', delayMs: 1_000 }
    },
  }
  return worker
}

const diskFull = Object.assign(new Error('no space'), { code: 'ENOSPC' })

test('any worker that keeps failing is a problem until it succeeds or stops, and alerts name no path', async () => {
  const worker = failingWith(diskFull)
  await using job = running(worker)
  await job.clock.advance(1_500)
  assert.deepEqual(job.problems(), [])

  await job.clock.advance(30_000)
  const [problem] = job.problems()
  assert.match(problem.what, /diary' keeps failing: no space/)
  assert.doesNotMatch(JSON.stringify(forOutside(problem)), /diary/)

  worker.error = undefined
  await job.clock.advance(90_000)
  assert.deepEqual(job.problems(), [])

  worker.error = diskFull
  await job.clock.advance(30_000)
  await job[Symbol.asyncDispose]()
  assert.deepEqual(job.problems(), [])
})

test('a failure that another problem explains is not repeated', async () => {
  await using job = running(failingWith(diskFull))
  await job.clock.advance(30_000)
  const countBeside = (id, kind, peer = 'me') => job.problems({ others: [{ id, kind, peer }] }).length

  assert.equal(countBeside('paused/f1', 'paused'), 0)
  assert.equal(countBeside('space/home', 'space'), 0)
  assert.equal(countBeside('paused/f2', 'paused'), 1)
  assert.equal(countBeside('nas/space/home', 'space', 'nas'), 1)
})

test('a failure of the network counts only while all members are online', async () => {
  await using job = running(failingWith(new BaseError('TIMED_OUT', 'no answer', { retryable: true })))
  await job.clock.advance(60_000)
  assert.deepEqual(job.problems(), [])

  await job.clock.advance(problemLimits.jobMs + 60_000)
  assert.deepEqual(job.problems({ connectedSinceMs: undefined }), [])
  assert.deepEqual(job.problems({ connectedSinceMs: job.clock.monotonicMs() - 1_000 }), [])

  const [{ id }] = job.problems()
  assert.equal(job.problems({ connectedSinceMs: undefined, listed: new Set([id]) }).length, 1)
})

function stalls() {
  const clock = new VirtualClock()
  const table = new MemoryTable()
  const state = { hints: 0, connected: [] }
  const online = {
    host: { network: { connected: () => state.connected } },
    knownHubs: { wanted: () => [{ peer: 'hub' }] },
    components: {
      members: { members: () => [{ state: 'joined', liveness: 'alive' }] },
      records: { status: () => ({ hints: state.hints }) },
      vault: () => undefined,
    },
  }
  const watch = new StallWatch({ clock, store: { table: () => table }, online: () => online })
  return Object.assign(running(watch, clock), { state, links: new LinkTable(table) })
}

test('hints are a problem if their number does not fall', async () => {
  await using job = stalls()
  for (job.state.hints = 20; job.state.hints > 10; job.state.hints--) {
    await job.clock.advance(60_000)
    assert.deepEqual(job.problems(), [])
  }

  await job.clock.advance(2 * problemLimits.jobMs)
  assert.match(job.problems()[0].what, /not delivered.*10 are waiting/)
})

test('web links without their hub are a note at once, and a problem later', async () => {
  await using job = stalls()
  const web = { url: 'https://hub.example', opens: 'everybody' }
  await job.links.put({ secret: 's', ref: 'photos', name: 'photos', isFolder: true, follows: true, madeMs: 0, web })
  await job.clock.advance(60_000)
  assert.deepEqual([job.notices().length, job.problems().length], [1, 0])

  await job.clock.advance(settings['alerts.after'])
  assert.deepEqual([job.notices().length, job.problems().length], [0, 1])

  job.state.connected = [{ peer: 'hub' }]
  await job.clock.advance(60_000)
  assert.deepEqual([job.notices().length, job.problems().length], [0, 0])
})
