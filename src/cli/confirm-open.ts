// Asks on a terminal before a command switches a home directory with private content to the open network.
import { codeOf, sentenceOf } from '../base/errors.ts'
import { NodeError } from '../peer/home/errors.ts'
import { agrees, hasTerminal } from './agree.ts'
import type { Context } from './context.ts'

/** Runs `attempt` with the flag `--yes`. If that needs a confirmation, asks, and runs it again with `yes` set. */
export async function confirmingOpen<T>(
  { output, signal }: Pick<Context, 'output' | 'signal'>,
  flags: { yes?: unknown },
  attempt: (yes: boolean) => Promise<T>,
): Promise<T> {
  try {
    return await attempt(flags.yes === true)
  } catch (error) {
    if (codeOf(error) !== 'CONFIRMATION_NEEDED' || !hasTerminal()) throw error
    output.say(sentenceOf(error))
  }

  if (await agrees('Make it public?', signal)) return await attempt(true)
  throw new NodeError('CONFIRMATION_NEEDED', 'not confirmed; nothing has become public')
}
