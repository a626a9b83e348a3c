// The first request of a *guest*, who has a *ticket* for another person's link: presents the ticket to that owner, and
// turns a refusal into an error for people.

import type { CID } from 'multiformats/cid'
import * as commands from '../../../../advice/commands.ts'
import { option } from '../../../../advice/option.ts'
import { type Abortable, withDeadline } from '../../../../base/abort.ts'
import { sleep, systemClock } from '../../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../../base/errors.ts'
import { type CountingLog, countingLog } from '../../../../base/failures.ts'
import { silentLog } from '../../../../base/log.ts'
import { type Random, systemRandom } from '../../../../base/random.ts'
import { advise, type Sentence } from '../../../../base/suggestions.ts'
import { newThrottles, type Throttles } from '../../../../network/exchange/throttled-network.ts'
import { decodeGuestTicket, type GuestTicket } from '../../../../network/p2p/door/ticket.ts'
import { mergeConfig, readSettings } from '../../../home/config.ts'
import { NodeError, type NodeErrorCode } from '../../../home/errors.ts'
import type { Home } from '../../../home/home.ts'
import { guestLimits, guestTimes } from '../limits.ts'
import {
  Dialog,
  type GuestAnswer,
  type GuestRefusal,
  type GuestRequest,
  guestAnswers,
  guestRequests,
  type Shown,
} from '../messages.ts'
import { asSender, type DialDeps, knockAt, type OwnerWords } from './dial.ts'

export interface GuestDeps extends DialDeps {
  home: Home
  throttles: Throttles
  random: Random
  log: CountingLog
}

/** For a command without a peer. The home directory need not exist. */
export async function guestDepsOf(home: Home): Promise<GuestDeps> {
  const settings = await readSettings(home)
  const throttles = newThrottles(systemClock, {
    upload: settings['limit.upload'],
    download: settings['limit.download'],
  })

  const { mdns } = mergeConfig({}, settings)
  return { home, throttles, mdns, clock: systemClock, random: systemRandom, log: countingLog(silentLog, systemClock) }
}

const refusalsBy = ({ name, ended }: OwnerWords): Record<GuestRefusal, [NodeErrorCode, Sentence]> => ({
  unknown: ['LINK_ENDED', `this ticket has ended: ${name} ${ended}`],
  gone: ['LINK_ENDED', 'what this ticket was made for has been deleted, renamed or taken down'],
  'needs password': ['LINK_PASSWORD', advise`this ticket needs a password; give it with ${option('password')}`],
  'wrong password': ['LINK_PASSWORD', 'the password is wrong'],
  guesses: ['LINK_UNAVAILABLE', 'too many passwords were tried; wait a few minutes'],
  busy: ['LINK_UNAVAILABLE', `${name} has too many guests; try again later`],
  unavailable: ['LINK_UNAVAILABLE', `${name} cannot read this content now; try again later`],
  changed: ['LINK_UNAVAILABLE', 'the content has changed during the download; try again'],
  'only uploads': ['REQUEST_INVALID', advise`this ticket only receives files: use '${commands.sendTo('PATH')}'`],
  'no uploads': [
    'REQUEST_INVALID',
    advise`this ticket receives no files; '${commands.get('TICKET')}' fetches what it shows`,
  ],
})

/** The connections with one ticket. They close when it is disposed of. */
export class Visit implements Disposable {
  readonly ticket: GuestTicket
  readonly #deps: DialDeps
  readonly #password: string | undefined
  readonly #owner: OwnerWords
  readonly #id: string
  readonly #disposal = new AbortController()
  /** The address that answered last comes first. */
  #addresses: readonly string[]

  /** Throws TICKET_INVALID. */
  constructor(
    deps: DialDeps & { random: Random },
    pasted: string,
    password: string | undefined,
    owner: OwnerWords = asSender,
  ) {
    this.#owner = owner
    this.ticket = decodeGuestTicket(pasted)
    if ((password?.length ?? 0) > guestLimits.passwordCharactersMax) throw this.errorFor('wrong password')

    this.#deps = deps
    this.#id = Buffer.from(deps.random.bytes(12)).toString('base64url')
    this.#password = password
    this.#addresses = this.ticket.addresses
  }

