// What `status` and `doctor` report: where a peer is reached, whom it knows, what it has moved, and what its
// background work is doing.

import type { PeerConnection } from '../api/cluster.ts'
import type { CheckResult, Status } from '../api/peer.ts'
import type { Abortable } from '../base/abort.ts'
import type { Trouble } from '../core/member.ts'
import type { PeerId } from '../core/peer.ts'
import { times } from '../core/times.ts'
import type { OpenFolder } from '../folders/open-folder.ts'
import type { Config } from '../home/config.ts'
import { version } from '../home/version.ts'
import { sentenceOfTrouble } from '../members/problems.ts'
import { missingAdmission } from '../node/access/give-role.ts'
import type { Circle } from '../node/circles.ts'
import { hasMetNobody } from '../node/membership.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import type { Shortage } from '../pins/ports.ts'
import { upgradeText } from '../pins/upgrades.ts'
import { isPrivateId } from '../rights/statement.ts'
import { certificateCheck } from './certificate-check.ts'
import { diagnose, membersCheck, type OnlineFacts, outdatedSecret } from './doctor.ts'
import { massChangeText } from './folders/mass-change-text.ts'
import { massChangesOf } from './folders/snapshots.ts'
import { shortagesOf } from './folders/space.ts'
import { lostContent } from './lost.ts'
import type { PageLinks } from './page-links.ts'
import { presenceCheck } from './presence/advice.ts'
import { presenceFacts } from './presence/facts.ts'
import { copiesOfFolder, type FolderCopies, ill, lostCatalog, type SafetyFacts, safetyOf } from './safety.ts'

interface OwnFacts extends Pick<OnlineDeps, 'store' | 'home' | 'clock'> {
  online: Online | undefined
  config: Config
  page: PageLinks
  startedMs: number
}

export async function wholeStatus(own: OwnFacts, options: Abortable): Promise<Status> {
  const { store, home, clock, online, page } = own
  const offline = { version, home: home.path, running: false, store: store.stats() }
  if (!online) return offline
  return {
    ...offline,
    ...(await statusOf(online, { store, uptimeMs: clock.monotonicMs() - own.startedMs }, options)),
    network: own.config.network,
    gateway: page.gateway,
    ...page.protocols,
  }
}

async function statusOf(
  { host, components, machines, loops, folders }: Online,
  { store, uptimeMs }: Pick<OwnFacts, 'store'> & { uptimeMs: number },
  options: Abortable,
): Promise<Omit<Status, 'version' | 'home' | 'store'>> {
  const { bytesSent, bytesReceived } = components.exchange.status()
  const { keys, hints, partitionsToHandOver } = components.records.status()
  const members = components.members.members().filter(({ state }) => state !== 'left')
  const connected = host.network.connected()
  const ownTrouble = components.members.trouble
  const safety = await safetyFacts({ components, folders }, store, options)
  const { replicas } = safety
  const { isCopying: _, doubt: __, ...waiting } = safety.waiting ?? { pins: 0, reasons: [], unreached: [] }
  const verdict = cutOff(components, host.status().refusing) ?? (replicas && safetyOf(safety))
  const lost = [
    ...safety.folders.flatMap(({ name, lost }) => (lost ? [{ name, ...lost }] : [])),
    ...(safety.lost ?? []),
  ]
  return {
    running: true,
    peerId: host.network.self,
    name: machines.names.get(host.network.self),
    safety: verdict,
    addresses: host.network.addresses(),
    reachability: host.reach(),
    connections: connected.length,
    connectionsRelayed: connected.filter(({ relayed }) => relayed).length,
    relaying: host.status().relaying,
    dhtServers: host.dht.size(),
    membership: missingAdmission(components)?.what ?? components.members.status(),
    troubles: [
      ...new Set(
        members.flatMap(({ trouble }) =>
          trouble && trouble.what !== ownTrouble?.what ? sentenceOfTrouble(trouble) : [],
        ),
      ),
      ...(await unreadableFolders({ components, folders }, options)),
      ...(await massChanges({ folders }, options)).map(sentenceOfTrouble),
      ...(await shortagesOf(folders?.all() ?? [], options)).map(sentenceOfTrouble),
      ...(store.hasLostCatalog && verdict?.message !== lostCatalog.what ? [sentenceOfTrouble(lostCatalog)] : []),
    ],
    members: members.length,
    membersAlive: members.filter(({ liveness }) => liveness === 'alive').length,
    records: keys,
    hints,
    partitionsToHandOver,
    ...(replicas && { replicas: { ...replicas, bytesToHandOver: components.pins.bytesToHandOver() }, waiting }),
    ...(lost.length > 0 && { lost }),
    bytesSent,
    bytesReceived,
    workers: [...loops, ...(components.vault()?.loops ?? [])].map((loop) => loop.status()),
    uptimeSeconds: Math.round(uptimeMs / 1000),
  }
}

