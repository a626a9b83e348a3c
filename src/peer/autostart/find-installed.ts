// Finds the system service that belongs to a home directory, by reading the service files. It may be a service of this
// user, or a system-wide one that root has installed. `assumesSystemd` only avoids running `systemctl`.

import { existsSync } from 'node:fs'
import { readFile, realpath } from 'node:fs/promises'
import { join } from 'node:path'
import type { Random } from '../../base/random.ts'
import { NodeError } from '../home/errors.ts'
import type { Home } from '../home/home.ts'
import { runningPeerProcess } from '../home/lock.ts'
import type { HostSystem } from './host-system.ts'
import { type Owner, ownerOf } from './owners.ts'
import { type Machine, type Service, serviceFor } from './system-services.ts'

export type ServiceWithOwner = Service & { owner?: Owner | undefined }

/** Only a system-wide service has the method `runsAsRoot`. Whether it does run as root depends on its file. */
export const isSystemWide = (service: Service): boolean => service.runsAsRoot !== undefined

export class ServiceFinder {
  readonly #home: Home
  readonly #random: Random
  readonly #system: HostSystem

  constructor({ home, random, system }: { home: Home; random: Random; system: HostSystem }) {
    this.#home = home
    this.#random = random
    this.#system = system
  }

  /** The service whose file names this home directory. */
  async installed(): Promise<Service | undefined> {
    const machine = await this.#system.machine({ assumesSystemd: true })
    return await this.#firstInstalled(() => [this.#serviceOn(machine), ...this.#systemServices(machine)])
  }

  /** The home directory of the default system service, unless that is this one. */
  async otherSystemHome(): Promise<string | undefined> {
    const machine = await this.#system.machine({ assumesSystemd: true })
    const [service] = await Promise.try(() => this.#systemServices(machine)).catch(() => [])
    if (!service || !isSystemWide(service)) return undefined

    const home = service.homeIn(await textOf(service.file))
    if (home === undefined || (await this.#isOwnHome(home))) return undefined
    return home
  }

  /** When run as root: the user as whom the service should run. Undefined if it should run as root. */
  async otherOwner(): Promise<Owner | undefined> {
    const machine = await this.#system.machine({ assumesSystemd: true })
    if (machine.uid !== 0) return undefined

    const service = await this.installed()
    const { path } = this.#home
    const isServiceOfRoot = service?.runsAsRoot?.(await readFile(service.file, 'utf8'))
    const running = await runningPeerProcess(this.#home)
    // This process runs as root, so the peer does too if it runs in this process.
    const isRunByRoot = running?.pid === process.pid

    return isServiceOfRoot || isRunByRoot ? undefined : ownerOf(path)
  }

  /**
   * The other home directory that this service's file starts, if any. Service names contain only the last path segment,
   * so two home directories can collide. One that no longer exists is ignored.
   */
  async conflictingHome({ file, homeIn }: Service): Promise<string | undefined> {
    const other = homeIn(await textOf(file))
    if (other === undefined || !existsSync(join(other, 'config.json'))) return undefined

    return (await this.#isOwnHome(other)) ? undefined : other
  }

  async #isOwnHome(other: string): Promise<boolean> {
    const [theirs, ours] = await Promise.all([other, this.#home.path].map((path) => realpath(path).catch(() => path)))
    return theirs === ours
  }

  /** The service that starts this home directory's peer, or else the one that would be installed. */
  async installedOrDefault(): Promise<ServiceWithOwner | undefined> {
    const machine = await this.#system.machine()
    const hasServiceManager = this.#serviceOn(machine) !== undefined
    if (!hasServiceManager) return undefined

    const owner = await this.otherOwner()
    const defaultService = this.#serviceOn(machine, { owner })!
    const installed = await this.#firstInstalled(() => [defaultService, ...this.#systemServices(machine, owner)])

    // Root must not add a system service if the owner has already installed a service under their own account.
    if (!installed && owner) {
      const machineAsOwner = { ...machine, ...owner }
      const ownersUserService = await this.#firstInstalled(() => [this.#serviceOn(machineAsOwner)])
      if (ownersUserService)
        throw new NodeError(
          'SERVICE_FAILED',
          `${this.#home.path} has a service of the user ${owner.name}: run this as that user, without sudo`,
        )
    }

    return { ...(installed ?? defaultService), owner }
  }

  /** The first of the services whose file exists and names this home directory. */
  async #firstInstalled(services: () => (Service | undefined)[]): Promise<Service | undefined> {
    // `services` throws for a path that a service file cannot express. No service can be installed for such a path.
    const candidates = await Promise.try(services).catch(() => [])

    for (const service of candidates) {
      const home = service?.homeIn(await textOf(service.file))
      if (home !== undefined && (await this.#isOwnHome(home))) return service
    }
    return undefined
  }

  /**
   * The system service under both possible names. Before 0.4.0, only root's default home directory got the name without
   * a suffix.
   */
  #systemServices(machine: Machine, owner?: Owner): (Service | undefined)[] {
    const machineAsRoot = { ...machine, uid: 0 }
    const withoutSuffix = this.#serviceOn(machineAsRoot, { owner, isDefaultHome: true })
    const withSuffix = this.#serviceOn(machineAsRoot, { owner, isDefaultHome: false })
    return [withoutSuffix, withSuffix]
  }

  #serviceOn(
    machine: Machine,
    { owner, isDefaultHome }: { owner?: Owner | undefined; isDefaultHome?: boolean } = {},
  ): Service | undefined {
    const { path } = this.#home
    const defaultHome = join((owner ?? machine).userHome, '.potluck')

    return serviceFor(machine, {
      home: path,
      isDefaultHome: isDefaultHome ?? path === defaultHome,
      command: this.#system.command().command,
      installId: Buffer.from(this.#random.bytes(8)).toString('hex'),
      owner,
    })
  }
}

/** Empty if the file cannot be read. */
function textOf(file: string): Promise<string> {
  return readFile(file, 'utf8').catch(() => '')
}
