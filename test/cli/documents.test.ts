// The program accepts every command line that is shown in the documentation or as an example in --help.
import assert from 'node:assert/strict'
import { readdir, readFile } from 'node:fs/promises'
import { test } from 'node:test'
import type { Command } from 'commander'
import { program } from '../../src/cli/main.ts'

const root = new URL('../../', import.meta.url)

/** The commands of a line as a shell would find them, without what is explained beside them. */
function commandsIn(line: string): string[][] {
  const [shown = ''] = line.split(/ {2,}|\s#\s/)
  const parts = shown
    .replace(/ (<|>>?) .*/, '')
    .replace(/"?\$\((.*?)\)"?/g, '… && $1')
    .split(/ && | \|\|? | & | &$|; /)
  return parts.flatMap((part) => {
    const words = [...part.matchAll(/'([^']*)'|"([^"]*)"|(\S+)/g)].map((word) => word[1] ?? word[2] ?? word[3]!)
    const at = words.findIndex(
      (word, index) => word === 'potluck' && !/^(-t|--name|run|build|exec)$/.test(words[index - 1] ?? ''),
    )
    return at < 0 || words[0] === 'docker' || words[0] === 'npm' ? [] : [words.slice(at + 1)]
  })
}

/** All commands that do something, with the examples that their help shows. */
function leavesOf(command: Command): Command[] {
  const below = command.commands.flatMap(leavesOf)
  // `potluck link REF` does something, and so do the commands below it.
  return below.length === 0 || command.registeredArguments.length > 0 ? [command, ...below] : below
}

/** Why the program refuses a command line; undefined if it takes it. Nothing is done. */
async function refusalOf(words: string[]): Promise<string | undefined> {
  const all = program()
  const said: string[] = []
  const taken: Command[] = []
  const quiet = { writeErr: (text: string) => void said.push(text), writeOut: () => {} }
  for (const leaf of leavesOf(all))
    leaf
      .exitOverride()
      .configureOutput(quiet)
      .action(() => void taken.push(leaf))
  all.configureOutput(quiet)
  await all.parseAsync(['node', 'potluck', ...words]).catch(() => {})
  return taken.length > 0 || words.length === 0 ? undefined : said.join('') || 'there is no such command'
}

async function refused(lines: string[]): Promise<string[]> {
  const commands = lines.flatMap(commandsIn)
  assert.ok(commands.length > 0, 'no command was found')
  const found = await Promise.all(commands.map(async (words) => [words, await refusalOf(words)] as const))
  return found.flatMap(([words, why]) => (why === undefined ? [] : [`potluck ${words.join(' ')}: ${why}`]))
}

for (const path of [
  'README.md',
  ...(await readdir(new URL('docs', root), { recursive: true }))
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name}`),
]) {
  const text = await readFile(new URL(path, root), 'utf8')
  const lines = text.split('\n').flatMap((line) => /^\w*\$ +(.*potluck.*)/.exec(line)?.[1] ?? [])
  if (lines.flatMap(commandsIn).length > 0)
    test(`${path} shows commands that the program takes`, async () => assert.deepEqual(await refused(lines), []))
}

test('the program accepts every example in --help', async () => {
  const lines: string[] = []
  for (const leaf of leavesOf(program())) {
    const help: string[] = []
    leaf.configureOutput({ writeOut: (text) => void help.push(text) }).outputHelp()
    const examples = /\nExamples:\n([\s\S]*?)\n\n/.exec(help.join(''))?.[1]
    assert.ok(examples, `${leaf.name()} has examples`)
    lines.push(...examples.split('\n').map((line) => line.trim()))
  }
  assert.deepEqual(await refused(lines), [])
})

test('a command or flag that does not exist is found', async () => {
  const wrong = await refused(['potluck ad photos', 'potluck add photos --copy 3', 'potluck get', 'potluck status'])
  assert.equal(wrong.length, 3)
})
