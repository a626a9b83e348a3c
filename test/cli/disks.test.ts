// `potluck disk` with and without a running peer, and what `start` does about a home that is not there.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdir, realpath, rename } from 'node:fs/promises'
import { after, test } from 'node:test'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'

const program = await Program.open()
after(() => program[Symbol.asyncDispose]())

test('a service does not create a home', async () => {
  const home = program.path('unmounted')
  const { code, stderr } = await program.run(home, ['start', '--no-create'])
  assert.equal(code, 1)
  assert.match(stderr, /no potluck home/)
  assert.equal(existsSync(home), false)
})

test('capacity follows the disks, and a missing one is a problem until it is given up', async () => {
  const anna = await program.start('anna')
  for (const name of ['one', 'two']) await mkdir(program.path(name))
  const [one, two] = await Promise.all(['one', 'two'].map((name) => realpath(program.path(name))))
  const capacity = async () => (await anna.run('members')).lines[0].capacity
  assert.equal((await anna.run('disk', 'add', one, '--size', '500')).code, 2)
  await anna.run('disk', 'add', one, '--size', '20MB')
  await anna.run('disk', 'add', two, '--size', '30MB')
  assert.equal(await capacity(), 50e6)
  assert.match((await anna.run('folder', 'share', one)).stderr, /would include the blocks/)
  assert.equal((await anna.run('add', one, '--only-hash')).lines[0].skipped, 1, 'add leaves the blocks out')
  await rename(one, `${one}.away`)
  await until('the disk is a problem', async () =>
    (await anna.run('status')).lines[0].problems.some(({ kind }) => kind === 'disk'),
  )
  await anna.end('SIGTERM')
  assert.equal((await anna.run('disk', 'remove', one, '--lost')).code, 0)
  const { lines } = await anna.run('disk', 'ls')
  assert.deepEqual(
    lines.map(({ home, inUse, size }) => [home, inUse, size]),
    [
      [true, false, null],
      [false, true, 30e6],
    ],
  )
})
