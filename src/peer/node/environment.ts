// The ports of a real peer: libp2p with the keys of its home, and this machine's file system.

import { platform } from '../../base/platform.ts'
import type { Random } from '../../base/random.ts'
import { Scope } from '../../base/scope.ts'
import { describe, futurePath, makeFolders, readFolder, realPath } from '../../content/files/system/disk.ts'
import { diskEvents } from '../../content/files/system/disk-events.ts'
import { openDisk, requireDirectory } from '../../folders/disk/open-disk.ts'
import type { StartOverPorts } from '../../folders/state/start-over.ts'
import { bootstrapAddresses } from '../home/bootstrap.ts'
import type { Config } from '../home/config.ts'
import { noticeCopy } from '../home/copied.ts'
import type { Home } from '../home/home.ts'
import { makeReserve, withReserve } from '../home/reserve.ts'
import { version } from '../home/version.ts'
import { type HostOptions, openHost } from '../../network/p2p/host.ts'
import { newIdentity } from '../../network/p2p/identity.ts'
import { newSecret } from '../../network/p2p/secrets/keys.ts'
import { decodeSecrets } from '../../network/p2p/secrets/secrets.ts'
import { serveHubPort } from '../../network/routing/hub-port.ts'
import { assemble } from './assemble.ts'
import { assembleOnline, type Environment, type Online, type OnlineDeps, type OnlinePorts } from './online.ts'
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
    isDirectory: async (path) => (await describe(path))?.isDirectory() === true,
    makeDirectory: makeFolders,
    visitor: visitorOf,
  }
}

/** Creates the identity and the cluster secret at the first start. */
async function openOnline(deps: OnlineDeps, config: Config): Promise<Online> {
  const { home, store, pieces, clock, random, log, activities } = deps
  await using scope = new Scope()
  const identity = await readOrMake(home, 'identity.key', () => newIdentity())
  const secret =
    config.network === 'private' ? await readOrMake(home, 'cluster.key', () => newSecret(random)) : undefined
  const host = scope.use(
    await openHost(
      { clock, random, log, activity: activities?.members, datastore: store.table('libp2p') },
      hostOptions(config, identity, secret),
    ),
  )
  await noticeCopy(deps)
  if (config.hub) scope.defer(await serveHubPort(host.network, deps.hubPort))
  const begun = (): Set<string> => new Set(Array.from(pieces.halfWritten().values(), ({ path }) => path))
  const disk = { home: home.path, clock, random, log, begun }
  const ports: OnlinePorts & StartOverPorts = {
    ...{ ...deps, host, assemble },
    requireDirectory: (table, options) => requireDirectory({ ...disk, table }, options),
    // Scans pause only where an unmounted disk, or a move of a directory above the folder, is reported.
    openDisk: (parts, state, options) =>
      openDisk({ ...disk, ...parts, state }, { ...options, scansAlways: !deps.environment.diskEvents }),
  }
  return await assembleOnline(ports, config, scope)
}

function hostOptions(config: Config, identity: Uint8Array, secret: Uint8Array | undefined): HostOptions {
  return {
    identity,
    listen: [...config.listen],
    bootstrap: bootstrapAddresses(config),
    network: secret ? { kind: 'private', secrets: decodeSecrets(secret) } : { kind: 'open' },
    mdns: config.mdns,
    upnp: config.upnp,
    announce: config.announce,
    rendezvous: config.rendezvous,
    relay: { alwaysRelay: config.hub, relayRate: config['relay.rate'] },
    version,
  }
}

async function readOrMake(
  home: Home,
  name: 'identity.key' | 'cluster.key',
  make: () => Uint8Array | Promise<Uint8Array>,
): Promise<Uint8Array> {
  const present = await home.readSecret(name)
  if (present) return present
  const made = await make()
  await home.writeSecret(name, made)
  return made
}
