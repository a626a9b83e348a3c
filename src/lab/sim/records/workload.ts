// Clients that put, remove, read and compare-and-set records on random peers while faults are injected. They use a few
// contended keys and many uncontended ones. A client usually reads before it writes, and passes the context of that
// read. It logs the values read and every outcome, and the checkers rely on this log.

import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import { Clients } from '../clients.ts'
import type { SimulatedPeer } from '../cluster.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import { pick } from '../random.ts'
import type { ModelDeps } from '../run.ts'
import type { Begun, Operation, RecordHistory } from './history.ts'
import type { Program, Shown } from './program.ts'

export interface WorkloadOptions {
  /** The number of contended keys. Compare-and-set uses the same number of separate keys, called counters. */
  hotKeys: number
  coldKeys: number
  /** The fraction of ordinary gets, puts and removals that are strict. Compare-and-sets are always strict. */
  strictShare: number
}

/** A client gives up after this long, in simulated time. */
const patienceMs = 20_000

type Peer = SimulatedPeer<Program>

interface Seen extends Shown {
  /** The values that the read returned. Its context covers at least these. */
  values: string[]
}

interface WriteRequest {
  kind: 'put' | 'remove' | 'cas'
  key: string
  strict: boolean
  /** The read whose values the write replaces. `unread` replaces whatever the peer finds, and undefined nothing. */
  seen: Seen | 'unread' | undefined
  isQuorum?: boolean
}

export class Workload extends Clients<Program, Operation> {
  readonly #history: RecordHistory
  readonly #random: Random
  readonly #options: WorkloadOptions
  /** By peer name and key. */
  readonly #lastReads = new Map<string, Seen>()
  #writeCount = 0

  constructor({ cluster, history, random }: ModelDeps<Program, RecordHistory>, options: WorkloadOptions) {
    super(cluster, { patienceMs })
    this.#history = history
    this.#random = random
    this.#options = options
  }

  step(): void {
    const awake = this.awake()
    if (awake.length === 0) return

    const peer = pick(this.#random, awake)
    const strict = this.#random.unit() < this.#options.strictShare
    const roll = this.#random.unit()

    if (roll < 0.2) void this.#updateCounter(peer)
    else if (roll < 0.3) void this.#overwrite(peer, strict)
    else if (roll < 0.38) void this.#get(peer, this.#pickWrittenKey(), false, 'quorum get')
    else if (roll < 0.5) void this.#get(peer, this.#pickKey(), strict)
    else if (roll < 0.58) void this.#writeInTurn(peer)
    else if (roll < 0.9) void this.#put(peer, this.#pickKey(), strict)
    else if (roll < 0.97) void this.#remove(peer, this.#pickKey(), strict)
    else void this.#list(peer)
  }

  protected giveUp(operation: Operation, error: string): void {
    this.#history.end(operation, { outcome: 'unknown', error })
  }

  #pickKey(): string {
    const { hotKeys, coldKeys } = this.#options
    if (this.#random.unit() < 0.6) return `hot/${Math.floor(this.#random.unit() * hotKeys)}`
    return `cold/${Math.floor(this.#random.unit() * coldKeys)}`
  }

  #pickWrittenKey(): string {
    const written = this.#history.operations.filter(({ write, strict }) => write && strict)
    if (written.length === 0) return this.#pickKey()

    const keys = new Set(written.map(({ key }) => key))
    return pick(this.#random, [...keys])
  }

  async #get(peer: Peer, key: string, strict: boolean, kind: 'get' | 'quorum get' = 'get'): Promise<Seen | undefined> {
    const program = peer.run?.program
    if (!program) return undefined

    const { operation, returned } = this.#begin(peer, program, { kind, key, strict })
    try {
      const shown = await program.get(key, { strict, quorum: kind === 'quorum get' })
      this.#history.end(operation, { outcome: 'done', values: shown.values })
      this.#lastReads.set(`${peer.name} ${key}`, shown)
      return shown
    } catch (error) {
      this.#history.end(operation, { outcome: 'failed', error: describe(error) })
      return undefined
    } finally {
      returned()
    }
  }