/** A member of an earlier release that joins later cannot open folders of a newer form, and does not say why. */
async function unreadableFolders(
  { components, folders }: Pick<Online, 'components' | 'folders'>,
  options: Abortable,
): Promise<string[]> {
  const { upgrades } = components.pins.pool
  const ofForm = (form: number): OpenFolder[] => (folders?.all() ?? []).filter(({ state }) => state.state.form === form)
  const texts = (some: OpenFolder[], outdated: PeerId[]): string[] =>
    outdated.length > 0 ? some.map(({ options }) => upgradeText(`opening the folder ${options.name}`, outdated)) : []
  const withoutGroups = upgrades.pending().filter((peer) => upgrades.isOutdated(peer))
  const withoutForm3 = ofForm(3).length > 0 ? await upgrades.withoutForm3(options) : []
  return [...texts(ofForm(2), withoutGroups), ...texts(ofForm(3), [...withoutGroups, ...withoutForm3])]
}

async function massChanges({ folders }: Pick<Online, 'folders'>, options: Abortable): Promise<Trouble[]> {
  const all = (folders?.all() ?? []).map(async (folder) =>
    (await massChangesOf(folder, options)).map((one) => massChangeText(folder.options.name, one)),
  )
  return (await Promise.all(all)).flat()
}

/** What is known of the copies of everything, and of folders that are open here. */
async function safetyFacts(
  { components, folders }: Pick<Online, 'components' | 'folders'>,
  { hasLostCatalog }: OwnFacts['store'],
  options: Abortable,
): Promise<SafetyFacts> {
  const { members, pins } = components
  if (members.standing !== 'member') return { replicas: undefined, waiting: undefined, folders: [], machines: 0 }
  const ableIn = ({ membership }: Circle): number =>
    membership.members().filter(({ state, capacity }) => state === 'joined' && capacity > 0).length
  const { readable, vault: everybody } = components.circles
  const isStorage = components.ledger.roleOf(members.self) === 'storage'
  // After leaving a cluster, a folder without a directory has nothing here.
  const here = (folders?.all() ?? []).filter(({ isKnown, options }) => isKnown !== false || options.path !== undefined)
  const hasAccess = ({ access }: OpenFolder): boolean => access !== 'none' && !isStorage
  const open = here.filter(hasAccess)
  const revoked = here.flatMap((one) => (hasAccess(one) || one.options.path === undefined ? [] : one.options.name))
  const copiesOf = async ({
    options: { name, id },
    replication,
    others,
    disk,
    state,
  }: OpenFolder): Promise<FolderCopies> => {
    const isExpected = others.some(({ peer }) => pins.awayMs(peer) > 0 && pins.awayMs(peer) < times.folderAwayMs)
    const verdict = await replication.status(options)
    const copies = copiesOfFolder(name, verdict, { isExpected })
    const { keeps } = state.roots
    const hasOnlyStorage = !isPrivateId(id) && ableIn(readable) < 2 && ableIn(everybody) > 1
    return {
      ...copies,
      hasOnlyStorage,
      lostVersions: verdict.lost?.versions,
      isSparse: keeps !== 'all',
      hasDirectory: keeps !== 'nothing',
      disk: disk.status(),
    }
  }
  const asked = { ...options, except: open.flatMap(({ ids }) => ids) }
  const vault = components.vault()?.pins
  const shortages = await Promise.all(
    [...(isStorage ? [] : [pins]), ...(vault ? [vault] : [])].map((one) => one.waiting(asked)),
  )
  const waiting = jointShortage(shortages)
  // The groups of private folders do not say which folder they belong to.
  const down = isStorage ? undefined : shortages[0]?.down
  const lost = down ? await lostContent({ components, folders }, down, options) : []
  const [replicas, sealed] = [pins.summary(), vault?.summary()]
  replicas.pins += sealed?.pins ?? 0
  replicas.reservedBytes += sealed?.reservedBytes ?? 0
  const copies = await Promise.all(open.map(copiesOf))
  const machine = { isStorage, hasMetNobody: hasMetNobody(components), hasLostCatalog }
  return { ...machine, replicas, waiting, lost, revoked, folders: copies, machines: ableIn(everybody) }
}

