// The file system code for macOS and Windows, on Linux. Sparse files stand in for placeholders.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { diskError } from '../../../src/content/files/errors.ts'
import { readFolder } from '../../../src/content/files/system/disk.ts'
import { trySyncWithOneFlush } from '../../../src/content/files/system/many-files.ts'
import { syncTogether } from '../../../src/content/files/system/sync-together.ts'
import { DiskFiles } from '../../../src/content/store/block-files.ts'
import { countEvicted } from '../../../src/folders/disk/fs/evicted-count.ts'
import { userFiles } from '../../../src/folders/disk/fs/user-files.ts'
import { checkDownloads, withDownloadConsent } from '../../../src/peer/operations/folders/downloads.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { actAs, systemError } from '../../twins/platform.ts'

function inDirectory(name, work) {
  test(name, { skip: process.platform !== 'linux' && 'imitates other systems on Linux' }, async (t) => {
    using directory = fs.mkdtempDisposableSync(join(tmpdir(), 'potluck-desktop-'))
    const at = (path) => join(directory.path, path)
    fs.mkdirSync(at('a'))
    for (const [path, text] of Object.entries({ here: 'x', 'a/.old.icloud': 'stub', '.potluckignore': '*.iso' }))
      fs.writeFileSync(at(path), text)
    for (const path of ['a/evicted', 'ignored.iso']) {
      fs.writeFileSync(at(path), '')
      fs.truncateSync(at(path), 3_000_000)
    }
    await work(t, at)
  })
}

inDirectory('sharing needs consent for what it would download', async (t, at) => {
  const environment = { countEvicted: (path, options) => countEvicted(new VirtualClock(), path, options) }
  const share = (download) => checkDownloads(environment, at(''), { download })
  assert.match(`${await share()}`, /^iCloud has evicted 1 file/)
  actAs(t, 'darwin')
  const answering = (answer) => withDownloadConsent(share, async () => answer)
  await assert.rejects(share(false), { code: 'DOWNLOAD_NEEDED', message: /downloads 1 file \(2.9 MiB\)/ })
  assert.match((await answering(undefined))[0], /^1 file \(2.9 MiB\).* will be downloaded/, 'scripts keep working')
  await assert.rejects(answering(false), { code: 'DOWNLOAD_NEEDED' })
  assert.equal((await answering(true)).length, 1)
})

inDirectory('a stat shows a placeholder, but not for a sparse file on a disk of Linux', async (t, at) => {
  const files = userFiles({ random: seededRandom(1) })
  const found = async (others) => {
    const stats = await files.statAll([...Array(others).fill(at('here')), at('a/evicted')])
    return stats.findIndex(({ isPlaceholder }) => isPlaceholder)
  }
  assert.equal(await found(20), -1)
  actAs(t, 'darwin')
  assert.deepEqual([await found(1), await found(20)], [1, 20])
})

inDirectory('a reparse point that is listed as a link is what `lstat` says', async (t, at) => {
  actAs(t, 'win32')
  fs.symlinkSync('here', at('link'))
  const listed = ['here', 'a', 'link'].map((name) => ({ name, isSymbolicLink: () => true }))
  t.mock.method(fs, 'readdir', (_path, _options, done) => done(null, listed))
  const [file, directory, link] = (await readFolder(at(''))).entries
  assert.deepEqual([file.isFile(), directory.isDirectory(), link.isSymbolicLink()], [true, true, true])
})

inDirectory('macOS does not flush the drive for each file of a batch, and reports a failure', async (t, at) => {
  if (!process.getBuiltinModule('node:ffi')) return t.skip('needs node:ffi')
  const flush = t.mock.method(fs, 'fsync')
  const sync = (...paths) => syncTogether(paths.map((path) => ({ at: path, path })))
  actAs(t, 'darwin')
  await sync(at('here'))
  await sync(at('gone'), at('here'), at('a/evicted'))
  assert.equal(flush.mock.callCount(), 1)
  await assert.rejects(sync(at('here'), '/dev/null'), { code: 'DISK_FAILED' })
})

inDirectory('macOS flushes large blocks together, and one by one if that fails', async (t, at) => {
  if (!process.getBuiltinModule('node:ffi')) return t.skip('needs node:ffi')
  actAs(t, 'darwin')
  fs.mkdirSync(at('blocks'))
  const flushes = ['fsync', 'fdatasync'].map((name) => t.mock.method(fs, name).mock)
  const counts = () => flushes.map((one) => one.callCount())
  const together = t.mock.fn(trySyncWithOneFlush)
  const deps = { random: seededRandom(1), home: { requireBlocks() {} }, trySyncWithOneFlush: together }
  const [files, names] = [new DiskFiles(deps, at('')), []]
  for (const key of [1, 2, 3].map((byte) => Uint8Array.of(byte)))
    names.push({ key, fileId: await files.write(key, key) })
  await files.syncShards(names)
  const all = ['', ...fs.readdirSync(at('blocks'), { recursive: true })].map((path) => at(join('blocks', path)))
  assert.deepEqual([counts(), together.mock.calls[0].arguments[0].toSorted()], [[0, 0], all.sort()])
  together.mock.mockImplementationOnce(async () => false)
  await files.syncShards(names)
  assert.deepEqual(counts(), [4, 3])
  await files.remove(names.slice(-1))
  await assert.rejects(files.syncShards(names), { code: 'STORE_FAILED' })
})

test('a denial by the privacy rules of macOS names their setting', (t) => {
  actAs(t, 'darwin')
  assert.match(diskError(systemError('EPERM'), 'read', 'Documents').message, /Full Disk Access/)
  assert.doesNotMatch(diskError(systemError('EACCES'), 'read', 'Documents').message, /Full Disk Access/)
})
