// A node of the open network that only dials. It has a new identity each time, no listener, no DHT, no discovery and no
// cluster secret, and it dials only the addresses that it is given.

import { identify } from '@libp2p/identify'
import { createLibp2p, type Libp2p } from 'libp2p'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { Network } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { newIdentity, privateKeyOf } from './identity.ts'
import { withBackpressure } from './libp2p/backpressure.ts'
import type { IdentifyServices } from './libp2p/internals.ts'
import { leanNoise } from './libp2p/lean-noise.ts'
import { skipUnreadableAddresses } from './libp2p/open-identify.ts'
import { yamuxWithWindows } from './libp2p/stream-windows.ts'
import { TcpTransport } from './libp2p/tcp.ts'
import { lazyTls } from './libp2p/tls.ts'
import { networkTimes } from './limits.ts'
import { Libp2pNetwork } from './network.ts'

export interface OutboundHost extends AsyncDisposable {
  readonly network: Network
}

export async function openOutboundHost(deps: { clock: Clock; random: Random; log: Log }): Promise<OutboundHost> {
  const tcp = new TcpTransport(deps)

  const node = (await createLibp2p({
    privateKey: privateKeyOf(newIdentity()),
    nodeInfo: { name: 'potluck', version: '', userAgent: 'potluck' },
    addresses: { listen: [] },
    transports: [(components: Parameters<TcpTransport['attach']>[0]) => tcp.attach(components)],
    connectionEncrypters: [leanNoise(), lazyTls],
    streamMuxers: [withBackpressure(yamuxWithWindows(), deps)],
    connectionManager: {
      dialTimeout: times.dialMs,
      addressDialTimeout: networkTimes.dialAddressMs,
      reconnectRetries: 0,
    },
    connectionMonitor: { enabled: false },
    // Never store the addresses that a peer reports, so that they are never dialed.
    peerStore: { addressFilter: () => false },
    services: { identify: identify({ timeout: networkTimes.identifyMs }) },
  })) as unknown as Libp2p
  skipUnreadableAddresses(node.services as Pick<IdentifyServices, 'identify'>)

  return {
    network: new Libp2pNetwork({ node, clock: deps.clock, log: deps.log }),
    async [Symbol.asyncDispose]() {
      for (const connection of node.getConnections()) connection.abort(new Error('the fetch has ended'))
      await node.stop()
    },
  }
}
