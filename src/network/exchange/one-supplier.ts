// Fetches from a single peer outside any network, as a guest does. Nobody else is asked, and nothing is served.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel, FetchOptions, FetchSession } from '../../core/ports.ts'
import { BlocksSupplier } from './blocks-client.ts'
import { Session, type SessionDeps } from './fetch-session.ts'
import { Pacing } from './pacing.ts'
import { Siblings } from './siblings.ts'
import type { SupplierEvents } from './supplier.ts'
import { ThrottledChannel, type Throttles } from './throttled-network.ts'

type OneSupplierDeps = Pick<SessionDeps, 'self' | 'store' | 'writer' | 'linksOf' | 'clock' | 'log'> & {
  throttles: Throttles
}

interface OnlySupplier {
  peer: PeerId
  /** Opens a stream of the block protocol, also after the last one broke. */
  open(options: Abortable): Promise<Channel>
  onBroken(): void
}

export function sessionWith(
  deps: OneSupplierDeps,
  supplier: OnlySupplier,
  root: CID,
  options: FetchOptions,
): FetchSession {
  const { throttles, clock } = deps

  const observed = (events: SupplierEvents): SupplierEvents => ({
    ...events,
    onGone(reason) {
      supplier.onBroken()
      events.onGone(reason)
    },
  })

  const parts: SessionDeps = {
    ...deps,
    async *findProviders() {
      yield { peer: supplier.peer, addresses: [], via: 'peers' }
    },
    members: () => [],
    connect: async (_provider, events, connecting) => {
      const channel = await supplier.open(connecting)
      return new BlocksSupplier(new ThrottledChannel(channel, throttles), observed(events))
    },
    windows: throttles.windows,
    // The user has chosen this supplier, and nobody else is asked.
    mayWiden: () => true,
    pacing: new Pacing({ download: throttles.download, clock }, { bytesPerSecond: undefined }),
    siblings: new Siblings(),
    isLackFinal: true,
  }
  return new Session(parts, root, options)
}
