// Collects the reports of `status` and `doctor`: a peer's addresses, members, problems, transferred bytes and
// background work.

import type { PeerConnection } from '../../api/cluster.ts'
import type { CheckResult, Status } from '../../api/peer.ts'
import type { Abortable } from '../../base/abort.ts'
import { pinSetPrefix } from '../../content/pins/pin.ts'
import type { Pins } from '../../content/pins/pins.ts'
import type { Shortage } from '../../content/pins/ports.ts'
import { sentenceOfTrouble } from '../../network/members/problems.ts'
import { certificateCheck } from '../health/doctor/certificate-check.ts'
import { diagnose, type OnlineFacts } from '../health/doctor/doctor.ts'
import { type RendezvousFacts, rendezvousCheck } from '../health/doctor/rendezvous-check.ts'
import { findingInfos, problemOfVerdict, safetyOf } from '../health/findings/verdict.ts'
import { presenceCheck } from '../health/presence/advice.ts'
import { presenceFacts } from '../health/presence/facts.ts'
import { exclusionOf } from '../health/problems/evidence.ts'
import type { Monitor } from '../health/problems/monitor.ts'
import { infoOf } from '../health/problems/problem.ts'
import { passedCheck } from '../health/safety.ts'
import type { Config } from '../home/config.ts'
import { version } from '../home/version.ts'
import type { Mounts } from '../mounts/mounts.ts'
import { mountLine } from '../mounts/text.ts'
import { missingAdmission } from '../node/access/give-role.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import { lockedHere } from './folders/locked.ts'
import type { PageLinks } from './page-links.ts'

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
    ...page.protocols,
  }
}

/** The facts from which the verdict is derived: copies, shortages, lost content and so on. */
type SafetyFacts = Awaited<ReturnType<Monitor['safety']>>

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

  const safety = await monitor.safety(online, options)
  const problems = await monitor.list(options)
  const notices = monitor.notices().map(sentenceOfTrouble)

  const { verdictFields, troubles } = verdictOf(online, safety, problems)

  const away = members.filter(({ liveness }) => liveness !== 'alive')
  const isLeaving = components.members.member(host.network.self)?.state === 'leaving'
  const lost = lostContent(safety)
  const locked = lockedHere(components)

  return {
    running: true,
    peerId: host.network.self,
    name: machines.names.get(host.network.self),
    ...verdictFields,
    ...offSiteOf(safety),

    ...networkOf(online, connected),

    membership: missingAdmission(components)?.what ?? components.members.status(),
    problems: problems.map(infoOf),
    troubles: troubles.map(sentenceOfTrouble),
    ...(notices.length > 0 && { notices }),
    ...(components.members.standing === 'member' && { voting: { state, voters, absent } }),
    ...(isLeaving && { leaving: true }),
    ...(components.members.hasCancelledLeave && { leaveCancelled: true }),
    ...(safety.waiting && backlogOf(safety.waiting)),
    members: members.length,
    membersAlive: members.length - away.length,
    membersAway: away.map(({ peer }) => peer),

    records: keys,
    hints,
    partitionsToHandOver,
    ...replicasOf(safety, components.pins),
    ...(lost.length > 0 && { lost }),
    ...(locked.length > 0 && { locked }),

    bytesSent,
    bytesReceived,
    workers: workerStatuses(online),
    uptimeSeconds: Math.round(uptimeMs / 1000),
  }
}

/**
 * The verdict says whether the content is safe. There is one only if this machine is a member or was excluded. The
 * `troubles` are the problems except for the one that the verdict already states.
 */
