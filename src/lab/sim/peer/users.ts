// The users of a simulated cluster. Each step advances one randomly chosen workload, and each operation adds one line
// to the history. Failures are recorded, and never thrown.
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import type { Components } from '../../../peer/node/assemble.ts'
import { Clients } from '../clients.ts'
import type { Cluster } from '../cluster.ts'
import { type OperationBase, RunHistory, spanOf } from '../history.ts'
import { pick } from '../random.ts'
import type { FolderMachines } from './machines.ts'
import type { Peer, PeerProgram } from './program.ts'

export interface Operation extends OperationBase {
  readonly what: string
}

/** One kind of user activity, with the state that its checks need. */
export interface Workload {
  /** The machines' roles and disks, if the workload syncs a folder with directories. */
  readonly machines?: FolderMachines
  /** Runs before the first operation and the first fault. */
  prepare?(first: Peer): Promise<void>
  /** Begins one operation. `awake` has the machines that can take one now, and may be empty. */
  step(awake: readonly Peer[]): void
  /** Makes one change to the workload's folder on this machine. */
  edit?(peer: Peer): void
  /** Called after every step, with the members that run. */
  observe?(members: readonly Peer[]): void
  /** Called at each start of a machine. */
  started?(peer: Peer, components: Components): void
}

export class PeerHistory extends RunHistory<Operation> {
  begin(peer: string, what: string): Operation {
    const operation = { ...this.begun(), peer, what }
    this.operations.push(operation)
    return operation
  }

  /** Records an outcome. Only the first counts, since a call may return after its client has given up. */
  end(operation: Operation, error?: string): void {
    if (operation.outcome !== 'pending') return
    const outcome = error === undefined ? 'done' : 'unknown'
    Object.assign(operation, { endMs: this.nowMs, outcome, error })
  }
}

export function lineOf(operation: Operation): string {
  const { peer, what, error } = operation
  const line = `${spanOf(operation)} ${peer} ${what}`
  return error === undefined ? line : `${line}: ${error}`
}

export class Users extends Clients<PeerProgram, Operation> {
  readonly workloads: Workload[] = []
  /** True from the first step until the faults end. */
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

  /** Runs an operation and records it in the history. Returns true if it was acknowledged. */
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

  /** Like `run`, for one call with a deadline. */
  call(peer: Peer, what: string, work: Parameters<PeerProgram['call']>[0]): Promise<boolean> {
    return this.run(peer, what, (program) => program.call(work))
  }

  protected giveUp(operation: Operation, error: string): void {
    this.#history.end(operation, error)
  }
}
