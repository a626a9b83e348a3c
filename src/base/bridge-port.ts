// Whether a network interface is a port of a Linux bridge, as that of a container or a virtual machine is. Such a port has a
// link-local address, but its traffic belongs to the bridge.
import { existsSync } from 'node:fs'

export function isBridgePort(name: string): boolean {
  return existsSync(`/sys/class/net/${name}/brport`)
}
