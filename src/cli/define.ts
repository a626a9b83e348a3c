// Declares a command in one place: its arguments, flags, examples and action. All commands declared this way have the
// same help format, exit codes and `Context`.

import { resolve } from 'node:path'
import type { Command } from 'commander'
import type { Peer } from '../api/operations.ts'
import { CodedError, codeOf } from '../base/errors.ts'
import { NodeError } from '../peer/home/errors.ts'
import { expandPath } from '../peer/home/local-path.ts'
import { Context, type GlobalOptions } from './context.ts'

/** The body of a command. It receives the arguments and flags that commander has parsed. */
export type Action = (context: Context, args: string[], flags: Record<string, unknown>) => Promise<void>

export interface CommandDoc {
  name: string
  /** Another name for the command. */
  alias?: string
  /** Arguments in commander's syntax: `<ref>`, `[key]`, `<path...>`. */
  args?: string
  summary: string
  /** `repeats`: the flag may be given several times, with one value each time. */
  flags?: [flag: string, explain: string, how?: 'repeats'][]
  examples: string[]
  action: Action
}

/** Adds commands to the program, or subcommands to a command. */
export type Register = (parent: Command) => void

const refHelp = `
REF is a CID, a path below one (CID/a/b), /ipfs/CID, /ipns/NAME, a gateway URL,
or a name ('potluck name ls' shows all)
`

export const exitHelp = `
Exit codes: 0 done, 1 failed, 2 usage, 3 not found, 4 quorum or copies
unavailable, 5 corrupt data, 6 no peer is running, 7 refused (membership, role
or credentials), 124 timed out, 130 interrupted`

/** Registers a command from its declaration, and adds the examples and exit codes to its help. */
export function define(parent: Command, doc: CommandDoc): void {
  const command = parent.command(doc.args ? `${doc.name} ${doc.args}` : doc.name).description(doc.summary)
  if (doc.alias) command.alias(doc.alias)
  for (const [flag, explain, how] of doc.flags ?? []) {
    if (how === 'repeats') command.option(flag, explain, (value: string, all: string[] = []) => [...all, value])
    else command.option(flag, explain)
  }

  const explained = /\bref\b/.test(doc.args ?? '') ? refHelp : ''
  const examples = doc.examples.map((line) => `  ${line}`).join('\n')
  command.addHelpText('after', `${explained}\nExamples:\n${examples}\n${exitHelp}`)

  command.action(async (...given: unknown[]) => {
    // Commander passes the positional arguments first, then the flags and the command itself.
    const [flags, self] = given.slice(-2) as [Record<string, unknown>, Command]
    using context = new Context(self.optsWithGlobals<GlobalOptions>())
    current = context

    try {
      await doc.action(context, readArguments(self), readFlags(self, flags))
    } catch (error) {
      await addAdvice(error, context)
      throw error
    }

    if (context.missingHomeNote) context.output.say(`warning: ${context.missingHomeNote}`)
  })
}

/** Adds to an error's message what depends on this home directory: that it is missing, or how to start its service. */
async function addAdvice(error: unknown, context: Context): Promise<void> {
  if (error instanceof CodedError) {
    if (context.missingHomeNote) error.message += ` (${context.missingHomeNote})`
    if (error.code === 'NO_PEER') error.message = await context.adaptAdvice(error.message)
  }

  if (codeOf(error) === 'PEER_OUTDATED') {
    const restart = await context.serviceCommand('restart')
    if (restart) (error as Error).message += ` ('${restart}')`
  }
}

/** `.`, `./`, `..` or a path below `..`. */
const relativeDirectory = /^(\.\/?|\.\.(\/.*)?)$/

/**
 * Expands local paths. A folder may be given as `.` or `../DIR`, which is made absolute here because the running peer
 * has another working directory.
 */
function readArguments(command: Command): string[] {
  return command.registeredArguments.flatMap((argument, index) => {
    // Commander gives a string, a list for a variadic argument, or undefined for an omitted one.
    const given: unknown[] = [command.processedArgs[index]].flat()
    const values = given.filter((value) => typeof value === 'string')

    if (isLocalPath(command, argument.name())) return values.map(expandPath)
    if (isFolderCommand(command) && argument.name() === 'name') return values.map(folderNameOrDirectory)
    return values
  })
}

function isFolderCommand(command: Command): boolean {
  return command.parent?.name() === 'folder'
}

function isLocalPath(command: Command, argumentName: string): boolean {
  if (argumentName !== 'path' && argumentName !== 'file') return false
  // In the other folder commands, these arguments are paths within the folder.
  return !isFolderCommand(command) || ['share', 'open', 'recover'].includes(command.name())
}

function folderNameOrDirectory(value: string): string {
  return relativeDirectory.test(value) ? resolve(value) : value
}

/** Expands the values of the flags that take a local path. */
function readFlags(command: Command, flags: Record<string, unknown>): Record<string, unknown> {
  const read = { ...flags }
  for (const option of command.options) {
    const value = flags[option.attributeName()]
    const takesPath = /<(path|dir|file)>/.test(option.flags)
    if (takesPath && typeof value === 'string') read[option.attributeName()] = expandPath(value)
  }
  return read
}

let current: Context | undefined

/** The context of the running command; undefined until its action has started. */
export function currentContext(): Context | undefined {
  return current
}

/** What the action of most commands needs. */
export interface OnPeer extends Pick<Context, 'output' | 'signal'> {
  peer: Peer
  /** True if the home directory does not exist, so that `peer` uses an empty temporary one. */
  isHomeMissing?: boolean
}

type PeerAction = (on: OnPeer, ...given: Tail<Parameters<Action>>) => Promise<void>
type Tail<T extends unknown[]> = T extends [unknown, ...infer Rest] ? Rest : never

/** For a command that needs a running peer. */
export function onPeer(action: PeerAction): Action {
  return async (context, ...given) => {
    await using peer = await context.runningPeer()
    await action({ peer, output: context.output, signal: context.signal }, ...given)
  }
}

/** For a command that stores nothing. If no peer runs it opens the store, but never creates a home directory. */
export function onReadingPeer(doing: string, action: PeerAction): Action {
  return async (context, ...given) => {
    await using peer = await context.readingPeer(doing)
    await action(
      { peer, isHomeMissing: context.isHomeMissing, output: context.output, signal: context.signal },
      ...given,
    )
  }
}

/** For a command that opens the store directly if no peer runs. See `Context.anyPeer` for `doing`. */
export function onAnyPeer(doing: string, action: PeerAction): Action {
  return async (context, ...given) => {
    await using peer = await context.anyPeer(doing)
    await action({ peer, output: context.output, signal: context.signal }, ...given)
  }
}

/** Parses a positive whole number of `what`. Throws REQUEST_INVALID. */
export function count(what: string, text: string): number {
  const value = Number(text)
  if (!Number.isInteger(value) || value < 1)
    throw new NodeError('REQUEST_INVALID', `'${text}' is not a number of ${what}; give a whole number, 1 or more`)
  return value
}
