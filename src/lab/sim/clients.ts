// Tracks the pending operations of simulated clients. A client gives up after a timeout, or when its peer stops. The
// underlying call must still return, as long as the peer's program runs.
import type { Cluster, SimulatedPeer } from './cluster.ts'
import type { OperationBase } from './history.ts'

const inFlightMax = 32

export abstract class Clients<P extends AsyncDisposable, O extends OperationBase> {
  protected readonly cluster: Cluster<P>
  readonly #patienceMs: number
  readonly #inFlight = new Map<O, { at: SimulatedPeer<P>; cancel: () => void }>()
  /** Calls that have not returned, each with the program that received it. */
  readonly #calls = new Map<O, P>()

  constructor(cluster: Cluster<P>, { patienceMs }: { patienceMs: number }) {
    this.cluster = cluster
    this.#patienceMs = patienceMs
  }

  /** Starts one random operation on a random peer, without waiting for it. */
  abstract step(): void

  protected abstract giveUp(operation: O, error: string): void

  /** Peers that can take an operation now. Empty while too many operations are pending. */
  awake(): SimulatedPeer<P>[] {
    if (this.#inFlight.size >= inFlightMax) return []
    return this.cluster.running().filter(({ run }) => !run!.clock.asleep)
  }

  /** Tracks an operation. Call the returned function when the underlying call returns. */
  protected track(operation: O, at: SimulatedPeer<P>, program: P): () => void {
    const cancel = this.cluster.time.schedule(this.#patienceMs, () => this.#giveUp(operation, 'the client timed out'))
    this.#inFlight.set(operation, { at, cancel })
    this.#calls.set(operation, program)
    return () => {
      this.#forget(operation)
      this.#calls.delete(operation)
    }
  }

  /** Gives up the pending operations of a peer that has stopped or crashed. */
  abandon(peer: SimulatedPeer<P>): void {
    for (const [operation, { at }] of this.#inFlight) {
      if (at === peer) this.#giveUp(operation, 'the peer stopped or crashed')
    }
  }

  /**
   * Calls to running programs that have not returned. Any that remains at the end of a run is a bug, since every wait
   * must be bounded.
   */
  hanging(): O[] {
    const running = new Set(this.cluster.running().map(({ run }) => run!.program))
    const calls = [...this.#calls].filter(([, program]) => running.has(program))
    return calls.map(([operation]) => operation)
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
