// Tests whether links are reachable at an address, from this machine and on behalf of other members. The requester
// never sees the response: it sends the expected answer, and learns only whether the response matched.

import { createHmac } from 'node:crypto'
import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { HttpGet } from '../../base/outgoing.ts'
import { limits } from '../../core/limits.ts'
import type { AnswerCall } from '../../core/ports.ts'
import { flag, list, map, message, text } from '../../core/shapes.ts'
import { NodeError } from '../home/errors.ts'
import { nodeLimits, nodeTimes } from './limits.ts'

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

/**
 * Matches `http(s)://HOST/…/link/try/QUESTION`. Only such URLs are fetched, so that a request cannot trigger an action
 * on a member's local network.
 */
const questionUrl = /^https?:\/\/[^/?#@]+(\/[\w.-]+)*\/link\/try\/[a-z2-7]{26}$/

export interface TryDeps {
  fetch: HttpGet
  clock: Clock
}

/** Returns the handler that tests URLs for other members. */
export function answerTries(deps: TryDeps): AnswerCall {
  let runningCount = 0

  return async (request, _from, { signal }) => {
    const { urls, answer } = questions.decode(request)
    if (runningCount >= nodeLimits.linkTriesAtATime)
      throw new NodeError('REQUEST_INVALID', 'this machine is already testing too many links; try again later')

    runningCount++
    try {
      const matches = await Promise.all(urls.map((url) => respondsWith(deps, url, answer, signal)))
      return answers.encode(matches)
    } finally {
      runningCount--
    }
  }
}

/** Whether a URL responds with `answer` before the timeout. */
export async function respondsWith({ fetch, clock }: TryDeps, url: string, answer: string, signal?: AbortSignal) {
  if (!questionUrl.test(url)) return false

  const ask = async (signal: AbortSignal) => {
    const response = await fetch(url, { signal, headers: { accept: 'text/plain' } })

    let body = ''
    for await (const bytes of response.body ?? []) {
      body += Buffer.from(bytes).toString('latin1')
      // Stop reading once the body is too long to be the answer and a newline.
      if (body.length > answer.length + 1) break
    }

    return body.trimEnd() === answer
  }

  return await withDeadline(clock, nodeTimes.linkTryMs, `opening ${url}`, ask, { signal }).catch(() => false)
}

/** The gateway's response to a test request. It proves to the requester that the request reached this gateway. */
export function answerTo(question: string, key: Uint8Array): string {
  return createHmac('sha256', key).update(question).digest('hex')
}
