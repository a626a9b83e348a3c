// The summaries of `gc` and `verify`.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { Program } from '../twins/program.ts'

test('result lines keep the plural for a count of one, because scripts parse them', async () => {
  await using program = await Program.open()
  const home = program.path('home')
  const printed = async (command: string) => {
    const child = program.spawn(['--home', home, command])
    const [stdout, stderr] = await Promise.all([text(child.stdout!), text(child.stderr!), once(child, 'close')])
    return stdout + stderr
  }
  await program.run(home, ['add', '--no-pin', '-'], Buffer.from('garbage'))
  assert.match(await printed('gc'), / in 1 blocks; 0 blocks kept$/m)
  await program.run(home, ['add', '--no-pin', '-'], Buffer.alloc(200_000, 1))
  for (const entry of await readdir(join(home, 'blocks'), { recursive: true, withFileTypes: true }))
    if (entry.isFile()) await writeFile(join(entry.parentPath, entry.name), Buffer.alloc(200_000, 2))
  assert.match(await printed('verify'), /^1 blocks, .*: 1 problems\n.*1 block is damaged or missing/s)
})
