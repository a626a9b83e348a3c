// Announces the blocks that lead to the pins of an open peer (content/store/pin-paths.ts), so that whoever asks for
// `ROOT/path` finds a peer that has only that part. Their other children are not announced, since they are not kept.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { GcRoots } from '../../content/store/gc-roots.ts'
import type { Announcer } from '../../network/routing/announcer.ts'

export type PinsWithPaths = Pick<GcRoots, 'get' | 'paths'>

/** Follows the pins through an announcer. Every pin passes it when it is added or removed, and at each start. */
export function withPaths(announcer: Announcer, pins: PinsWithPaths): Announcer {
  const { paths } = pins

  const isKeptWhole = (cid: CID): boolean => pins.get(cid) !== undefined

  const announceBlock = (block: CID, { signal }: Abortable): Promise<void> =>
    announcer.announce(block, { isSingleBlock: true, signal })

  const withdrawReleased = (options: Abortable): Promise<void> =>
    paths.drainReleased(async (block) => {
      if (!paths.has(block) && !isKeptWhole(block)) await announcer.withdraw(block, options)
    })

  return {
    ...announcer,
    async announce(root, options = {}) {
      await announcer.announce(root, options)
      for (const block of paths.to(root)) await announceBlock(block, options)
    },
    async withdraw(root, options = {}) {
      await announcer.withdraw(root, options)
      if (paths.has(root)) await announceBlock(root, options)
      await withdrawReleased(options)
    },
    async retain(isKept, signal) {
      // The block of a root that was unpinned may stay for a path, but its children do not.
      const reduced: CID[] = []
      await announcer.retain((root) => {
        const isReduced = paths.has(root) && !isKeptWhole(root)
        if (isReduced) reduced.push(root)
        return !isReduced && isKept(root)
      }, signal)

      for (const block of reduced) await announceBlock(block, { signal })
      await withdrawReleased({ signal })
    },
  }
}
