// Who follows what this replica keeps: they hear of every record that is here, again whenever it changes here, and with no
// siblings when it goes to others. Unlike a watcher, a follower hears nothing of records that only others keep, and may be told
// of one version twice.
import type { Log } from '../../base/log.ts'
import { PrefixListeners } from './prefix-listeners.ts'
import type { Replica } from './replica.ts'
import { foundOf } from './results.ts'
import type { Found } from './types.ts'
import type { SiblingSet } from './version.ts'

export class Followers {
  readonly #replica: Replica
  readonly #log: Log
  readonly #listeners: PrefixListeners

  constructor(deps: { replica: Replica; log: Log }) {
    this.#replica = deps.replica
    this.#log = deps.log
    this.#listeners = new PrefixListeners(deps.log)
  }

  add(prefix: string, listener: (found: Found) => void): () => void {
    // A record that the listener cannot take must not keep the others from it.
    const newcomer = new PrefixListeners(this.#log)
    newcomer.add(prefix, listener)
    for (const key of this.#replica.keys(prefix, undefined)) {
      const stored = this.#replica.read(key)
      if (stored) newcomer.tell(foundOf(key, stored.set))
    }
    return this.#listeners.add(prefix, listener)
  }

  tell(key: string, set: SiblingSet): void {
    if (this.#listeners.wants(key)) this.#listeners.tell(foundOf(key, set))
  }
}
