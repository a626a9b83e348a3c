// Runs one DHT lookup: asks the servers that `DisjointLookup` chooses, applies the timeouts, and yields their events.
// When its time is up, it ends normally, so the caller keeps what has been found. A server that is slow to answer is
// "overdue". If it then fails, it is remembered as "silent" and left out of later lookups.
import { type Abortable, abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { networkTimes } from '../limits.ts'
import { type Candidate, DisjointLookup, type Positioned } from './lookup.ts'
import type { SilentServers } from './silent-servers.ts'

export interface LookupDeps<S, E> {
  /** Asks one server, and emits the events for the caller. Returns the servers that it names, or rejects. */
  ask(server: S, options: { signal: AbortSignal; path: number; emit: (event: E) => void }): Promise<S[]>
  isConnected(server: S): boolean
  silent: SilentServers
  clock: Clock
}

export class LookupRun<S extends Positioned, E> {
  readonly #deps: LookupDeps<S, E>
  readonly #lookup: DisjointLookup<S>
  readonly #events: E[] = []
  readonly #runningRequests = new Set<AbortController>()
  /** Wakes `events` when there may be new events, or the lookup has ended. */
  #changed = Promise.withResolvers<void>()
  #hasAnswers = false
  #isOver = false

  /** `tableServers` are the servers of the routing table. */
  constructor(deps: LookupDeps<S, E>, target: Uint8Array, tableServers: readonly S[]) {
    this.#deps = deps
    const usable = this.#withoutSilent(tableServers)
    this.#lookup = new DisjointLookup(target, usable.length > 0 ? usable : tableServers)
  }

  /** Throws only the signal's reason. */
  async *events({ signal }: Abortable): AsyncGenerator<E> {
    const cancel = this.#deps.clock.timer(networkTimes.dhtLookupMs, () => this.#end())
    try {
      signal?.throwIfAborted()
      this.#advance()

      for (;;) {
        while (this.#events.length > 0) yield this.#events.shift()!
        if (this.#isOver) return

        this.#changed = Promise.withResolvers()
        await abortable(this.#changed.promise, signal)
      }
    } finally {
      cancel()
      this.#end()
    }
  }

  #advance(): void {
    if (this.#isOver) return

    for (const candidate of this.#lookup.next()) void this.#ask(candidate)
    if (this.#lookup.isOver) this.#end()
    this.#changed.resolve()
  }

  #end(): void {
    this.#isOver = true
    for (const controller of this.#runningRequests) controller.abort(new Error('the lookup has ended'))
    this.#changed.resolve()
  }

  async #ask(candidate: Candidate<S>): Promise<void> {
    const { ask, silent, clock } = this.#deps
    const { server, paths } = candidate
    const controller = new AbortController()
    const { signal } = controller
    this.#runningRequests.add(controller)

    const cancelTimeout = this.#limitTime(server, controller)
    const cancelOverdue = clock.timer(networkTimes.dhtOverdueMs, () => {
      candidate.state = 'overdue'
      this.#advance()
    })

    try {
      const emit = (event: E): void => {
        this.#events.push(event)
      }
      const closer = await abortable(ask(server, { signal, path: paths[0]!, emit }), signal)

      this.#hasAnswers = true
      silent.delete(server.name)
      this.#lookup.answered(candidate, this.#withoutSilent(closer))
    } catch {
      // If nobody has answered, the fault is probably with this peer's own link.
      if (candidate.state === 'overdue' && this.#hasAnswers && !this.#isOver) silent.add(server.name)
      candidate.state = 'failed'
    }

    cancelOverdue()
    cancelTimeout()
    this.#runningRequests.delete(controller)
    this.#advance()
  }

  /**
   * Aborts a request that takes too long, and returns a function that cancels that. A server that has completed a
   * handshake meanwhile is alive, and gets the same time once more.
   */
  #limitTime(server: S, controller: AbortController): () => void {
    const { isConnected, clock } = this.#deps
    const giveUp = (): void => controller.abort(new Error('the server did not answer in time'))

    const wasConnected = isConnected(server)
    let cancel = clock.timer(networkTimes.dhtValueMs, () => {
      if (!wasConnected && isConnected(server)) cancel = clock.timer(networkTimes.dhtValueMs, giveUp)
      else giveUp()
    })
    return () => cancel()
  }

  #withoutSilent(servers: readonly S[]): S[] {
    return servers.filter(({ name }) => !this.#deps.silent.has(name))
  }
}
