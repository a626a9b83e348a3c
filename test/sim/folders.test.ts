// Folders on whole clusters in simulated trouble: all machines come to the same, and no text is lost.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startFolderPeer } from '../../src/sim/folders/peer.ts'
import { foldersStoryOf, runFolders } from '../../src/sim/folders/run.ts'

// The last one: several machines share one name without knowing of each other, and then the power goes out.
const runs = [
  { seed: 1, peers: 4, steps: 60 },
  { seed: 2, peers: 4, steps: 60 },
  { seed: 91034, peers: 5, steps: 40 },
]

for (const run of runs) {
  test(`seed ${run.seed} keeps every promise`, async () => {
    const result = await runFolders((ports, disk) => startFolderPeer(ports, { copies: 3, graceMs: 60_000, disk }), {
      ...run,
      isVerbose: process.env.VERBOSE !== undefined,
    })
    assert.equal(result.findings.length, 0, [...foldersStoryOf(result), ...result.log].join('\n'))
    assert.ok(result.history.operations.length > 15)
  })
}
