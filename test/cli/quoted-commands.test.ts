// Advice must work when it is typed: the commands, flags and settings that messages quote exist.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as commands from '../../src/advice/commands.ts'
import { program } from '../../src/cli/main.ts'
import { configKeys } from '../../src/peer/home/config.ts'
import { readTracked, trackedPaths } from '../tidy/source.ts'

const root = program()

/** The words of a command line that the program does not know. Placeholders are skipped. */
function unknownWords(line: string): string[] {
  let command = root
  const unknown: string[] = []
  const words = line.split(' ')
  for (const [index, word] of words.entries()) {
    if (/^--[a-z][\w-]*$/.test(word)) {
      if (word !== '--help' && ![...root.options, ...command.options].some(({ long }) => long === word))
        unknown.push(word)
    } else if (/^[a-z][\w.-]*$/.test(word)) {
      const child = command.commands.find((one) => [one.name(), ...one.aliases()].includes(word))
      const needsChild = command.commands.length > 0 && command.registeredArguments.length === 0
      if (child) command = child
      else if (needsChild || (words[index - 1] === 'config' && !(word in configKeys))) unknown.push(word)
    }
  }
  return unknown
}

/** In a message, a command stands in single quotes or a code element. A string that merely starts with "potluck" is prose or an example. */
function quotedIn(text: string): string[] {
  const commands = text.matchAll(/(?:["`]'|(?<=["`].*[ (])'|<code>)potluck ((?:\$\{.*?\}|[^'<"`\n])+)/g)
  const settings = text.matchAll(/(?:setting|raise) '([a-z][\w.]*)'|'([a-z][\w.]*)' setting/g)
  return [
    ...Array.from(commands, ([, line]) => line!.replace(/\$\{.*?\}/g, 'X')),
    ...Array.from(settings, ([, after, before]) => `config ${after ?? before}`),
  ]
}

test('a wrong command, flag or setting is found', () => {
  const text = `"run 'potluck folder fix NAME', 'potluck gc --hard' or 'potluck config room 1', or raise 'space'"`
  assert.deepEqual(quotedIn(text).flatMap(unknownWords), ['fix', '--hard', 'room', 'space'])
})

test('messages quote only commands, flags and settings that exist', async () => {
  const paths = (await trackedPaths()).filter((path) => /^src\/.*\.[jt]s$/.test(path))
  const quoted: { path: string; line: string }[] = []
  for (const path of paths) quoted.push(...quotedIn(await readTracked(path)).map((line) => ({ path, line })))
  assert.ok(quoted.length > 10)
  const { inHome: _, ...suggested } = commands
  for (const [name, make] of Object.entries(suggested))
    quoted.push({ path: `commands.${name}`, line: String(make('X', 'X', 'X')).replace(/^potluck /, '') })
  assert.ok(quoted.length > 100)
  assert.deepEqual(
    quoted.filter(({ line }) => unknownWords(line).length > 0),
    [],
  )
})

test('suggested commands quote their operands, the values of flags and the home directory', () => {
  assert.equal(commands.restoreSnapshot('my photos', '$1').text, `potluck folder restore "my photos" --snapshot '$1'`)
  assert.equal(commands.inHome('/my home', commands.status()), 'potluck --home "/my home" status')
})

test('a name that starts with a dash follows the flags and a single --', () => {
  assert.equal(commands.folderSetPrivate('-a').text, 'potluck folder set --private -- -a')
  assert.equal(commands.folderMerge('-a', '-b').text, 'potluck folder merge -- -a -b')
  assert.equal(commands.folderRestoreAt('a', '-b', '1h').text, 'potluck folder restore a --at 1h -- -b')
  assert.equal(commands.restoreSnapshot('a', '-b').text, 'potluck folder restore a --snapshot -b')
})
