// Collects the report of `status`: a peer's addresses, members, problems, transferred bytes and background work.

import * as inviteAdvice from '../../advice/invites.ts'
import type { PeerConnection } from '../../api/cluster.ts'
import type { Status } from '../../api/peer.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Trouble } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { sentenceOfTrouble } from '../../network/members/problems.ts'
import { lockedHere } from '../ground/folders/locked.ts'
import type { Monitor } from '../health/problems/monitor.ts'
import { infoOf } from '../health/problems/problem.ts'
import type { Config } from '../home/config.ts'
import { version } from '../home/version.ts'
import type { Mounts } from '../mounts/mounts.ts'
import { missingAdmission } from '../node/access/give-role.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import { stoppedNotes } from './folders/stopped.ts'
import type { PageLinks } from './page-links.ts'
import { backlogOf, lostContent, offSiteOf, replicasOf, verdictOf } from './safety-status.ts'

export interface OwnFacts extends Pick<OnlineDeps, 'store' | 'home' | 'clock' | 'log'> {
  online: Online | undefined
  config: Config
  page: PageLinks
  startedMs: number
  monitor: Monitor
  mounts: Mounts
}

export async function wholeStatus(own: OwnFacts, options: Abortable): Promise<Status> {
  const { store, home, clock, online, monitor, page } = own

  const mounts = await own.mounts.infos()
  const offlineStatus = {
    version,
    home: home.path,
    running: false,
    store: store.stats(),
    ...(mounts.length > 0 && { mounts }),
  }
  if (!online) return offlineStatus

  const uptimeMs = clock.monotonicMs() - own.startedMs
  const runningStatus = await onlineStatus(online, { monitor, uptimeMs }, options)
  const failures = Array.from(own.log.failures?.counts ?? [], ([task, count]) => ({ task, count }))

  return {
    ...offlineStatus,
    ...runningStatus,
    failures,
    network: own.config.network,
    gateway: page.gateway,
    gateways: page.gateways(),
    ...page.protocols,
  }
}

async function onlineStatus(
  online: Online,
  { monitor, uptimeMs }: Pick<OwnFacts, 'monitor'> & { uptimeMs: number },
  options: Abortable,
): Promise<Omit<Status, 'version' | 'home' | 'store'>> {
  const { host, components, machines } = online
  const { bytesSent, bytesReceived } = components.exchange.status()
  const { keys, hints, partitionsToHandOver } = components.records.status()
  const members = components.members.members().filter(({ state }) => state !== 'left')
  const { state, voters, absent } = components.records.votes.status()
  const connected = host.network.connected()

  const safetyFacts = await monitor.safety(online, options)
  const problems = await monitor.list(options)
  const notChangedOver = online.rotations?.awaited() ?? []
  const memberNotices = [...olderMemberNotices(online), ...changeoverNotices(online, notChangedOver)]
  const clashes = (await online.folders?.words.clashes(options)) ?? []
  const notices = [...monitor.notices(), ...memberNotices, ...clashes].map(sentenceOfTrouble)
  notices.push(...stoppedNotes(online.folders?.all() ?? []))

  const { verdictFields, troubles } = verdictOf(online, safetyFacts, problems)

  // After a start, members count as alive until they miss a probe. With none connected, nothing shows that they are.
  const others = members.filter(({ peer }) => peer !== host.network.self)
  const isAnyConnected = others.some((member) => connected.some(({ peer }) => peer === member.peer))
  const away = others.filter(
    ({ liveness, latencyMs }) => liveness !== 'alive' || (!isAnyConnected && latencyMs === undefined),
  )
  const isLeaving = components.members.member(host.network.self)?.state === 'leaving'
  const lost = lostContent(safetyFacts)
  const locked = lockedHere(components)

  return {
    running: true,
    peerId: host.network.self,
    name: machines.names.get(host.network.self),
    ...verdictFields,
    ...offSiteOf(safetyFacts),

    ...networkOf(online, connected),

    membership: membershipOf(online),
    problems: problems.map(infoOf),
    // The problems again, as sentences, without the one that the verdict states.
    troubles: troubles.map(sentenceOfTrouble),
    ...(notices.length > 0 && { notices }),

    ...(components.members.standing === 'member' && { voting: { state, voters, absent } }),
    ...(isLeaving && { leaving: true }),
    ...(components.members.hasCancelledLeave && { leaveCancelled: true }),
    ...(safetyFacts.waiting && backlogOf(safetyFacts.waiting)),
    members: members.length,
    membersAlive: members.length - away.length,
    membersAway: away.map(({ peer }) => peer),
    ...(notChangedOver.length > 0 && { notChangedOver }),

    records: keys,
    hints,
    partitionsToHandOver,
    ...replicasOf(safetyFacts, components.pins),
    ...(lost.length > 0 && { lost }),
    ...(locked.length > 0 && { locked }),

    bytesSent,
    bytesReceived,
    workers: workerStatuses(online),
    uptimeSeconds: Math.round(uptimeMs / 1000),
  }
}

function membershipOf({ host, components }: Online): string {
  if (host.secrets() === undefined) return 'this peer is in the open network, which has no members'
  return missingAdmission(components)?.what ?? components.members.status()
}

function changeoverNotices({ components, machines, rotations }: Online, awaited: readonly PeerId[]): Trouble[] {
  if (awaited.length === 0) return []

  const isHub = (peer: PeerId): boolean => components.ledger.standingOf(peer) === undefined
  const names = awaited.map((peer) => (isHub(peer) ? `the hub ${peer}` : (machines.names.get(peer) ?? peer)))
  const hubAdvice = awaited.some(isHub) ? `; if a hub is online and stays listed, ${inviteAdvice.renewHub}` : ''
  const promise =
    inviteAdvice.returnDependsOn(rotations?.doubtfulHubs() ?? []) ?? 'a machine gets it whenever it returns'
  return [
    {
      what: `not seen with the cluster's new secret yet: ${names.join(', ')}`,
      mend: promise + hubAdvice,
    },
  ]
}

function olderMemberNotices({ components, machines }: Online): Trouble[] {
  const { members } = components
  const current = members.members().filter(({ state }) => state !== 'left')
  const older = current.map(({ peer }) => peer).filter((peer) => members.releaseOf(peer) === '0.8.0')
  if (older.length === 0) return []

  const names = older.map((peer) => machines.names.get(peer) ?? peer).join(', ')
  return [
    {
      what: `potluck on ${names} is 0.8.0 and does not enforce the rules of 0.9.0 for takedowns, publications, links and deploy keys`,
      mend: 'upgrade it there',
    },
  ]
}

function networkOf({ host }: Online, connected: readonly { relayed: boolean }[]) {
  return {
    addresses: host.network.addresses(),
    reachability: host.reach(),
    connections: connected.length,
    connectionsRelayed: connected.filter(({ relayed }) => relayed).length,
    relaying: host.status().relaying,
    dhtServers: host.dht.size(),
  }
}

export function workerStatuses({ loops, components }: Online) {
  // The vault runs the same workers a second time. A name becomes a label in the metrics, so it must be unique.
  const ofVault = (components.vault()?.loops ?? []).map((loop) => loop.status())
  const renamed = ofVault.map((status) => ({ ...status, name: `${status.name} (private folders)` }))

  return [...loops.map((loop) => loop.status()), ...renamed]
}

/** The connected peers, with the address and kind of each connection. */
export async function* connectionsOf({ host }: Online): AsyncGenerator<PeerConnection> {
  for (const { peer, remote, direction, relayed, latencyMs } of host.network.connected())
    yield { peerId: peer, addresses: [remote], direction, relayed, latencyMs }
}
