// Shell completion and the manual page. Completion is run only in bash, which every test machine has.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { program } from '../../src/cli/main.ts'
import { completionFor, manualPage } from '../../src/cli/shell-help.ts'

/** What bash offers at the end of a command line. */
async function offered(...words: string[]): Promise<string[]> {
  const script = `${completionFor('bash', program())}
COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _potluck; printf '%s\\n' "\${COMPREPLY[@]}"`
  const { stdout } = await promisify(execFile)('bash', ['-c', script, 'bash', ...words])
  return stdout.trim().split('\n')
}

test('bash completes commands, subcommands and flags', async () => {
  assert.deepEqual(await offered('potluck', 'do'), ['doctor'])
  assert.deepEqual(await offered('potluck', '--json', 'pin', 'l'), ['ls'])
  assert.deepEqual(await offered('potluck', 'add', 'pin', '--cop'), ['--copies'])
  assert.deepEqual(await offered('potluck', 'add', 'pho'), [''], 'files are the business of the shell')
})

test('every command is in the fish completion and the manual page, with special characters escaped', () => {
  const all = program()
  all.command('odd').description("it's \\n odd\n.SH HARM")
  const [fish, page] = [completionFor('fish', all), manualPage(all, { version: '1', exits: '0 done' })]
  for (const command of all.commands) assert.ok(fish.includes(`-a ${command.name()} `), command.name())
  assert.ok(fish.includes("-d 'it\\'s \\\\n odd\n.SH HARM'"))
  assert.ok(page.includes("it's \\en odd\n\\&.SH HARM"))
  assert.match(page, /^\.SS potluck pin add /m)
})

test('the manual page has a command that takes both arguments and subcommands', () => {
  const page = manualPage(program(), { version: '1', exits: '0 done' })
  assert.match(page, /^\.SS potluck link [<[]ref[>\]]$/m)
  assert.match(page, /^\.SS potluck link ls /m)
  assert.doesNotMatch(page, /^\.SS potluck pin (?![a-z])/m)
})
