// Every test file belongs to exactly one suite, and a run that finds no test fails.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdir, mkdtempDisposable, readdir, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import * as fc from 'fast-check'
import slowFiles from '../../tools/slow-tests.json' with { type: 'json' }
import { testFiles, usesRealTime } from '../../tools/test-files.ts'

const root = join(import.meta.dirname, '../..')

test('files at any depth are divided by name and by list', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-suites-'))
  const { path } = directory
  assert.throws(() => testFiles(path, 'all', []), /no test files/)
  const quick = ['test/a.test.ts', 'test/b/c/d/e.test.ts']
  const slow = ['test/listed.test.ts', 'test/named.slow.test.ts']
  const extended = ['test/z.extended.test.ts']
  for (const file of [...quick, ...slow, ...extended, 'test/fixture.ts', 'test/b/node_modules/x/x.test.ts']) {
    await mkdir(dirname(join(path, file)), { recursive: true })
    await writeFile(join(path, file), '')
  }
  assert.deepEqual(testFiles(path, 'quick', [slow[0]]), quick)
  assert.deepEqual(testFiles(path, 'slow', [slow[0]]), slow)
  assert.deepEqual(testFiles(path, 'extended', [slow[0]]), extended)
  assert.deepEqual(testFiles(path, 'all', [slow[0]]), [...quick, ...slow, ...extended])
  assert.throws(() => testFiles(path, 'quick', ['test/gone.test.ts']), /do not exist: test\/gone/)
  assert.throws(() => testFiles(path, 'fast', []), /unknown suite/)
})

test('every component that has tests has some in the quick suite', async () => {
  const components = await readdir(join(root, 'src'))
  const covered = (suite) => {
    const files = testFiles(root, suite, slowFiles)
    return components.filter((name) => files.some((file) => file.startsWith(`test/${name}/`)))
  }
  assert.deepEqual(covered('quick'), covered('all'))
})

test('a file uses real time if one of its helpers does', () => {
  assert.ok(usesRealTime(root, 'test/interfaces/kubo/files-cluster.slow.test.ts'))
  assert.ok(usesRealTime(root, 'test/interfaces/page/history.slow.test.ts'))
  assert.ok(!usesRealTime(root, 'test/peer/sharing/links/items.slow.test.ts'))
})

test('the runner fails when a path selects nothing', () => {
  for (const args of [['test/nothing'], ['--except=test/nothing'], ['test/tools', '--except=test/tools']]) {
    const { status, stderr } = spawnSync(process.execPath, [join(root, 'tools/run-tests.ts'), 'all', ...args])
    assert.equal(status, 1)
    assert.match(String(stderr), /no test file/)
  }
})

test('an unhandled rejection fails its file and shows where it came from', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-suites-'))
  const file = join(directory.path, 'rejecting.mjs')
  await writeFile(
    file,
    `import { test } from 'node:test'
    async function forgotten() { throw new Error('nobody waits for this') }
    test('passes', async () => { forgotten(); await new Promise(setImmediate) })`,
  )
  const preload = `--import=${new URL('../../tools/untracked-promises.js', import.meta.url)}`
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
  const { status, stdout } = spawnSync(process.execPath, ['--test', '--test-reporter=spec', preload, file], { env })
  assert.equal(status, 1)
  assert.match(String(stdout), /at forgotten /)
})

test('a property without a seed gets the same cases every time', {
  skip: !process.env.npm_lifecycle_event && 'needs npm test',
}, async () => {
  const cases = () => fc.sample(fc.nat())
  assert.deepEqual(await cases(), await cases())
})
