// The pure decisions behind problems and alerts.
// household.slow.test.ts has them at work in whole peers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { nextStep } from '../../../../src/peer/health/alerts/incidents.ts'
import { routersIn } from '../../../../src/peer/health/alerts/networks.ts'
import { safetyOf } from '../../../../src/peer/health/findings/verdict.ts'
import { mergeAbsence } from '../../../../src/peer/health/problems/absence.ts'
import { AbsenceTracker } from '../../../../src/peer/health/problems/absence-tracker.ts'
import { isDue, lacksAfter, lacksWith } from '../../../../src/peer/health/problems/content.ts'
import { problemsOf } from '../../../../src/peer/health/problems/list.ts'
import { forOutside } from '../../../../src/peer/health/problems/problem.ts'
import { fullInMs } from '../../../../src/peer/health/problems/trend.ts'
import { mergeConfig } from '../../../../src/peer/home/config.ts'
import { evidenceOf } from './evidence.ts'

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000]
const said = (changed) => problemsOf(evidenceOf(changed)).map(({ what, mend }) => `${what}; ${mend}`)

test('a majority is a problem when its voters are past their grace, or lost', () => {
  const kinds = (state, watchedMs, isInUse = true) => {
    const voting = { state, isInUse, absent: ['nas'], advice: 'recover' }
    const machines = state === 'lost' ? [] : [{ peer: 'nas', presence: 'always', watchedMs }]
    return problemsOf(evidenceOf({ voting, machines })).map(({ kind }) => kind)
  }
  assert.deepEqual(kinds('waiting', 2 * hourMs), ['absent'])
  assert.deepEqual(kinds('waiting', 12 * hourMs), ['absent', 'majority'])
  assert.deepEqual([kinds('lost', 0), kinds('lost', 0, false)], [['majority'], []])
})

test('each presence has its own limit, and a missing one is named', () => {
  const gone = (presence, watchedMs, settings) =>
    said({ settings, machines: [{ peer: 'old nas', presence, watchedMs }] }).join()
  assert.equal(gone('always', hourMs - 1), '')
  assert.match(gone('always', hourMs), /^old nas should be always on.* 1 h;.*'potluck forget "old nas"'/)
  assert.equal(gone('sometimes', 13 * dayMs, { 'alerts.after': 1_000 }), '')
  assert.match(gone('sometimes', 14 * dayMs), /14 days/)
  assert.equal(gone(undefined, 11 * hourMs), '')
  assert.match(gone(undefined, 12 * hourMs), /'potluck config presence sometimes'/)
  assert.match(gone(undefined, minuteMs, { 'alerts.after': minuteMs }), /presence/)
})

test('nothing that leaves the machine names a file or a private folder', () => {
  const trouble = (text) => ({ what: `${text} is bad`, mend: `mend ${text}` })
  for (const isPrivate of [true, false]) {
    const folder = {
      ...{ name: 'diary', isPrivate, pause: "'/home/secret' is not there", suspects: 1, shortage: trouble('secret') },
      massChanges: [{ snapshot: 's', ...trouble('diary') }],
    }
    const problems = problemsOf(evidenceOf({ folders: [folder, { ...folder, pause: undefined, failure: 'secret' }] }))
    const lost = { files: 1, paths: ['secret'], away: [] }
    const folders = [
      { name: 'diary', isPrivate, is: 'lost', lost },
      { name: 'diary 2', isPrivate, is: 'blocked', why: 'secret' },
    ]
    const waiting = { pins: 1, reasons: [{ why: 'secret', pins: 1 }] }
    const lacks = lacksWith([], { replicas: {}, waiting, folders, machines: 2 }, { lostMs: 0, allowedMs: () => 0 })
    assert.deepEqual([problems.length, lacks.length], [7, 3])
    for (const problem of [...problems, ...lacks.map(({ problem }) => problem)]) {
      const { id: _, ...outside } = forOutside(problem)
      assert.doesNotMatch(JSON.stringify(outside), isPrivate ? /secret|diary/ : /secret/)
      if (!isPrivate && problem.folder) assert.match(outside.what, /diary/)
    }
  }
})

test('files on a sleeping laptop raise no early alert, and missing evidence resolves no problem', () => {
  const lost = { files: 1, paths: ['f2.mov'], away: ['laptop'] }
  const facts = { replicas: {}, waiting: { pins: 0, reasons: [] }, folders: [], machines: 2 }
  const asleep = { ...facts, lost: [{ name: 'f2.mov', ...lost }], sleepers: ['laptop'], areOnlySleepersAway: true }
  const blocked = { pins: 1, reasons: [{ why: 'laptop is away', cause: 'away', copies: 0, pins: 1 }] }
  assert.partialDeepStrictEqual(safetyOf(asleep), { ok: true, unknown: true })
  assert.partialDeepStrictEqual(safetyOf({ ...asleep, sleepers: [] }), { ok: false })
  assert.partialDeepStrictEqual(safetyOf({ ...asleep, waiting: blocked }), { ok: true, unknown: true })
  assert.partialDeepStrictEqual(safetyOf({ ...asleep, waiting: blocked, sleepers: [], isOffline: true }), { ok: true })
  const patience = { lostMs: minuteMs, allowedMs: () => hourMs }
  const lacks = lacksAfter(lacksWith([], asleep, patience), hourMs)
  assert.partialDeepStrictEqual(lacks, [{ allowedMs: dayMs, lastedMs: hourMs }])
  // A machine that was paused for a day does not know whether the lack has lasted.
  assert.equal(lacksAfter(lacks, dayMs).some(isDue), false)
  assert.equal(Array(23).fill(hourMs).reduce(lacksAfter, lacks).some(isDue), true)
  const offline = lacksAfter(lacksWith(lacks, { ...facts, isOffline: true }, patience), dayMs)
  assert.partialDeepStrictEqual(offline, [{ lastedMs: hourMs }])
  assert.deepEqual(lacksWith(offline, facts, patience), [])
})

