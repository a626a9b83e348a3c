// The first step of a stop: `/ready` fails, and the running requests of all listeners get a short time to finish while
// the peer still works.
//
// New requests are served at first, because a load balancer sends them until its next probe. After that the ports
// close. A refused connection has had no effect, so a balancer can pass its request to another member.
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { Server as TcpServer } from 'node:net'
import type { Clock } from '../../base/clock.ts'

export const drainTimes = {
  /** How long running requests may take. The rest of `times.stopMs` is for closing the peer. */
  finishMs: 3_000,
  /** How long new requests are accepted. The last ones still have a second. */
  acceptMs: 2_000,
  /** Behind a balancer, even an idle member waits this long, so that a probe per second finds it unready. */
  noticeMs: 1_500,
  /** A probe within this time shows that there is a balancer. */
  probedMs: 3_000,
} as const

/** For each running response, the function that stops counting it. */
const releases = new WeakMap<ServerResponse, () => void>()

/** Call for a response that need never end, such as a watch. A stop does not wait for it. */
export function markEndless(response: ServerResponse): void {
  releases.get(response)?.()
}

export class Drain {
  readonly #clock: Clock
  readonly #servers = new Set<Server>()
  /** The running requests. One that another member has relayed has no response here. */
  readonly #running = new Set<{ response: ServerResponse | undefined }>()
  #probedAtMs = Number.NEGATIVE_INFINITY
  #onIdle: (() => void) | undefined
  #finished: Promise<void> | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get hasBegun(): boolean {
    return this.#finished !== undefined
  }

  /** Includes a server's requests. Call it after the server has got its handlers. */
  watch(server: Server): void {
    this.#servers.add(server)
    server.once('close', () => this.#servers.delete(server))

    const track = (request: IncomingMessage, response: ServerResponse): void => this.#track(request, response)
    server.prependListener('request', track)
    // Without a listener for this event, Node.js answers `Expect` itself and then emits 'request'.
    if (server.listenerCount('checkContinue') > 0) server.prependListener('checkContinue', track)
  }

  /** Counts a request until the result is disposed of. */
  hold(response?: ServerResponse): Disposable {
    const request = { response }
    this.#running.add(request)

    const release = (): void => {
      this.#running.delete(request)
      if (this.#running.size === 0) this.#onIdle?.()
    }
    return { [Symbol.dispose]: release }
  }

  noteProbe(): void {
    this.#probedAtMs = this.#clock.monotonicMs()
  }

  /** Resolves when no request runs any more, or the time is up. The servers then accept no connections. */
  finish(): Promise<void> {
    this.#finished ??= this.#waitForRequests()
    return this.#finished
  }

  async #waitForRequests(): Promise<void> {
    const clock = this.#clock
    for (const { response } of this.#running) {
      if (response) closeConnectionAfter(response)
    }

    const ended = Promise.withResolvers<void>()
    const endWhenIdle = (): void => {
      this.#onIdle = ended.resolve
      if (this.#running.size === 0) ended.resolve()
    }

    using timers = new DisposableStack()
    timers.defer(clock.timer(drainTimes.acceptMs, () => this.#closePorts()))
    timers.defer(clock.timer(drainTimes.finishMs, ended.resolve))

    const isBehindBalancer = clock.monotonicMs() - this.#probedAtMs < drainTimes.probedMs
    if (isBehindBalancer) timers.defer(clock.timer(drainTimes.noticeMs, endWhenIdle))
    else endWhenIdle()

    await ended.promise
    this.#closePorts()
  }

  #closePorts(): void {
    for (const server of this.#servers) {
      // The HTTP server's own `close` would also cut off a response that has ended but is still being sent.
      if (server.listening) TcpServer.prototype.close.call(server)
    }
  }

  #track({ socket }: IncomingMessage, response: ServerResponse): void {
    if (this.hasBegun) closeConnectionAfter(response)

    const held = this.hold(response)
    const release = (): void => {
      socket.off('close', release)
      held[Symbol.dispose]()
    }
    releases.set(response, release)
    response.once('close', release)

    // A pipelined response gets no event if the connection closes before its turn. There can be many of those.
    socket.setMaxListeners(0).once('close', release)
  }
}

/** Tells the client to send no further request over this connection, unless the headers are sent already. */
function closeConnectionAfter(response: ServerResponse): void {
  response.shouldKeepAlive = false
}
