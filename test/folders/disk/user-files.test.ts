// The file system port on a real disk.
import assert from 'node:assert/strict'
import { chmod, mkdir, readdir, rmdir, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { temporaryPath, underWay } from '../../../src/content/files/write/temporary.ts'
import { userFiles } from '../../../src/folders/disk/fs/user-files.ts'
import { temporaryFolder } from '../../content/files/trees.ts'

test('a replaced directory has a new fingerprint, even with the same inode', async (context) => {
  const path = join(await temporaryFolder(context), 'photos')
  const files = userFiles({ random: seededRandom(1) })
  const marks = new Set<string>()
  for (let at = 0; at < 3; at++) {
    await mkdir(path)
    marks.add((await files.stat(path))!.fingerprint)
    marks.add(((await files.statAll(Array(20).fill(path))) as { fingerprint: string }[])[0]!.fingerprint)
    await rmdir(path)
  }
  assert.equal(marks.size, 3)
})

test('removing leftovers keeps the temporary files of a resumable get', async (context) => {
  const folder = await temporaryFolder(context)
  const random = seededRandom(1)
  const [begun, left] = [temporaryPath(join(folder, 'film'), random), temporaryPath(join(folder, 'film'), random)]
  for (const path of [begun, left]) await writeFile(path, 'half')
  await userFiles({ random, begun: () => new Set([begun]) }).removeLeftovers(folder)
  assert.deepEqual(await readdir(folder), [basename(begun)])
})

test('a file that is being written is no leftover, however the disk spells it', async (context) => {
  const [folder, random] = [await temporaryFolder(context), seededRandom(1)]
  const path = temporaryPath(join(folder, 'caf\u00e9'), random)
  underWay.add(path)
  context.after(() => underWay.delete(path))
  await writeFile(path.normalize('NFD'), 'half')
  await userFiles({ random }).removeLeftovers(folder)
  assert.equal((await readdir(folder)).length, 1)
})

test('special mode bits of a directory are reported', { skip: process.platform === 'win32' }, async (context) => {
  const path = await temporaryFolder(context)
  await chmod(path, 0o1777)
  assert.deepEqual((await userFiles({ random: seededRandom(1) }).stat(path)).unsent, ['special mode'])
})
