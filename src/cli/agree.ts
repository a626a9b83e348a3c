// Asks a yes-or-no question on a terminal. A script is not asked: running the command is its answer, and the command says
// what that meant.
import { createInterface } from 'node:readline/promises'

export const hasTerminal = (): boolean => process.stdin.isTTY && process.stderr.isTTY && !process.stdin.readableEnded

/** For commands whose output scripts capture, as in `$(potluck invite)`. */
export const isInteractive = (): boolean => hasTerminal() && process.stdout.isTTY

/** Undefined without a terminal. `byDefault` is what Enter means; the end of input always declines. */
export async function agrees(
  question: string,
  signal: AbortSignal,
  { byDefault = false } = {},
): Promise<boolean | undefined> {
  if (!hasTerminal()) return undefined
  const lines = createInterface({ input: process.stdin, output: process.stderr, terminal: false })
  const ended = new Promise<string>((resolve) => lines.once('close', () => resolve('no')))
  try {
    const asked = lines.question(`${question} [${byDefault ? 'Y/n' : 'y/N'}] `, { signal })
    const answer = (await Promise.race([asked, ended])).trim()
    return answer === '' ? byDefault : /^y/i.test(answer)
  } finally {
    lines.close()
  }
}
