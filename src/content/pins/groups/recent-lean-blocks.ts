// A lean folder has its blocks only in the user's files, so an edit can overwrite a block before any holder has fetched
// it. This tracks newly grouped blocks, and declares the destroyed ones missing so that holders stop waiting for them.
import type { FolderDeps } from '../locks/announcer.ts'
import type { Entry } from '../ports.ts'
import { groupLimits } from './limits.ts'
import type { LiveSet } from './live-set.ts'
import { declareMissing } from './manifest-rewrites.ts'

type Deps = Pick<FolderDeps, 'local' | 'readable'>

export class RecentLeanBlocks {
  readonly #deps: Deps
  readonly #set: LiveSet
  /** Each block, with the key of its group. */
  #recent: { key: string; entry: Entry }[] = []

  constructor(deps: Deps, set: LiveSet) {
    this.#deps = deps
    this.#set = set
  }

  add(key: string, entries: readonly Entry[]): void {
    const added = entries.map((entry) => ({ key, entry }))
    this.#recent = [...this.#recent, ...added].slice(-groupLimits.recentMax)
  }

  async dropDestroyed(signal: AbortSignal): Promise<void> {
    const { local, readable } = this.#deps
    const pending = this.#recent.filter(({ key }) => local.get(key)?.isPending)
    const { gone = [], here = [] } = Object.groupBy(pending, ({ entry }) => (readable.has(entry.cid) ? 'here' : 'gone'))

    for (const [key, blocks] of Map.groupBy(gone, ({ key }) => key)) {
      const suspects = blocks.map(({ entry }) => entry)
      await declareMissing(this.#set, key, { suspects, signal })
    }
    this.#recent = here
  }
}