  async #put(peer: Peer, key: string, strict: boolean): Promise<void> {
    const seen = await this.#context(peer, key)
    await this.#write(peer, { kind: 'put', key, strict, seen })
  }

  async #remove(peer: Peer, key: string, strict: boolean): Promise<void> {
    const seen = await this.#get(peer, key, strict)
    if (seen && seen.values.length > 0) await this.#write(peer, { kind: 'remove', key, strict, seen })
  }

  /** A put without a context, as a user would issue on the command line. */
  async #overwrite(peer: Peer, strict: boolean): Promise<void> {
    const key = `plain/${Math.floor(this.#random.unit() * this.#options.hotKeys)}`
    await this.#write(peer, { kind: 'put', key, strict, seen: 'unread' })
  }

  /** Quorum writes without a context, each through another peer as soon as the one before has returned. */
  async #writeInTurn(first: Peer): Promise<void> {
    const key = `turns/${Math.floor(this.#random.unit() * this.#options.hotKeys)}`

    let peer = first
    do {
      const kind = this.#random.unit() < 0.3 ? 'remove' : 'put'
      await this.#write(peer, { kind, key, strict: false, seen: 'unread', isQuorum: true })

      const others = this.awake().filter((other) => other !== peer)
      if (others.length === 0) return
      peer = pick(this.#random, others)
    } while (this.#random.unit() < 0.6)
  }

  /** Updates a counter with a strict read and a compare-and-set. */
  async #updateCounter(peer: Peer): Promise<void> {
    const key = `count/${Math.floor(this.#random.unit() * this.#options.hotKeys)}`
    // Sometimes repeat, since a write that closely follows another skips the prepare phase of the consensus.
    do {
      const seen = await this.#get(peer, key, true)
      if (!seen) return
      await this.#write(peer, { kind: 'cas', key, strict: true, seen })
    } while (this.#random.unit() < 0.25)
  }

  async #list(peer: Peer): Promise<void> {
    await peer.run?.program?.list().catch(mayFailUnderFaults)
  }

  /** Picks the context for a put: a fresh read, an earlier read on this or another peer, or none. */
  async #context(peer: Peer, key: string): Promise<Seen | undefined> {
    const roll = this.#random.unit()
    if (roll < 0.15) return undefined
    if (roll < 0.6) return await this.#get(peer, key, false)
    const other = roll < 0.8 ? peer : pick(this.#random, this.cluster.peers)
    return this.#lastReads.get(`${other.name} ${key}`)
  }

  async #write(peer: Peer, { kind, key, strict, seen, isQuorum = false }: WriteRequest): Promise<void> {
    const program = peer.run?.program
    if (!program) return

    this.#writeCount++
    const write = `w${this.#writeCount}`
    const isGuess = seen === 'unread'
    const saw = isGuess ? [] : (seen?.values ?? [])
    const context = isGuess ? seen : seen?.context

    const { operation, returned } = this.#begin(peer, program, { kind, key, strict, write, saw, isGuess, isQuorum })
    try {
      const written = await program.write(key, {
        value: kind === 'remove' ? undefined : write,
        context,
        strict,
        isConditional: kind === 'cas',
        isQuorum,
      })
      this.#history.end(operation, { outcome: 'done', ...written })
    } catch (error) {
      const outcome = program.isRefusal(error) ? 'failed' : 'unknown'
      this.#history.end(operation, { outcome, error: describe(error) })
    } finally {
      returned()
    }
  }

  #begin(peer: Peer, program: Program, begun: Omit<Begun, 'peer'>): { operation: Operation; returned: () => void } {
    const operation = this.#history.begin({ ...begun, peer: peer.name })
    return { operation, returned: this.track(operation, peer, program) }
  }
}

function describe(error: unknown): string {
  return codeOf(error) ?? sentenceOf(error)
}