function verdictOf(online: Online, safety: SafetyFacts, problems: Awaited<ReturnType<Monitor['list']>>) {
  const exclusion = exclusionOf(online)
  const evidence = { ...safety, exclusion }
  const hasVerdict = exclusion ?? safety.replicas
  if (!hasVerdict) return { verdictFields: { safety: undefined }, troubles: problems }

  const verdict = safetyOf(evidence)
  const problemInVerdict = problemOfVerdict(evidence, problems)
  return {
    verdictFields: { safety: verdict, findings: findingInfos(evidence) },
    troubles: problems.filter((problem) => problem !== problemInVerdict),
  }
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

function offSiteOf({ offSite }: SafetyFacts): Pick<Status, 'offSite'> {
  if (!offSite) return {}

  const missing = offSite.missing.map(({ isPrivate: _, ...shown }) => shown)
  return { offSite: { ...offSite, missing } }
}

function replicasOf({ replicas, waiting }: SafetyFacts, pins: Pins): Pick<Status, 'replicas' | 'waiting'> {
  if (!replicas) return {}

  const shown = waiting ? withoutInternals(waiting) : { pins: 0, reasons: [], unreached: [] }
  return { replicas: { ...replicas, bytesToHandOver: pins.bytesToHandOver() }, waiting: shown }
}

function withoutInternals({ isCopying: _isCopying, doubt: _doubt, backlogs: _backlogs, ...shown }: Shortage) {
  return shown
}

function lostContent(safety: SafetyFacts): NonNullable<Status['lost']> {
  const ofFolders: NonNullable<Status['lost']> = []
  for (const { name, lost } of safety.folders) {
    if (lost) ofFolders.push({ name, ...lost })
  }

  return [...ofFolders, ...(safety.lost ?? [])]
}

function workerStatuses({ loops, components }: Online) {
  const vaultLoops = components.vault()?.loops ?? []
  return [...loops, ...vaultLoops].map((loop) => loop.status())
}

/** Sums up the members' backlogs: the pins and folders that lack copies, and the data that each has yet to receive. */
function backlogOf({ backlogs = [], unreached, isPartial }: Shortage): Pick<Status, 'short' | 'receiving'> {
  // A set is the groups of blocks of one folder or one large pin.
  const sets = [...new Set(backlogs.flatMap(({ shortSets }) => shortSets))]
  const largePins = sets.filter((set) => set.startsWith(pinSetPrefix)).length
  const otherPins = backlogs.reduce((sum, { shortPins }) => sum + shortPins, 0)
  const short = {
    pins: largePins + otherPins,
    folders: sets.length - largePins,
    isPartial: isPartial === true || unreached.length > 0,
  }

  // A member reports its plain and its encrypted content separately.
  const busyBacklogs = backlogs.filter(({ bytesToReceive, membersToCompare }) => bytesToReceive + membersToCompare > 0)
  const byPeer = Map.groupBy(busyBacklogs, ({ peer }) => peer)
  const receiving = Array.from(byPeer, ([peerId, parts]) => ({
    peerId,
    bytes: parts.reduce((sum, { bytesToReceive }) => sum + bytesToReceive, 0),
    membersToCompare: Math.max(...parts.map(({ membersToCompare }) => membersToCompare)),
  }))

  return { short, receiving: receiving.sort((a, b) => b.bytes - a.bytes) }
}

/** Runs the checks of `doctor`. */
export async function* checkup(
  own: Omit<OwnFacts, 'page' | 'startedMs' | 'log'>,
  options: Abortable,
): AsyncGenerator<CheckResult> {
  const { home, store, clock, config, online, monitor } = own
  const facts = online && (await factsOf(online, monitor, options))
  const isOffline = facts?.isOffline === true

  yield* diagnose({
    home: home.path,
    disk: await home.space(),
    added: await store.disks.space(),
    storeBytes: store.stats().inlineBytes + store.stats().fileBytes,
    capacity: config.capacity,
    online: facts,
    problems: await monitor.list(options),
  })

  // Report only healthy mounts here. The others are in the list of problems.
  for (const mount of await own.mounts.infos()) {
    const isHealthy = mount.state !== 'failed' && !mount.stagedWhy
    if (isHealthy) yield passedCheck('mount', mountLine(mount))
  }

  if (!isOffline) yield* monitor.alerts.checks()

  const certificate = await certificateCheck(config, clock.nowMs())
  if (certificate?.ok) yield certificate

  if (!online) return

  const rendezvous = rendezvousCheck({ ...rendezvousFacts(online), setting: config.rendezvous, isOffline })
  if (rendezvous) yield rendezvous

  const { members } = online.components
  if (members.standing !== 'member') return

  // This machine says that it is often off, but the cluster does not treat it so.
  const isPresenceIgnored =
    config.presence === 'sometimes' &&
    members.view().members.some(({ peer, sleeps }) => peer === members.self && !sleeps)
  yield presenceCheck(config.presence, { ...(await presenceFacts(store)), isIgnored: isPresenceIgnored })
}

function rendezvousFacts({
  host,
  components: { members },
  machines,
}: Online): Omit<RendezvousFacts, 'setting' | 'isOffline'> {
  const connected = new Set(host.network.connected().map(({ peer }) => peer))
  const ownZone = members.member(members.self)?.zone

  const unconnected = members
    .members()
    .filter(({ peer, state }) => peer !== members.self && state !== 'left' && !connected.has(peer))
    .map(({ peer, addresses, liveness, zone }) => {
      // A member in this zone that nobody reaches may just be a laptop that is asleep in the same house.
      const isElsewhere = liveness === 'alive' || zone !== ownZone
      return { peer, name: machines.names.get(peer) ?? peer, addresses, isElsewhere }
    })

  return {
    status: host.status().rendezvous,
    addresses: host.network.addresses(),
    hasConnections: connected.size > 0,
    unconnected,
  }
}

async function factsOf(online: Online, monitor: Monitor, options: Abortable): Promise<OnlineFacts> {
  const { host, components, hubs } = online

  // Just after startup, wait for the first dials before reporting a hub as absent.
  if (online.knownHubs.unconnected().length > 0) await host.dht.joining?.(options)

  const { unreached, refusing, clocksAheadMs, connections } = host.status()
  const { members } = components
  const departed = members.members().filter(({ state }) => state === 'left')
  const formerPeers = [...members.formerPeers(), ...departed.map(({ peer }) => peer)]

  const isExpected = (address: string): boolean => !formerPeers.some((peer) => address.endsWith(`/p2p/${peer}`))
  const isConnected = (address: string): boolean => host.network.connected().some(({ peer }) => address.endsWith(peer))

  const safety = await monitor.safety(online, options)
  return {
    ...safety,
    reach: host.reach(),
    clocksAheadMs,
    members: members.members(),
    self: host.network.self,
    membership: members.status(),
    isOpen: host.secrets() === undefined,
    connections,
    // Ignore unreachable addresses of connected peers: a machine behind a NAT answers only through its relay.
    unreached: unreached.filter((address) => isExpected(address) && !isConnected(address)),
    refusing: refusing.filter(isExpected),
    workers: workerStatuses(online),
    announcedLateMs: host.dht.size() === 0 ? 0 : components.announcer.lateMs(),
    findability: await components.announcer.probe(options),
    absentHubs: online.knownHubs.unconnected(),
    hubs: await hubs.check(options),
  }
}

/** The connected peers, with the address and kind of each connection. */
export async function* connectionsOf({ host }: Online): AsyncGenerator<PeerConnection> {
  for (const { peer, remote, direction, relayed, latencyMs } of host.network.connected())
    yield { peerId: peer, addresses: [remote], direction, relayed, latencyMs }
}
