// A real LocalPeer on a simulated machine. The network host, the home directory, the store's disk and the user's files
// are simulated. The host keeps and replaces cluster secrets, but the simulated network does not check them.

import { Scope } from '../../../base/scope.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { WrittenPieces } from '../../../content/files/write/written-pieces.ts'
import type { DiskSpace } from '../../../content/store/disk-space.ts'
import type { Store } from '../../../content/store/open.ts'
import { sha256 } from '../../../core/block.ts'
import type { Dht } from '../../../core/ports.ts'
import { decodeSecrets, type Secrets, secretsOf } from '../../../network/p2p/secrets/secrets.ts'
import { ledgerRows } from '../../../network/rights/ledger.ts'
import { type Config, mergeConfig } from '../../../peer/home/config.ts'
import { Home } from '../../../peer/home/home.ts'
import { expectedByInvite } from '../../../peer/node/expected-members.ts'
import type { Alert, AlertPorts } from '../../../peer/node/observer.ts'
import {
  assembleOnline,
  type Environment,
  type Online,
  type OnlineHost,
  type OnlinePorts,
} from '../../../peer/node/online.ts'
import { createLocalPeer, type LocalPeer } from '../../../peer/operations/local-peer.ts'
import type { MachinePorts } from '../cluster.ts'
import type { UserDisk } from '../folders/user-disk.ts'
import type { Doors } from '../kits/doors.ts'
import { simulatedEnvelopes } from '../proofs.ts'
import { meetInviters } from '../records/peer.ts'

/** The secrets and ledger statements that a machine received by redeeming its ticket. */
export interface Ticket {
  secrets: Secrets
  statements: readonly Uint8Array[]
}

export interface LocalPeerOptions extends Pick<OnlinePorts, 'assemble'> {
  settings: Partial<Config>
  /** The user's disks: one for each folder that may have a directory. */
  disks: readonly UserDisk[]
  ticket?: Ticket | undefined
  /** The simulated doors of all machines. Set only in runs that use recovery kits or redeem tickets. */
  doors?: Doors | undefined
  /**
   * Receives this machine's desktop alerts. Skipped time counts towards another member's absence only if this machine's
   * presence is `always`; other machines treat it as their own sleep.
   */
  onAlert?: ((alert: Alert) => void) | undefined
}

export interface Started {
  peer: LocalPeer
  online: Online
  store: Store
}

export const noDht: Dht = {
  size: () => 0,
  closest: () => Promise.reject(new Error('there are no servers')),
  addProviders: async () => {},
  async *findProviders() {},
  putValue: async () => 0,
  getValues: async () => [],
}

const diskBytes = 1e12
const firstSecrets = secretsOf({ kind: 'member', bytes: sha256(Buffer.from('a simulated cluster')) })
const resolveUndefined = async (): Promise<undefined> => undefined
const noThumbnailCache = {
  get: resolveUndefined,
  put: resolveUndefined,
  keepOnly: resolveUndefined,
  settled: resolveUndefined,
}

export async function startLocalPeer(ports: MachinePorts, options: LocalPeerOptions): Promise<Started> {
  const { clock, random, log } = ports
  const { disks, ticket, doors } = options
  await using scope = new Scope()

  const userFile = (path: string): Uint8Array | undefined => disks.find((disk) => disk.bytesAt(path))?.bytesAt(path)
  const store = scope.use(await ports.openStore(linksOf, userFile))

  const missingLedgerRows = ledgerRows(ticket?.statements ?? []).filter(([key]) => !store.table('members').get(key))
  const ledgerWrites = missingLedgerRows.map(([put, value]) => ({ put, value }))
  if (ledgerWrites.length > 0) await store.table('members').write(ledgerWrites)

  const home = new SimulatedHome(ports)
  const storedSecrets = await home.readSecret('cluster.key')
  const secrets = storedSecrets ? decodeSecrets(storedSecrets) : (ticket?.secrets ?? firstSecrets)
  const isStorage = ticket?.secrets.current.kind === 'storage'
  const host = hostOf(isStorage ? withoutSecret(ports) : ports, secrets, doors)

  const environment = environmentOf(ports, host, options)
  const pieces = new WrittenPieces({ clock, random, log, table: store.table('pieces'), references: store.references })
  const deps = { home, store, pieces, environment, thumbnailCache: noThumbnailCache, linksOf, clock, random, log }
  const config = configOf(ports, options)

  // The peer takes over the store. The emptied `scope` then closes the peer if going online fails.
  const peerScope = scope.move()
  const peer = createLocalPeer({ ...deps, readable: store.readable, hubPort: { port: undefined } }, config, peerScope)
  await scope.use(peer).goOnline()
  peerScope.defer(meetInviters(ports))

  // The start has succeeded, so leave the peer open.
  scope.move()
  return { peer, online: environment.online!, store }
}

