// The output of doctor: each check with healthy and unhealthy facts, including its advice, and the whole list with and
// without a running peer.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { PeerId } from '../../../src/core/peer.ts'
import { forgotten } from '../../../src/network/members/problems.ts'
import { diagnose, type Facts, type OnlineFacts } from '../../../src/peer/health/doctor/doctor.ts'
import { exclusionOf } from '../../../src/peer/health/problems/evidence.ts'
import { problemsOf } from '../../../src/peer/health/problems/list.ts'
import { publicBootstrapAddresses } from '../../../src/peer/home/bootstrap.ts'
import { evidenceOf } from './alerts/evidence.ts'

const member = (name: string, liveness: 'alive' | 'dead') => ({
  peer: name as PeerId,
  state: 'joined' as const,
  liveness,
  zone: 'cellar',
})

const online: OnlineFacts = {
  reach: { kind: 'direct', addresses: [], relays: [], mapped: false, why: 'others reach this peer directly' },
  clocksAheadMs: [-20, 5, 3_000],
  members: [member('self', 'alive'), member('ben', 'alive')],
  self: 'self',
  membership: 'this peer is a member of its cluster; 1 of 1 other members are alive',
  connections: 1,
  unreached: [],
  replicas: { pins: 3, heldBytes: 1e9, reservedBytes: 0, capacity: 10e9, driven: 2, underReplicated: 0 },
  waiting: { pins: 0, reasons: [], unreached: [] },
  folders: [],
  machines: 2,
  workers: [{ name: 'scrub', status: 'sleeping', errors: 0, failuresInARow: 0 }],
  announcedLateMs: 0,
  hubs: [{ url: 'https://a', from: 'config', isWell: true, sentence: 'the hub https://a answers in 5 ms' }],
}

const facts: Facts = {
  home: '/home/anna/.potluck',
  disk: { freeBytes: 50e9, totalBytes: 100e9 },
  storeBytes: 1e9,
  capacity: 10e9,
  problems: [],
  online,
}

function ills(changed: Partial<Facts>): string[] {
  return diagnose({ ...facts, ...changed })
    .filter(({ ok }) => !ok)
    .map(({ check, message, mend }) => `${check}: ${message} / ${mend}`)
}

const troubled = (changed) => ills({ problems: problemsOf(evidenceOf(changed)) })
const sick = (changed: Partial<OnlineFacts>) => ills({ online: { ...online, ...changed } })

test('a healthy peer passes every check, and each has a message', () => {
  const results = diagnose(facts)
  assert.deepEqual(
    results.filter(({ ok }) => !ok),
    [],
  )
  assert.equal(results.length, 11)
  for (const { check, message, mend } of results) {
    assert.ok(message.length > 10, check)
    assert.equal(mend, undefined)
  }
})

const cases: [what: string, ills: () => string[], expected: RegExp][] = [
  [
    'nobody reaches it',
    () =>
      sick({
        reach: { ...online.reach, kind: 'unreachable', trouble: { what: 'it is behind a NAT', mend: 'Start a hub' } },
      }),
    /^reachability: it is behind a NAT \/ Start a hub$/,
  ],
  [
    'the bootstrap peer is gone and nobody else is there',
    () => sick({ connections: 0, unreached: ['/ip4/10.0.0.1/tcp/4101', '/ip4/10.0.0.2/tcp/4101'] }),
    /^bootstrap: \/ip4\/10\.0\.0\.1\/tcp\/4101 and 1 more do not answer \/ check that the machine is on/,
  ],
  [
    'a hub has the wrong certificate',
    () => sick({ hubs: [{ url: 'https://a', from: 'config', isWell: false, sentence: 'the hub https://a is wrong' }] }),
    /^hub: the hub https:\/\/a is wrong \/ searches continue without it; 'potluck config hubs'/,
  ],
  ['the clock is late', () => sick({ clocksAheadMs: [3_600_000, 3_600_100, 0] }), /^clock: .*1 h.*behind.*NTP/],
  ['the clock is early', () => sick({ clocksAheadMs: [-90_000] }), /^clock: .*ahead of/],
  [
    'a member has another secret',
    () => troubled({ machines: [{ peer: 'cleo', trouble: { what: 'cleo', mend: 'invite' } }] }),
    /^members: cleo \/ invite$/,
  ],
  [
    'copies are missing',
    () => sick({ waiting: { pins: 3, reasons: [{ why: '2 members have no room', pins: 3 }], unreached: [] } }),
    /^copies: 3 pins have fewer copies .*2 members have no room/,
  ],
  [
    'the disk is full',
    () => troubled({ disks: [{ path: '/', freeBytes: 1e9, totalBytes: 1e12 }] }),
    /^disk: only .*gc/,
  ],
  [
    'it has given all',
    () => troubled({ capacity: { heldBytes: 9.5e9, bytes: 10e9 } }),
    /^capacity: .*are used \/ offer more/,
  ],
  [
    'announcing fell behind',
    () => sick({ announcedLateMs: 20 * 3_600_000 }),
    /^announcing: some of what this machine has .* 20 h ago, so others may not find it/,
  ],
  ['blocks rotted', () => troubled({ rotten: 2 }), /^store: 2 blocks were found damaged .*verify/],
  [
    'background work fails',
    () => {
      const setback = { subject: 'scrub', what: 'scrub fails', mend: 'see the log', cause: 'local', sinceMs: 0 }
      return troubled({ jobs: { setbacks: [setback], nowMs: 0, listed: new Set() } })
    },
    /^background work: scrub fails \/ see the log/,
  ],
  [
    'it was shut out',
    () => {
      const forgetting = () => forgotten('ben')
      return troubled({ exclusion: exclusionOf({ components: { members: { standing: 'forgotten', forgetting } } }) })
    },
    /^members: this peer was forgotten by ben .*no other machine keeps copies.*potluck join INVITE/,
  ],
  ['no peer runs', () => ills({ online: undefined }), /^running: no peer is running .*potluck start/],
]

