// Gives components the state of a peer that changes while it runs: its settings, and its online part, which is opened
// again when the peer joins another cluster. Components therefore hold these functions, and never keep their results.

import { DagSizes } from '../../content/files/read/dag-sizes.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import type { Config } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import type { Components } from '../node/assemble.ts'
import { requireMember, requireRecords } from '../node/membership.ts'
import type { Online } from '../node/online.ts'
import type { OnlineLifecycle } from '../node/online-lifecycle.ts'
import type { PinningDeps } from './pins/pinning-deps.ts'
import { UnsentLinks } from './pins/unsent-links.ts'

export interface PeerState {
  /** The settings in force. */
  config: () => Config
  /** Undefined while the peer is offline. */
  online: () => Online | undefined
  /** Throws NO_PEER. */
  needOnline: () => Online
  /** Throws NO_PEER and NO_MEMBER. */
  needMember: () => Components
  /** Like `needMember`, but a peer in the open network passes too. */
  needRecords: () => Components
  /** Throws NO_PEER and NO_MEMBER. */
  needFolders: () => AllFolders
  follow: OnlineLifecycle['follow']
  pinning: () => PinningDeps
  /** Schedules a garbage collection, if the peer is online. */
  collectSoon: () => void
}

/** `lifecycle` is a function because the lifecycle is built from components that need this state. */
export function peerState(
  parts: Pick<PinningDeps, 'store' | 'servedContent' | 'beforeNaming' | 'damagedPins' | 'clock'>,
  lifecycle: () => OnlineLifecycle,
): PeerState {
  const sizes = new DagSizes()
  const unsentLinks = new UnsentLinks(parts.store)
  const config = (): Config => lifecycle().config
  const online = (): Online | undefined => lifecycle().online
  const needOnline = (): Online => lifecycle().need()

  return {
    config,
    online,
    needOnline,
    needMember: () => requireMember(needOnline().components),
    needRecords: () => requireRecords(needOnline().components),
    needFolders: () => requireFolders(needOnline()),
    follow: (attach) => lifecycle().follow(attach),
    pinning: () => ({ ...parts, sizes, unsentLinks, components: online()?.components, copies: config().copies }),
    collectSoon: () => online()?.collectSoon(),
  }
}

function requireFolders({ components, folders }: Online): AllFolders {
  requireMember(components)
  if (!folders) throw new NodeError('NO_MEMBER', 'this peer became a member after it started: restart the peer')

  return folders
}
