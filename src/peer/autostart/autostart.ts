// Installs, checks and removes the system service that starts the peer of a home directory. The peer need not be
// running. *Lingering* is the setting with which systemd keeps a user's services running after logout.
import { existsSync } from 'node:fs'
import { readFile, realpath, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, isAbsolute, join } from 'node:path'
import * as commands from '../../advice/commands.ts'
import * as systemCommands from '../../advice/system.ts'
import type { InstalledService, ServiceStatus } from '../../api/autostart.ts'
import type { Peer } from '../../api/operations.ts'
import type { CheckResult } from '../../api/peer.ts'
import { sentenceOf } from '../../base/errors.ts'
import { keepFirstError } from '../../base/failures.ts'
import type { Random } from '../../base/random.ts'
import { makeFolders } from '../../content/files/system/make-folders.ts'
import { failedCheck, passedCheck } from '../health/safety.ts'
import { type Config, readSettings, writeSettings } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import { chooseFreePorts, type Ports } from '../home/free-ports.ts'
import type { Home } from '../home/home.ts'
import { isTaken, runningPeerProcess } from '../home/lock.ts'
import type { Operations } from '../operations/in-flight.ts'
import { type HostSystem, hostSystem } from './host-system.ts'
import { asOwner, hasFilesOfRoot, type Owner, ownerOf } from './owners.ts'
import { type Machine, type Service, serviceFor } from './system-services.ts'

interface AutostartDeps {
  home: Home
  random: Random
  system?: HostSystem
}

const lingerAdvice = `'${systemCommands.enableLinger}'`
/** Shown if systemd's lingering (running after logout) could not be enabled, as on Debian without polkit. */
export const lingerWarning = `the service stops when you log out; to keep it running, run ${lingerAdvice}`

type ServiceWithOwner = Service & { owner?: Owner | undefined }

/** Only a system-wide service has the method `runsAsRoot`. Whether it does run as root depends on its file. */
const isSystemWide = (service: Service): boolean => service.runsAsRoot !== undefined

export class Autostart {
  readonly #home: Home
  readonly #random: Random
  readonly #system: HostSystem

  constructor({ home, random, system = hostSystem }: AutostartDeps) {
    this.#home = home
    this.#random = random
    this.#system = system
  }

  /** This home directory's service, whether installed or not. Throws SERVICE_FAILED without a service manager. */
  async need(): Promise<ServiceWithOwner> {
    const service = await this.#find()
    if (service) return service

    const why = `neither systemd nor launchd runs here: add '${commands.start()}' to the startup programs of this machine yourself`
    throw new NodeError('SERVICE_FAILED', why)
  }

