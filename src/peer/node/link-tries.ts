// Trying whether links open at an address: this machine does, and asks a few members to. Nobody gets to see what is there: whoever asks
// says what the answer must be, and hears only whether it was.
import { createHmac } from 'node:crypto'
import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { limits } from '../../core/limits.ts'
import type { AnswerCall } from '../../core/ports.ts'
import { flag, list, map, message, text } from '../../core/shapes.ts'
import { times } from '../../core/times.ts'
import { NodeError } from '../home/errors.ts'

export const tryProtocol = '/potluck/links/1.0.0'

const refuse = (what: string) => new NodeError('REQUEST_INVALID', `a member sent ${what}`)

export const questions = message(
  map('question', {
    urls: list('list of URLs', text('URL', limits.refCharactersMax), limits.linkPlacesMax),
    answer: text('answer', limits.cidCharactersMax),
  }),
  { refuse },
)
export const answers = message(list('list of answers', flag, limits.linkPlacesMax), { refuse })

/** The only path that is ever asked for: nothing on a member's network does anything for it. */
const questionUrl = /^https?:\/\/[^/?#@]+(\/[\w.-]+)*\/link\/try\/[a-z2-7]{26}$/

export interface TryDeps {
  fetch: typeof fetch
  clock: Clock
}

/** Tries for members what they ask. */
export function answerTries(deps: TryDeps): AnswerCall {
  let running = 0
  return async (request, _from, { signal }) => {
    const { urls, answer } = questions.decode(request)
    if (running >= limits.linkTriesAtATime)
      throw new NodeError('REQUEST_INVALID', 'this machine tries enough links now')
    running++
    try {
      return answers.encode(await Promise.all(urls.map((url) => opens(deps, url, answer, signal))))
    } finally {
      running--
    }
  }
}

/** Whether a URL gives this answer, and soon. */
export async function opens({ fetch, clock }: TryDeps, url: string, answer: string, signal?: AbortSignal) {
  if (!questionUrl.test(url)) return false
  const ask = async (signal: AbortSignal) => {
    const response = await fetch(url, { redirect: 'error', signal, headers: { accept: 'text/plain' } })
    let given = ''
    for await (const bytes of response.body ?? []) {
      given += Buffer.from(bytes).toString('latin1')
      if (given.length > answer.length + 1) break
    }
    return given.trimEnd() === answer
  }
  return await withDeadline(clock, times.linkTryMs, `opening ${url}`, ask, { signal }).catch(() => false)
}

/** What the gateway answers to a question, so that whoever asks knows that it came here. */
export function answerTo(question: string, key: Uint8Array): string {
  return createHmac('sha256', key).update(question).digest('hex')
}
