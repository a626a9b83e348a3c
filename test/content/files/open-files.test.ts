// Where a process may have few files open, work waits for its turn instead of failing.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { whenFree } from '../../../src/base/open-files.ts'
import { limits } from '../../../src/core/limits.ts'
import { temporaryFolder } from './trees.ts'

test('an open that fails because too many files are open is retried', async () => {
  const codes = ['EMFILE', 'ENFILE', undefined, 'ENOENT']
  const open = async () => {
    const code = codes.shift()
    if (code) throw Object.assign(new Error(code), { code })
    return 'open'
  }
  assert.equal(await whenFree(open), 'open')
  await assert.rejects(whenFree(open), { code: 'ENOENT' })
  assert.deepEqual(codes, [])
})

// Elsewhere the limit is not known.
const skip = process.platform !== 'linux'

test('many directories are added and written concurrently with a limit of 100 open files', {
  skip,
}, async (context) => {
  const home = await temporaryFolder(context)
  const folder = join(home, 'from')
  await mkdir(folder)
  for (let index = 0; index < 40; index++)
    await writeFile(join(folder, `${index}`), randomBytes(2 * limits.inlineBytesMax))
  const program = fileURLToPath(new URL('./few-open-files.ts', import.meta.url))
  await promisify(execFile)('sh', [
    '-c',
    'ulimit -n 100 && exec "$@"',
    'sh',
    process.execPath,
    program,
    join(home, 'home'),
    folder,
    '12',
  ])
})
