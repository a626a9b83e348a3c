// Asks a yes-or-no question on a terminal. A script is not asked: running the command is its answer, and the command says
// what that meant.
import { createInterface } from 'node:readline/promises'

export const hasTerminal = (): boolean => process.stdin.isTTY && process.stderr.isTTY && !process.stdin.readableEnded

/** Undefined without a terminal. */
export async function agrees(question: string, signal: AbortSignal): Promise<boolean | undefined> {
  if (!hasTerminal()) return undefined
  const lines = createInterface({ input: process.stdin, output: process.stderr, terminal: false })
  const ended = new Promise<string>((resolve) => lines.once('close', () => resolve('')))
  try {
    return /^y/i.test((await Promise.race([lines.question(`${question} [y/N] `, { signal }), ended])).trim())
  } finally {
    lines.close()
  }
}
