// Notifies listeners of new versions of records. Each version is reported once, however this peer learns of it, and
// never after a newer one. The last reported versions are kept in a bounded cache; once a key is evicted, a repeated or
// older version may be reported.
import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import { recordLimits } from './limits.ts'
import { PrefixListeners } from './prefix-listeners.ts'
import { contextOf, foundOf } from './results.ts'
import type { Rules } from './rules.ts'
import type { Found } from './types.ts'
import { type SiblingSet, sameVersion, versionOf, weightOf } from './version.ts'

/**
 * A warning that listeners may have missed versions. It is `likely` when members come or go, and `possible` when any
 * record changes on another member.
 */
export type Gap = 'likely' | 'possible'

export class Watchers {
  readonly gaps: Listeners<Gap>
  readonly #rules: Rules
  readonly #listeners: PrefixListeners
  /** Listeners to single keys. Only the key's owners are told of them. */
  readonly #awaiting: PrefixListeners
  readonly #reported = new Lru<string, SiblingSet>(recordLimits.reportedCacheBytes, weightOf)
  /** True for a version that watchers must not see. */
  isHidden: (key: string, set: SiblingSet) => boolean = () => false
  /** Receives the watched prefixes whenever a listener comes or goes. */
  onPrefixes: (prefixes: string[]) => void = () => {}

  constructor(deps: { log: Log; rules: Rules }) {
    this.gaps = new Listeners(deps.log, 'gaps')
    this.#rules = deps.rules
    this.#listeners = new PrefixListeners(deps.log)
    this.#awaiting = new PrefixListeners(deps.log)
  }

  add(prefix: string, listener: (found: Found) => void): () => void {
    const remove = this.#listeners.add(prefix, listener)
    this.onPrefixes(this.#listeners.prefixes())
    return () => {
      remove()
      this.onPrefixes(this.#listeners.prefixes())
    }
  }

  addForKey(key: string, listener: (found: Found) => void): () => void {
    return this.#awaiting.add(key, listener)
  }

  wants(key: string): boolean {
    return this.#listeners.wants(key) || this.#awaiting.wants(key)
  }

  /** True if `version` is the last one that was reported for the key. */
  knows(key: string, version: string): boolean {
    const reported = this.#reported.get(key)
    return reported !== undefined && contextOf(reported) === version
  }

  /** Notifies the key's listeners if `set` changes the version that they last received. */
  notify(key: string, set: SiblingSet): void {
    if (!this.wants(key)) return

    const reported = this.#reported.get(key)
    const merged = reported ? this.#rules.merge(reported, set) : set
    this.#reported.set(key, merged)

    const isUnchanged = reported && sameVersion(versionOf(reported), versionOf(merged))
    if (isUnchanged || this.isHidden(key, merged)) return

    const found = foundOf(key, merged)
    this.#listeners.notify(found)
    this.#awaiting.notify(found)
  }
}
