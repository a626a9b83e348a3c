// Creating links from the command line: a local path becomes a URL that anybody can open, a link into a shared folder
// follows its changes, and all links survive a crash.
import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'

const program = await Program.open()
after(() => program[Symbol.asyncDispose]())

test('paths become links that follow a shared folder and survive a crash', async () => {
  const [shared, alone] = [program.path('photos'), program.path('party.txt')]
  await mkdir(join(shared, '2026'), { recursive: true })
  await writeFile(join(shared, '2026', 'first.txt'), 'first')
  await writeFile(alone, 'at eight')
  const gateway = ['--gateway', '127.0.0.1:0']
  const anna = await program.start('anna', ...gateway)
  assert.equal((await anna.run('folder', 'share', shared)).code, 0)
  const made = await Promise.all([join(shared, '2026'), alone].map((path) => anna.run('link', path)))
  const [folder, file] = made.map(({ lines: [link], stderr }) => {
    assert.ok(link, stderr)
    return link
  })
  assert.deepEqual([folder?.ref, folder?.follows, folder?.opens], ['photos/2026', true, 'machine'])
  assert.deepEqual([file?.name, file?.follows], ['party.txt', false])
  assert.equal(await (await fetch(String(file?.url))).text(), 'at eight')
  await writeFile(join(shared, '2026', 'second.txt'), 'second')
  const isShown = async () => (await (await fetch(`${folder?.url}/second.txt`)).text()) === 'second'
  // Asked without a pause, the peer would have time for nothing else.
  await until('the link shows the new file', isShown, { everyMs: 500 })
  await anna.end('SIGKILL')
  const again = await program.start('anna', ...gateway)
  const listed = (await again.run('link', 'ls')).lines.map(({ url }) => String(url))
  const piped = await text(program.spawn(['--home', again.home, 'link', 'ls']).stdout!)
  assert.match(piped, / {2}'photos\/2026' as it is at any time, opens on this machine alone(,|$)/m)
  const secretOf = (url: unknown) => String(url).split('/').at(-1)
  assert.deepEqual(listed.map(secretOf).sort(), [folder, file].map((link) => secretOf(link?.url)).sort())
  const url = listed.find((one) => secretOf(one) === secretOf(file?.url))!
  assert.equal(await (await fetch(url)).text(), 'at eight')
  assert.equal((await again.run('link', 'rm', url)).code, 0)
  assert.equal((await fetch(url)).status, 404)
  assert.equal((await again.run('link', 'rm', url)).code, 3)
})
