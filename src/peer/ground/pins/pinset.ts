// Chooses the kind of a peer's pins. On a member, a pin is a request to the whole cluster. On a hub, in an open network,
// or without a running peer, it is a root in the local store.
import { ClusterPinset } from './cluster-pinset.ts'
import { LocalPinset } from './local-pinset.ts'
import { clusterPins, type PinningDeps } from './pinning-deps.ts'
import type { Pinset } from './pinset-types.ts'

export function pinsetOf(pinning: PinningDeps): Pinset {
  const pins = clusterPins(pinning)
  return pins ? new ClusterPinset(pinning, pins) : new LocalPinset(pinning)
}
