// Clients whose operations are one line each in the history. The simulations of the pool and of rights decide what they do.
// A failure is recorded, and never thrown.
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { Clients } from '../clients.ts'
import type { Cluster, SimulatedPeer } from '../cluster.ts'
import type { PoolHistory, PoolOperation } from './history.ts'

const patienceMs = 150_000

export abstract class PoolClients<P extends AsyncDisposable> extends Clients<P, PoolOperation> {
  readonly #history: PoolHistory

  constructor({ cluster, history }: { cluster: Cluster<P>; history: PoolHistory }) {
    super(cluster, { patienceMs })
    this.#history = history
  }

  protected giveUp(operation: PoolOperation, error: string): void {
    this.#history.end(operation, error)
  }

  /** True if the operation was acknowledged. */
  protected async run(peer: SimulatedPeer<P>, what: string, work: (program: P) => Promise<unknown>): Promise<boolean> {
    const program = peer.run?.program
    if (!program) return false
    const operation = this.#history.begin(peer.name, what)
    const returned = this.track(operation, peer, program)
    try {
      await work(program)
      this.#history.end(operation)
    } catch (error) {
      this.#history.end(operation, codeOf(error) ?? sentenceOf(error))
    } finally {
      returned()
    }
    return operation.outcome === 'done'
  }
}
