// A new root is announced at once and by itself, beside the sweep: that may be busy for a long time with a region, and whoever
// has just shared something tells a friend. Only a few may wait here. What comes in great numbers goes with its region, which
// costs far less, and so does what could not be announced in time.

import type { Lru } from '../../base/lru.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { type ExploreDeps, explore } from './explore.ts'
import type { Roots } from './roots.ts'
import { nearest, postponed, type Root, type Server } from './sweep.ts'
import { type TellingDeps, tell } from './send-records.ts'

/** Servers told before the lookup has ended. */
const earlyServers = 4
/** After a burst of `limits.newRootsMax`, one root in this time gets a lookup of its own. Others go with their region. */
export const newRootEveryMs = 1_000

export class NewRoots extends WakeableWorker {
  readonly name = 'announcing what is new'
  readonly #deps: ExploreDeps & TellingDeps
  readonly #roots: Roots
  readonly #phase: number
  readonly #known: Lru<PeerId, Server>
  readonly #waiting: { position: Uint8Array; added: Promise<unknown> }[] = []
  /** Monotonic time until which the roots taken so far have used up the rate. */
  #spentUntilMs = Number.NEGATIVE_INFINITY

  constructor(
    deps: ExploreDeps & TellingDeps & { known: Lru<PeerId, Server> },
    { roots, phase }: { roots: Roots; phase: number },
  ) {
    super()
    this.#known = deps.known
    this.#deps = deps
    this.#roots = roots
    this.#phase = phase
  }

  status(): string {
    return this.#waiting.length === 0
      ? 'nothing is new'
      : `${counted(this.#waiting.length, 'new root waits', 'new roots wait')}`
  }

  /** Whether one more can be announced soon. */
  get hasRoom(): boolean {
    const recent = (this.#spentUntilMs - this.#deps.clock.monotonicMs()) / newRootEveryMs
    return this.#deps.dht.size() > 0 && Math.max(this.#waiting.length, Math.ceil(recent)) < limits.newRootsMax
  }

  /** Takes a place for a root while it is being written to the table; resolves, or rejects, as that does. */
  async add(position: Uint8Array, added: Promise<unknown>): Promise<void> {
    this.#spentUntilMs = Math.max(this.#spentUntilMs, this.#deps.clock.monotonicMs()) + newRootEveryMs
    this.#waiting.push({ position, added: added.catch(() => {}) })
    this.wake()
    await added
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const next = this.#waiting.shift()
    if (!next) return { next: 'later', delayMs: times.announcePollMs }
    await next.added
    const root = this.#roots.find(next.position)
    // It may not have been written, have been withdrawn, or have been known and announced before.
    if (!root || root.attempt === 0) return { next: 'now' }
    try {
      await this.#roots.update(await this.#announce(root, signal))
    } catch (error) {
      // A stop is no failure.
      if (signal.aborted) this.#waiting.unshift(next)
      else await this.#roots.update([postponed(root, this.#deps.clock.nowMs())])
      throw error
    }
    return { next: 'now' }
  }

  /**
   * A lookup over the internet takes a second or two. Meanwhile some are told that are near among the servers known from other
   * lookups: most are right, and one is enough for whoever looks for the root now.
   */
  async #announce(root: Root, signal: AbortSignal): Promise<Root[]> {
    const options = { atATime: limits.dhtReplicas, phase: this.#phase, signal, told: new Set<PeerId>() }
    const servers = new Map(
      nearest([...this.#known.values()], root.position)
        .slice(0, earlyServers)
        .map((server) => [server.peer, server]),
    )
    const early = tell(this.#deps, { roots: [root], region: { prefix: '', slot: '', servers } }, options)
    const exploring = explore(this.#deps, root.key, () => true, { signal })
    const [{ failed }, { roots }] = await Promise.all([
      early,
      exploring.then((region) => tell(this.#deps, { roots: [root], region }, options)),
    ])
    for (const { peer } of failed) this.#known.delete(peer)
    return roots
  }
}