function configOf({ name, zone, capacity, invitedBy: bootstrap }: MachinePorts, { settings }: LocalPeerOptions) {
  const invitedDefaults = bootstrap.length > 0 ? { 'cluster.expect': expectedByInvite } : {}
  return mergeConfig({ ...settings, name, zone, capacity, bootstrap }, invitedDefaults)
}

interface SimulatedEnvironment extends Environment {
  /** The result of the last `openOnline`, which checkers inspect. */
  online?: Online
}

function environmentOf(ports: MachinePorts, host: OnlineHost, options: LocalPeerOptions): SimulatedEnvironment {
  const { disks, doors, assemble } = options
  const openDisk: OnlinePorts['openDisk'] = (parts, state, diskOptions) => {
    const userDisk = disks.find(({ root }) => root === diskOptions.path)!
    return userDisk.open({ ...parts, state }, diskOptions)
  }

  const environment: SimulatedEnvironment = {
    async openOnline(deps, config) {
      await using opening = new Scope()
      environment.online = await assembleOnline({ ...deps, host, openDisk, assemble }, config, opening)
      return environment.online
    },
    alerts: alertPortsOf(ports, options),
    withReserve: (work) => work(),
    makeReserve: resolveUndefined,
    realPath: async (path) => path,
    futurePath: async (path) => path,
    isDirectory: async () => true,
    makeDirectory: resolveUndefined,
    visitor: (_, seed) => doors!.visitorOf(seed),
  }
  return environment
}

function alertPortsOf(ports: MachinePorts, { onAlert }: LocalPeerOptions): AlertPorts {
  return {
    post: resolveUndefined,
    heartbeat: resolveUndefined,
    async notify(alert) {
      onAlert?.(alert)
      return 'sent'
    },
    networks: () => (ports.isUnplugged?.() ? [] : ['192.168.0.2/24']),
  }
}

class SimulatedHome extends Home {
  readonly #ports: MachinePorts

  constructor(ports: MachinePorts) {
    super('/simulated/home')
    this.#ports = ports
  }

  /** Real files are forbidden: simulated time would advance unpredictably during the I/O. */
  override at(name: string): never {
    throw new Error(`a simulated home has no file ${name}`)
  }

  override async make(): Promise<void> {}

  override async readConfig(): Promise<string | undefined> {
    const bytes = await this.readSecret('config.json')
    return bytes && Buffer.from(bytes).toString()
  }

  override writeConfig(text: string): Promise<void> {
    return this.writeSecret('config.json', Buffer.from(text))
  }

  override async space(): Promise<DiskSpace> {
    const { space, isDiskFull } = this.#ports
    const given = space?.()
    if (given) return given
    return { freeBytes: isDiskFull() ? 0 : diskBytes, totalBytes: diskBytes }
  }

  override async readSecret(name: string): Promise<Uint8Array | undefined> {
    return this.#ports.table('home').get(name)
  }

  override writeSecret(name: string, value: Uint8Array): Promise<void> {
    return this.#ports.table('home').write([{ put: name, value }])
  }
}

function hostOf(
  { network, signer, admission, broadcast }: MachinePorts,
  first: Secrets,
  doors: Doors | undefined,
): OnlineHost {
  let secrets = first
  const relaying = { serving: false, reservations: 0, circuits: 0, relayedBytes: 0 }
  const addresses = { listening: network.addresses(), unreached: [], refusing: [] }

  return {
    network,
    signer,
    admission,
    broadcast,
    dht: noDht,
    envelopes: simulatedEnvelopes(signer.self),
    loops: [],
    secrets: () => secrets,
    changeSecrets: (changed) => {
      secrets = changed
    },
    status: () => ({
      ...addresses,
      relaying,
      connections: network.connected().length,
      dhtServers: 0,
      clocksAheadMs: [],
      rendezvous: { state: 'off' },
    }),
    reach: () => ({
      kind: 'direct',
      addresses: network.addresses(),
      relays: [],
      mapped: false,
      why: 'it is simulated',
    }),
    relayRate: { take: resolveUndefined },
    door: { handle: () => () => {}, receive: resolveUndefined, ...doors?.doorOf(signer.self) },
    hubTokens: () => undefined,
    findPeer: resolveUndefined,
    change: resolveUndefined,
    onOwnCopy: () => () => {},
    suspectCopyAt() {},
    stayConnected() {},
  }
}

/**
 * The ports of a storage machine. It has only the network key, so it can neither check a proof of membership nor read
 * broadcasts.
 */
function withoutSecret(ports: MachinePorts): MachinePorts {
  return {
    ...ports,
    admission: { proof: () => sha256(Buffer.from(ports.name)), proves: () => false },
    broadcast: { publish: async () => 0, subscribe: () => () => {} },
  }
}
