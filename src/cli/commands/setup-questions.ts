// The questions of `potluck setup`. A question is skipped if a flag has answered it, and repeated after an invalid
// answer. Enter accepts the default shown in the question.

import { existsSync } from 'node:fs'
import { resolve, sep } from 'node:path'
import { createInterface } from 'node:readline'
import type { SetupOptions } from '../../api/setup.ts'
import { abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import { hasBattery } from '../../peer/health/presence/battery.ts'
import { mergeConfig, readSettings } from '../../peer/home/config.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { expandPath } from '../../peer/home/local-path.ts'
import { checkAnswers, isStorageTicket } from '../../peer/operations/setup/answers.ts'
import { type Context, Interrupted } from '../context.ts'

export async function askForAnswers(
  context: Context,
  flags: SetupOptions,
  { isNew }: { isNew: boolean },
): Promise<SetupOptions> {
  const config = mergeConfig({}, await readSettings(context.home))
  using input = createInterface({ input: process.stdin, terminal: false })
  const lines = input[Symbol.asyncIterator]()
  let answers = flags

  /** Repeats a question until the answer is valid, and adds that to `answers`. Returns false for an empty answer. */
  const ask = async (question: string, read: (text: string) => SetupOptions): Promise<boolean> => {
    for (;;) {
      process.stderr.write(`${question} `)
      const { done, value } = await abortable(lines.next(), context.signal)
      if (done) throw new Interrupted('the end of input')
      if (value.trim() === '') return false

      try {
        const next = { ...answers, ...read(value.trim()) }
        await checkAnswers(next, { mayReceive: !isNew || next.invite !== undefined })
        answers = next
        return true
      } catch (error) {
        context.output.warn(sentenceOf(error))
      }
    }
  }

  if (flags.invite === undefined) {
    const otherwise = isNew ? 'if this is your first machine' : 'to stay in this cluster'
    await ask(`Paste an invite, or press Enter ${otherwise}:`, (invite) => ({ invite }))
  }

  if (flags.name === undefined) await ask(`Name of this machine [${config.name}]:`, (name) => ({ name }))

  if (flags.presence === undefined) {
    let defaultPresence = config.presence || undefined
    if (!defaultPresence && (await hasBattery())) defaultPresence = 'sometimes'

    const choices = defaultPresence ? { always: 'Y/n', sometimes: 'y/N' }[defaultPresence] : 'y/n'
    const isAnswered = await ask(`Is this machine always on, like a NAS? [${choices}]`, readPresence)
    if (!isAnswered) answers = { ...answers, presence: defaultPresence }
  }

  const isStorage = isStorageTicket(answers.invite)
  const addFolder = (text: string): SetupOptions => ({ share: [...(answers.share ?? []), pathOf(text)] })
  let asksForFolder = flags.share === undefined && !isStorage
  while (asksForFolder) {
    const article = answers.share ? 'Another' : 'A'
    asksForFolder = await ask(`${article} folder to share, such as ~/photos (Enter: none):`, addFolder)
  }

  const mayStoreCopies = isStorage || answers.presence !== 'sometimes'
  if (flags.disk === undefined && mayStoreCopies)
    await ask('A data disk for the copies, such as /mnt/data (Enter: add none):', (text) => ({ disk: pathOf(text) }))

  if (flags.alerts === undefined) {
    const onEnter = config['alerts.url'] ? 'keep it' : 'none'
    await ask(`A URL for alerts, such as https://ntfy.sh/TOPIC (Enter: ${onEnter}):`, (alerts) => ({ alerts }))
  }

  return answers
}

/**
 * Converts an answer to an absolute path. It removes the quotes and escapes that a terminal adds when a directory is
 * dragged into it. Backslashes are kept on Windows, and if the path exists with them.
 */
export function pathOf(text: string): string {
  // Split off matching quotes around the whole text.
  const [, quote, inner = text] = /^(['"])(.+)\1$/.exec(text) ?? []
  const literal = resolve(expandPath(inner))
  if (sep === '\\' || existsSync(literal)) return literal

  // Within single quotes, a shell writes a quote as '\''. Elsewhere a backslash escapes the next character.
  const unescaped = quote === "'" ? inner.replaceAll("'\\''", "'") : inner.replace(/\\(.)/gu, '$1')
  return resolve(expandPath(unescaped))
}

function readPresence(text: string): SetupOptions {
  if (/^(y|yes|always)$/i.test(text)) return { presence: 'always' }
  if (/^(n|no|sometimes)$/i.test(text)) return { presence: 'sometimes' }
  throw new NodeError('REQUEST_INVALID', 'answer yes or no')
}
