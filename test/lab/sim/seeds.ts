// Recorded seeds. A change to the product shifts what a seed does, so a seed can go stale. That fails its test, and the following
// seeds are then tried only to name a replacement.
import assert from 'node:assert/strict'
import { AsyncLocalStorage, createHook } from 'node:async_hooks'
import { test } from 'node:test'
import { peerStoryOf, runPeers } from '../../../src/lab/sim/peer/run.ts'

const seedsAfter = (seed, length) => Array.from({ length }, (_, at) => seed + 1 + at)

/** `finds` runs a seed, and resolves to whether the fault was noticed. */
export async function assertFound(seed, finds, tries = 20) {
  if (await finds(seed)) return
  for (const other of seedsAfter(seed, tries))
    if (await finds(other)) assert.fail(`seed ${seed} is stale: record ${other}, which finds this`)
  assert.fail(`neither seed ${seed} nor the next ${tries} find this`)
}

/** Simulated time goes on while a file, a socket or a thread is waited for, so one seed would give many runs. */
async function withoutRealWaits(run) {
  // An earlier file of the same process may have left timers.
  const [waits, inRun] = [[], new AsyncLocalStorage()]
  const init = (_, type) => {
    if (inRun.getStore() && /^(FS|FILE|TCP|UDP|PIPE|GETADDR|WORKER|ZLIB|Timeout)/.test(type))
      waits.push(new Error(type).stack)
  }
  const hook = createHook({ init, trackPromises: false }).enable()
  const result = await inRun.run(true, run).finally(() => hook.disable())
  assert.deepEqual(
    waits.filter((stack) => /[/\\]src[/\\]/.test(stack)),
    [],
  )
  return result
}

/** Runs a preset of the whole-peer simulator. Together, the seeds must give each of the checks a case to judge. */
export function testPreset(name, { seeds, ...size }, checkers) {
  test(`${name}: short runs find no violation, and exercise every check`, async () => {
    let idle = checkers
    const useful = []
    for (const seed of [...seeds, ...seedsAfter(Math.max(...seeds), 10)]) {
      if (idle.length === 0 && !seeds.includes(seed)) break
      const result = await withoutRealWaits(() => runPeers(name, { ...size, seed }))
      assert.equal(result.findings.length, 0, [`seed ${seed}`, ...peerStoryOf(result)].join('\n'))
      if (idle.some((checker) => result.judged[checker])) useful.push(seed)
      idle = idle.filter((checker) => !result.judged[checker])
    }
    assert.deepEqual(idle, [], 'these checks had no case')
    assert.ok(
      useful.every((seed) => seeds.includes(seed)),
      `the seeds [${seeds}] are stale: record [${useful}]`,
    )
  })
}
