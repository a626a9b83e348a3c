// Reads one line from stdin, after a prompt. A secret is not shown while it is typed on a terminal; from a pipe it is
// read without a prompt.
import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'

export function askLine(question: string, signal: AbortSignal, { isSecret = false } = {}): Promise<string> {
  const isHidden = isSecret && process.stdin.isTTY === true
  if (isHidden || !isSecret) process.stderr.write(question)

  const nowhere = new Writable({ write: (_bytes, _encoding, done) => done() })
  const lines = createInterface({ input: process.stdin, output: nowhere, terminal: isHidden })

  return new Promise<string>((resolve, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason), { once: true })
    lines.once('SIGINT', () => process.kill(process.pid, 'SIGINT'))
    lines.once('line', resolve)
    lines.once('close', () => resolve(''))
  }).finally(() => {
    lines.close()
    if (isHidden) process.stderr.write('\n')
  })
}

/** Undefined unless the command was given `--password`. */
export async function passwordFlag(flags: Record<string, unknown>, signal: AbortSignal): Promise<string | undefined> {
  return flags.password ? await askLine('Password: ', signal, { isSecret: true }) : undefined
}
