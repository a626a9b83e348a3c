// Keeps a burst of new connections from getting stuck in the kernel's queue.
//
// Node.js accepts one socket in each turn of its event loop. On a busy peer the turns are long, so clients would wait
// in that queue, where backlog.ts cannot refuse them and health probes time out.
//
// The queue cannot be read, so it is inferred from a *streak*: successive turns that have each accepted a socket.
// - During a short streak, requests start at once.
// - During a longer one, they are held back briefly. That keeps the turns short, so the queue drains quickly.
// - If the streak goes on even so, new connections are refused until it ends.
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import { httpLimits, httpTimes } from './limits.ts'

/** If this many successive turns have each accepted a socket, more are probably queued. */
const queuedFromTurns = 4
/** The longest time for which a request is held back. */
const heldMostMs = 250
/** How long the queue may last. A client whose connection finds it full tries again after a second. */
const queuedMostMs = 1_000
/** Connections beyond the server's limit that are accepted only to be refused with a status. */
const refusedAtOnceMax = 128

export class Admission {
  readonly #clock: Clock
  readonly #connectionsMax: number
  readonly #admitted = new WeakSet<Socket>()
  #openCount = 0
  /** The number of sockets that were accepted since the last turn without one. */
  #acceptedInStreak = 0
  #streakSinceMs = 0
  readonly #heldRequests: { begin: () => void; sinceMs: number }[] = []

  /** `server` must have its `maxConnections` already. */
  constructor(server: Server, clock: Clock) {
    this.#clock = clock
    this.#connectionsMax = server.maxConnections

    server.maxConnections += refusedAtOnceMax
    server.on('connection', (socket) => this.#accept(socket))
  }

  /** Calls `handle` now or soon, unless the request is refused or its client has gone. */
  admit({ socket, url }: IncomingMessage, response: ServerResponse, handle: () => void): void {
    // A failed probe would get a busy member restarted, or its load moved onto the others.
    const path = url?.split('?')[0]
    const isProbe = path === '/health' || path === '/ready'
    if (!isProbe && !this.#admitted.has(socket) && this.#isOverrun) {
      response.writeHead(503, { 'retry-after': String(httpTimes.overdueMs / 1000), connection: 'close' }).end()
      return
    }
    this.#admitted.add(socket)

    const isQueueLikely = this.#acceptedInStreak >= queuedFromTurns
    if (!isQueueLikely) {
      handle()
      return
    }

    const begin = (): void => {
      if (!socket.destroyed) handle()
    }
    this.#heldRequests.push({ begin, sinceMs: this.#clock.monotonicMs() })
  }

  get #isOverrun(): boolean {
    if (this.#openCount > this.#connectionsMax) return true

    const queuedForMs = this.#clock.monotonicMs() - this.#streakSinceMs
    return this.#acceptedInStreak >= httpLimits.overdueMax && queuedForMs >= queuedMostMs
  }

  #accept(socket: Socket): void {
    this.#openCount++
    socket.once('close', () => this.#openCount--)

    this.#acceptedInStreak++
    const beginsStreak = this.#acceptedInStreak === 1
    if (!beginsStreak) return

    this.#streakSinceMs = this.#clock.monotonicMs()
    setImmediate(() => this.#afterTurn(0))
  }

  /** Runs after each turn of a streak. Starts the held requests once a turn has no new socket, or they are overdue. */
  #afterTurn(streakBefore: number): void {
    const streak = this.#acceptedInStreak
    const isDrained = streak === streakBefore
    if (isDrained) this.#acceptedInStreak = 0
    else setImmediate(() => this.#afterTurn(streak))

    const [oldest] = this.#heldRequests
    const isOverdue = oldest !== undefined && this.#clock.monotonicMs() - oldest.sinceMs >= heldMostMs
    if (!isDrained && !isOverdue) return

    for (const { begin } of this.#heldRequests.splice(0)) begin()
  }
}
