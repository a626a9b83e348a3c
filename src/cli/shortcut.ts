// The entry point of the bundle. It runs the most frequent commands without loading and declaring all the others, and
// leaves every other command line to main.ts.

import type { Command } from 'commander'
import { registerAdd } from './commands/add.ts'
import { registerSend } from './commands/send.ts'
import { registerStatus } from './commands/status.ts'
import type { Register } from './define.ts'
import { rootCommand, run } from './run.ts'

/** These commands must not depend on their siblings, as `help` and `completion` do. */
const frequentCommands = new Map<string, Register>([
  ['add', registerAdd],
  ['send', registerSend],
  ['status', registerStatus],
])

/** Like `main` in main.ts. `cannotLoad` ends the process if the other commands cannot be loaded. */
export async function main(keepCompiled = () => {}, cannotLoad?: (error: Error) => Promise<never>): Promise<void> {
  const program = programFor(process.argv.slice(2))
  if (program) return await run(program, keepCompiled)

  const all = await import('./main.ts').catch(cannotLoad)
  await all.main(keepCompiled)
}

/** A root command that has only what `args` needs; undefined unless they name a frequent command. */
export function programFor(args: readonly string[]): Command | undefined {
  const root = rootCommand()

  // Skip the global flags and their values.
  let at = 0
  for (;;) {
    const option = root.options.find(({ long }) => long === args[at])
    if (!option) break
    at += option.required ? 2 : 1
  }

  const register = frequentCommands.get(args[at] ?? '')
  if (!register) return undefined

  register(root)
  return root
}
