// Every operation and command that could give content away is in the table that ways-out.slow.test.ts tries.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listOperations } from '../../../../src/api/operation.ts'
import { operations } from '../../../../src/api/operations.ts'
import { program } from '../../../../src/cli/main.ts'
import { neutral, others, switches, triedApart, ways } from './ways.ts'

const advice = 'add it to test/peer/sharing/gate/ways.ts, and let it pass src/peer/sharing/gate if it is a way out'
const sorted = (items) => [...new Set(items)].sort()
const known = (key) => Object.values(others).flatMap((group) => group[key])
const declared = listOperations(operations).map(({ operation }) => operation)

const commandsBelow = (parent, prefix = '') =>
  parent.commands.flatMap((command) => [
    [prefix + command.name(), command],
    ...commandsBelow(command, `${prefix}${command.name()} `),
  ])
const commands = new Map(commandsBelow(program()))

test('every operation that takes a REF or a local path, or returns a URL or a ticket, is in the table', () => {
  const takesContent = ({ positional, options }) =>
    Object.entries({ ...positional.fields, ...options }).some(
      ([name, schema]) => /^(refs?|paths?|old)$/.test(name) || JSON.stringify(schema).includes('absolute-path'),
    )
  const givesAddress = ({ result }) => ['url', 'ticket', 'contents'].some((name) => name in (result.properties ?? {}))

  const found = declared.filter((operation) => takesContent(operation) || givesAddress(operation))
  const listed = [...ways.map(({ route }) => route), ...known('routes')]
  assert.deepEqual(sorted(found.map(({ path }) => path)), sorted(listed), advice)
})

test('every command that takes a REF or a path is in the table', () => {
  const takesContent = ({ registeredArguments }) =>
    registeredArguments.some((arg) => /^(ref|path|old)/.test(arg.name()))

  const found = [...commands].filter(([, command]) => takesContent(command))
  const listed = [...ways.map(({ command }) => command), ...known('commands')]
  assert.deepEqual(sorted(found.map(([name]) => name)), sorted(listed), advice)
})

test('every option and flag of a way out is tried, or cannot change what leaves', () => {
  const options = ways.flatMap(({ route }) => Object.keys(declared.find(({ path }) => path === route).options))
  const triedOptions = ways.flatMap((way) => Object.keys(way.options))
  assert.deepEqual(sorted(options), sorted([...triedOptions, ...triedApart.options, ...neutral.options]), advice)

  const flags = ways.flatMap(({ command }) => commands.get(command).options.map(({ long }) => long))
  assert.deepEqual(
    sorted(flags),
    sorted([...ways.flatMap((way) => way.flags), ...triedApart.flags, ...neutral.flags]),
    advice,
  )
})

test('every operation and command that takes an invite or a setting is among the switches', () => {
  const takesInviteOrSetting = (names) =>
    names.some((name) => /^(line|invite|network)$/.test(name)) || (names.includes('key') && names.includes('value'))
  // These change nothing, or take an IPNS key and its value.
  const unrelated = ['join/preview', 'ipns/import', 'name/publish']

  const routes = declared
    .filter(({ positional, options }) => takesInviteOrSetting(Object.keys({ ...positional.fields, ...options })))
    .map(({ path }) => path)
    .filter((path) => !unrelated.includes(path))
  assert.deepEqual(sorted(routes), sorted(switches.flatMap((way) => way.routes)), advice)

  const found = [...commands].filter(([, { registeredArguments, options }]) =>
    takesInviteOrSetting([...registeredArguments, ...options].map((given) => given.name())),
  )
  assert.deepEqual(sorted(found.map(([name]) => name)), sorted(switches.map(({ command }) => command)), advice)
})
