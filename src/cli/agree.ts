// Asks a yes-or-no question on a terminal. Without a terminal nothing is asked, and the caller decides what to do.
import { createInterface } from 'node:readline/promises'
import { codeOf } from '../base/errors.ts'
import { askLine } from './ask.ts'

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

/** Like `agrees`, but asks on the controlling terminal if the command has read its input from stdin. */
export async function agreesDespiteInput(question: string, signal: AbortSignal): Promise<boolean | undefined> {
  if (!process.stdin.readableEnded) return await agrees(question, signal)

  try {
    return /^y/i.test((await askLine(`${question} [y/N] `, signal, { isStdinTaken: true })).trim())
  } catch (error) {
    // The process has no controlling terminal.
    if (codeOf(error) === 'REQUEST_INVALID') return undefined
    throw error
  }
}
