// Finds the *dormant* copies on this machine (those that are not in memory) that the reconciler should check: those in
// partitions (ranges of key hashes) where the coordinator's records differ from the copies here, those whose time in
// the trash is over, and the `unconfirmed` ones, whose records have not been seen since a long absence. This is how a
// machine learns that it has missed a release, or that a record was lost.
import { sentenceOf } from '../../../base/errors.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { BacklogGate } from '../backlog-gate.ts'
import { bitmapOf, compareWith, partitionsIn } from '../comparison.ts'
import type { Context } from '../context.ts'
import type { Coordinator } from '../coordinator/coordinator.ts'
import { pinTimes } from '../limits.ts'
import { pinPrefix } from '../pin.ts'

type DormantCopiesDeps = Context & { coordinator: Coordinator }

export class DormantCopies {
  readonly #deps: DormantCopiesDeps
  readonly #unconfirmed: ReadonlySet<string>
  readonly #gate: BacklogGate
  /** The monotonic time of the next comparison. */
  #dueAtMs = 0
  /** The running pass, which yields the keys to check in slices. */
  #pass: Iterator<string[]> | undefined
  /** True while the pass waits for the checks of its earlier slices. */
  #isHeldBack = false

  constructor(deps: DormantCopiesDeps, unconfirmed: ReadonlySet<string>) {
    this.#deps = deps
    this.#unconfirmed = unconfirmed
    this.#gate = new BacklogGate(deps.clock)
    this.compareSoon()
  }

  get isPassing(): boolean {
    return this.#pass !== undefined
  }

  /** The time until `next` has more to do. */
  get delayMs(): number {
    const { holdings, clock } = this.#deps
    if (this.#pass) return this.#isHeldBack ? pinTimes.unsettledMs : pinTimes.slicePauseMs

    return holdings.hasDormant ? Math.max(1, this.#dueAtMs - clock.monotonicMs()) : Number.POSITIVE_INFINITY
  }

  /** Waits a little, so that the members have met, or have noticed a loss too. */
  compareSoon(): void {
    this.#dueAtMs = this.#deps.clock.monotonicMs() + times.recheckAfterMs
  }

  /** The next slice of keys to check, which is empty if none is due. `backlog`: the checks that await a retry. */
  async next({
    everyMs,
    backlog,
    signal,
  }: {
    everyMs: number
    backlog: number
    signal: AbortSignal
  }): Promise<string[]> {
    const { holdings, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    this.#dueAtMs = Math.min(this.#dueAtMs, nowMs + everyMs)

    if (!this.#pass && holdings.hasDormant && nowMs >= this.#dueAtMs) {
      this.#dueAtMs = nowMs + everyMs
      this.#pass = this.#keysIn(await this.#findDifferingPartitions(signal))
    }

    this.#isHeldBack = !this.#gate.admits(backlog)
    if (this.#isHeldBack) return []

    const slice = this.#pass?.next()
    if (slice?.done === false) return slice.value.filter((key) => holdings.isDormant(key))

    this.#pass = undefined
    return []
  }

  async #findDifferingPartitions(signal: AbortSignal): Promise<Set<number>> {
    const { holdings, coordinator, peers, clock, log } = this.#deps
    const { tally } = holdings.rows
    const partitionsOfKinds = tally.kinds().flatMap((kind) => [...tally.partitionsOf(kind)])
    // The round trip through a bitmap sorts the partitions and drops duplicates.
    const occupiedPartitions = partitionsIn(bitmapOf(partitionsOfKinds))

    const compare = async (peer: PeerId | undefined, partitions: number[]): Promise<number[]> => {
      const expected = holdings.digests(partitions, { hasOwn: true })
      try {
        const result = peer ? await compareWith(peers, peer, { of: 'records', partitions, expected, signal }) : 'unsure'
        if (result === 'outdated') return partitions
        if (result !== 'unsure') return result
      } catch (error) {
        signal.throwIfAborted()
        log.debug(`${peer} did not send the summary of its records: ${sentenceOf(error)}`)
      }

      // There was no result, so compare again soon.
      this.#dueAtMs = Math.min(this.#dueAtMs, clock.monotonicMs() + pinTimes.proofRetryMs)
      return []
    }

    const byCoordinator = Map.groupBy(occupiedPartitions, (partition) =>
      coordinator.coordinatorOf(partition, pinPrefix),
    )
    const differing = await Promise.all(Array.from(byCoordinator, ([peer, partitions]) => compare(peer, partitions)))
    return new Set(differing.flat())
  }

  *#keysIn(partitions: ReadonlySet<number>): Generator<string[]> {
    const { holdings, time } = this.#deps
    const isDue = (key: string): boolean => this.#unconfirmed.has(key) || partitions.has(partitionOf(key))
    if (partitions.size + this.#unconfirmed.size > 0) {
      for (const keys of holdings.storedKeys()) yield keys.filter(isDue)
    }

    const expired: string[] = []
    for (const { key, endMs } of holdings.dormantTrash()) {
      if (endMs > time.nowMs()) break

      expired.push(key)
      if (expired.length === limits.rowsPerSlice) yield expired.splice(0)
    }
    yield expired
  }
}
