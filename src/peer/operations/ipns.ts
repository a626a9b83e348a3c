// The operations of `peer.ipns`, which are aborted when the peer stops. They work on any peer with a DHT; in a private
// network, that DHT has only the cluster's names. `names.publish` and `names.resolve` are in names.ts.

import type { PeerIpns } from '../../api/operations.ts'
import { parseIpnsName } from '../../core/ipns-name.ts'
import { ipnsInfo } from '../../network/routing/ipns.ts'
import { type IpnsWatchDeps, watchIpns } from '../../network/routing/ipns-watch.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import type { OnlineLifecycle } from '../node/online-lifecycle.ts'
import type { Operations } from './in-flight.ts'

interface PeerIpnsDeps extends Pick<OnlineDeps, 'clock' | 'log'> {
  operations: Operations
  follow: OnlineLifecycle['follow']
  /** Throws NO_PEER while the peer is offline. */
  needOnline: () => Online
}

export function peerIpns({ operations, follow, needOnline, clock, log }: PeerIpnsDeps): PeerIpns {
  const followIpns: IpnsWatchDeps['follow'] = (attach) => follow(({ components }) => attach(components.ipns))

  return {
    watch: (name, options = {}) =>
      operations.stream(options, async function* (signal) {
        const peer = parseIpnsName(name)
        needOnline()

        for await (const record of watchIpns({ follow: followIpns, clock, log }, peer, signal))
          yield ipnsInfo(peer, record)
      }),
  }
}
