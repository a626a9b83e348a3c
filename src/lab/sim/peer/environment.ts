// A real LocalPeer on a simulated machine. The network host (simulated-host.ts), the home directory
// (simulated-home.ts), the store's disk and the user's files are simulated.

import { Scope } from '../../../base/scope.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { WrittenPieces } from '../../../content/files/write/written-pieces.ts'
import type { Store } from '../../../content/store/open.ts'
import { sha256 } from '../../../core/block.ts'
import { decodeSecrets, type Secrets, secretsOf } from '../../../network/p2p/secrets/secrets.ts'
import { ledgerRows } from '../../../network/rights/ledger.ts'
import { type Config, mergeConfig } from '../../../peer/home/config.ts'
import { assembleOnline } from '../../../peer/node/assemble-online.ts'
import { expectedByInvite } from '../../../peer/node/expected-members.ts'
import type { Alert, AlertPorts } from '../../../peer/node/observer.ts'
import type { Environment, Online, OnlineHost, OnlinePorts } from '../../../peer/node/online.ts'
import { createLocalPeer, type LocalPeer } from '../../../peer/operations/local-peer.ts'
import type { MachinePorts } from '../cluster.ts'
import type { UserDisk } from '../folders/user-disk.ts'
import type { Doors } from '../kits/doors.ts'
import { meetInviters } from '../records/peer.ts'
import { SimulatedHome } from './simulated-home.ts'
import { hostOf, resolveUndefined, withoutSecret } from './simulated-host.ts'

/** The secrets and ledger statements that a machine received by redeeming its role invite. */
export interface Admission {
  secrets: Secrets
  statements: readonly Uint8Array[]
}

export interface LocalPeerOptions extends Pick<OnlinePorts, 'assemble'> {
  settings: Partial<Config>
  /** The user's disks: one for each folder that may have a directory. */
  disks: readonly UserDisk[]
  admission?: Admission | undefined
  /**
   * The listeners for peers without the cluster secret. Set only in runs that use recovery kits or redeem role invites.
   */
  doors?: Doors | undefined
  /** Receives this machine's desktop alerts. */
  onAlert?: ((alert: Alert) => void) | undefined
}

export interface Started {
  peer: LocalPeer
  online: Online
  store: Store
}

const firstSecrets = secretsOf({ kind: 'member', bytes: sha256(Buffer.from('a simulated cluster')) })
const noThumbnailCache = {
  get: resolveUndefined,
  put: resolveUndefined,
  keepOnly: resolveUndefined,
  settled: resolveUndefined,
}

export async function startLocalPeer(ports: MachinePorts, options: LocalPeerOptions): Promise<Started> {
  const { clock, random, log } = ports
  const { disks, admission, doors } = options
  await using scope = new Scope()

  const userFile = (path: string): Uint8Array | undefined => disks.find((disk) => disk.bytesAt(path))?.bytesAt(path)
  const store = scope.use(await ports.openStore(linksOf, userFile))

  const missingLedgerRows = ledgerRows(admission?.statements ?? []).filter(([key]) => !store.table('members').get(key))
  const ledgerWrites = missingLedgerRows.map(([put, value]) => ({ put, value }))
  if (ledgerWrites.length > 0) await store.table('members').write(ledgerWrites)

  const home = new SimulatedHome(ports)
  const storedSecrets = await home.readSecret('cluster.key')
  const secrets = storedSecrets ? decodeSecrets(storedSecrets) : (admission?.secrets ?? firstSecrets)
  const isStorage = admission?.secrets.current.kind === 'storage'
  const host = hostOf(isStorage ? withoutSecret(ports) : ports, secrets, doors)

  const environment = environmentOf(ports, host, options)
  const pieces = new WrittenPieces({ clock, random, log, table: store.table('pieces'), references: store.references })
  const deps = { home, store, pieces, environment, thumbnailCache: noThumbnailCache, linksOf, clock, random, log }
  const config = configOf(ports, options)

  // From here on the peer owns the store. `move` transfers it to the peer's scope, and leaves `scope` empty.
  const peerScope = scope.move()
  const peer = createLocalPeer({ ...deps, readable: store.readable, hubPort: { port: undefined } }, config, peerScope)

  // `scope` closes the peer if going online fails.
  scope.use(peer)
  await peer.goOnline()
  const stopDialingInviters = meetInviters(ports)
  peerScope.defer(stopDialingInviters)

  // The start has succeeded, so empty `scope` again to leave the peer open. `goOnline` has set `environment.online`.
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
