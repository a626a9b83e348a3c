// The simulator of the whole peer: each preset keeps every promise in a few seeds, and gives its checks cases to judge. It finds
// each bug that is injected, and a status or a wait that lies. One file, since a process needs seconds to warm up.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HouseholdWorkload } from '../../src/sim/household/workload.ts'
import { bugNames } from '../../src/sim/peer/injected-bugs.ts'
import { PeerProgram } from '../../src/sim/peer/program.ts'
import { peerStoryOf, runPeers } from '../../src/sim/peer/run.ts'

/** Seeds are run from the first until each of these checks has had a case. */
const presets = {
  peer: {
    ...{ seed: 1, peers: 4, steps: 30 },
    checkers: [
      'claimed copies exist',
      'what status calls safe is safe',
      'status calls safe what is safe',
      'wait returns only when the work is done',
      'wait returns in a healthy cluster',
      'acknowledged objects are on a majority',
      'acknowledged writes are visible through every member',
      'conditional writes have one winner',
      'objects can be read through every member',
      'no message shows the private folder',
      'no write of a writer is lost',
    ],
  },
  folders: {
    ...{ seed: 2, peers: 4, steps: 60 },
    checkers: ['all have the same', 'only changes of users are reported', 'all copies are proven', 'no text is lost'],
  },
  history: {
    ...{ seed: 18, peers: 4, steps: 20 },
    checkers: [
      'every shared version is kept',
      'a file stays until it is replaced',
      'a restore brings a version back',
      'no write of a name is lost',
    ],
  },
  household: {
    ...{ seed: 1, peers: 4, steps: 2 },
    checkers: [
      'no acknowledged write is lost',
      'the NAS alone takes writes',
      'sleep alone moves no data',
      'sleep raises no alert',
      'every failure raises an alert',
      'without voters, no copy is dropped',
    ],
  },
  pool: {
    ...{ seed: 8, peers: 4, steps: 30 },
    checkers: [
      'claimed copies exist',
      'nothing is lost without a fault',
      'what exists gets its copies',
      'what exists can be read',
      'status names what is gone',
      'removed content leaves all stores',
      'capacity is respected',
      'years of absence',
    ],
  },
  disks: {
    ...{ seed: 8, peers: 3, steps: 60 },
    checkers: ['a dead disk is reported', 'the blocks of a dead disk stop counting', 'what exists gets its copies'],
  },
  conversion: {
    ...{ seed: 1, peers: 4, steps: 20 },
    checkers: [
      'conversion loses no write',
      'plain copies outlast the making of encrypted ones',
      'plain copies go',
      'directories go on as they were',
      'no message shows a write after the conversion',
      'storage machines see nothing of a converted folder',
    ],
  },
  locks: {
    ...{ seed: 4, peers: 3, steps: 12 },
    checkers: ['each holder alone can read what is locked', 'locks end'],
  },
  rights: {
    ...{ seed: 1, peers: 5, steps: 20 },
    checkers: [
      'no message shows the private folder',
      'machines without access store nothing readable',
      'plain content stays off storage machines',
      'a revoked machine gets nothing newer',
      'the keys of a revoked machine open nothing newer',
      'rejected edits reach nobody',
      'rejected edits stay on their disk',
      'all ledgers agree',
      'there is an admin',
      'all readers have the same state',
      'directories follow the state',
      'readers report that they are in step',
      'readers can read every version',
      'no write of a writer is lost',
      'claimed copies exist',
      'the folder gets its copies',
    ],
  },
  kits: {
    ...{ seed: 1, peers: 4, steps: 16 },
    checkers: [
      'no machine keeps or sends the secret of a kit',
      'a kit that is cut off opens nothing newer',
      'a valid kit restores after a fire',
      'a restore that lacks something says so',
    ],
  },
}
const seedsMost = 10

for (const [name, { seed: first, checkers, ...size }] of Object.entries(presets)) {
  test(`${name}: short runs keep every promise, and give every check cases`, async () => {
    let idle = checkers
    for (let seed = first; seed < first + seedsMost && idle.length > 0; seed++) {
      const result = await runPeers(name, { ...size, seed })
      assert.equal(result.findings.length, 0, [`seed ${seed}`, ...peerStoryOf(result)].join('\n'))
      idle = idle.filter((checker) => !result.judged[checker])
    }
    assert.deepEqual(idle, [])
  })
}

