// Limits the announcer of an open peer to what it serves. Every pin passes it when it is added, and at each start.
import type { CID } from 'multiformats/cid'
import type { Announcer } from '../../../network/routing/announcer.ts'
import { NodeError } from '../../home/errors.ts'
import { contentDenied } from '../deny/guard.ts'
import type { ServedContent } from './served-content.ts'
import type { Refusal } from './verdict.ts'

const reasons: Record<Exclude<Refusal, 'denied'>, string> = {
  link: 'it is the content of a link, and is not pinned',
  ended: 'its pin was removed or has expired',
  unchecked: 'its pin is not complete, and has not been checked against the takedowns',
  unlisted: "this home directory has a cluster's content, so only pins added in the open network are announced",
}

/** Throws CONTENT_DENIED and NOT_PROVIDED. */
export function requireAnnounceable(served: ServedContent, cid: CID): CID {
  const refusal = served.refusalOf(cid, 'store')
  if (refusal === 'denied') throw contentDenied()
  if (refusal) throw new NodeError('NOT_PROVIDED', `${cid} is not public: ${reasons[refusal]}`)

  return cid
}

/** A denied root is queued, so that it returns after `deny rm`. `Takedowns.announcingIn` drops its records until then. */
export function announcingServed(announcer: Announcer, served: ServedContent): Announcer {
  return {
    ...announcer,
    async announce(root, options) {
      if (served.isPublicPin(root) || served.isOffered(root)) await announcer.announce(root, options)
    },
    provide: async (cid, options) => await announcer.provide(requireAnnounceable(served, cid), options),
    isAnnounced: (cid) => served.mayGive(cid) && announcer.isAnnounced(cid),
  }
}
