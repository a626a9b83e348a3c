// Peers that fetch the same blocks take them from each other, and a bad helper costs little.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { playCrowd } from '../../../src/lab/sim/crowd/crowd.ts'
import { runCrowd } from '../../../src/lab/sim/crowd/run.ts'

const KiB = 1024

/** The seeder needs 16 s for one copy. The first fetcher starts before the others. */
async function play({ count = 5, blocks = 128, blockBytes = 64 * KiB, each = {}, first = {} }) {
  const rate = (blocks * blockBytes) / 16
  const link = { bytesPerSecond: 20 * rate, delayMs: 5, isLimit: true }
  const fetchers = Array.from({ length: count }, (_, at) => ({ ...link, ahead: 16, startMs: at * 200, ...each }))
  Object.assign(fetchers[0], first)

  const played = await playCrowd({ blocks, blockBytes, seeder: { ...link, bytesPerSecond: rate }, fetchers })
  assert.deepEqual(
    played.fetched.filter(({ outcome }) => outcome === 'failed'),
    [],
  )
  return { ...played, seconds: Math.max(...played.fetched.map(({ endMs }) => endMs)) / 1_000 }
}

for (const [name, shape] of Object.entries({
  'eight readers that store nothing': { count: 8 },
  'two readers': { count: 2 },
  pins: { each: { ahead: undefined } },
  'small files': { blocks: 2_000, blockBytes: 2 * KiB, each: { ahead: 512 } },
  'blocks that take longer than a helper may be silent': { blocks: 3, blockBytes: 1024 * KiB },
  'uplinks that are little faster than that of the seeder': { each: { bytesPerSecond: 700 * KiB } },
}))
  test(`the seeder sends about one copy: ${name}`, async () => {
    const { copies, seconds, bystanderBytes } = await play(shape)
    assert.ok(copies < 1.3 && seconds < 24, `${copies} copies in ${seconds} s`)
    assert.equal(bystanderBytes, 0)
  })

for (const [name, first] of Object.entries({
  'has a weak uplink': { bytesPerSecond: 20 * KiB },
  lies: { fault: { kind: 'lies', atMs: 2_000 } },
  leaves: { fault: { kind: 'leaves', atMs: 2_000 } },
  freezes: { fault: { kind: 'freezes', atMs: 2_000 } },
}))
  test(`the others go on if the leading fetcher ${name}`, async () => {
    const { copies, seconds } = await play({ first })
    assert.ok(copies < 1.6 && seconds < 26, `${copies} copies in ${seconds} s`)
  })

test('the delays of weak helpers do not add up behind a fast seeder', async () => {
  const link = { bytesPerSecond: 50_000, delayMs: 5, isLimit: true }
  const fetchers = Array.from({ length: 6 }, () => ({ ...link, startMs: 0 }))
  const seeder = { ...link, bytesPerSecond: 20_000_000 }

  const { fetched } = await playCrowd({ blocks: 32, blockBytes: 256 * KiB, seeder, fetchers })
  for (const { outcome, endMs } of fetched) assert.ok(outcome === 'ok' && endMs < 6_000, `${outcome} in ${endMs} ms`)
})

test('drawn crowds pass every checker', async () => {
  const judged = new Set()
  for (const seed of [1, 2, 20, 30, 55, 98, 490]) {
    const result = await runCrowd({ seed, peers: 8, steps: 64 })
    assert.deepEqual(result.findings, [], result.story.join('\n'))
    for (const checker of Object.keys(result.judged)) judged.add(checker)
  }
  assert.equal(judged.size, 5)
})