function jointShortage(all: readonly Shortage[]): Omit<Shortage, 'down'> {
  return {
    pins: all.reduce((sum, { pins }) => sum + pins, 0),
    reasons: all.flatMap(({ reasons }) => reasons),
    unreached: [...new Set(all.flatMap(({ unreached }) => unreached))],
    ...(all.some(({ isPartial }) => isPartial) && { isPartial: true }),
    isCopying: all.some(({ isCopying }) => isCopying),
    doubt: all.find(({ doubt }) => doubt)?.doubt,
  }
}

/** Whoever the others do not count on has to be told so: nothing else here looks ill. */
function cutOff(components: Online['components'], refusing: readonly string[]): CheckResult | undefined {
  const { members } = components
  const { standing, self } = members
  // Members know of each other who has missed a secret; a hub has nothing else to go by.
  const trouble =
    missingAdmission(components) ?? members.trouble ?? (standing === 'none' ? outdatedSecret(refusing) : undefined)
  if (trouble) return { check: 'members', ok: false, message: trouble.what, mend: trouble.mend }
  return standing === 'forgotten'
    ? membersCheck({ standing, self, members: members.members(), membership: members.status() })
    : undefined
}

/** What `doctor` says. */
export async function* checkup(
  { home, store, clock }: Pick<OnlineDeps, 'home' | 'store' | 'clock'>,
  config: Config,
  online: Online | undefined,
  options: Abortable,
): AsyncGenerator<CheckResult> {
  const disk = await home.space()
  const storeBytes = store.stats().inlineBytes + store.stats().fileBytes
  yield* diagnose({
    home: home.path,
    disk,
    storeBytes,
    capacity: config.capacity,
    hasLostCatalog: store.hasLostCatalog,
    online: online && (await factsOf(online, store, options)),
  })
  for (const { what, mend } of online ? await massChanges(online, options) : []) yield ill('folders', what, mend)
  for (const { what, mend } of await shortagesOf(online?.folders?.all() ?? [], options)) yield ill('space', what, mend)
  const certificate = await certificateCheck(config, clock.nowMs())
  if (certificate) yield certificate
  const members = online?.components.members
  if (members?.standing !== 'member') return
  const isIgnored =
    config.presence === 'sometimes' &&
    members.view().members.some(({ peer, sleeps }) => peer === members.self && !sleeps)
  yield presenceCheck(config.presence, { ...(await presenceFacts(store)), isIgnored })
}

async function factsOf(all: Online, store: OwnFacts['store'], options: Abortable): Promise<OnlineFacts> {
  const { host, components, loops, rotten, hubs } = all
  const { unreached, refusing, clocksAheadMs, connections } = host.status()
  const { members } = components
  return {
    ...(await safetyFacts(all, store, options)),
    reach: host.reach(),
    clocksAheadMs,
    members: members.members(),
    trouble: missingAdmission(components) ?? members.trouble,
    self: host.network.self,
    standing: members.standing,
    membership: members.status(),
    isOpen: host.secrets() === undefined,
    connections,
    unreached,
    refusing,
    workers: [...loops, ...(components.vault()?.loops ?? [])].map((loop) => loop.status()),
    rotten: rotten(),
    needsRecovery: components.records.status().needsRecovery,
    announcedLateMs: host.dht.size() === 0 ? 0 : components.announcer.lateMs(),
    hubs: await hubs.check(options),
  }
}

/** Who is connected, and how. */
export async function* connectionsOf({ host }: Online): AsyncGenerator<PeerConnection> {
  for (const { peer, remote, direction, relayed, latencyMs } of host.network.connected())
    yield { peerId: peer, addresses: [remote], direction, relayed, latencyMs }
}
