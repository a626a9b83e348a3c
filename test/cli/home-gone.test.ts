// The home directory is replaced while its peer runs. The peer reports that instead of acknowledging writes that would
// be lost, exits by itself, and does not touch the new directory.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { cp, readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Program } from '../twins/program.ts'

const program = await Program.open()
after(() => program[Symbol.asyncDispose]())

test('a peer whose home directory was replaced refuses writes and exits', async () => {
  const anna = await program.start('anna')
  await rename(anna.home, program.path('moved'))
  await cp(program.path('moved'), anna.home, { recursive: true, filter: (path) => !path.endsWith('.pulse') })
  // As if another peer had started there.
  const others = ['lock', 'cluster.key'].map((name) => join(anna.home, name))
  for (const path of others) await writeFile(path, 'of another')
  const exit = once(anna.process, 'exit')
  // It may notice before it is asked, and is not there any more then.
  const { code, stderr } = await anna.run('rotate')
  assert.notEqual(code, 0)
  assert.match(stderr, /home .* was deleted, moved or replaced|no peer is running|closed the connection before/)
  assert.deepEqual(await exit, [1, null])
  for (const path of others) assert.equal(await readFile(path, 'utf8'), 'of another')
})
