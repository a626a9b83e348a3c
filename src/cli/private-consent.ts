// Asks on a terminal before a path in a private folder is added, which stores it unencrypted.
import { codeOf } from '../base/errors.ts'
import { Turns } from '../base/turns.ts'
import { NodeError } from '../peer/home/errors.ts'
import { agrees, hasTerminal } from './agree.ts'
import { oneLine } from './output.ts'

/** Several paths are added at a time, and one answer must not count for two of them. */
const questions = new Turns()

/** Repeats `attempt` with the confirmation if the peer demands one and the user agrees. Throws CONFIRMATION_NEEDED. */
export async function withPrivateConsent<T>(
  attempt: (yes: boolean | undefined) => Promise<T>,
  { source, yes, signal }: { source: string; yes: boolean | undefined; signal: AbortSignal },
): Promise<T> {
  try {
    return await attempt(yes)
  } catch (error) {
    if (codeOf(error) !== 'CONFIRMATION_NEEDED' || !hasTerminal()) throw error
  }

  const question = `'${oneLine(source)}' is in a private folder. Store it unencrypted, where all members can read it?`
  const isConfirmed = await questions.run(() => agrees(question, signal))
  if (!isConfirmed) throw new NodeError('CONFIRMATION_NEEDED', `not confirmed; '${source}' was not added`)

  return await attempt(true)
}
