// The tutorial, typed word for word by an ordinary user on two fresh homes. Each line of output that it shows must appear.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { Shell } from '../twins/shell.ts'

const patternOf = (line) => new RegExp(`^${line.split('…').map(RegExp.escape).join('.*')}$`, 'm')

test('the tutorial works as written', { timeout: 400_000 }, async () => {
  const page = await readFile(new URL('../../docs/tutorial.md', import.meta.url), 'utf8')
  const steps = [...page.matchAll(/^(\w+)\$ (.*)\n((?:(?!\w+\$ |```).*\n)*)/gm)]
  assert.ok(steps.length > 30)
  await using shell = await Shell.open()
  for (const machine of new Set(steps.map((step) => step[1]))) await shell.machine(machine, {}, { ordinary: true })
  let invite = ''
  for (const [, machine, command, output] of steps) {
    const patterns = output.split('\n').filter(Boolean).map(patternOf)
    if (command.startsWith('potluck start')) {
      await shell.leaveRunning(machine, command, patterns[0] ?? /is ready/)
      continue
    }
    const { code, stdout, stderr } = await shell.type(machine, command.replace('potluck2-…', invite))
    const said = `${machine}$ ${command}\n${stdout}${stderr}`
    assert.equal(code, 0, said)
    for (const pattern of patterns) assert.match(stdout, pattern, said)
    if (command === 'potluck invite') invite = stdout.trim()
  }
})
