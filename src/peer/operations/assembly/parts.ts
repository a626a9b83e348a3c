// Assembles the components of a peer. Some constructors read the clock or draw random numbers, so recorded simulator
// seeds depend on their order. A component that needs one that is built later gets a function that reaches it.

import type { Peer } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { Activities } from '../../../core/activities.ts'
import { beforeSnapshot } from '../../findings/barrier.ts'
import { Operations } from '../../ground/in-flight.ts'
import { type PeerState, peerState } from '../../ground/peer-state.ts'
import { DamagedPins } from '../../ground/pins/damaged-pins.ts'
import { LocalExpiry } from '../../ground/pins/local-expiry.ts'
import { LocalRepair } from '../../ground/pins/local-repair.ts'
import { clusterPins } from '../../ground/pins/pinning-deps.ts'
import { pinsetOf } from '../../ground/pins/pinset.ts'
import { type PendingReleases, releaseInheritor } from '../../ground/pins/replace/handover.ts'
import { findingInfos } from '../../health/findings/verdict.ts'
import { Monitor } from '../../health/problems/monitor.ts'
import type { WaitDeps } from '../../health/wait/deps.ts'
import { peerWait } from '../../health/wait/wait.ts'
import type { Config } from '../../home/config.ts'
import { OnlineLifecycle } from '../../node/online-lifecycle.ts'
import { ServedContent } from '../../node/served/served-content.ts'
import { denyInNamed } from '../../public/deny/name-versions.ts'
import { Overview } from '../overview/overview.ts'
import { PageLinks } from '../page-links.ts'
import type { PeerBase, PeerPorts } from './base.ts'
import { assembleContent, type ContentParts } from './content-parts.ts'
import { assembleFolders, type FolderParts } from './folder-parts.ts'
import { assembleSharing, type SharingParts } from './sharing-parts.ts'

export interface PeerParts extends PeerBase, ContentParts, FolderParts, SharingParts {
  monitor: Monitor
  lifecycle: OnlineLifecycle
  overview: Overview
  wait: Peer['wait']
  localRepair: LocalRepair
  localExpiry: LocalExpiry
  /** Issues sign-in links to the web page. The HTTP server stores its addresses here. */
  page: PageLinks
  startedMs: number
}

export function assembleParts(given: PeerPorts, config: Config, backgroundPins: WaitDeps['backgroundPins']): PeerParts {
  const { store, linksOf, started, clock, random, log } = given
  const servedDeps = { store, linksOf, started, clock, random, log }
  const servedContent = new ServedContent(servedDeps, { isOpen: config.network === 'open' })
  const ports = { ...given, servedContent }
  const operations = new Operations()
  const isMember = (): boolean => clusterPins(state.pinning()) !== undefined
  const damagedPins = new DamagedPins({ store, linksOf, operations, isMember, clock, random, log })
  const beforeNaming = async (name: string, value: string, options: Abortable): Promise<void> => {
    const { online, needOnline } = state
    if (online()) await denyInNamed({ store: ports.readable, operations, needOnline, clock, log }, name, value, options)
  }
  const state: PeerState = peerState({ store, servedContent, beforeNaming, damagedPins, clock }, () => lifecycle)
  const base: PeerBase = { ports, state, operations, activities: new Activities(clock) }

  const content = assembleContent(base)
  const { reading, publicNames } = content

  const findings = (options: Abortable) => monitor.safety(state.needOnline(), options).then(findingInfos)
  const folders = assembleFolders(base, { reading, findings, onNews: () => monitor.folderChanged() })
  const { mounts, keys } = folders

  const monitor: Monitor = assembleMonitor(base, { mounts, keys }, () => overview)
  const lifecycle: OnlineLifecycle = assembleLifecycle(
    base,
    config,
    { ...content, ...folders, monitor },
    () => overview,
  )

  const localRepair = new LocalRepair({ store, damagedPins, online: state.online, clock, log })
  const localExpiry = new LocalExpiry(state)
  store.pins.expiries.onAdded = () => localExpiry.wake()
  damagedPins.onChecked = () => {
    monitor.wake()
    localRepair.wake()
  }

  const sharing = assembleSharing(base, { reading, publicNames, lifecycle, mounts })

  const overview: Overview = assembleOverview(base, { mounts, monitor, publishing: sharing.publishing }, backgroundPins)
  const wait = assembleWait(base, { mounts, findings, localRepair, backgroundPins })
  const startedMs = clock.monotonicMs()
  const page = new PageLinks({ clock, random })

  const own = { monitor, lifecycle, overview, wait, page, localRepair, localExpiry, startedMs }
  return { ...base, ...content, ...folders, ...sharing, ...own }
}

function assembleMonitor(
  { ports, state, operations, activities }: PeerBase,
  { mounts, keys }: Pick<PeerParts, 'mounts' | 'keys'>,
  overview: () => Overview,
): Monitor {
  const { home, store, environment, clock, random, log } = ports
  const { config, online } = state

  return new Monitor({
    home,
    store,
    environment,
    operations,
    config,
    online,
    mounts: () => mounts,
    endedKeys: (options) => keys.ended(options),
    spaceSamples: () => overview().spaceSamples,
    damagedPins: () => state.pinning().damagedPins,
    activities,
    activity: activities.cluster,
    clock,
    random,
    log,
  })
}

/** The lifecycle opens the online part, and so needs all ports, and the components that the online part calls back. */
function assembleLifecycle(
  { ports, activities }: PeerBase,
  config: Config,
  parts: Pick<PeerParts, 'mounts' | 'keys' | 'served' | 'monitor'> & PendingReleases,
  overview: () => Overview,
): OnlineLifecycle {
  const { mounts, keys, served, monitor } = parts
  const barrier = { mounts: () => mounts, clock: ports.clock }

  return new OnlineLifecycle(
    {
      ...ports,
      activities,
      activity: activities.cluster,
      observer: monitor,
      served,
      inheritKey: keys.inherit,
      inheritRelease: releaseInheritor(parts),
      beforeSnapshot: (folder, signal) => beforeSnapshot(barrier, folder, signal),
      isExposed: (zone, options) => overview().isExposed(zone, options),
    },
    config,
  )
}

function assembleOverview(
  { ports, state, operations }: PeerBase,
  { mounts, monitor, publishing }: Pick<PeerParts, 'mounts' | 'monitor' | 'publishing'>,
  backgroundPins: WaitDeps['backgroundPins'],
): Overview {
  const { home, store, fromEnvironment, clock } = ports
  const { config, online, needOnline, pinning } = state

  return new Overview({
    home,
    store,
    fromEnvironment,
    operations,
    config,
    online,
    needOnline,
    mounts: () => mounts,
    pins: (options) => pinsetOf(pinning()).list(options),
    pinning,
    backgroundPins,
    follow: state.follow,
    isPublished: (root, signal) => publishing.isPublished(root, signal),
    safety: (options) => monitor.safety(needOnline(), options),
    clock,
  })
}

function assembleWait(
  { ports, state, operations, activities }: PeerBase,
  { mounts, ...given }: Pick<PeerParts, 'mounts'> & Pick<WaitDeps, 'findings' | 'localRepair' | 'backgroundPins'>,
): Peer['wait'] {
  const { config, needOnline, needFolders, pinning } = state

  return peerWait({
    operations,
    config,
    needOnline,
    needFolders,
    pinning,
    mounts: () => mounts,
    ...given,
    activities,
    clock: ports.clock,
  })
}
