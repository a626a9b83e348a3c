// The simulator of the whole peer finds each bug that is injected, and a status or a wait that lies.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bugNames } from '../../src/sim/peer/injected-bugs.ts'
import { PeerProgram } from '../../src/sim/peer/program.ts'
import { runPeers } from '../../src/sim/peer/run.ts'

const sizes = { peer: { peers: 4, steps: 20 }, pool: { peers: 4, steps: 25 }, rights: { peers: 5, steps: 20 } }
/** Seeds that are tried before a bug counts as missed, starting with one that has found it. */
const tries = 20
const expected = {
  'stages-nothing': ['peer', 1, 'acknowledged objects are on a majority'],
  'overwrites-the-register': ['peer', 1, 'conditional writes have one winner'],
  'skips-a-block': ['peer', 3, 'claimed copies exist'],
  'asks-by-plain-cid': ['peer', 1, 'no message shows the private folder'],
  'trusts-storage': ['peer', 1, 'plain content stays off storage machines'],
  'drops-own-writes': ['pool', 27, 'nothing is lost without a fault'],
  'never-releases': ['pool', 8, 'removed content leaves all stores'],
  'ignores-capacity': ['pool', 8, 'capacity is respected'],
  'keeps-old-key': ['rights', 1, 'the keys of a revoked machine open nothing newer'],
  'ignores-read-only': ['rights', 2, 'rejected edits reach nobody'],
}

async function assertFound([preset, first, checker], bug?) {
  for (let seed = first; seed < first + tries; seed++) {
    const { findings } = await runPeers(preset, { ...sizes[preset], seed, bug })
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
