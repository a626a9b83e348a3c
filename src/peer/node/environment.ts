// The ports of a real peer: libp2p with the keys in its home directory, and this machine's file system.

import { systemClock } from '../../base/clock.ts'
import { platform } from '../../base/platform.ts'
import type { Random } from '../../base/random.ts'
import { Scope } from '../../base/scope.ts'
import { describe, futurePath, makeFolders, readFolder, realPath } from '../../content/files/system/disk.ts'
import { diskEvents } from '../../content/files/system/disk-events.ts'
import type { Network } from '../../core/ports.ts'
import { countEvicted } from '../../folders/disk/fs/evicted-count.ts'
import { openDisk, requireDirectory } from '../../folders/disk/open-disk.ts'
import type { HostOptions } from '../../network/p2p/host.ts'
import { newIdentity } from '../../network/p2p/identity.ts'
import { openHost } from '../../network/p2p/open-host.ts'
import { newSecret } from '../../network/p2p/secrets/keys.ts'
import { decodeSecrets } from '../../network/p2p/secrets/secrets.ts'
import { serveHubPort } from '../../network/routing/hub-port.ts'
import { bootstrapAddresses } from '../home/bootstrap.ts'
import { readCertificate } from '../home/certificate.ts'
import type { Config } from '../home/config.ts'
import { noticeCopy } from '../home/copied.ts'
import { NodeError } from '../home/errors.ts'
import type { Home, KeyFile } from '../home/home.ts'
import { makeReserve, withReserve } from '../home/reserve.ts'
import { version } from '../home/version.ts'
import { assemble } from './assemble.ts'
import { assembleOnline } from './assemble-online.ts'
import type { Environment, Online, OnlineDeps, OnlinePorts } from './online.ts'
import { enterNetwork } from './open-network.ts'
import { visitorOf } from './recovery.ts'

export function realEnvironment(home: Home, random: Random): Omit<Environment, 'alerts'> {
  return {
    openOnline,
    diskEvents: platform.hasLinuxCalls ? diskEvents : undefined,
    withReserve: (work) => withReserve(home, work),
    makeReserve: () => makeReserve({ home, random }),
    realPath,
    futurePath,
    hasEntries: (path) =>
      readFolder(path).then(
        ({ entries }) => entries.length > 0,
        () => false,
      ),
    countEvicted: (path, options) => countEvicted(systemClock, path, options),
    isDirectory: async (path) => (await describe(path))?.isDirectory() === true,
    makeDirectory: makeFolders,
    visitor: visitorOf,
  }
}

/** Creates the identity and the cluster secret at the first start. */
async function openOnline(deps: OnlineDeps, config: Config): Promise<Online> {
  const { home, store, clock, random, log, activities } = deps

  // `withholds` is true in the open network if the store has a cluster's content. Only public pins are then served.
  const { withholds } = await enterNetwork({ home, store, log }, config.network)

  await using scope = new Scope()
  const identity = await readOrMake(home, 'identity.key', () => newIdentity())
  const secret =
    config.network === 'private' ? await readOrMake(home, 'cluster.key', () => newSecret(random)) : undefined

  // Register the hub's protocol before listening, so that even the first peer to connect sees that this is a hub.
  const beforeStart = async (network: Network): Promise<unknown> =>
    config.hub && (await serveHubPort(network, deps.hubPort))
  const hostDeps = { clock, random, log, activity: activities?.members, datastore: store.table('libp2p'), beforeStart }
  const host = scope.use(await openHost(hostDeps, hostOptions(config, identity, secret)))
  await noticeCopy({ home, store, random, log })

  const ports: OnlinePorts = { ...deps, host, assemble, withholds, ...directoryPorts(deps) }
  return await assembleOnline(ports, config, scope)
}

/** The ports through which folders reach their directories in the file system. */
function directoryPorts(deps: OnlineDeps): Pick<OnlinePorts, 'requireDirectory' | 'openDisk'> {
  const { home, pieces, clock, random, log } = deps
  const halfWrittenPaths = (): Set<string> => new Set(Array.from(pieces.halfWritten().values(), ({ path }) => path))
  const disk = { home: home.path, clock, random, log, begun: halfWrittenPaths }

  return {
    requireDirectory: (table, options) => requireDirectory({ ...disk, table }, options),
    // Idle folders may stop scanning only if the system reports unmounted disks and moved parent directories.
    openDisk: (parts, state, options) =>
      openDisk({ ...disk, ...parts, state }, { ...options, scansAlways: !deps.environment.diskEvents }),
  }
}

export function hostOptions(config: Config, identity: Uint8Array, secret: Uint8Array | undefined): HostOptions {
  return {
    identity,
    listen: [...config.listen],
    bootstrap: bootstrapAddresses(config),
    network: secret ? { kind: 'private', secrets: decodeSecrets(secret) } : { kind: 'open' },
    mdns: config.mdns,
    upnp: config.upnp,
    announce: config.announce,
    rendezvous: config.rendezvous,
    relay: {
      alwaysRelay: config.hub,
      relayRate: config['relay.rate'],
      relayPeers: config['relay.peers'],
      relayConnections: config['relay.connections'],
    },
    proxies: config.proxies,
    async certificate() {
      const certificate = await readCertificate(config)
      if (certificate) return certificate.pem
      throw new NodeError(
        'CONFIG_INVALID',
        'TLS needs the settings tls.cert and tls.key; behind a reverse proxy, listen on /ws',
      )
    },
    version,
  }
}

export async function readOrMake(
  home: Home,
  name: KeyFile,
  make: () => Uint8Array | Promise<Uint8Array>,
): Promise<Uint8Array> {
  const present = await home.readSecret(name)
  if (present) return present

  const made = await make()
  await home.writeSecret(name, made)
  return made
}
