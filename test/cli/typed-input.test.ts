// Typed input through real processes: the commands and the HTTP API use the shared parsers and pass on their warnings.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { after, test } from 'node:test'
import { Command } from 'commander'
import { define } from '../../src/cli/define.ts'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'

const program = await Program.open()
after(() => program[Symbol.asyncDispose]())

test('a command that only reads names a mistyped home and does not create it', async () => {
  const home = program.path('typo')
  for (const [command, code] of Object.entries({ status: 0, config: 0, 'ls photos': 6, verify: 1 })) {
    const ran = await program.run(home, command.split(' '))
    assert.equal(ran.code, code, ran.stderr)
    assert.ok(ran.stderr.includes(`no potluck home directory at ${home}`), command)
    assert.equal(existsSync(home), false, command)
  }
})

test('retention is set as people type it and reaches the other machine', async () => {
  const [anna, ben] = await program.cluster(['anna', 'ben'])
  const path = program.path('photos')
  await mkdir(path)
  await writeFile(`${path}/a.txt`, 'a')
  const { token } = JSON.parse(await readFile(`${ben!.home}/api.json`, 'utf8'))
  const headers = { authorization: `Bearer ${token}`, accept: 'application/json', 'content-type': 'application/json' }
  const post = (operation: string, args: object) =>
    fetch(`${ben!.api}/api/v1/folder/${operation}`, {
      method: 'POST',
      headers,
      body: JSON.stringify({ name: 'photos/', ...args }),
    })
  assert.match((await anna!.run('folder', 'share', path, '--keep', '90')).stderr, /ambiguous: write 90d for days/)
  assert.equal((await anna!.run('folder', 'share', path, '--keep', '90d')).code, 0)
  assert.match((await anna!.run('folder', 'set', path, '--keep', '6m')).stderr, /ambiguous/)
  assert.match((await anna!.run('folder', 'snapshot', path, 'kept', '--lock', '6M')).stderr, /ambiguous/)
  assert.match((await anna!.run('config', 'lock.max', '90')).stderr, /ambiguous/)
  await until('ben opens it', async () => (await post('open', { path: program.path('copy') })).ok)
  assert.equal((await anna!.run('folder', 'set', path, '--keep', '1 week')).lines[0]?.keepMs, 7 * 86_400_000)
  await until('ben has the new period', async () => (await (await post('status', {})).text()).includes('"7 days"'))
  assert.equal((await post('set', { keepMs: '90' })).status, 400)
  assert.match(await (await post('set', { keepMs: '3M' })).text(), /ambiguous/)
  assert.match(await (await post('snapshot', { label: 'kept', lockMs: '3m' })).text(), /ambiguous/)
  await until('the file is listed', async () =>
    (await (await post('diff', { sinceMs: 'yesterday' })).text()).includes('a.txt'),
  )
  assert.equal((await anna!.run('folder', 'versions', './photos/', `${path}/a.txt`)).lines[0]?.path, 'a.txt')
})

test('folder commands expand ~ in local paths, but not in paths within the folder', async () => {
  const received = async (name: string) => {
    const folder = new Command('folder').option('--home <dir>', '', program.directory)
    const paths: string[] = []
    define(folder, {
      name,
      args: '<path...>',
      summary: '',
      examples: [],
      action: async (_, args) => void paths.push(...args),
    })
    await folder.parseAsync([name, '~/a'], { from: 'user' })
    return paths
  }
  for (const name of ['mv', 'accept', 'revert']) assert.deepEqual(await received(name), ['~/a'], name)
  for (const name of ['share', 'open', 'recover']) assert.deepEqual(await received(name), [`${homedir()}/a`], name)
})
