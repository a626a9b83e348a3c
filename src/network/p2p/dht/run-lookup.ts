// Carries out a lookup of lookup.ts, with its timeouts. When its time is up, it ends normally, so the caller keeps what
// has been found.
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
  readonly #running = new Set<AbortController>()
  #changed = Promise.withResolvers<void>()
  #hasAnswers = false
  #isOver = false

  /** `known` are the servers of the routing table. */
  constructor(deps: LookupDeps<S, E>, target: Uint8Array, known: readonly S[]) {
    this.#deps = deps
    const usable = this.#withoutSilent(known)
    this.#lookup = new DisjointLookup(target, usable.length > 0 ? usable : known)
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
    for (const question of this.#running) question.abort(new Error('the lookup has ended'))
    this.#changed.resolve()
  }

  async #ask(candidate: Candidate<S>): Promise<void> {
    const { ask, silent, clock } = this.#deps
    const { server, paths } = candidate
    const question = new AbortController()
    const { signal } = question
    this.#running.add(question)

    const cancelTimeout = this.#limitTime(server, question)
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
    this.#running.delete(question)
    this.#advance()
  }

  /** A server that has completed a handshake meanwhile is alive, and gets the time once more. */
  #limitTime(server: S, question: AbortController): () => void {
    const { isConnected, clock } = this.#deps
    const giveUp = (): void => question.abort(new Error('the server did not answer in time'))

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
