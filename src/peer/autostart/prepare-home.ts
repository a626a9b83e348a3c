// Prepares a home directory for the service that is about to be installed: checks that the service's user can run the
// peer there, and writes the settings that the service needs.

import { stat } from 'node:fs/promises'
import { isAbsolute } from 'node:path'
import * as systemCommands from '../../advice/system.ts'
import { type Config, readSettings, writeSettings } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import { chooseFreePorts, type Ports } from '../home/free-ports.ts'
import type { Home } from '../home/home.ts'
import { isTaken } from '../home/lock.ts'
import type { HostSystem } from './host-system.ts'
import { asOwner, hasFilesOfRoot, type Owner } from './owners.ts'

/** Returns the `priority` setting. A new system service sets it to `normal`, unless the machine is often off. */
export async function choosePriority(
  home: Home,
  { isNewServer }: { isNewServer: boolean },
): Promise<Config['priority'] | undefined> {
  const settings = await readSettings(home)
  if (!isNewServer || settings.priority || settings.presence === 'sometimes') return settings.priority

  await writeSettings(home, { ...settings, priority: 'normal' })
  return 'normal'
}

/** Makes sure that the service can run in this home directory, and returns the ports that had to be chosen. */
export async function prepareHome(home: Home, system: HostSystem, owner: Owner | undefined): Promise<Ports> {
  if (owner) requireNoFilesOfRoot(home.path, owner)

  const isRunning = await isTaken(home)
  const { command } = system.command()

  return await asOwner(owner, async () => {
    if (owner) await requireReachable(command.filter(isAbsolute), owner)

    // Make sure that config.json exists. The service waits for it, as the sign that the home directory's disk is
    // mounted.
    if ((await home.readFile('config.json')) === undefined) await writeSettings(home, {})

    return isRunning ? {} : await chooseFreePorts(home)
  })
}

function requireNoFilesOfRoot(homePath: string, owner: Owner): void {
  if (!hasFilesOfRoot(homePath)) return

  const advice = `stop its peer, and run '${systemCommands.changeOwner(owner.name, homePath)}', also for its folders and disks`
  throw new NodeError(
    'SERVICE_FAILED',
    `the service would run as ${owner.name}, but potluck's home directory has files owned by root; ${advice}`,
  )
}

/** Call it while acting as `owner`. */
async function requireReachable(paths: readonly string[], owner: Owner): Promise<void> {
  for (const path of paths) {
    await stat(path).catch(() => {
      throw new NodeError(
        'SERVICE_FAILED',
        `the service would run as ${owner.name}, who cannot reach ${path}; install potluck where that user can`,
      )
    })
  }
}
