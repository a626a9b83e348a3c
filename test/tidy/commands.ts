// Checks that messages take the commands that they suggest from src/advice/commands.ts, and the flags from
// src/advice/option.ts. Otherwise the library and the HTTP API could not name methods and options in their place.
import { commandNames } from './promises.ts'
import { type Finding, lineOf, nameOf, nodesOf, type Source, type SyntaxNode } from './source.ts'

/** Hash and signature domains that only look like commands, by file. They are part of formats, and must never change. */
const domains: Record<string, string> = {
  'src/core/sealed.ts': 'potluck folder ',
  'src/network/p2p/secrets/invite.ts': 'potluck invite',
  'src/network/p2p/secrets/keys.ts': 'potluck key id 1',
  'src/network/rights/keys.ts': 'potluck folder keys 1\n',
}

const exempt = [
  'src/advice/commands.ts',
  // The browser cannot load src/advice.
  'src/interfaces/page/',
  // Benchmarks label their results with commands, and a simulation prints its own flags for a replay.
  'src/lab/',
  'src/cli/commands/sim.ts',
  // The script that it installs names the command that wrote it.
  'src/peer/autostart/windows-login.ts',
]

/** The properties and constants of the CLI that hold help text, which stays with its command. */
const helpNames = new Set(['summary', 'flags', 'examples', 'gettingStarted', 'refHelp'])

function helpIn({ path, program }: Source): SyntaxNode[] {
  if (!path.startsWith('src/cli/')) return []
  return nodesOf(program).flatMap(({ node }) => (helpNames.has(nameOf(node.key ?? node.id) ?? '') ? [node] : []))
}

export function suggestedCommands(sources: Source[]): Finding[] {
  // After a quote, anything counts as a command, even a computed or misspelled one.
  const command = new RegExp(`'potluck |\\bpotluck (--\\w+|${commandNames(sources).filter(Boolean).join('|')})\\b`)
  return sources
    .filter(({ path }) => path.startsWith('src/') && !exempt.some((prefix) => path.startsWith(prefix)))
    .flatMap((source) => [
      ...spelledOut(source, command),
      ...uncalled(source),
      ...spelledOutFlags(source),
      ...untagged(source),
    ])
}

function spelledOut(source: Source, command: RegExp): Finding[] {
  const help = helpIn(source)
  return nodesOf(source.program).flatMap(({ node }) => {
    const text = node.type === 'TemplateElement' ? (node.value as { cooked: unknown }).cooked : node.value
    if (typeof text !== 'string' || !command.test(text) || text === domains[source.path]) return []
    if (help.some(({ start, end }) => start <= node.start && node.end <= end)) return []
    return [
      `${source.path}:${lineOf(source, node.start)}: this string names a command; take it from src/advice/commands.ts`,
    ]
  })
}

/** Files whose flags only commands show, or that belong to other programs, to CSS, or to the rewording itself. */
const withOwnFlags = [
  'src/cli/',
  'src/advice/system.ts',
  'src/api/reword.ts',
  'src/interfaces/gateway/links/style.ts',
  'src/peer/autostart/',
  'src/peer/mounts/sleep-guard.ts',
  'src/peer/ground/secret-file.ts',
  'src/peer/thumbnails/decoder.ts',
]

/** A flag within a sentence. One in quotes is part of a line for the shell that starts a peer or a container. */
function spelledOutFlags(source: Source): Finding[] {
  if (withOwnFlags.some((prefix) => source.path.startsWith(prefix))) return []

  return nodesOf(source.program).flatMap(({ node }) => {
    const text = node.type === 'TemplateElement' ? (node.value as { cooked: unknown }).cooked : node.value
    if (typeof text !== 'string' || !text.includes(' ') || text.startsWith('potluck ')) return []
    if (!/(^| |(?<!var)\()(--[a-z]|-o\b)/.test(text.replace(/'--[^']*'/g, ''))) return []
    return [`${source.path}:${lineOf(source, node.start)}: this string names a flag; take it from src/advice/option.ts`]
  })
}

const isTemplate = ({ type }: SyntaxNode): boolean => type === 'TemplateLiteral'

/** In an error, a template without the tag `advise` would keep the text of a suggestion and drop its data. */
function untagged(source: Source): Finding[] {
  // These show their errors as they are.
  if (/^src\/(cli|interfaces\/(s3|webdav))\//.test(source.path)) return []

  const nodes = nodesOf(source.program)
  const errors = nodes.filter(({ node }) => {
    const isNewError = node.type === 'NewExpression' && /.Error$/.test(nameOf(node.callee) ?? '')
    return isNewError || node.type === 'ThrowStatement'
  })

  return nodes
    .filter(({ node, parent }) => isTemplate(node) && parent?.type !== 'TaggedTemplateExpression')
    .filter(({ node }) => /\$\{(commands\.|option\(|[a-z]+Advice\.)/.test(source.text.slice(node.start, node.end)))
    .filter(({ node }) => errors.some((error) => error.node.start <= node.start && node.end <= error.node.end))
    .map(({ node }) => `${source.path}:${lineOf(source, node.start)}: tag this template with advise`)
}

/** The type checker accepts a function in a template, where it would print its source code. */
function uncalled(source: Source): Finding[] {
  return Array.from(
    source.text.matchAll(/\$\{(commands\.\w+)\}/g),
    ({ 1: name, index }) => `${source.path}:${lineOf(source, index)}: call ${name}`,
  )
}
