// Whether a network interface is a port of a Linux bridge, like the host's interface to a container or a virtual
// machine. A bridge port has a link-local address, but its traffic belongs to the bridge.
import { existsSync } from 'node:fs'

export function isBridgePort(name: string): boolean {
  return existsSync(`/sys/class/net/${name}/brport`)
}
