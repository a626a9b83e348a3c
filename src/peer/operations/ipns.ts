// The operations of `peer.ipns`, which are aborted when the peer stops. Watching works on any peer with a DHT; in a
// private network, it finds only the cluster's names. `names.publish` and `names.resolve` are in names.ts.

import type { PeerIpns } from '../../api/operations.ts'
import { parseIpnsName } from '../../core/ipns-name.ts'
import { ipnsInfo } from '../../network/routing/ipns.ts'
import { type IpnsWatchDeps, watchIpns } from '../../network/routing/ipns-watch.ts'
import type { Operations } from '../ground/in-flight.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import type { OnlineLifecycle } from '../node/online-lifecycle.ts'
import type { IpnsKeys } from '../public/ipns/keys.ts'

interface PeerIpnsDeps extends Pick<OnlineDeps, 'clock' | 'log'> {
  operations: Operations
  keys: IpnsKeys
  follow: OnlineLifecycle['follow']
  /** Throws NO_PEER while the peer is offline. */
  needOnline: () => Online
}

export function peerIpns({ operations, keys, follow, needOnline, clock, log }: PeerIpnsDeps): PeerIpns {
  const followIpns: IpnsWatchDeps['follow'] = (attach) => follow(({ components }) => attach(components.ipns))

  return {
    create: (name, options = {}) => keys.create(name, { type: 'ed25519' }, options),
    import: (name, key, options = {}) => keys.import(name, key, options),
    export: (name, options = {}) => keys.export(name, options),
    list: (options = {}) => keys.list(options),
    remove: (name, options = {}) => keys.remove(name, options),
    restore: (name, options = {}) => keys.restore(name, options),

    watch: (name, options = {}) =>
      operations.stream(options, async function* (signal) {
        const peer = parseIpnsName(name)
        needOnline()

        for await (const record of watchIpns({ follow: followIpns, clock, log }, peer, signal))
          yield ipnsInfo(peer, record)
      }),
  }
}
