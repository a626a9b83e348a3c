// `folder set --private` as a script runs it: without a terminal, and with a peer that is killed as soon as the command returns.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { Program } from '../../twins/program.ts'

test('the command lists a key, needs --yes without a terminal, and says what the members have seen', async () => {
  await using program = await Program.open()
  const first = await program.start('anna')
  mkdirSync(program.path('photos'))
  writeFileSync(program.path('photos/a.txt'), 'sand')
  await first.run('folder', 'share', program.path('photos'))
  await first.run('key', 'create', 'backup')
  const refused = await first.run('folder', 'set', 'photos', '--private')
  assert.equal(refused.code, 2)
  assert.match(refused.stderr, /CONFIRMATION_NEEDED.*backup.* stops working.*no terminal.*--yes/)
  const done = await first.run('folder', 'set', 'photos', '--private', '--yes')
  assert.deepEqual([done.code, done.lines[0].private], [0, true])
  assert.match(done.stderr, /members have already seen this folder unencrypted/)
  await first.end('SIGKILL')

  writeFileSync(program.path('photos/b.txt'), 'sun')
  const second = await program.again('anna', first)
  assert.equal((await second.run('wait')).lines[0].folders[0].files, 2)
  const [status] = (await second.run('folder', 'status')).lines
  assert.deepEqual([status.private, status.converting], [true, undefined])
})
