// The two long command lists are grouped by task and fit a terminal of 80 columns.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { program } from '../../src/cli/main.ts'

const root = program()
const folder = root.commands.find((command) => command.name() === 'folder')

function helpOf(command) {
  const parts = []
  command.configureOutput({ writeOut: (text) => parts.push(text), getOutHelpWidth: () => 80 }).outputHelp()
  return parts.join('')
}

for (const parent of [root, folder])
  test(`the help of ${parent.name()} shows each command in a group, on one line`, () => {
    const lines = helpOf(parent).split('\n')
    for (const line of lines) assert.ok(line.length <= 80, `too long: ${line}`)
    const rows = lines.map((line) => line.trim().replace(/ +/g, ' '))
    for (const command of parent.commands) {
      assert.ok(command.helpGroup(), `add '${command.name()}' to src/cli/command-groups.ts`)
      assert.ok(rows.includes(`${command.name()} ${command.summary()}`), `the line of '${command.name()}' wraps`)
    }
    assert.ok(!lines.includes('Commands:'))
  })

test('the content store comes first, and sim and bench last', () => {
  const names = (parent) => [...helpOf(parent).matchAll(/^ {2}([a-z]+) {2}/gm)].map(([, name]) => name)
  assert.deepEqual(names(root).slice(0, 2), ['add', 'get'])
  assert.deepEqual(names(root).slice(-2), ['sim', 'bench'])
  assert.deepEqual(names(folder).slice(0, 2), ['share', 'open'])
})
