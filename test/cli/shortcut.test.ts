// The bundle declares only the chosen command if that is a frequent one. Users must not notice a difference.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Command } from 'commander'
import { program } from '../../src/cli/main.ts'
import { programFor } from '../../src/cli/shortcut.ts'

function helpOf(root: Command, name: string): string {
  const command = root.commands.find((candidate) => candidate.name() === name)!
  let text = ''
  command.configureOutput({ writeOut: (written) => (text += written) }).outputHelp()
  return text
}

test('a frequent command is the same without the others', () => {
  for (const name of ['add', 'send', 'status']) assert.equal(helpOf(programFor([name])!, name), helpOf(program(), name))
})

test('only the name of the command decides, not a value or an argument', () => {
  for (const line of ['status', '--json --home folder add x', '--timeout 5s --quiet send status'])
    assert.ok(programFor(line.split(' ')), line)

  const others = ['', '--home', '--home status', '--home add ls', 'folder status', 'help add', '--help add', 'toString']
  for (const line of others) assert.equal(programFor(line.split(' ')), undefined, line)
})
