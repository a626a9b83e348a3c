// The checks of the whole-peer simulator find each injected bug, a wrong setting, and a false result of status or wait.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HouseholdWorkload } from '../../../src/lab/sim/household/workload.ts'
import { bugNames, claimBugs, pinBugs } from '../../../src/lab/sim/peer/injected-bugs.ts'
import { PeerProgram } from '../../../src/lab/sim/peer/program.ts'
import { runPeers } from '../../../src/lab/sim/peer/run.ts'
import { assertFound } from './seeds.ts'

const sizes = {
  peer: { peers: 4, steps: 20 },
  pins: { peers: 5, steps: 50 },
  pool: { peers: 4, steps: 25 },
  rights: { peers: 5, steps: 20 },
  history: { peers: 4, steps: 20 },
  claims: { peers: 3, steps: 24 },
}
/** The preset, the seed, the check, and the steps if few are enough. */
const expected = {
  'stages-nothing': ['peer', 1, 'acknowledged objects are on a majority', 8],
  'overwrites-the-register': ['peer', 7, 'conditional writes have one winner'],
  'skips-a-block': ['peer', 3, 'claimed copies exist'],
  'asks-by-plain-cid': ['peer', 1, 'no message shows the private folder', 1],
  'trusts-storage': ['peer', 1, 'plain content stays off storage machines', 1],
  'held-too-soon': ['pins', 1, 'a copy that is told of is there'],
  'trims-too-soon': ['pins', 2, 'a copy that is told of is there'],
  'names-blindly': ['pins', 2, 'an isolated peer names no new holders', 120],
  'drops-own-writes': ['pool', 27, 'nothing is lost without a fault'],
  'never-releases': ['pool', 9, 'removed content leaves all stores'],
  'ignores-capacity': ['pool', 26, 'capacity is respected'],
  'reuses-counters': ['history', 18, 'a file stays until it is replaced'],
  'keeps-old-key': ['rights', 1, 'the keys of a revoked machine open nothing newer'],
  'ignores-read-only': ['rights', 4, 'rejected edits reach nobody'],
  'counts-unprinted-keys': ['claims', 56, "the restore works if 'risk home' said so"],
  'hides-the-trash': ['claims', 82, "the restore works if 'risk home' said so"],
  'snapshots-no-content': ['claims', 98, 'an acknowledged snapshot keeps its files'],
}

function assertCaught([preset, recorded, checker, steps = sizes[preset].steps], bug?) {
  return assertFound(recorded, async (seed) => {
    const { findings } = await runPeers(preset, { ...sizes[preset], steps, seed, bug })
    return findings.some((finding) => finding.checker === checker)
  })
}

function replaceOperations(t, operationsOf) {
  const { start } = PeerProgram
  t.mock.method(PeerProgram, 'start', async (...given) => {
    const program = await start(...given)
    Object.assign(program.peer, operationsOf(program))
    return program
  })
}

for (const bug of [...bugNames, ...claimBugs, ...pinBugs])
  test(`an injected bug is caught: ${bug}`, () => assertCaught(expected[bug], bug))

test('a status that always says safe is caught', async (t) => {
  replaceOperations(t, ({ peer }) => {
    const status = peer.status.bind(peer)
    return { status: async (ref) => (ref ? await status(ref) : { safety: { ok: true, message: 'safe' } }) }
  })
  await assertCaught(['peer', 9, 'claimed copies exist'])
})

test('a wait that returns at once is caught', async (t) => {
  const settledOf = ({ options, state }) => ({ name: options.name, cid: `${state.state.top?.unixfsRoot}`, copies: 0 })
  replaceOperations(t, ({ online }) => ({ wait: async () => ({ folders: online.folders.all().map(settledOf) }) }))
  await assertCaught(['peer', 2, 'wait returns only when the work is done'])
})

test('household: copies that are rebuilt during a holiday are found', async (t) => {
  const { settingsOf } = HouseholdWorkload.prototype
  t.mock.method(HouseholdWorkload.prototype, 'settingsOf', function (peer) {
    return { ...settingsOf.call(this, peer), 'repair.sleep': 2 * 86_400_000 }
  })
  const { findings } = await runPeers('household', { seed: 1, peers: 4, steps: 1 })
  const checkers = new Set(findings.map(({ checker }) => checker))
  assert.deepEqual(checkers, new Set(['sleep alone moves no data', 'sleep raises no alert']))
})
