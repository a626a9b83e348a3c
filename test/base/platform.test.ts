// The code paths of Windows and macOS, as far as they can run on any system. test/wine runs the Windows build of Node.js.
import assert from 'node:assert/strict'
import childProcess from 'node:child_process'
import callbacks, { existsSync, readFileSync } from 'node:fs'
import fs from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { sharingRetry } from '../../src/base/sharing-retry.ts'
import { shellWord } from '../../src/base/shell-word.ts'
import { makeLink, moveNew } from '../../src/content/files/system/disk.ts'
import { areInUse } from '../../src/content/files/system/in-use.ts'
import { requireEntryName } from '../../src/content/files/write/names.ts'
import { Catalog } from '../../src/content/store/catalog.ts'
import { commitFlusher } from '../../src/content/store/commit-flush.ts'
import { spaceOf } from '../../src/core/reserves.ts'
import { Home } from '../../src/peer/home/home.ts'
import { withFolder } from '../content/store/stores.ts'
import { platformReads } from '../tidy/platform.ts'
import { VirtualClock } from '../twins/clock.ts'
import { actAs, systemError } from '../twins/platform.ts'
import { until } from '../twins/until.ts'

test('sharing violations are retried, but a lasting refusal is waited for only once', async (t) => {
  const clock = new VirtualClock()
  const retry = sharingRetry(clock)
  const outcome = async (code, failures) => {
    let calls = 0
    const call = async () => (calls++ < failures ? Promise.reject(systemError(code)) : 'done')
    const result = retry(call).catch((error) => error.code)
    for (let step = 0; step < 20; step++) await clock.advance(200)
    return [await result, calls]
  }
  actAs(t, 'linux')
  assert.deepEqual(await outcome('EBUSY', 1), ['EBUSY', 1])
  actAs(t, 'win32')
  assert.deepEqual(await outcome('EBUSY', 3), ['done', 4])
  assert.deepEqual(await outcome('ENOSPC', 1), ['ENOSPC', 1])
  assert.deepEqual(await outcome('EPERM', 99), ['EPERM', 9])
  assert.deepEqual(await outcome('EPERM', 99), ['EPERM', 1])
  await clock.advance(10_000)
  assert.deepEqual(await outcome('EPERM', 1), ['done', 2])
})

test('every spelling of a device name is refused on Windows alone', () => {
  for (const name of ['NUL', 'nul .txt', 'COM¹', 'lpt³.tar.gz', 'CONIN$', 'conout$.x']) {
    assert.throws(() => requireEntryName(name, 'win32'), { code: 'NAME_INVALID' }, name)
    requireEntryName(name, 'linux')
  }
  for (const name of ['null', 'com10', 'con tract.txt', 'a.nul']) requireEntryName(name, 'win32')
})

test('suggested commands quote a Windows path for both cmd and PowerShell', (t) => {
  actAs(t, 'win32')
  assert.equal(shellWord('C:\\My Photos'), '"C:\\My Photos"')
})

test('on Windows a key gets its access list before its content', (t) =>
  withFolder(async (directory) => {
    actAs(t, 'win32')
    const calls = []
    let failure = null
    t.mock.method(childProcess, 'execFile', (program, args, _, done) => {
      if (program.endsWith('whoami.exe')) return done(null, '"pc\\anna","S-1-5-21-1-2-3-1001"\r\n')
      calls.push([args.slice(1).join(' '), args[0].endsWith('.new') ? readFileSync(args[0], 'utf8') : args[0]])
      done(failure, '')
    })
    const home = new Home(join(directory, 'home'))
    await home.make()
    await home.writeSecret('identity.key', Uint8Array.of(1))
    await home.make()
    assert.deepEqual(calls, [
      ['/inheritance:r /grant:r *S-1-5-21-1-2-3-1001:(OI)(CI)F /grant:r *S-1-5-18:(OI)(CI)F', home.path],
      ['/inheritance:r /grant:r *S-1-5-21-1-2-3-1001:F /grant:r *S-1-5-18:F', ''],
    ])
    assert.equal(await home.exposesKeys(), false)
    failure = new Error('not NTFS')
    await home.writeSecret('identity.key', Uint8Array.of(2))
    assert.deepEqual(await home.readSecret('identity.key'), Uint8Array.of(2))
    assert.equal(await home.exposesKeys(), true)
  }))