test('a disk that fills steadily is reported in time, and one large import is not', () => {
  const days = (...free) => free.map((freeBytes, day) => ({ atMs: day * dayMs, freeBytes }))
  const now = { atMs: 4 * dayMs, freeBytes: 100 }
  assert.equal(fullInMs(days(140, 130, 120, 110), now), 10 * dayMs)
  assert.equal(fullInMs(days(900, 900, 900, 900), now), undefined)
  const disk = { path: '/data', freeBytes: 55, totalBytes: 1_000 }
  assert.match(said({ disks: [{ ...disk, fullInMs: 10 * dayMs }] }).join(), /\/data, enough for about 10 days/)
  assert.equal(said({ disks: [disk] }).length, 0)
  assert.equal(said({ disks: [disk], listed: new Set(['space//data']) }).length, 1)
})

test('a laptop counts an absence only in the network where it last reached the NAS', () => {
  const [docker, home] = ['172.17.0.1/16', '192.168.7.20/24/02:00:00:00:00:01']
  const watchedIn = (networks, lateMs = 0) => {
    const lookout = new AbsenceTracker({ absences: [], isolatedMs: 0, networks: [] })
    const addresses = ['/ip4/172.17.0.1/tcp/1', '/ip4/192.168.7.2/tcp/1']
    const look = (atMs, liveness, networks) =>
      lookout.observe({
        ...{ monotonicMs: atMs, nowMs: atMs, dueMs: atMs - lateMs, networks },
        settings: mergeConfig({ presence: 'sometimes' }, {}),
        others: [{ peer: 'nas', presence: 'always', addresses, liveness, isProven: liveness === 'alive' }],
      })
    look(0, 'alive', [docker, home, '10.8.0.3/24'])
    // The connection outlives the network by some seconds.
    look(minuteMs, 'alive', networks)
    for (const minute of [2, 3, 4]) look(minute * minuteMs, 'dead', networks)
    return lookout.absenceOf('nas').watchedMs / minuteMs
  }
  assert.equal(watchedIn(['192.168.7.99/24']), 2)
  assert.equal(watchedIn([home], minuteMs), 0)
  assert.equal(watchedIn([docker]), 0)
  assert.equal(watchedIn(['192.168.7.20/24/02:00:00:00:00:02']), 0)
  assert.equal(watchedIn([docker, '10.1.2.3/16', '10.8.0.3/24']), 0)
})

test('the router of an interface is found in the tables of Linux', () => {
  const routes = 'Iface\tDestination\tGateway\nwlan0\t00000000\t0107A8C0\nwlan0\t0007A8C0\t00000000\n'
  const neighbor = (flags) => `192.168.7.2 0x1 0x2 02:02 * wlan0\n192.168.7.1      0x1 ${flags} 02:01 * wlan0\n`
  assert.deepEqual([...routersIn(routes, neighbor('0x2'))], [['wlan0', '02:01']])
  assert.equal(routersIn(routes, neighbor('0x0')).size, 0)
})

test('merging reported absences never adds time that no member observed', async () => {
  const span = fc.nat(30 * dayMs)
  await fc.assert(
    fc.property(span, span, span, span, (own, ownMore, told, toldMore) => {
      const nowMs = 100 * dayMs
      const heard = { watchedMs: told, seenAgoMs: told + toldMore }
      const merged = mergeAbsence({ watchedMs: own, seenAtMs: nowMs - own - ownMore }, heard, nowMs)
      assert.equal(nowMs - merged.seenAtMs, Math.min(own + ownMore, heard.seenAgoMs))
      assert.ok(merged.watchedMs <= Math.min(Math.max(own, told), nowMs - merged.seenAtMs))
    }),
  )
})

test('begin and end alerts alternate, follow the problem list, and stay few when it flaps', async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 1, max: 300_000 }), { maxLength: 300, size: 'max' }), (spans) => {
      const events = []
      let [incident, nowMs] = [undefined, 0]
      for (const [at, spanMs] of [...spans, dayMs].entries()) {
        const untilMs = nowMs + spanMs
        while (nowMs < untilMs) {
          const step = nextStep(incident, at % 2 === 0 ? {} : undefined, { nowMs, holdMs: 10_000, isComplete: true })
          incident = step.incident
          if (step.event) events.push(step.event)
          nowMs = Math.min(step.dueMs ?? untilMs, untilMs)
        }
      }
      assert.ok(events.every((event, at) => event === (at % 2 === 0 ? 'begin' : 'end')))
      assert.equal(events.at(-1) === 'begin', spans.length % 2 === 0)
      assert.ok(events.length <= 8, `${events.length} alerts`)
    }),
  )
})

test('the advice for a lost majority mentions access keys', () => {
  const voting = { state: 'lost', isInUse: true, absent: [], advice: 'recover' }
  assert.match(said({ voting }).join(), /recover\. Access keys .*'potluck key keep NAME'/)
})