  async status(): Promise<ServiceStatus> {
    const service = await this.#find()
    if (!service) return { available: false, installed: false, enabled: false, running: false }

    const { name, file, log, status: statusCommand } = service
    const installed = existsSync(file) && (await this.#otherHome(service)) === undefined
    let running = false
    if (installed) running = statusCommand ? await this.#succeeds(statusCommand) : await isTaken(this.#home)
    const enabled = installed && (await this.#isEnabled(service))
    const startsField = installed && { starts: await this.#startsWhen(service) }

    return { available: true, installed, enabled, running, name, file, log, ...startsField }
  }

  /** The service whose file names this home directory, whether this user or root installed it. Spawns no process. */
  async installed(): Promise<Service | undefined> {
    const machine = await this.#system.machine({ assumesSystemd: true })
    return await this.#firstInstalled(() => [this.#serviceOn(machine), ...this.#systemServices(machine)])
  }

  /** The default system service's home directory, unless it is this peer's. This user may be unable to read it. */
  async otherSystemHome(): Promise<string | undefined> {
    const machine = await this.#system.machine({ assumesSystemd: true })
    const [service] = await Promise.try(() => this.#systemServices(machine)).catch(() => [])
    if (!service || !isSystemWide(service)) return undefined

    const home = service.homeIn(await textOf(service.file))
    if (home === undefined || (await this.#isOwnHome(home))) return undefined
    return home
  }

  /** The service, if it is installed and this user may control it. Throws REQUEST_INVALID and SERVICE_FAILED. */
  async needInstalled(): Promise<Service> {
    const service = await this.#needControllable()
    if (existsSync(service.file)) return service

    throw new NodeError(
      'REQUEST_INVALID',
      `there is no service ${service.name} (${service.file}); '${this.#installCommand}' installs it`,
    )
  }

  /** For `doctor`. Undefined without a service. */
  async check(): Promise<CheckResult | undefined> {
    if (!(await this.installed())) return undefined
    const status = await this.status()
    if (!status.installed) return undefined

    const { name, enabled, starts } = status
    if (!enabled) return failedCheck('service', `${name} is disabled`, `'${this.#installCommand}' enables it`)
    if (starts === 'session')
      return failedCheck('service', `${name} stops when you log out, and does not start at boot`, `run ${lingerAdvice}`)

    const when = starts === 'boot' ? 'with this machine' : 'when you log in'
    return passedCheck('service', `${name} starts ${when}`)
  }

  /**
   * When run as root: the user who owns the home directory. Undefined if that is root, or if the peer has run as root,
   * because the home directory then has root's files and the service must keep running as root.
   */
  async otherOwner(): Promise<Owner | undefined> {
    const machine = await this.#system.machine({ assumesSystemd: true })
    if (machine.uid !== 0) return undefined

    const service = await this.installed()
    const { path } = this.#home
    const wasRoot = service?.runsAsRoot?.(await readFile(service.file, 'utf8'))
    const running = await runningPeerProcess(this.#home)
    const isRunByRoot = running?.pid === process.pid

    return wasRoot || isRunByRoot ? undefined : ownerOf(path)
  }

  /** Starts or restarts the service, without waiting for its peer. */
  async start(): Promise<Service> {
    const service = await this.needInstalled()
    await this.run(service.start)
    if (service.launch) await this.#system.launch(service.launch)
    return service
  }

  /** Throws SERVICE_FAILED. */
  async install(): Promise<InstalledService> {
    const service = await this.#needControllable()
    const { name, file, linger: enableLingering, log, owner } = service
    const ports = await this.#prepareHome(owner)
    await this.#writeAndEnable(service)

    const isRefused = enableLingering && !(await this.#succeeds(enableLingering))
    const starts = await this.#startsWhen(service, { isRefused })
    const { versionedPath } = this.#system.command()

    return {
      name,
      file,
      log,
      starts,
      ...(versionedPath !== undefined && { versionedPath }),
      ...(isSystemWide(service) && { user: owner?.name ?? 'root' }),
      ...(Object.keys(ports).length > 0 && { ports }),
    }
  }

  async #writeAndEnable(service: ServiceWithOwner): Promise<void> {
    const { file, text, enable, owner, lowPriority: lowPriorityLines = '' } = service
    const isNew = !existsSync(file)
    const isNewServer = isNew && isSystemWide(service)

    try {
      const priority = await asOwner(owner, () => this.#choosePriority({ isNewServer }))
      await makeFolders(dirname(file))
      const content = priority === 'normal' ? text.replace(lowPriorityLines, '') : text
      await writeFile(file, content)
      await this.run(enable)
    } catch (error) {
      // Remove a newly written service file, or `status` would report the service as installed.
      if (isNew) await rm(file, { force: true }).catch(keepFirstError)
      throw new NodeError('SERVICE_FAILED', `the service was not installed: ${sentenceOf(error)}`, { cause: error })
    }
  }

  get #installCommand(): string {
    return commands.inHome(this.#home.path, commands.serviceInstall())
  }

  /** Returns the `priority` setting. A new system service sets it to `normal`, unless the machine is often off. */
  async #choosePriority({ isNewServer }: { isNewServer: boolean }): Promise<Config['priority'] | undefined> {
    const settings = await readSettings(this.#home)
    if (!isNewServer || settings.priority || settings.presence === 'sometimes') return settings.priority

    await writeSettings(this.#home, { ...settings, priority: 'normal' })
    return 'normal'
  }

  /** Makes sure that the service can run in this home directory, and returns the ports that had to be chosen. */
  async #prepareHome(owner: Owner | undefined): Promise<Ports> {
    const home = this.#home
    if (owner) requireNoFilesOfRoot(home.path, owner)

    const isRunning = await isTaken(home)
    const { command } = this.#system.command()

    return await asOwner(owner, async () => {
      if (owner) await requireReachable(command.filter(isAbsolute), owner)

      // Make sure that config.json exists. The service waits for it, as the sign that the home directory's disk is
      // mounted.
      if ((await home.readFile('config.json')) === undefined) await writeSettings(home, {})

      return isRunning ? {} : await chooseFreePorts(home)
    })
  }

  /**
   * When the service starts. `isRefused`: `loginctl enable-linger` has just failed. That alone is not conclusive, since
   * it also fails if an administrator has already enabled lingering.
   */
  async #startsWhen(
    { needsLogin, lingers: lingeringQuery }: Service,
    { isRefused }: { isRefused?: boolean | undefined } = {},
  ): Promise<InstalledService['starts']> {
    if (!lingeringQuery) return needsLogin ? 'login' : 'boot'

    // The query fails for a user who is not logged in and has lingering disabled.
    const output = await this.#system.run(lingeringQuery).catch(() => 'Linger=no')
    const answer = /Linger=(yes|no)/.exec(output)?.[1]
    if (answer === 'yes') return 'boot'
    if (answer === 'no') return 'session'
    return isRefused ? 'session' : 'boot'
  }

  /**
   * Uninstalls the service. With `stops`, the service manager also stops the peer if it started it. Throws
   * REQUEST_INVALID and SERVICE_FAILED.
   */
  async remove({ stops = false } = {}): Promise<{ name: string; file: string }> {
    const { name, file, remove, disable } = await this.needInstalled()
    await this.run(stops ? remove : disable)
    await rm(file, { force: true })
    return { name, file }
  }

  async run(steps: readonly string[][]): Promise<void> {
    for (const command of steps) await this.#system.run(command)
  }

  /** Like `need`, but also throws SERVICE_FAILED if the service needs root or belongs to another home directory. */
  async #needControllable(): Promise<ServiceWithOwner> {
    const service = await this.need()
    const machine = await this.#system.machine({ assumesSystemd: true })
    if (isSystemWide(service) && machine.uid !== 0)
      throw new NodeError(
        'SERVICE_FAILED',
        `${service.name} is a system service: control it with 'sudo ${commands.inHome(this.#home.path, commands.service())} …'`,
      )

    const other = await this.#otherHome(service)
    if (other === undefined) return service

    const advice = `give this home directory another name, or run '${commands.inHome(other, commands.serviceRemove())}'`
    throw new NodeError(
      'SERVICE_FAILED',
      `the service ${service.name} belongs to another home directory, ${other}; ${advice}`,
    )
  }

  /**
   * The other home directory that this service's file starts, if any. Service names contain only the last path segment,
   * so two home directories can collide. One that no longer exists is ignored.
   */
  async #otherHome({ file, homeIn }: Service): Promise<string | undefined> {
    const other = homeIn(await textOf(file))
    if (other === undefined || !existsSync(join(other, 'config.json'))) return undefined

    return (await this.#isOwnHome(other)) ? undefined : other
  }

  async #isOwnHome(other: string): Promise<boolean> {
    const [theirs, ours] = await Promise.all([other, this.#home.path].map((path) => realpath(path).catch(() => path)))
    return theirs === ours
  }

  async #isEnabled({ isEnabled: enabledQuery, switchedOff }: Service): Promise<boolean> {
    if (enabledQuery && !(await this.#succeeds(enabledQuery))) return false

    if (!switchedOff) return true

    const output = await this.#system.run(switchedOff.command).catch(() => '')
    return !switchedOff.output.test(output)
  }

  #succeeds(command: string[]): Promise<boolean> {
    return this.#system.run(command).then(
      () => true,
      () => false,
    )
  }

  /** The service that starts this home directory's peer, or else the one that would be installed. */
  async #find(): Promise<ServiceWithOwner | undefined> {
    const machine = await this.#system.machine()
    if (!this.#serviceOn(machine)) return undefined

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

/** Empty if the file cannot be read. */
function textOf(file: string): Promise<string> {
  return readFile(file, 'utf8').catch(() => '')
}

export function peerService(deps: AutostartDeps & { operations: Operations }): Peer['service'] {
  const { operations } = deps
  const autostart = new Autostart(deps)
  return {
    status: (options = {}) => operations.run(options, () => autostart.status()),
    install: (options = {}) => operations.run(options, () => autostart.install()),
    remove: (options = {}) => operations.run(options, () => autostart.remove()),
  }
}
