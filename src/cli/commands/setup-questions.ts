// The questions of `potluck setup`. A question is skipped if a flag has answered it, and repeated after an invalid
// answer. Enter accepts the default shown in the question.

import { existsSync } from 'node:fs'
import { resolve, sep } from 'node:path'
import { createInterface } from 'node:readline'
import type { SetupOptions } from '../../api/setup.ts'
import { abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Presence } from '../../core/member.ts'
import { hasBattery } from '../../peer/health/presence/battery.ts'
import { mergeConfig, readSettings } from '../../peer/home/config.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { expandPath } from '../../peer/home/local-path.ts'
import { checkAnswers, isStorageInvite } from '../../peer/operations/setup/answers.ts'
import { type Context, Interrupted } from '../context.ts'

export async function askForAnswers(
  context: Context,
  flags: SetupOptions,
  { isNew }: { isNew: boolean },
): Promise<SetupOptions> {
  const config = mergeConfig({}, await readSettings(context.home))
  using input = createInterface({ input: process.stdin, terminal: false })
  const interview = new Interview(context, input[Symbol.asyncIterator](), { answers: flags, isNew })

  if (flags.invite === undefined) {
    const otherwise = isNew ? 'if this is your first machine' : 'to stay in this cluster'
    await interview.ask(`Paste an invite, or press Enter ${otherwise}:`, (invite) => ({ invite }))
  }

  if (flags.name === undefined) await interview.ask(`Name of this machine [${config.name}]:`, (name) => ({ name }))
  if (flags.presence === undefined) await askForPresence(interview, config.presence || undefined)

  const isStorage = isStorageInvite(interview.answers.invite)
  if (flags.share === undefined && !isStorage) await askForFolders(interview)

  const mayStoreCopies = isStorage || interview.answers.presence !== 'sometimes'
  if (flags.disk === undefined && mayStoreCopies) {
    const question = 'A data disk for the copies, such as /mnt/data (Enter: add none):'
    await interview.ask(question, (text) => ({ disk: pathOf(text) }))
  }

  if (flags.alerts === undefined) {
    const onEnter = config['alerts.url'] ? 'keep it' : 'none'
    const question = `A URL for alerts, such as https://ntfy.sh/TOPIC (Enter: ${onEnter}):`
    await interview.ask(question, (alerts) => ({ alerts }))
  }

  return interview.answers
}

/** The default is the present setting. Without one, a machine with a battery is taken not to be always on. */
async function askForPresence(interview: Interview, setting: Presence | undefined): Promise<void> {
  let defaultPresence = setting
  if (!defaultPresence && (await hasBattery())) defaultPresence = 'sometimes'

  const choices = defaultPresence ? { always: 'Y/n', sometimes: 'y/N' }[defaultPresence] : 'y/n'
  const isAnswered = await interview.ask(`Is this machine always on, like a NAS? [${choices}]`, readPresence)
  if (!isAnswered) interview.answers = { ...interview.answers, presence: defaultPresence }
}

/** Asks for one folder after another, until the answer is empty. */
async function askForFolders(interview: Interview): Promise<void> {
  const addFolder = (text: string): SetupOptions => ({ share: [...(interview.answers.share ?? []), pathOf(text)] })

  let isAnswered = true
  while (isAnswered) {
    const article = interview.answers.share ? 'Another' : 'A'
    isAnswered = await interview.ask(`${article} folder to share, such as ~/photos (Enter: none):`, addFolder)
  }
}

/** Asks questions on stderr, and collects the answers from the lines of input. */
class Interview {
  answers: SetupOptions
  readonly #context: Context
  readonly #lines: AsyncIterator<string>
  readonly #isNew: boolean

  constructor(context: Context, lines: AsyncIterator<string>, start: { answers: SetupOptions; isNew: boolean }) {
    this.answers = start.answers
    this.#context = context
    this.#lines = lines
    this.#isNew = start.isNew
  }

  /** Repeats a question until the answer is valid, and adds that to `answers`. Returns false for an empty answer. */
  async ask(question: string, read: (text: string) => SetupOptions): Promise<boolean> {
    for (;;) {
      process.stderr.write(`${question} `)
      const { done, value } = await abortable(this.#lines.next(), this.#context.signal)
      if (done) throw new Interrupted('the end of input')
      if (value.trim() === '') return false

      try {
        const next = { ...this.answers, ...read(value.trim()) }
        await checkAnswers(next, { mayReceive: !this.#isNew || next.invite !== undefined })
        this.answers = next
        return true
      } catch (error) {
        this.#context.output.warn(sentenceOf(error))
      }
    }
  }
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
