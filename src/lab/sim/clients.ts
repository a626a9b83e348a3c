// The operations of simulated clients that are under way. A client gives up after a while, or when its peer goes away; the
// call that it made must come back all the same, if its program still runs.
import type { Cluster, SimulatedPeer } from './cluster.ts'
import type { OperationBase } from './history.ts'

const inFlightMax = 32

export abstract class Clients<P extends AsyncDisposable, O extends OperationBase> {
  protected readonly cluster: Cluster<P>
  readonly #patienceMs: number
  readonly #inFlight = new Map<O, { at: SimulatedPeer<P>; cancel: () => void }>()
  /** Calls that have not come back, with the program that was asked. */
  readonly #calls = new Map<O, P>()

  constructor(cluster: Cluster<P>, { patienceMs }: { patienceMs: number }) {
    this.cluster = cluster
    this.#patienceMs = patienceMs
  }

  /** Begins one random operation at a random peer; it goes on by itself. */
  abstract step(): void

  protected abstract giveUp(operation: O, error: string): void

  /** Peers that can be asked now; none while many operations are under way. */
  awake(): SimulatedPeer<P>[] {
    if (this.#inFlight.size >= inFlightMax) return []
    return this.cluster.running().filter(({ run }) => !run!.clock.asleep)
  }

  /** Counts an operation until the returned function is called, when its call has come back. */
  protected track(operation: O, at: SimulatedPeer<P>, program: P): () => void {
    const cancel = this.cluster.time.schedule(this.#patienceMs, () => this.#giveUp(operation, 'its client gave up'))
    this.#inFlight.set(operation, { at, cancel })
    this.#calls.set(operation, program)
    return () => {
      this.#forget(operation)
      this.#calls.delete(operation)
    }
  }

  /** Operations at a peer that is gone end without an answer. */
  abandon(peer: SimulatedPeer<P>): void {
    for (const [operation, { at }] of this.#inFlight) if (at === peer) this.#giveUp(operation, 'its peer went away')
  }

  /** Calls that never came back from programs that still run: everything that waits has a limit. */
  hanging(): O[] {
    const running = new Set(this.cluster.running().map(({ run }) => run!.program))
    return [...this.#calls].flatMap(([operation, program]) => (running.has(program) ? [operation] : []))
  }

  get isIdle(): boolean {
    return this.#inFlight.size === 0
  }

  #giveUp(operation: O, error: string): void {
    this.#forget(operation)
    this.giveUp(operation, error)
  }

  #forget(operation: O): void {
    this.#inFlight.get(operation)?.cancel()
    this.#inFlight.delete(operation)
  }
}
