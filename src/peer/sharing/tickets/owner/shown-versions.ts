// Remembers the versions of a ticket's content that guests are fetching, or just were. After a change, a download
// continues with its version.
import type { CID } from 'multiformats/cid'
import type { Clock } from '../../../../base/clock.ts'
import { HolderBlocks } from '../../../node/served/holder-blocks.ts'
import { guestTimes } from '../limits.ts'

export class ShownVersions {
  readonly #clock: Clock
  readonly #versions = new Map<string, { blocks: HolderBlocks; visits: number; currentAtMs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  mayContinue(secret: string, root: CID): boolean {
    const version = this.#versions.get(`${secret} ${root}`)
    return version !== undefined && this.#clock.monotonicMs() - version.currentAtMs < guestTimes.outdatedMs
  }

  visit(secret: string, root: CID, { isCurrent }: { isCurrent: boolean }): Disposable & { blocks: HolderBlocks } {
    const key = `${secret} ${root}`
    const version = this.#versions.get(key) ?? {
      blocks: new HolderBlocks(this.#clock, root),
      visits: 0,
      currentAtMs: 0,
    }
    this.#versions.set(key, version)
    version.visits++
    if (isCurrent) version.currentAtMs = this.#clock.monotonicMs()

    const forget = (): void => {
      version.visits--
      if (version.visits === 0) this.#versions.delete(key)
    }
    return { blocks: version.blocks, [Symbol.dispose]: () => void this.#clock.timer(guestTimes.resumeMs, forget) }
  }
}
