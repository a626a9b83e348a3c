// Syncing a whole file system: each caller gets the result for its own path, and no path is run as a shell command.
import assert from 'node:assert/strict'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { syncDisk } from '../../../src/content/files/system/sync-disk.ts'
import { temporaryFolder } from './trees.ts'

test('syncDisk returns true only if the sync succeeded', async (context) => {
  const top = await temporaryFolder(context)
  const [odd, lines] = [join(top, ' "$(exit)" \\ é* '), join(top, 'two\nlines')]
  for (const path of [odd, lines]) await mkdir(path)
  const can = process.platform === 'linux'
  const answers = await Promise.all([odd, join(top, 'missing'), lines, top].map((path) => syncDisk(path, 1)))
  assert.deepEqual(answers, [can, false, false, can])
  assert.equal(await syncDisk(top, 1), can)
})
