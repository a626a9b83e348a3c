// Listeners on the local replica. A follower is called for every stored record under its prefix, again whenever one
// changes, and with no siblings when one is handed off. Unlike a watcher, it is not notified of records that only other
// members store, and may receive the same version twice.
import type { Log } from '../../base/log.ts'
import { PrefixListeners } from './prefix-listeners.ts'
import type { Replica } from './replica.ts'
import { foundOf } from './results.ts'
import type { Found } from './types.ts'
import type { SiblingSet } from './version.ts'

/** `previous` returns the version that this one has replaced here. */
export type Followed = Found & { previous?: () => Found }

export class Followers {
  readonly #replica: Replica
  readonly #log: Log
  readonly #listeners: PrefixListeners

  constructor(deps: { replica: Replica; log: Log }) {
    this.#replica = deps.replica
    this.#log = deps.log
    this.#listeners = new PrefixListeners(deps.log)
  }

  /** `only`: the stored records to report at once. The default is all below the prefix. */
  add(prefix: string, listener: (found: Followed) => void, only?: Iterable<string>): () => void {
    // Replay the stored records through a `PrefixListeners`. It catches errors, so a listener that throws on one record
    // still receives the rest.
    const newcomer = new PrefixListeners(this.#log)
    newcomer.add(prefix, listener)
    for (const key of only ?? this.#replica.keys(prefix, undefined)) {
      const stored = this.#replica.read(key)
      if (stored) newcomer.notify(foundOf(key, stored.set))
    }
    return this.#listeners.add(prefix, listener)
  }

  notify(key: string, set: SiblingSet, before?: SiblingSet): void {
    if (!this.#listeners.wants(key)) return

    const followed: Followed = foundOf(key, set)
    if (before) followed.previous = () => foundOf(key, before)
    this.#listeners.notify(followed)
  }
}
