// What commands say on stderr when their effect differs from what their words suggest.
import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { test } from 'node:test'
import { Program } from '../twins/program.ts'

test('commands report overruled options and similar zones, also without a running peer', async () => {
  await using program = await Program.open()
  const first = await program.start('first', '--zone', 'Дача')
  const second = await program.start('second')
  const clash = /warning: the zones 'дача' and 'Дача' differ only in case/

  const invited = await first.run('invite', '--zone', 'дача')
  assert.match(invited.stderr, clash)
  assert.match((await second.run('join', invited.lines[0].line)).stderr, clash)
  assert.match((await second.run('config', 'zone', 'дача')).stderr, clash)

  const [{ cid }] = (await first.run('add', import.meta.filename)).lines
  assert.match((await second.run('pin', 'add', cid, '--copies', '2')).stderr, /keeps 3 copies instead of 2/)
  assert.match((await first.run('config', 'copies', '4')).stderr, /existing pins keep/)
  assert.match((await first.run('pin', 'rm', cid)).stderr, /also needs stays stored/)
  const unpinned = await first.run('add', import.meta.filename, '--no-pin', '--name', 'x')
  assert.match(unpinned.stderr, /does not keep/)
  assert.doesNotMatch(unpinned.stderr, /warning/)

  await second.end('SIGTERM')
  assert.doesNotMatch((await second.run('config', 'zone', 'Дача')).stderr, /warning/)
  assert.match((await second.run('config', 'zone', 'дача')).stderr, clash)
})

test('the first start, wait and invite on a lone machine say what a newcomer needs', async () => {
  await using program = await Program.open()
  const lone = await program.start('lone')
  await mkdir(program.path('photos'))
  await writeFile(program.path('photos/one.txt'), 'one')
  await lone.run('folder', 'share', program.path('photos'))

  const waited = await lone.run('wait')
  assert.equal(waited.code, 0)
  assert.match(waited.stderr, /^no other machine can keep a copy yet, so .*would be lost.*'potluck invite'/m)

  const invited = await lone.run('invite')
  assert.match(invited.stderr, /^run .*'potluck join INVITE' on the other machine; keep the invite secret/)

  const mistyped = await lone.run('config', 'repairGrace', '1h')
  assert.match(mistyped.stderr, /did you mean 'repair.grace'/)

  const joined = await lone.run('folder', 'versions', 'photos/one.txt')
  assert.match(joined.stderr, /'potluck folder versions photos one.txt'/)

  await lone.end('SIGTERM')
  assert.match(await lone.stderr, /that is normal on a first start/)
})
