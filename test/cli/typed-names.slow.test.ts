// Commands that are given what another command has taken or listed.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { Program } from '../twins/program.ts'

const program = await Program.open()
after(() => program[Symbol.asyncDispose]())
const peer = await program.start('anna')
const put = (text: string) =>
  program.run(program.path('anna'), ['folder', 'put', 'site', '-', 'www/a'], Buffer.from(text))
await peer.run('folder', 'create', 'site')

test('a path that is joined to its folder gets the right command as advice', async () => {
  assert.match((await peer.run('folder', 'versions', 'site/www/a')).stderr, /folder versions site www\/a/)
})

test('unpublish takes a listed name or a published path, unless it has several versions', async () => {
  const local = program.path('local')
  mkdirSync(local)
  writeFileSync(`${local}/a`, 'local')
  await put('first')

  for (const given of ['site/www', local]) {
    const { lines } = await peer.run('publish', given)
    assert.equal((await peer.run('unpublish', given)).lines[0]?.cid, lines[0]!.cid)
  }

  await peer.run('publish', 'site/www')
  await put('second')
  await peer.run('publish', 'site/www')
  assert.match((await peer.run('unpublish', 'site/www')).stderr, /several versions/)
  assert.equal((await peer.run('publish', '--list')).lines.length, 2)
})
