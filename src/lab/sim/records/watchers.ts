// Runs a record watcher on every peer of a cluster, and collects the values that it receives. When a peer restarts, it
// gets a new watcher, and the earlier values no longer count.

import type { Cluster } from '../cluster.ts'
import type { Watched } from './checkers.ts'
import type { Program } from './program.ts'

export class WatcherLog {
  readonly #cluster: Cluster<Program>
  readonly #shown = new Map<Program, { sinceMs: number; shown: Map<string, Set<string>> }>()

  constructor(cluster: Cluster<Program>) {
    this.#cluster = cluster
  }

  /** Starts a watcher on every running program that has none. */
  attach(): void {
    for (const { run } of this.#cluster.running()) {
      const program = run!.program!
      if (this.#shown.has(program)) continue

      const shown = new Map<string, Set<string>>()
      this.#shown.set(program, { sinceMs: this.#cluster.time.nowMs, shown })
      program.watch((key, values) => {
        const seen = shown.get(key) ?? new Set()
        shown.set(key, seen)
        for (const value of values) seen.add(value)
      })
    }
  }

  /** The values received by the watchers of the programs that are still running. */
  seen(): Watched[] {
    return this.#cluster.running().flatMap(({ name, run }) => {
      const watched = this.#shown.get(run!.program!)
      return watched ? [{ peer: name, ...watched }] : []
    })
  }
}
