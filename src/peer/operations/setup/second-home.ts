// A home directory belongs to one cluster, so a friend who already uses potluck needs a second one to store another
// household's copies. This file finds or creates it.
import { lstat, realpath } from 'node:fs/promises'
import { dirname } from 'node:path'
import * as commands from '../../../advice/commands.ts'
import type { Peer } from '../../../api/operations.ts'
import type { SetupOptions } from '../../../api/setup.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import { isInside } from '../../../content/store/disks/adding.ts'
import { type Config, mergeConfig, readSettings, writeSettings } from '../../home/config.ts'
import { NodeError } from '../../home/errors.ts'
import { chooseFreePorts } from '../../home/free-ports.ts'
import { Home } from '../../home/home.ts'
import { secretsIn } from '../../node/join.ts'
import { isStorageInvite } from './answers.ts'
import { isOwnCluster, machinesIn } from './joining.ts'

export type OpenHome = (home: Home, options: Abortable & { online: boolean }) => Promise<Peer>

/**
 * Finds or creates a second home directory next to `first`, the home directory of `peer`. Returns undefined if none is
 * needed, so that the setup applies to `first`.
 */
export async function secondHome(
  peer: Peer,
  first: Home,
  { invite: line, disk, signal }: SetupOptions,
  open: OpenHome,
): Promise<Home | undefined> {
  if (line === undefined || !isStorageInvite(line) || (await isOwnCluster(peer, line))) return undefined
  if (!(await isInUse(peer))) return undefined
  await requireRoomBeside(peer, first, disk)

  const firstConfig = mergeConfig({}, await readSettings(first))
  const otherConfigs: Config[] = [firstConfig]

  // Try `-friend`, `-friend2` and so on, until one is unused or already belongs to the inviting household.
  for (let number = 1; ; number++) {
    const suffix = number > 1 ? `-friend${number}` : '-friend'
    const home = new Home(first.path + suffix)

    if (await home.isMissing()) {
      // Read the saved setting, since the merged one is 'off' by default too.
      const isRendezvousDeclined = (await readSettings(first)).rendezvous === 'off'

      await writeSettings(home, inheritedSettings(firstConfig, { isRendezvousDeclined }))
      await chooseFreePorts(home, otherConfigs)
      return home
    }

    const config = mergeConfig({}, await readSettings(home))
    if (await isHomeFor(line, home, config, () => open(home, { online: false, signal }))) return home

    signal?.throwIfAborted()
    otherConfigs.push(config)
  }
}

/** Only an explicit `rendezvous: 'off'` keeps an invite from turning the rendezvous on, so that choice is passed on. */
function inheritedSettings(
  { name, presence, mdns, upnp }: Config,
  { isRendezvousDeclined }: { isRendezvousDeclined: boolean },
): Partial<Config> {
  return { name, presence, mdns, upnp, ...(isRendezvousDeclined && { rendezvous: 'off' }) }
}

async function isHomeFor(line: string, home: Home, { bootstrap }: Config, open: () => Promise<Peer>): Promise<boolean> {
  const knowsInviter = machinesIn(line).some((id) => bootstrap.some((address) => address.endsWith(id)))
  if (knowsInviter) return true

  try {
    // Reuse a home directory without a cluster, left from a failed attempt. The join refuses it if it has content.
    if (bootstrap.length === 0 && (await secretsIn(home))?.current.kind !== 'storage') return true

    await using peer = await open()
    return await isOwnCluster(peer, line)
  } catch {
    // Skip a damaged home directory, so that it does not block the setup for another household.
    return false
  }
}

/**
 * Refuses an unsafe place for the second home directory. In a shared folder its keys would be replicated. Next to a
 * mount point, such as a container's volume, its data might not be persistent.
 */
async function requireRoomBeside(peer: Peer, first: Home, disk: string | undefined): Promise<void> {
  const parent = await realpath(dirname(first.path))
  const refuse = (why: string): never => {
    throw new NodeError(
      'REQUEST_INVALID',
      advise`a friend's copies need a second home directory for potluck, but ${why}; run '${commands.inHome('DIRECTORY', commands.setup())}' with a new directory elsewhere`,
    )
  }

  const isMountPoint = (await lstat(parent)).dev !== (await lstat(first.path)).dev
  if (isMountPoint) refuse(`${first.path} is a mount point`)

  const places = disk === undefined ? [parent] : [parent, await realpath(disk)]
  for await (const { name, path } of peer.folders.list({ partial: true })) {
    if (!path) continue

    const shared = places.find((place) => place === path || isInside(place, path))
    if (shared !== undefined) refuse(`${shared} is in the shared folder ${name}`)
  }
}

async function isInUse(peer: Peer): Promise<boolean> {
  const { step } = await peer.overview.setup()
  const { members = 0, store } = await peer.status()
  if (step === 'done' || members > 1 || store.pins > 0) return true

  const { folders } = await peer.joinPreview()
  return folders.length > 0
}
