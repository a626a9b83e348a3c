// Each switch of ways.ts asks on a terminal, and changes nothing before the user agrees. `script` of util-linux provides
// the terminal.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { test } from 'node:test'
import { shellWord } from '../../../../src/base/shell-word.ts'
import { Shell } from '../../../twins/shell.ts'
import { switches } from './ways.ts'

const skip = spawnSync('script', ['--version']).status !== 0 && 'script of util-linux is not installed'

const untilSaid = (text) => `for _ in $(seq 600); do grep -qsF ${shellWord(text)} .said && break; sleep .1; done`

const readers = {
  everybody: {
    lists: /would make its 1 pin and any unpinned content public/,
    done: /applies after the next|all its content is public/,
    setting: 'network',
  },
  'a cluster': {
    lists: /If you join, every member .* can read and change: 1 pin/,
    done: /joined/,
    setting: 'bootstrap',
  },
}

for (const { line, to, keepsRunning } of switches)
  test(`'${line}' asks before ${to} can read`, { skip }, async () => {
    const { lists, done, setting } = readers[to]
    await using shell = await Shell.open()
    const run = async (machine, line) => (await shell.type(machine, `potluck ${line}`)).stdout
    const talk = async (answer) => {
      const interrupt = keepsRunning && answer === 'y' ? `; ${untilSaid('is ready')}; printf '\\003'` : ''
      const typing = `${untilSaid('[y/N]')}; echo ${answer}${interrupt}`
      const script = `rm -f .said; { ${typing}; } | script -qfec ${shellWord(`potluck ${line}`)} .said`
      return (await shell.type('ben', script)).stdout
    }

    // The pin is made without a running peer, so it has no record yet.
    await shell.machine('ben', { taxes: 'salary', 'docs/note': 'note' })
    await run('ben', `export ${(await run('ben', 'add taxes --no-pin')).trim()} -o taxes.car`)
    await run('ben', 'import taxes.car')

    if (to === 'a cluster') {
      await shell.machine('anna')
      await shell.leaveRunning('anna', 'potluck start', /is ready/)
      await writeFile(`${shell.home('ben')}/invite`, await run('anna', 'invite'))
    }

    const before = await run('ben', `config ${setting}`)
    const declined = await talk('')
    assert.match(declined, lists)
    assert.match(declined, /not confirmed/)
    assert.equal(await run('ben', `config ${setting}`), before)

    const agreed = await talk('y')
    assert.match(agreed, done)
    assert.doesNotMatch(agreed, /not confirmed/)
    assert.notEqual(await run('ben', `config ${setting}`), before)
  })
