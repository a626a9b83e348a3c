// Which code the launcher runs. A checkout that has changed must never run a bundle that was built before the change.
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { cp, mkdir, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { runJoined } from '../../src/cli/joined.js'
import { stateOfSources } from '../../src/cli/sources.js'
import { describeError } from '../../src/peer/home/errors.ts'
import { heapFlags } from '../../src/peer/node/heap.ts'

const top = await mkdtemp(join(tmpdir(), 'potluck-launch-'))
after(() => rm(top, { recursive: true, force: true }))

async function put(path: string, text: string): Promise<void> {
  await mkdir(join(top, path, '..'), { recursive: true })
  await writeFile(join(top, path), text)
}

async function runs(): Promise<string> {
  const env = { ...process.env, NODE_COMPILE_CACHE: join(top, 'compiled') }
  return (await promisify(execFile)(process.execPath, [join(top, 'src/cli/launch.js')], { env })).stdout.trim()
}

const says = (what: string) => `export const main = () => console.log('${what}')`

/** As tools/bundle.js writes it. */
const joined = (what: string) => `(function (exports) { exports.main = () => console.log('${what}') })`

test('an installed package runs its bundle; a checkout does so only while nothing has changed', async () => {
  for (const name of ['launch.js', 'joined.js', 'sources.js'])
    await cp(join(import.meta.dirname, '../../src/cli', name), join(top, 'src/cli', name))
  await put('package.json', '{ "type": "module" }')
  await put('node_modules/.package-lock.json', '{}')
  await put('dist/cli/main.js', says('built'))
  assert.equal(await runs(), 'built')
  await put('dist/bundle/main.js', joined('bundle'))
  assert.equal(await runs(), 'bundle')

  await put('src/cli/main.ts', says('source'))
  await put('src/deep/down/one.ts', '')
  assert.equal(await runs(), 'source', 'the build has not ended')
  await put('dist/bundle/made-from', stateOfSources(top))
  assert.equal(await runs(), 'bundle')
  const changes: [path: string, text: string][] = [
    ['src/deep/down/one.ts', 'changed'],
    ['src/deep/new.ts', ''],
    ['node_modules/.package-lock.json', '{ "packages": {} }'],
  ]
  for (const [path, text] of changes) {
    await put(path, text)
    assert.equal(await runs(), 'source', path)
    await put('dist/bundle/made-from', stateOfSources(top))
    assert.equal(await runs(), 'bundle')
  }
  await rm(join(top, 'src/deep/new.ts'))
  assert.equal(await runs(), 'source')
})

test('compiled code is cached once, and used only for the bundle that it was compiled from', async () => {
  const program = join(top, 'program.js')
  const cache = join(top, 'kept/compiled')
  const text = (answer: number) => `(function (exports) { exports.answer = () => ${answer} })`
  const run = async () => {
    const { answer, keepCompiled } = runJoined(program, cache) as { answer(): number; keepCompiled(): void }
    const given = answer()
    keepCompiled()
    return [given, (await stat(cache)).ino]
  }
  await writeFile(program, text(10))
  const first = await run()
  assert.equal(first[0], 10)
  assert.deepEqual(await run(), first)

  // V8 itself would take the old code, since the source is as long as before.
  await writeFile(program, text(20))
  const second = await run()
  assert.equal(second[0], 20)
  assert.deepEqual(await run(), second)

  const whole = await readFile(cache)
  for (const damaged of [whole.subarray(0, 100), Buffer.alloc(whole.length), Buffer.alloc(0)]) {
    await writeFile(cache, damaged)
    const { ino } = await stat(cache)
    const repaired = await run()
    assert.equal(repaired[0], 20)
    assert.notEqual(repaired[1], ino, 'it is replaced')
    assert.deepEqual(await run(), repaired, 'and the replacement is used')
  }
})

test('a further part is read when it is needed, once, and only if it is from the same build', async () => {
  const header = '(function (exports, require, module, filename, dirname, meta)'
  const further = (build: string) =>
    `${header} { const a = { list: [] }; exports.offers = () => ({ 'a.ts': () => a }) })\n// ${build}\n`
  await put('parts/main.js', `${header} { exports.list = () => meta.fromPart('rest', 'a.ts', 'list') })\n// one\n`)
  const start = () => runJoined(join(top, 'parts/main.js')) as { list(): unknown[] }

  const program = start()
  await put('parts/rest.js', further('one'))
  assert.equal(program.list(), program.list())

  const overtaken = start()
  await put('parts/rest.js', further('two'))
  const isExplained = (error) => /^potluck was upgraded or rebuilt .*: run it again$/.test(describeError(error).message)
  assert.throws(() => overtaken.list(), isExplained)
})

test('the first line gives env no options, which BusyBox does not support', async () => {
  const launcher = await readFile(join(import.meta.dirname, '../../src/cli/launch.js'), 'utf8')
  assert.equal(launcher.split('\n')[0], '#!/usr/bin/env node')
})

test('a peer runs with the heap flags and 16 file threads, in the process that was started', {
  skip: process.platform === 'win32' && 'Windows cannot replace a process',
}, async () => {
  const launcher = join(top, 'flags/src/cli/launch.js')
  await cp(join(import.meta.dirname, '../../src/cli/launch.js'), launcher)
  const report =
    'JSON.stringify([process.pid, process.execArgv, process.argv.slice(2), process.env.UV_THREADPOOL_SIZE])'
  await put('flags/package.json', '{ "type": "module" }')
  await put('flags/dist/cli/main.js', `export const main = () => console.log(${report})`)
  const ownFlags = ['--max-semi-space-size=8']
  for (const [flags, args, expected, threads = null, given] of [
    [[], ['--home', 'a b', 'start'], heapFlags, '16'],
    [ownFlags, ['start'], ownFlags, '16'],
    [heapFlags, ['start', '--no-create'], heapFlags, '16'],
    [heapFlags, ['start'], heapFlags, '8', '8'],
    [[], ['status'], []],
    [[], ['add', '--name', 'start', '/dev/fd/63'], []],
  ]) {
    const running = promisify(execFile)(process.execPath, [...flags, launcher, ...args], {
      env: { ...process.env, UV_THREADPOOL_SIZE: given },
    })
    const { stdout, stderr } = await running
    assert.deepEqual(JSON.parse(stdout), [running.child.pid, expected, args, threads])
    assert.equal(stderr, '')
  }
})

test('a command goes on without its progress bar if that cannot be loaded', () => {
  const program = `
    import { registerHooks } from 'node:module'
    import { Output } from ${JSON.stringify(new URL('../../src/cli/output.ts', import.meta.url))}
    registerHooks({ resolve() { throw new Error('upgraded') } })
    process.stderr.isTTY = true
    new Output({}).progress({ phase: 'reading', done: 1, total: 2, unit: 'bytes' })`
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '--eval', program], {
    encoding: 'utf8',
  })
  assert.equal(status, 0, stderr)
})
