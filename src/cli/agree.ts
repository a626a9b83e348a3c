// Asks a yes-or-no question on a terminal. Without a terminal nothing is asked, and the caller decides what to do.
import { createInterface } from 'node:readline/promises'

export const hasTerminal = (): boolean => process.stdin.isTTY && process.stderr.isTTY && !process.stdin.readableEnded

/** Also requires stdout to be a terminal, so that a captured command such as `$(potluck invite)` does not prompt. */
export const isInteractive = (): boolean => hasTerminal() && process.stdout.isTTY

/** Returns undefined without a terminal. Enter answers with `byDefault`; the end of input always declines. */
export async function agrees(
  question: string,
  signal: AbortSignal,
  { byDefault = false } = {},
): Promise<boolean | undefined> {
  if (!hasTerminal()) return undefined

  const lines = createInterface({ input: process.stdin, output: process.stderr, terminal: false })
  const ended = new Promise<string>((resolve) => lines.once('close', () => resolve('no')))
  try {
    const choices = byDefault ? 'Y/n' : 'y/N'
    const asked = lines.question(`${question} [${choices}] `, { signal })
    const answer = (await Promise.race([asked, ended])).trim()
    return answer === '' ? byDefault : /^y/i.test(answer)
  } finally {
    lines.close()
  }
}
