// Asks the router of this machine for a port. What that needs is loaded once the peer has started: a router answers after seconds, and
// nobody waits for it.
import { type Startable, start, stop } from '@libp2p/interface'
import type { UPnPNATComponents } from '@libp2p/upnp-nat'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { times } from '../../../core/times.ts'

/** A service of the node. libp2p believes a port to work once it is verified, which Reachability does. */
export function portMapping({ clock, log }: { clock: Clock; log: Log }): (components: UPnPNATComponents) => Startable {
  return (components) => {
    let cancel = () => {}
    let mapping: Promise<unknown> | undefined
    const begin = async () => {
      try {
        const { uPnPNAT } = await import('@libp2p/upnp-nat')
        const mapper = uPnPNAT({ portMappingDescription: 'potluck' })(components)
        await start(mapper)
        return mapper
      } catch (error) {
        log.warn(`no router can be asked for a port: ${sentenceOf(error)}`)
        return undefined
      }
    }
    return {
      start() {
        cancel = clock.timer(times.portMappingAfterMs, () => {
          mapping = begin()
        })
      },
      async stop() {
        cancel()
        await stop(await mapping)
      },
    }
  }
}