  /** Dials these addresses before those of the ticket. */
  prefer(addresses: readonly string[]): void {
    this.#addresses = [...new Set([...addresses, ...this.#addresses])]
  }

  /** Opens a connection for blocks. Throws unless the owner shows the content that a fixed ticket names. */
  async look(options: Abortable): Promise<{ dialog: Dialog; shown: Shown }> {
    const { dialog, answer } = await this.enter('blocks', undefined, options)
    const isOtherRoot =
      answer.kind === 'shown' && this.ticket.root !== undefined && !this.ticket.root.equals(answer.root)
    if (answer.kind !== 'shown' || isOtherRoot)
      throw new NodeError('LINK_UNAVAILABLE', 'the sender offers other content than this ticket names')

    return { dialog, shown: answer }
  }

  /** Throws LINK_ENDED, LINK_PASSWORD, LINK_UNAVAILABLE, and REQUEST_INVALID for the wrong kind of link. */
  async enter(
    wants: GuestRequest['wants'],
    root: CID | undefined,
    options: Abortable,
  ): Promise<{ dialog: Dialog; answer: GuestAnswer }> {
    const signals = [this.#disposal.signal]
    if (options.signal) signals.push(options.signal)
    const signal = AbortSignal.any(signals)
    const request = { wants, root, secret: this.ticket.secret, password: this.#password, guest: this.#id }

    for (let round = 1; ; round++) {
      try {
        return await this.#ask(request, signal)
      } catch (error) {
        signal.throwIfAborted()
        if (codeOf(error) !== 'LINK_UNAVAILABLE') throw error
        // An owner that stays unreachable after the ticket's expiry has probably stopped serving it.
        const isLastRound = round === guestLimits.dialRounds
        if (isLastRound && this.#hasExpired) throw this.errorFor('unknown')
        if (isLastRound) throw error
      }

      await sleep(this.#deps.clock, guestTimes.redialMs, signal)
    }
  }

  errorFor(refusal: GuestRefusal): NodeError {
    if (refusal === 'unknown' && this.#hasExpired) return new NodeError('LINK_ENDED', 'this ticket has expired')

    const [code, sentence] = refusalsBy(this.#owner)[refusal]
    return new NodeError(code, sentence, { retryable: code === 'LINK_UNAVAILABLE' })
  }

  [Symbol.dispose](): void {
    this.#disposal.abort(new Error('the visit is over'))
  }

  get #hasExpired(): boolean {
    return this.#deps.clock.nowMs() >= (this.ticket.expiresMs ?? Number.POSITIVE_INFINITY)
  }

  async #ask(request: GuestRequest, signal: AbortSignal): Promise<{ dialog: Dialog; answer: GuestAnswer }> {
    const owner = { peer: this.ticket.peer, addresses: this.#addresses }
    const { channel, address } = await knockAt(this.#deps, owner, { signal }, this.#owner)

    const disposalSignal = this.#disposal.signal
    disposalSignal.addEventListener('abort', () => channel.abort(disposalSignal.reason), { signal: channel.gone })
    this.prefer([address])

    const dialog = new Dialog(channel)
    try {
      await dialog.say(guestRequests, request)

      const hear = () => dialog.hear(guestAnswers)
      const answer = await withDeadline(this.#deps.clock, guestTimes.answerMs, 'the answer', hear, { signal })
      if (answer.kind === 'refused') throw this.errorFor(answer.refusal)

      return { dialog, answer }
    } catch (error) {
      channel.abort(error as Error)
      throw error instanceof NodeError ? error : interrupted(error, this.#owner)
    }
  }
}

export function interrupted(cause: unknown, owner: OwnerWords = asSender): NodeError {
  const message = `the connection to ${owner.name} broke: ${sentenceOf(cause)}; repeat the command to resume`
  return new NodeError('LINK_UNAVAILABLE', message, { retryable: true, cause })
}
