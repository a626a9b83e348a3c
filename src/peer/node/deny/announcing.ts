// Applies takedowns to the announcer of an open peer. Every pin passes it when it is added or removed, and at each start.
import type { Announcer } from '../../../network/routing/announcer.ts'
import type { Takedowns } from './takedowns.ts'

export function withTakedowns(announcer: Announcer, { withheld, publicGuard }: Takedowns): Announcer {
  return {
    ...announcer,
    async announce(root, options = {}) {
      if (!options.isSingleBlock) await withheld.admit(root, options)
      await announcer.announce(root, options)
    },
    async withdraw(root, options) {
      await announcer.withdraw(root, options)
      withheld.release()
    },
    provide: async (cid, options) => await announcer.provide(publicGuard.requireBlock(cid), options),
    isAnnounced: (cid) => !publicGuard.refuses(cid) && announcer.isAnnounced(cid),
  }
}
