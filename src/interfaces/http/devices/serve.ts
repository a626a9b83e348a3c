// Registers the listener for paired devices with a peer. Its code is loaded only when the peer opens it.

import type { LocalPeer } from '../../../peer/operations/local-peer.ts'
import type { Drain } from '../drain.ts'

export function serveDevices(peer: LocalPeer, drain?: Drain): Promise<void> {
  return peer.devices.serveWith(async (request) =>
    (await import('./listener.ts')).openDeviceListener(peer, request, drain),
  )
}
