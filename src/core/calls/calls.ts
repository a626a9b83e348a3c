// Request/response calls between peers for one protocol. All requests from one peer to another share one long-lived
// stream, which is opened on demand and reopened by the next request if it breaks. Requests are never retried
// automatically, since only the caller knows whether that is safe. Urgent requests share a second stream.

import type { Clock } from '../../base/clock.ts'
import { sleep } from '../../base/clock.ts'
import { waitCancelled } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { runningStep } from '../../base/step-progress.ts'
import { CoreError } from '../block.ts'
import { limits } from '../limits.ts'
import type { PeerId } from '../peer.ts'
import type { AnswerCall, CallOptions, Calls, Channel, Network } from '../ports.ts'
import { times } from '../times.ts'
import { CallClient } from './client.ts'
import { checkPayload } from './frames.ts'
import { CallServer } from './server.ts'

export interface CallsDeps {
  network: Network
  clock: Clock
  log: Log
}

export interface CallsOptions {
  protocol: string
  /**
   * Runs once for each request, many at a time. Its signal aborts when the stream has ended or the calls are closed.
   */
  answer: AnswerCall
}

/**
 * Serves a protocol and calls other peers on it. Closing fails pending calls and waits briefly for running handlers.
 */
export async function openCalls(deps: CallsDeps, options: CallsOptions): Promise<Calls> {
  const calls = new StreamCalls(deps, options)
  await calls.serve()
  return calls
}

class StreamCalls implements Calls {
  readonly #deps: CallsDeps
  readonly #options: CallsOptions
  readonly #clients = new Map<PeerId, CallClient>()
  readonly #urgentClients = new Map<PeerId, CallClient>()
  /** For each incoming stream, a promise that settles when it has ended and its handlers have finished. */
  readonly #served = new Map<Channel, Promise<void>>()
  #stopServing = async () => {}
  #closed: Promise<void> | undefined

  constructor(deps: CallsDeps, options: CallsOptions) {
    this.#deps = deps
    this.#options = options
  }

  async serve(): Promise<void> {
    const { protocol, answer } = this.#options
    const { network, log } = this.#deps
    const handle = (channel: Channel) => {
      const serving = new CallServer({ channel, log }, answer).serve()
      this.#served.set(channel, serving)
      return serving.finally(() => this.#served.delete(channel))
    }

    this.#stopServing = await network.handle(protocol, { streamsMax: limits.callStreamsMax }, handle)
  }

  async call(peer: PeerId, request: Uint8Array, options: CallOptions = {}): Promise<Uint8Array> {
    if (this.#closed) throw stoppingError()
    checkPayload(request, 'request')
    runningStep()?.note()

    const clients = options.isUrgent ? this.#urgentClients : this.#clients
    return this.#clientFor(peer, clients).call(request, options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#closed ??= this.#close()
    return this.#closed
  }

  #clientFor(peer: PeerId, clients: Map<PeerId, CallClient>): CallClient {
    const existingClient = clients.get(peer)
    if (existingClient) return existingClient

    const { network, clock } = this.#deps
    const client: CallClient = new CallClient(
      { clock, open: (options) => network.open(peer, [this.#options.protocol], options) },
      {
        peer,
        onEnd: () => {
          if (clients.get(peer) === client) clients.delete(peer)
        },
      },
    )

    clients.set(peer, client)
    return client
  }

  async #close(): Promise<void> {
    for (const client of [...this.#clients.values(), ...this.#urgentClients.values()]) client.end(stoppingError())
    await this.#stopServing()

    const serving = [...this.#served]
    for (const [channel] of serving) channel.abort(stoppingError())

    const timer = new AbortController()
    const timeout = sleep(this.#deps.clock, times.stopMs / 2, timer.signal).catch(waitCancelled)
    await Promise.race([Promise.allSettled(serving.map(([, done]) => done)), timeout])
    timer.abort()
  }
}

function stoppingError(): CoreError {
  return new CoreError('STREAM_BROKEN', 'this peer is stopping')
}
