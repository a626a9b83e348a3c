// A peer's methods that concern only this machine: its settings, disks, system service, web page and event stream.
import type { Peer } from '../../../api/operations.ts'
import type { PeerId } from '../../../core/peer.ts'
import { peerService } from '../../autostart/autostart.ts'
import { wantsPairing } from '../../devices/devices.ts'
import type { Config } from '../../home/config.ts'
import type { PeerParts } from '../assembly/parts.ts'
import { peerDisks } from '../disks.ts'
import { Live, pollersOf } from '../live.ts'
import { PageLogout, wantsLogout } from '../page-logout.ts'
import { peerSetup } from '../setup/setup.ts'

type Deps = Pick<PeerParts, 'ports' | 'state' | 'operations' | 'lifecycle' | 'devices' | 'page'>

export interface MachineMethods extends Pick<Peer, 'disks' | 'service' | 'setup' | 'ui' | 'events'> {
  config(key?: string, value?: string, options?: { yes?: boolean | undefined }): Promise<Partial<Config>>
  /** Throws NO_PEER when this peer is offline. */
  identity(): { peerId: PeerId; addresses: string[] }
}

/** `setup` and `events` are composed of other operations. They call them on `peer`, so that roles are checked. */
export function machineMethods(deps: Deps, peer: () => Peer): MachineMethods {
  const { ports, state, operations, lifecycle, devices, page } = deps
  const { home, store, environment, openOther, clock, random, log } = ports
  const live = new Live({ clock, random, log }, pollersOf(peer, clock, state.online))
  const logout = new PageLogout({ home, page, devices, random })

  return {
    config: (key, value, options) => lifecycle.configure(key, value, options),
    disks: peerDisks({ home, store, environment, operations, followDisks: () => lifecycle.followDisks() }),
    service: peerService({ home, operations, random }),
    setup: peerSetup(peer, { home, operations, openOther, clock, random }),

    identity() {
      const { network } = state.needOnline().host
      return { peerId: network.self, addresses: network.addresses() }
    },

    async ui(options = {}) {
      if (wantsLogout(options)) {
        await logout.run()
        return { url: page.address ?? '', loggedOut: true }
      }

      if (options.cancel !== undefined) {
        await devices.cancelPairing(options.cancel)
        return { url: options.cancel }
      }

      if (wantsPairing(options)) return await devices.pair(options)
      return { url: page.link() }
    },

    events: ({ since, ...options } = {}) => operations.stream(options, (signal) => live.watch({ since, signal })),
  }
}
