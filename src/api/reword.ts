// Words the suggestions of an error (src/base/suggestions.ts) for a program: a command becomes a call of its method or
// route, and a flag becomes its option. A command without an operation, such as `start`, stays as it is.
import { suggestionsOf } from '../base/errors.ts'
import type { CommandSuggestion, Suggestion } from '../base/suggestions.ts'
import { listOperations, type NamedOperation } from './operation.ts'
import { operations } from './operations.ts'
import type { Fields } from './schema.ts'

export type Caller = 'library' | 'http'

/** The routes of commands whose words are not their route's. */
const routes: Record<string, string> = {
  setup: 'setup/apply',
  service: 'service/status',
  folder: 'folder/ls',
  'folder snapshots': 'folder/snapshot/ls',
  'folder snapshot --remove': 'folder/snapshot/rm',
  'publish --list': 'publish/ls',
  'send --to': 'send/to',
  mount: 'mount/add',
  unmount: 'mount/remove',
}

/** The arguments of flags whose names are not their argument's. */
const argumentNames: Record<string, string> = {
  '--at': 'atMs',
  '--folder': 'folders',
  '--no-lean': 'lean',
  '--to': 'ticket',
  '-o': 'output',
}

/** The message of an error for this kind of caller. */
export function messageFor(caller: Caller, error: Error): string {
  const byText = new Map(suggestionsOf(error).map((each) => ['option' in each ? each.text : `'${each.text}'`, each]))
  if (byText.size === 0) return error.message

  // One pass over whole words, so that neither a flag within a command nor a part of a file's name is replaced.
  const texts = Array.from(byText.keys(), (text) => RegExp.escape(text)).join('|')
  const pattern = new RegExp(`(?<=^|[ (])(?<!potluck )(?:${texts})(?![\\w'-])`, 'g')
  return error.message.replace(pattern, (text) => wordingOf(caller, byText.get(text)!) ?? text)
}

function wordingOf(caller: Caller, suggestion: Suggestion): string | undefined {
  if ('option' in suggestion) return `the option '${suggestion.option}'`

  const call = callOf(suggestion)
  if (!call) return undefined

  const { name, operation, values } = call
  if (caller === 'http') {
    const body = Array.from(values, ([key, value]) => `"${key}": ${value}`).join(', ')
    return `'POST /api/v1/${operation.path}${body && ` {${body}}`}'`
  }

  const first = Object.keys(operation.positional.fields).flatMap((key) => values.get(key) ?? [])
  const options = [...values].filter(([key]) => Object.hasOwn(operation.options as Fields, key))
  const last = options.length > 0 ? [`{ ${options.map((option) => option.join(': ')).join(', ')} }`] : []
  return `'peer.${name.join('.')}(${[...first, ...last].join(', ')})'`
}

/** The operation of a command, and its arguments as source text. Flags that only shape the output are left out. */
function callOf(suggestion: CommandSuggestion): (NamedOperation & { values: Map<string, string> }) | undefined {
  const { command, operands, flags } = suggestion
  const all = listOperations(operations)
  const route = routes[`${command} ${flags[0]}`] ?? routes[command] ?? command.replaceAll(' ', '/')
  const named = all.find(({ operation }) => operation.path === route)
  if (!named) return undefined

  const { positional, options } = named.operation
  const fields: Fields = { ...positional.fields, ...(options as Fields) }
  const values = new Map<string, string>()

  for (const [index, key] of Object.keys(positional.fields).entries())
    if (index < operands.length) values.set(key, sourceOf(operands[index]!))

  for (const [index, flag] of flags.entries()) {
    const key = argumentNames[flag] ?? flag.slice(2).replace(/-(\w)/g, (_, letter: string) => letter.toUpperCase())
    if (!flag.startsWith('-') || !Object.hasOwn(fields, key)) continue

    const { type } = fields[key]!
    const value =
      type === 'boolean' ? `${!flag.startsWith('--no-')}` : sourceOf(flags[index + 1] ?? key.toUpperCase(), type)
    values.set(key, type === 'array' ? `[${value}]` : value)
  }

  return { ...named, values }
}

/** A placeholder, such as `NAME`, and a count get no quotes. */
function sourceOf(word: string, type?: unknown): string {
  const isBare = /^[A-Z]+$/.test(word) || (type === 'integer' && /^\d+$/.test(word))
  return isBare ? word : JSON.stringify(word)
}
