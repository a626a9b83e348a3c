// Asks the router to forward a port, by UPnP. The UPnP module is loaded only after startup: a router takes seconds to
// answer, and nothing waits for the result.
import { type Startable, start, stop } from '@libp2p/interface'
import type { UPnPNATComponents } from '@libp2p/upnp-nat'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { networkTimes } from '../limits.ts'

/** A libp2p service. libp2p announces a mapped port only after it is verified, which `Reachability` does. */
export function portMapping({ clock, log }: { clock: Clock; log: Log }): (components: UPnPNATComponents) => Startable {
  return (components) => {
    let cancel = () => {}
    let mapping: Promise<unknown> | undefined

    return {
      start() {
        cancel = clock.timer(networkTimes.portMappingAfterMs, () => {
          mapping = startMapper(components, log)
        })
      },
      async stop() {
        cancel()
        await stop(await mapping)
      },
    }
  }
}

/** Returns the running mapper, or undefined if it could not be started. */
async function startMapper(components: UPnPNATComponents, log: Log): Promise<unknown> {
  try {
    const { uPnPNAT } = await import('@libp2p/upnp-nat')
    const mapper = uPnPNAT({ portMappingDescription: 'potluck' })(components)

    await start(mapper)
    return mapper
  } catch (error) {
    log.warn(`could not request a port mapping from a router: ${sentenceOf(error)}`)
    return undefined
  }
}
