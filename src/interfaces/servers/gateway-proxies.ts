// The reverse proxies whose word a gateway takes for the address of a visitor. It shares its requests among those
// addresses, and counts wrong passwords by them.
import type { Log } from '../../base/log.ts'
import { Proxies } from '../../network/p2p/proxies.ts'
import type { Config } from '../../peer/home/config.ts'

/** Includes loopback, or all visitors behind a local proxy would count as one. The address grants no access. */
export function gatewayProxies({ proxies }: Pick<Config, 'proxies'>, log: Log): Proxies {
  return new Proxies([...proxies, '127.0.0.0/8', '::1'], log)
}
