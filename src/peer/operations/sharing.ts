// Assembles the parts of a peer that share with other people: links, tickets and published content.
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { Links } from '../links/links.ts'
import { type LinkReachability, linkReachabilityOf } from '../links/reachability.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import type { OnlineLifecycle } from '../node/online-lifecycle.ts'
import { Publishing } from '../publishing/publishing.ts'
import { Tickets } from '../tickets/tickets.ts'
import type { Operations } from './in-flight.ts'
import type { PinningDeps } from './pins.ts'
import type { Reading } from './reading.ts'

interface SharingDeps extends OnlineDeps {
  operations: Operations
  reading: Reading
  lifecycle: OnlineLifecycle
  pinning: () => PinningDeps
  needOnline: () => Online
  needFolders: () => AllFolders
  requireRoom: (sizeBytes: number) => Promise<void>
  collectSoon: () => void
}

export interface Sharing {
  opening: LinkReachability
  links: Links
  tickets: Tickets
  publishing: Publishing
}

export function assembleSharing(deps: SharingDeps): Sharing {
  const opening = linkReachabilityOf(deps, deps.lifecycle)
  const tickets = new Tickets({ ...deps, links: () => links })
  const links: Links = new Links({ ...deps, opening, tickets, peer: deps.lifecycle })

  return { opening, links, tickets, publishing: new Publishing(deps) }
}
