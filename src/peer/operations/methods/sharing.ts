// A peer's methods that send content with tickets, and that publish it. The work is done in
// src/peer/sharing/tickets and src/peer/public/publishing.
import type { Peer } from '../../../api/operations.ts'
import type { PeerParts } from '../assembly/parts.ts'
import { provide } from '../providing.ts'

export type SharingMethods = Pick<
  Peer,
  'send' | 'sendTo' | 'follows' | 'publish' | 'publishAll' | 'publishList' | 'unpublish' | 'provide'
>

type Deps = Pick<PeerParts, 'tickets' | 'nameFollows' | 'publishing' | 'state' | 'operations' | 'reading'>

export function sharingMethods(deps: Deps): SharingMethods {
  const { tickets, nameFollows, operations, publishing } = deps

  return {
    send: (path, options) => tickets.send(path, options),
    sendTo: (path, ticket, options) => tickets.sendTo(path, ticket, options),
    follows: {
      list: (options = {}) =>
        operations.stream(options, async function* (signal) {
          yield* tickets.follows.list({ signal })
          yield* nameFollows.list()
        }),
      remove: (path, options = {}) =>
        operations.run(options, async (signal) => {
          return (await nameFollows.remove(path, { signal })) ?? (await tickets.follows.remove(path, { signal }))
        }),
    },

    publish: (ref, options) => publishing.publish(ref, options),
    publishAll: (refs, options) => publishing.publishAll(refs, options),
    publishList: (options) => publishing.list(options),
    unpublish: (cid, options) => publishing.unpublish(cid, options),
    provide: (ref, options) => provide(deps, ref, options),
  }
}
