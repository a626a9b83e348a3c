// Advice must work when it is typed: the commands, flags and settings that messages quote exist.
import assert from 'node:assert/strict'
import { test } from 'node:test'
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
  assert.ok(quoted.length > 100)
  assert.deepEqual(
    quoted.filter(({ line }) => unknownWords(line).length > 0),
    [],
  )
})
