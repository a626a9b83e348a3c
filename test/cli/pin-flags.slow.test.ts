// Every command that pins takes the same flags, with a running peer and without one.
import assert from 'node:assert/strict'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { test } from 'node:test'
import { Program } from '../twins/program.ts'

async function succeeding(ran) {
  const { code, stderr, lines } = await ran
  assert.equal(code, 0, stderr)
  return lines
}

test('add, import, pin add and dag put pass each flag of a pin on', async () => {
  await using program = await Program.open()
  const { run } = await program.start('a')
  const file = async (name) => {
    await writeFile(program.path(name), JSON.stringify(`the content of ${name}`))
    return program.path(name)
  }
  const unpinned = async (name) => (await succeeding(run('add', '--no-pin', await file(name))))[0].cid
  await succeeding(run('export', await unpinned('exported'), '-o', program.path('car')))

  const commands = [
    ['add', await file('added')],
    ['import', program.path('car')],
    ['pin', 'add', await unpinned('pinned')],
    ['dag', 'put', await file('value')],
  ]
  let replacing = []
  for (const command of commands) {
    assert.match((await run(...command, '--max-size', '5')).stderr, /larger than the allowed/)

    const label = `label-${command[0]}`
    const flags = ['--label', label, '--copies', '4', '--wait', '1', '--expires', '2100-06-15', ...replacing]
    const [{ cid, held }] = await succeeding(run(...command, ...flags))
    const pins = await succeeding(run('pin', 'ls'))
    const listed = pins.map((pin) => [pin.cid, pin.label, pin.copies, pin.expires.slice(0, 7)])
    assert.deepEqual([held, listed], [1, [[cid, label, 4, '2100-06']]])
    replacing = ['--replaces', cid]
  }

  for (const command of commands) assert.match((await run(...command, '--offload')).stderr, /too few other machines/)
})

test('the dir commands print the changed directory, and pass the flags of a pin on', async () => {
  await using program = await Program.open()
  const { run } = await program.start('a')
  const tree = async (name, ...paths) => {
    for (const path of paths) {
      await mkdir(dirname(program.path(`${name}/${path}`)), { recursive: true })
      await writeFile(program.path(`${name}/${path}`), 'content')
    }
    return program.path(name)
  }
  let [{ cid }] = await succeeding(run('add', await tree('site', 'a', 'b', 'c'), '--label', 'site'))

  for (const [command, ...args] of [
    ['put', program.path('site/a'), 'new/put'],
    ['link', 'site/b', 'linked'],
    ['mkdir', 'empty'],
    ['mv', 'a', 'new/moved'],
    ['delete', 'b', 'c'],
  ]) {
    const [edited] = await succeeding(run('dir', command, 'site', ...args, '--replaces', cid, '--wait', '1'))
    assert.equal(edited.held, 1)
    cid = edited.cid
  }

  const expected = await tree('expected', 'new/put', 'new/moved', 'linked')
  await mkdir(`${expected}/empty`)
  assert.equal((await succeeding(run('add', '--only-hash', expected)))[0].cid, cid)
  assert.equal((await succeeding(run('pin', 'ls'))).length, 1)
  assert.equal((await run('dir', 'delete', 'site', 'linked', 'missing')).code, 3)
})

test('without a running peer, a flag has its effect, a note or a refusal', async () => {
  await using program = await Program.open()
  const run = (...args) => program.run(program.path('home'), args)
  await writeFile(program.path('file'), 'some content')

  const [{ cid, note }] = await succeeding(run('add', '--no-pin', '--label', 'lost', program.path('file')))
  assert.match(note, /label was not stored/)
  await succeeding(run('export', cid, '-o', program.path('car')))

  for (const flags of [
    ['--copies', '2'],
    ['--replaces', cid],
  ])
    assert.match((await run('import', program.path('car'), ...flags)).stderr, /potluck start/)
  await succeeding(run('import', program.path('car'), '--label', 'kept'))
  assert.equal((await succeeding(run('pin', 'ls')))[0].label, 'kept')
})

test('export replaces only a CAR of the same root, unless it is told to', async () => {
  await using program = await Program.open()
  const run = (...args) => program.run(program.path('home'), args)
  const file = program.path('thesis')
  await writeFile(file, 'the only copy')
  const [{ cid }] = (await run('add', file, '--no-pin')).lines

  assert.match((await run('export', cid, '-o', file)).stderr, /TARGET_EXISTS.*overwrite/)
  assert.equal(await readFile(file, 'utf8'), 'the only copy')
  assert.equal((await run('export', cid, '-o', file, '--overwrite')).code, 0)
  assert.equal((await run('export', cid, '-o', file)).code, 0)
})
