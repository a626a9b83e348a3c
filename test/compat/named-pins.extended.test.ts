// The simulation of names that keep their content, in which the member that only stores runs the last release.
// POTLUCK_SEEDS sets the number of seeds.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { presets } from '../../src/lab/sim/peer/presets.ts'
import { PeerProgram } from '../../src/lab/sim/peer/program.ts'
import { peerStoryOf, runPeers } from '../../src/lab/sim/peer/run.ts'
import { lacksRelease, lastRelease, openRelease } from '../twins/last-release.ts'

const seedCount = Number(process.env.POTLUCK_SEEDS ?? 4)
const { peers, steps } = presets.names

test(`names keep their content beside a member of ${lastRelease}`, {
  skip: (await lacksRelease(lastRelease)) ?? false,
}, async (t) => {
  await using release = await openRelease(lastRelease)
  const older = await import(pathToFileURL(join(release.source, 'src/lab/sim/peer/program.ts')).href)

  const startPresent = PeerProgram.start
  let olderStarts = 0
  t.mock.method(PeerProgram, 'start', (ports, options) => {
    if (ports.name !== `p${peers}`) return startPresent(ports, options)

    olderStarts++
    return older.PeerProgram.start(ports, options)
  })

  const failures = new Map()
  for (let seed = 1; seed <= seedCount; seed++) {
    const result = await runPeers('names', { peers, steps, seed })
    if (result.findings.length > 0) failures.set(seed, peerStoryOf(result).join('\n'))
    PeerProgram.start.mock.resetCalls()
  }

  assert.equal(failures.size, 0, `the seeds ${[...failures.keys()]} fail\n${[...failures.values()][0]}`)
  assert.ok(olderStarts >= seedCount)
})
