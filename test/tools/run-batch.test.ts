// Test files that share a process behave as if each had its own.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { formatCosts, readCosts } from '../../tools/test-costs.ts'
import { batchesOf } from '../../tools/test-files.ts'

const head = `import { after, afterEach, before, beforeEach, describe, mock, test } from 'node:test'
const say = (word) => async () => { await new Promise(setImmediate); console.error('>', word) }
await new Promise(setImmediate)
`

function run(...sources) {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-batch-'))
  const files = sources.map((_, at) => `${at}.mjs`)
  for (const [at, file] of files.entries()) writeFileSync(join(directory.path, file), head + sources[at])
  const tool = (name) => new URL(`../../tools/${name}`, import.meta.url).href
  const entry = `import { runBatch } from ${JSON.stringify(tool('run-batch.ts'))}
    await runBatch(${JSON.stringify(files)}, 'costs.tsv')`
  writeFileSync(join(directory.path, 'entry.mjs'), entry)
  const args = [`--import=${tool('untracked-promises.js')}`, '--test-reporter=tap', 'entry.mjs']
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: directory.path, env, encoding: 'utf8' })
  const all = (text, pattern) => Array.from(text.matchAll(pattern), ([, found]) => found)
  const costs = readCosts(join(directory.path, 'costs.tsv'))
  return { status, said: all(stderr, /^> (.*)/gm), failed: all(stdout, /^ *not ok \d+ - (.*)/gm), costs }
}

test('hooks, mocks and the environment end with their file', () => {
  const { status, said, costs } = run(
    `before(say('before')); after(say('after')); beforeEach(say('begin')); afterEach(say('end'))
    test('a', say('a')); test('b', say('b'))
    process.env.LEFT = 'over'; mock.method(Math, 'abs', () => 'mocked')`,
    `after(say('last')); before(say('first'))
    describe('suite', () => { after(say('suite ends')); test('c', say(process.env.LEFT ?? Math.abs(-1))) })
    test('d', () => new Promise((resolve) => setTimeout(resolve, 1).unref()).then(say('d')))`,
  )
  assert.equal(said.join(', '), 'before, begin, a, end, begin, b, end, after, first, 1, suite ends, d, last')
  assert.equal(status, 0)
  assert.match(formatCosts(costs), /^file\t.*\n0\.mjs\t[\d.]+\t[\d.]+\n1\.mjs\t/)
})

test('a failure to load, set up or clean up fails the run, and not the next file', () => {
  const { status, said, failed } = run(
    "throw new Error('load')",
    "before(() => Promise.reject(new Error('set-up'))); after(say('cleaned')); test('a', say('a'))",
    "after(() => Promise.reject(new Error('clean-up'))); test('b', say('b'))",
    "test('c', say('c'))",
  )
  assert.deepEqual(said, ['cleaned', 'b', 'c'])
  assert.deepEqual(failed, ['0.mjs loads', 'a', '2.mjs cleans up'])
  assert.equal(status, 1)
})

test('batches have every file once, leave work for the other processes, and begin with the longest', async () => {
  const file = fc.record({ seconds: fc.nat(30), isAlone: fc.boolean() })
  await fc.assert(
    fc.property(fc.array(file, { size: 'medium' }), (all) => {
      const files = Object.keys(all)
      const how = { secondsOf: (at) => all[at].seconds, needsProcess: (at) => all[at].isAlone, concurrency: 4 }
      const batches = batchesOf(files, how)
      assert.deepEqual(batches.flat().sort(), files.toSorted())
      const lengths = batches.map((batch) => batch.reduce((sum, at) => sum + all[at].seconds, 0))
      const total = all.reduce((sum, { seconds }) => sum + seconds, 0)
      for (const [at, batch] of batches.entries()) {
        assert.ok(batch.length === 1 || (lengths[at] <= total / 8 && !batch.some(how.needsProcess)))
        assert.ok(at === 0 || lengths[at] <= lengths[at - 1])
      }
    }),
  )
  const even = batchesOf([...'abcdefgh'], { secondsOf: () => 1, needsProcess: () => false, concurrency: 1 })
  assert.deepEqual(
    even.map(({ length }) => length),
    [4, 2, 2],
  )
})
