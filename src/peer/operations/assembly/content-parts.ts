// Assembles the components of a peer that read, name and store content. They reach the network through the peer's
// state, so they can be built while it is offline.

import type { PeerIpns, PeerNames } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { RoutingIndex } from '../../../core/routing-index.ts'
import { peerNames } from '../../ground/names/names.ts'
import { NamedPins } from '../../ground/pins/replace/named-pins.ts'
import { PinReplacements } from '../../ground/pins/replace/replacements.ts'
import { Reading } from '../../ground/reading/reading.ts'
import { denyInValue } from '../../public/deny/later-versions.ts'
import { IpnsKeys } from '../../public/ipns/keys.ts'
import { PublicNames } from '../../public/ipns/public-names.ts'
import { Dag } from '../dag.ts'
import { Dir } from '../dir/dir.ts'
import { peerIpns } from '../ipns.ts'
import { routingIndex } from '../routing-index.ts'
import { setPinnedName } from '../set-pinned-name.ts'
import { UnpinnedBlocks } from '../unpinned-blocks.ts'
import type { PeerBase } from './base.ts'

export interface ContentParts {
  reading: Reading
  routing: RoutingIndex
  names: PeerNames
  ipns: PeerIpns
  ipnsKeys: IpnsKeys
  publicNames: PublicNames
  unpinned: UnpinnedBlocks
  replacements: PinReplacements
  namedPins: NamedPins
  dag: Dag
  dir: Dir
}

export function assembleContent({ ports, state, operations, activities }: PeerBase): ContentParts {
  const { home, store, readable, environment, hubPort, clock, random, log } = ports
  const { config, online, needOnline, follow, pinning } = state

  const reading = new Reading({ readable, operations, config, online })
  const routing = routingIndex({ operations, hubPort, clock }, needOnline)

  const publicNames = new PublicNames({ follow, needOnline, activity: activities.cluster, clock, random, log })
  const beforePublish = (name: string, value: string, options: Abortable): Promise<void> =>
    operations.run(options, (signal) => denyInValue({ store: readable, needOnline, clock, log }, name, value, signal))
  const keys = new IpnsKeys({ beforePublish, operations, reading, needOnline, publicNames, clock, random })
  const isOpen = (): boolean => needOnline().host.secrets() === undefined
  const namedPins = new NamedPins({ store, readable, needOnline, pinning, clock, random, log })
  const names = peerNames({
    operations,
    setPinned: (name, value, options) =>
      setPinnedName({ ports, state, operations, reading, namedPins }, name, value, options),
    releasing: (name, options, write) => namedPins.around(name, options, write),
    publishWithKey: (key, ref, options) => keys.publish(key, ref, options),
    beforePublish,
    isOpen,
    words: () => needOnline().folders?.words,
    follow,
    needOnline: () => needOnline().components,
    clock,
    log,
  })
  const ipns = peerIpns({ operations, keys, follow, needOnline, clock, log })

  const unpinned = new UnpinnedBlocks({ store, environment, operations, capacity: () => config().capacity })
  const replacements = new PinReplacements({ store, readable, needOnline, pinning, clock, log })
  const dag = new Dag({ readable, operations, needOnline, pinning, reading, unpinned, replacements, namedPins })
  const dir = new Dir({
    home,
    store,
    readable,
    environment,
    operations,
    needOnline,
    pinning,
    reading,
    replacements,
    namedPins,
  })

  return { reading, routing, names, ipns, ipnsKeys: keys, publicNames, unpinned, replacements, namedPins, dag, dir }
}
