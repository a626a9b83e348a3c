// Reads one line after a prompt: from stdin or, if that carries data, from the terminal. A secret is not shown while it
// is typed on a terminal; from a pipe it is read without a prompt.
import { openSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'
import { ReadStream } from 'node:tty'
import { platform } from '../base/platform.ts'
import { NodeError } from '../peer/home/errors.ts'

interface Asking {
  isSecret?: boolean
  /** Stdin carries data, so the answer comes from the terminal. Throws REQUEST_INVALID if there is none. */
  isStdinTaken?: boolean
}

export function askLine(question: string, signal: AbortSignal, asking: Asking = {}): Promise<string> {
  const { isSecret = false, isStdinTaken = false } = asking
  const canUseStdin = process.stdin.isTTY && !process.stdin.readableEnded
  const input = isStdinTaken && !canUseStdin ? openTerminal(question) : process.stdin

  const isHidden = isSecret && input.isTTY === true
  if (isHidden || !isSecret) process.stderr.write(question)

  const nowhere = new Writable({ write: (_bytes, _encoding, done) => done() })
  const lines = createInterface({ input, output: nowhere, terminal: isHidden })

  return new Promise<string>((resolve, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason), { once: true })
    lines.once('SIGINT', () => process.kill(process.pid, 'SIGINT'))
    lines.once('line', resolve)
    lines.once('close', () => resolve(''))
  }).finally(() => {
    lines.close()
    if (input !== process.stdin) input.destroy()
    if (isHidden) process.stderr.write('\n')
  })
}

function openTerminal(question: string): ReadStream {
  try {
    return new ReadStream(openSync(platform.name === 'win32' ? '\\\\.\\CONIN$' : '/dev/tty', 'r+'))
  } catch (cause) {
    const why = `stdin is in use, and there is no terminal to ask on: ${question.replace(/:? *$/, '')}`
    throw new NodeError('REQUEST_INVALID', why, { cause })
  }
}

/** Undefined unless the command was given `--password`. */
export async function passwordFlag(
  flags: Record<string, unknown>,
  signal: AbortSignal,
  asking: Pick<Asking, 'isStdinTaken'> = {},
): Promise<string | undefined> {
  return flags.password ? await askLine('Password: ', signal, { ...asking, isSecret: true }) : undefined
}
