// The users of a simulated cluster. Each step goes to one workload, and each operation is one line in the history.
// A failure is recorded, and never thrown.
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import type { Components } from '../../../peer/node/assemble.ts'
import { Clients } from '../clients.ts'
import type { Cluster } from '../cluster.ts'
import { History, type OperationBase, spanOf } from '../history.ts'
import { pick } from '../random.ts'
import type { Machines } from './machines.ts'
import type { Peer, PeerProgram } from './program.ts'

export interface Operation extends OperationBase {
  readonly what: string
}

/** One kind of use, with what its checks need to know about it. */
export interface Workload {
  /** Of its folder, if that has directories. */
  readonly machines?: Machines
  /** Runs before the first operation and the first fault. */
  prepare?(first: Peer): Promise<void>
  /** Begins one operation. `awake` is empty if no machine can be asked now. */
  step(awake: readonly Peer[]): void
  /** One change of its folder on this machine. */
  edit?(peer: Peer): void
  /** Called after every step, with the members that run. */
  look?(members: readonly Peer[]): void
  /** Called at each start of a machine. */
  started?(peer: Peer, components: Components): void
}

export class PeerHistory extends History<Operation> {
  begin(peer: string, what: string): Operation {
    const operation = { ...this.begun(), peer, what }
    this.operations.push(operation)
    return operation
  }

  /** The first outcome counts: a call may return after its client has given up. */
  end(operation: Operation, error?: string): void {
    if (operation.outcome !== 'pending') return
    Object.assign(operation, { endMs: this.nowMs, outcome: error === undefined ? 'done' : 'unknown', error })
  }
}

export function lineOf(operation: Operation): string {
  const { peer, what, error } = operation
  return `${spanOf(operation)} ${peer} ${what}${error === undefined ? '' : `: ${error}`}`
}

export class Users extends Clients<PeerProgram, Operation> {
  readonly workloads: Workload[] = []
  /** From the first step until all is healed. */
  isWorking = false
  readonly #history: PeerHistory
  readonly #random: Random

  constructor({ cluster, history, random }: { cluster: Cluster<PeerProgram>; history: PeerHistory; random: Random }) {
    super(cluster, { patienceMs: 150_000 })
    this.#history = history
    this.#random = random
  }

  step(): void {
    this.isWorking = true
    pick(this.#random, this.workloads).step(this.awake())
  }

  /** True if the operation was acknowledged. */
  async run(peer: Peer, what: string, work: (program: PeerProgram) => Promise<unknown>): Promise<boolean> {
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

  /** The same for one call under a deadline. */
  call(peer: Peer, what: string, work: Parameters<PeerProgram['call']>[0]): Promise<boolean> {
    return this.run(peer, what, (program) => program.call(work))
  }

  protected giveUp(operation: Operation, error: string): void {
    this.#history.end(operation, error)
  }
}