for (const [what, found, expected] of cases)
  test(`${what}: only that check fails, and it gives advice`, () => {
    const [first, ...more] = found()
    assert.match(first ?? '', expected)
    assert.deepEqual(more, [])
  })

const more = (copies: number, pins: number) => ({ why: 'others follow when more join', cause: 'members', copies, pins })

test('two machines that both hold everything pass, and a single machine gets a warning', () => {
  assert.deepEqual(sick({ waiting: { pins: 3, reasons: [more(2, 3)], unreached: [] } }), [])
  const [alone] = sick({ waiting: { pins: 3, reasons: [more(1, 3)], unreached: [] } })
  assert.match(alone!, /^copies: 3 pins are on one machine alone, .* invite/)
  const reasons = [more(2, 2), { why: '1 member has no room for it', cause: 'room', copies: 2, pins: 1 }]
  assert.match(sick({ waiting: { pins: 3, reasons, unreached: [] } })[0]!, /^copies: 3 pins have fewer .*no room/)
})

test('a laptop that is off for a night passes while another machine has its content', () => {
  const members = [...online.members, member('cleo', 'dead')]
  const said = diagnose({ ...facts, online: { ...online, members } }).find(({ check }) => check === 'members')
  assert.match(
    `${said?.ok} ${said?.message}`,
    /^true 1 of 2 other machines is offline: cleo \(zone 'cellar'\); .*potluck forget/,
  )
  const waiting = (...all: number[]) => ({
    pins: 2 * all.length,
    reasons: all.map((copies) => ({ why: 'cleo is away', cause: 'away', copies, pins: 2 })),
    unreached: [],
  })
  assert.deepEqual(sick({ members, waiting: waiting(2) }), [])
  assert.match(sick({ waiting: waiting(2, 1) })[0]!, /^copies: 4 pins have fewer copies.*away/)
})

test('a disk smaller than the capacity passes, and so does a hub that offers no space', () => {
  assert.deepEqual(ills({ capacity: 500e9 }), [])
  assert.deepEqual(sick({ replicas: undefined, waiting: undefined }), [])
})

test('occasional failures of background work pass', () => {
  const worker = { name: 'scrub', status: '', errors: 9, failuresInARow: 1, lastError: 'a peer hung up' }
  assert.deepEqual(sick({ workers: [worker] }), [])
})

test('an open peer without connections is told how to join, or why the public peers may not answer', () => {
  const alone = { isOpen: true, connections: 0 }
  assert.match(sick(alone).join(), /connected to no peers.*--bootstrap public/)
  assert.match(sick({ ...alone, unreached: ['/ip4/10.0.0.1/tcp/4101'] }).join(), /10.0.0.1.*--bootstrap public/)
  assert.match(sick({ ...alone, unreached: publicBootstrapAddresses }).join(), /public bootstrap peers do not.*DNS/)
  assert.deepEqual(sick({ isOpen: true, unreached: publicBootstrapAddresses.slice(1) }), [])
  assert.deepEqual(sick({ connections: 0 }), [])
})

test('one unreachable bootstrap peer passes while others are connected', () => {
  assert.deepEqual(sick({ unreached: ['/ip4/10.0.0.1/tcp/4101'] }), [])
})
