// Assembles the components of a peer that share with other people: links, tickets and published content.
import type { Peer } from '../../../api/operations.ts'
import { followMovesOf } from '../../ground/folders/denied-moves.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import { mountTimes } from '../../mounts/limits.ts'
import type { Mounts } from '../../mounts/mounts.ts'
import type { OnlineLifecycle } from '../../node/online-lifecycle.ts'
import { peerDeny } from '../../public/deny/deny.ts'
import { followNamesOf } from '../../public/deny/name-versions.ts'
import { NameFollows } from '../../public/follow/name-follows.ts'
import type { PublicNames } from '../../public/ipns/public-names.ts'
import { Publishing } from '../../public/publishing/publishing.ts'
import { SharingGate } from '../../sharing/gate/gate.ts'
import { Links } from '../../sharing/links/links.ts'
import { type LinkReachability, linkReachabilityOf } from '../../sharing/links/reachability.ts'
import { Tickets } from '../../sharing/tickets/tickets.ts'
import type { PeerBase } from './base.ts'

export interface SharingParts {
  /** Determines from where this machine's links can be reached. */
  opening: LinkReachability
  links: Links
  tickets: Tickets
  nameFollows: NameFollows
  publishing: Publishing
  deny: Peer['deny']
}

interface SharingDeps {
  reading: Reading
  publicNames: PublicNames
  lifecycle: OnlineLifecycle
  mounts: Pick<Mounts, 'flush'>
}

export function assembleSharing(
  base: PeerBase,
  { reading, publicNames, lifecycle, mounts }: SharingDeps,
): SharingParts {
  const { ports, state, operations, activities } = base
  const { home, store, readable, environment, linksOf, clock, random, log } = ports
  const { needOnline, needFolders, pinning, collectSoon } = state

  const opening = linkReachabilityOf({ clock, random }, lifecycle)

  const gate: SharingGate = assembleGate(base, { reading, lifecycle, publishing: () => publishing })

  const tickets = new Tickets({
    home,
    store,
    readable,
    environment,
    operations,
    lifecycle,
    reading,
    links: () => links,
    clock,
    random,
    log,
  })

  const links: Links = new Links({
    store,
    servedContent: ports.servedContent,
    pinning: state.pinning,
    operations,
    peer: lifecycle,
    needOnline,
    needFolders,
    collectSoon,
    gate,
    opening,
    tickets,
    room: store.room,
    flushMounts: (folder, signal) => mounts.flush(signal, folder, mountTimes.flushMs),
    clock,
    random,
    log,
  })

  const publishing = new Publishing({
    home,
    store,
    linksOf,
    operations,
    lifecycle,
    needOnline,
    pinning,
    gate,
    reading,
    publicNames,
    activity: activities.cluster,
    clock,
    random,
    log,
  })

  const ticketFollows = () => tickets.follows.list()
  const nameFollows = new NameFollows({ ports, state, operations, reading, ticketFollows })

  const deny = assembleDeny(base, { reading, lifecycle, gate, nameFollows })

  return { opening, links, tickets, nameFollows, publishing, deny }
}

function assembleGate(
  { ports, state }: PeerBase,
  { reading, lifecycle, publishing }: Pick<SharingDeps, 'reading' | 'lifecycle'> & { publishing: () => Publishing },
): SharingGate {
  const { home, store, environment, linksOf, clock, random } = ports
  const isMember = (): boolean => lifecycle.online?.components.members.standing === 'member'

  return new SharingGate({
    home,
    store,
    environment,
    reading,
    folders: () => lifecycle.online?.folders,
    profile: () => state.config().profile,
    unsentLinks: () => state.pinning().unsentLinks,
    cluster: () => (isMember() ? state.needOnline().components : undefined),
    findUnpublished: (blocks, signal) => publishing().findUnpublished(blocks, signal),
    linksOf,
    clock,
    random,
  })
}

function assembleDeny(
  { ports, state, operations }: PeerBase,
  {
    reading,
    lifecycle,
    gate,
    nameFollows,
  }: Pick<SharingDeps, 'reading' | 'lifecycle'> & { gate: SharingGate; nameFollows: NameFollows },
): Peer['deny'] {
  const { home, store, readable, environment, clock, log } = ports
  const { needOnline } = state

  lifecycle.follow((online) => followNamesOf({ store: readable, operations, needOnline, clock, log }, online))
  lifecycle.follow((online) => followMovesOf({ reading, clock, log }, online))

  return peerDeny({
    home,
    store,
    readable,
    environment,
    operations,
    reading,
    gate,
    folders: () => lifecycle.online?.folders,
    profile: () => state.config().profile,
    follows: () => nameFollows.list(),
    needOnline,
    clock,
    log,
  })
}