test('keys that others can read are reported', { skip: process.platform === 'win32' && 'needs modes' }, () =>
  withFolder(async (directory) => {
    const home = new Home(directory)
    await home.writeSecret('cluster.key', Uint8Array.of(1))
    await fs.chmod(directory, 0o755)
    assert.equal(await home.exposesKeys(), false)
    await fs.chmod(home.at('cluster.key'), 0o755)
    assert.equal(await home.exposesKeys(), true)
  }),
)

const mockSync = (t, sync) => t.mock.method(fs, 'open', async () => ({ sync, async [Symbol.asyncDispose]() {} }))

test('on macOS a commit is acknowledged only after a flush', (t) =>
  withFolder(async (directory) => {
    actAs(t, 'darwin')
    await using catalog = await Catalog.open(directory)
    const put = () => void catalog.tables.put('row', Uint8Array.of(1))
    await catalog.change(put)
    mockSync(t, () => Promise.reject(systemError('EIO')))
    await assert.rejects(catalog.change(put), { code: 'STORE_FAILED' })
    await assert.rejects(catalog.changeTables(put), { code: 'STORE_FAILED' })
  }))

test('commits made during a flush share the next one', async (t) => {
  const flushes = []
  mockSync(t, () => new Promise((resolve) => flushes.push(resolve)))
  const flush = commitFlusher('data.mdb')
  const done = []
  void flush().then(() => done.push(1))
  await until('the first flush runs', () => flushes.length === 1)
  const later = [2, 3].map((id) => flush().then(() => done.push(id)))
  flushes[0]()
  await until('the second flush runs', () => flushes.length === 2)
  assert.deepEqual(done, [1])
  flushes[1]()
  await Promise.all(later)
  assert.equal(flushes.length, 2)
})

test('a home beyond MAX_PATH is not called damaged', (t) =>
  withFolder(async (directory) => {
    actAs(t, 'win32')
    await assert.rejects(Catalog.open(join(directory, 'a'.repeat(240))), /limited to 242 characters/)
  }))

test('disk space is counted in fragments', () => {
  const counts = { bavail: 1, blocks: 2, bsize: 1_048_576 }
  assert.deepEqual(spaceOf({ ...counts, frsize: 4_096 }), { freeBytes: 4_096, totalBytes: 8_192 })
  assert.equal(spaceOf(counts).freeBytes, 1_048_576)
})

const hasLsof = ['/usr/bin/lsof', '/usr/sbin/lsof'].some((path) => existsSync(path))

test('lsof finds writers, whatever the files are called', { skip: !hasLsof && 'needs lsof' }, (t) =>
  withFolder(async (directory) => {
    actAs(t, 'darwin')
    const paths = ['-é\nf1', 'appended', 'read', 'closed', 'missing'].map((name) => join(directory, name))
    for (const path of paths.slice(0, 4)) await fs.writeFile(path, 'x')
    await using _updated = await fs.open(paths[0], 'r+')
    await using _appended = await fs.open(paths[1], 'a')
    await using _read = await fs.open(paths[2], 'r')
    assert.deepEqual(areInUse(paths), [true, true, false, false, false])
  }),
)

test('the tidy check finds each way to read the platform', () => {
  const found = (text) => platformReads([{ path: 'src/peer/node/a.ts', text }]).length
  const texts = [
    'process.platform',
    'const { env, platform } = process',
    "import { platform } from 'node:os'",
    'platform.name',
  ]
  assert.deepEqual(texts.map(found), [1, 1, 1, 0])
})

test('on macOS a symbolic link that is moved stays a symbolic link', (t) =>
  withFolder(async (directory) => {
    actAs(t, 'darwin')
    const { link } = callbacks
    t.mock.method(callbacks, 'link', (from, to, done) => link(callbacks.realpathSync(from), to, done))
    const [file, from, to] = ['file', 'from', 'to'].map((name) => join(directory, name))
    await fs.writeFile(file, '')
    await fs.symlink('file', from)
    assert.equal(await moveNew(from, file), false)
    assert.equal(await moveNew(from, to), true)
    assert.equal(await fs.readlink(to), 'file')
  }))

test('on Windows Node.js gets the target of a symbolic link as a string', async (t) => {
  actAs(t, 'win32')
  const { mock } = t.mock.method(callbacks, 'symlink', (_target, _path, done) => done())
  await makeLink(Buffer.from('Zoë'), 'link')
  assert.equal(mock.calls[0].arguments[0], 'Zoë')
})
