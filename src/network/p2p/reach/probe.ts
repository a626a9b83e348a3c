// Checks that a peer answers at an address, and hangs up. In Noise, the side that is dialed proves its identity first.
// So the probe can leave out the last message of the handshake, and the other side never sees a completed connection
// that closes at once.
import type { ConnectionEncrypter, MultiaddrConnection, Upgrader } from '@libp2p/interface'
import type { TransportManager } from '@libp2p/interface-internal'
import { select } from '@libp2p/multistream-select'
import { multiaddr } from '@multiformats/multiaddr'
import type { PeerId } from '../../../core/peer.ts'
import { NetError } from '../errors.ts'
import { rawStream } from '../libp2p/internals.ts'
import { libp2pPeerId } from '../peer-id.ts'

export interface ProbeDeps {
  transportManager: TransportManager
  upgrader: Upgrader
}

/** Rejects unless `peer` answers at `address`, which has no `/p2p/` tail. */
export async function probeAddress(
  { transportManager, upgrader }: ProbeDeps,
  { peer, address }: { peer: PeerId; address: string },
  { signal }: { signal: AbortSignal },
): Promise<void> {
  const to = multiaddr(`${address}/p2p/${peer}`)
  const transport = transportManager.dialTransportForMultiaddr(to)
  if (!transport) throw new NetError('ADDRESS_INVALID', `${address} cannot be dialed`)

  const upgradeOutbound = async (socket: MultiaddrConnection) => {
    try {
      const encrypters = upgrader.getConnectionEncrypters() as Map<string, ConnectionEncrypter>
      const protocol = await select(socket, [...encrypters.keys()], { signal })

      sendOnce(socket)
      await encrypters.get(protocol)?.secureOutbound(socket, { remotePeer: libp2pPeerId(peer), signal })
    } finally {
      socket.abort(new NetError('STREAM_BROKEN', 'the remote peer has been identified'))
    }
    return socket
  }

  const probingUpgrader: Upgrader = Object.create(upgrader, { upgradeOutbound: { value: upgradeOutbound } })
  await transport.dial(to, { signal, upgrader: probingUpgrader })
}

/** Lets the socket send one more message, and discards all later writes. */
function sendOnce(socket: MultiaddrConnection): void {
  const inner = rawStream(socket)
  const sendData = inner.sendData.bind(inner)
  inner.sendData = (data) => {
    inner.sendData = ({ byteLength }) => ({ sentBytes: byteLength, canSendMore: true })
    return sendData(data)
  }
}
