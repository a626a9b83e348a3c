// Lets a peer open the listener for paired devices, whose code is loaded only when it does.
import type { LocalPeer } from '../../../peer/operations/local-peer.ts'

export function serveDevices(peer: LocalPeer): Promise<void> {
  return peer.devices.serveWith(async (request) => (await import('./listener.ts')).openDeviceListener(peer, request))
}
