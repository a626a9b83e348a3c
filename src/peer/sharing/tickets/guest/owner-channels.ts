// Supplies a guest's download with connections for blocks to the ticket's owner. When one breaks, the next is opened at
// once, before the download asks for it.
import { codeOf } from '../../../../base/errors.ts'
import type { Channel } from '../../../../core/ports.ts'
import type { Shown } from '../messages.ts'
import type { Visit } from './visit.ts'

interface OwnerChannelsDeps {
  visit: Visit
  shown: Shown
  /** Aborts the whole download. */
  controller: AbortController
}

export class OwnerChannels {
  /** Why the last attempt to connect failed. Undefined after a success. */
  failure: unknown
  readonly #deps: OwnerChannelsDeps
  /** A connection that is not in use yet. The promise gives undefined if connecting fails. */
  #spare: Promise<Channel | undefined> | undefined

  constructor(deps: OwnerChannelsDeps, first: Channel) {
    this.#deps = deps
    this.#spare = Promise.resolve(first)
  }

  prepareNext(): void {
    this.#spare ??= this.#reconnect()
  }

  async next(): Promise<Channel> {
    const next = this.#spare ?? this.#reconnect()
    this.#spare = undefined

    const channel = await next
    if (!channel) throw this.failure
    return channel
  }

  /** Undefined after a failure. If the failure is final, as for a ticket that has ended, it aborts the download. */
  async #reconnect(): Promise<Channel | undefined> {
    const { visit, shown, controller } = this.#deps

    try {
      const { dialog } = await visit.enter('blocks', shown.root, { signal: controller.signal })
      this.failure = undefined
      return dialog.channel
    } catch (error) {
      this.failure = error
      const isTemporary = codeOf(error) === 'LINK_UNAVAILABLE'
      if (!isTemporary) controller.abort(error)
      return undefined
    }
  }
}