test('household: copies that are rebuilt during a holiday are found', async (t) => {
  const { settingsOf } = HouseholdWorkload.prototype
  t.mock.method(HouseholdWorkload.prototype, 'settingsOf', function (peer) {
    return { ...settingsOf.call(this, peer), 'repair.sleep': 2 * 86_400_000 }
  })
  const { findings } = await runPeers('household', { seed: 1, peers: 4, steps: 1 })
  const checkers = new Set(findings.map(({ checker }) => checker))
  assert.deepEqual(checkers, new Set(['sleep alone moves no data', 'sleep raises no alert']))
})

test('kits: what the loser of a dispute wrote fails no valid kit, and hides no lack from one that is cut off', async () => {
  const result = await runPeers('kits', { seed: 187, peers: 4, steps: 16 })
  assert.equal(result.findings.length, 0, peerStoryOf(result).join('\n'))
})

test('one seed gives one run', async () => {
  const run = () => runPeers('peer', { seed: 1, peers: 4, steps: 5 })
  const [first, second] = [await run(), await run()]
  assert.equal(first.digest, second.digest)
  assert.deepEqual(first.history.operations, second.history.operations)
  assert.deepEqual(first.judged, second.judged)
})

const sizes = {
  peer: { peers: 4, steps: 20 },
  pool: { peers: 4, steps: 25 },
  rights: { peers: 5, steps: 20 },
  history: { peers: 4, steps: 20 },
}
/** Seeds that are tried before a bug counts as missed, starting with one that has found it. */
const tries = 20
/** The preset, the seed, the check, and the steps if few are enough. */
const expected = {
  'stages-nothing': ['peer', 1, 'acknowledged objects are on a majority', 8],
  'overwrites-the-register': ['peer', 1, 'conditional writes have one winner'],
  'skips-a-block': ['peer', 3, 'claimed copies exist'],
  'asks-by-plain-cid': ['peer', 1, 'no message shows the private folder', 1],
  'trusts-storage': ['peer', 1, 'plain content stays off storage machines', 1],
  'drops-own-writes': ['pool', 27, 'nothing is lost without a fault'],
  'never-releases': ['pool', 8, 'removed content leaves all stores'],
  'ignores-capacity': ['pool', 8, 'capacity is respected'],
  'reuses-counters': ['history', 18, 'a file stays until it is replaced'],
  'keeps-old-key': ['rights', 1, 'the keys of a revoked machine open nothing newer'],
  'ignores-read-only': ['rights', 2, 'rejected edits reach nobody'],
}

async function assertFound([preset, first, checker, steps = sizes[preset].steps], bug?) {
  for (let seed = first; seed < first + tries; seed++) {
    const { findings } = await runPeers(preset, { ...sizes[preset], steps, seed, bug })
    if (findings.some((finding) => finding.checker === checker)) return
  }
  assert.fail(`'${checker}' found nothing in ${tries} seeds`)
}

function replaceOperations(t, operationsOf) {
  const { start } = PeerProgram
  t.mock.method(PeerProgram, 'start', async (...given) => {
    const program = await start(...given)
    Object.assign(program.peer, operationsOf(program))
    return program
  })
}

for (const bug of bugNames) test(`an injected bug is caught: ${bug}`, () => assertFound(expected[bug], bug))

test('a status that always says safe is caught', async (t) => {
  replaceOperations(t, ({ peer }) => {
    const status = peer.status.bind(peer)
    return { status: async (ref) => (ref ? await status(ref) : { safety: { ok: true, message: 'safe' } }) }
  })
  await assertFound(['peer', 7, 'claimed copies exist'])
})

test('a wait that returns at once is caught', async (t) => {
  const settledOf = ({ options, state }) => ({ name: options.name, cid: `${state.state.top?.picture}`, copies: 0 })
  replaceOperations(t, ({ online }) => ({ wait: async () => ({ folders: online.folders.all().map(settledOf) }) }))
  await assertFound(['peer', 2, 'wait returns only when the work is done'])
})
