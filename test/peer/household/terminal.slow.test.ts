// What the commands ask on a terminal, and what Enter means. `script` of util-linux provides the terminal.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { test } from 'node:test'
import { shellWord } from '../../../src/base/shell-word.ts'
import { Shell } from '../../twins/shell.ts'

const skip = spawnSync('script', ['--version']).status !== 0 && 'script of util-linux is not installed'
const setup = 'setup --no-service --presence sometimes --alerts off'

test('Enter grants nothing, creates no duplicate, and makes a folder private for a friend', { skip }, async () => {
  await using shell = await Shell.open()
  const run = async (machine, line) => (await shell.type(machine, `potluck ${line}`)).stdout.trim()
  const talk = async (machine, line, answers: Record<string, string>) => {
    const typing = Object.entries(answers).map(
      ([question, answer]) =>
        `for _ in $(seq 600); do grep -qsF ${shellWord(question)} .said && break; sleep .1; done; echo ${answer}`,
    )
    const script = `rm -f .said; { ${typing.join('; ')}; } | script -qfec ${shellWord(`potluck ${line}`)} .said`
    const { stdout } = await shell.type(machine, script)
    for (const question of Object.keys(answers)) assert.ok(stdout.includes(question), stdout)
    return stdout
  }
  await shell.machine('first', { 'photos/a': 'a photo' })
  for (const name of ['second', 'friend']) await shell.machine(name)
  await shell.leaveRunning('first', 'potluck start', /is ready/)
  await run('first', 'config devices 127.0.0.1:0')
  await run('friend', `join ${await run('first', 'invite --friend cabin')}`)
  await shell.leaveRunning('friend', 'potluck start', /is ready/)
  await run('friend', 'wait')
  await talk('first', `${setup} --name first --share photos`, {
    'Paste an invite': '',
    'Make photos private?': '',
    'Show one now': 'n',
  })
  assert.match(await run('first', 'folder ls'), /\(private\)/)

  const question = 'access to the private folder photos? [y/N]'
  assert.match(await talk('first', 'ui --pair', { [question]: '' }), /no device was paired/)
  assert.match(await talk('first', 'ui --pair', { [question]: 'y' }), /these folders: photos/)
  assert.equal(JSON.parse(await run('first', '--json ui --pair')).folders, null)

  const invite = async (answer) => /potluck2-[\w-]+/.exec(await talk('first', 'invite', { [question]: answer }))[0]
  await run('second', `join ${await invite('')}`)
  await shell.leaveRunning('second', 'potluck start', /is ready/)
  assert.match(await talk('second', 'folder create photos', { 'a separate folder': '' }), /no folder was created/)
  const answers = { 'folder to share': '', 'Put the folder photos in': '' }
  await talk('second', `${setup} --name second --invite ${await invite('y')}`, answers)
  await run('second', 'wait photos')
  assert.ok(existsSync(`${shell.home('second')}/photos/a`))
})
