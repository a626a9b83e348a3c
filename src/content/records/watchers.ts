// Who wants to hear of new versions, and what they have heard: each version is told once, in whatever way this peer learns of
// it, and never an older one after a newer. What was told is remembered for some keys; past that a version may be told twice.
import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import { limits } from '../../core/limits.ts'
import { PrefixListeners } from './prefix-listeners.ts'
import { contextOf, foundOf } from './results.ts'
import type { Rules } from './rules.ts'
import type { Found } from './types.ts'
import { type SiblingSet, sameVersion, versionOf, weightOf } from './version.ts'

/** Versions may have gone unreported: `likely` when members come or go, `possible` when any record changes elsewhere. */
export type Gap = 'likely' | 'possible'

export class Watchers {
  readonly gaps: Listeners<Gap>
  readonly #rules: Rules
  readonly #listeners: PrefixListeners
  readonly #told = new Lru<string, SiblingSet>(limits.recordsToldBytes, weightOf)
  /** True for a version that watchers must not see. */
  isHidden: (key: string, set: SiblingSet) => boolean = () => false

  constructor(deps: { log: Log; rules: Rules }) {
    this.gaps = new Listeners(deps.log, 'gaps')
    this.#rules = deps.rules
    this.#listeners = new PrefixListeners(deps.log)
  }

  add(prefix: string, listener: (found: Found) => void): () => void {
    return this.#listeners.add(prefix, listener)
  }

  wants(key: string): boolean {
    return this.#listeners.wants(key)
  }

  /** True if this version, as text, is the last that was told. */
  knows(key: string, version: string): boolean {
    const told = this.#told.get(key)
    return told !== undefined && contextOf(told) === version
  }

  /** Tells a set of siblings to those who want it, if it says anything new. */
  tell(key: string, set: SiblingSet): void {
    if (!this.wants(key)) return
    const told = this.#told.get(key)
    const now = told ? this.#rules.merge(told, set) : set
    this.#told.set(key, now)
    if (told && sameVersion(versionOf(told), versionOf(now))) return
    if (this.isHidden(key, now)) return
    this.#listeners.tell(foundOf(key, now))
  }
}
