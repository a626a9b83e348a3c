// Installs, checks and removes the system service that starts the peer of a home directory. The peer need not be
// running. *Lingering* is the setting with which systemd keeps a user's services running after logout.
import { existsSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import * as commands from '../../advice/commands.ts'
import * as systemCommands from '../../advice/system.ts'
import type { InstalledService, ServiceStatus } from '../../api/autostart.ts'
import type { Peer } from '../../api/operations.ts'
import type { CheckResult } from '../../api/peer.ts'
import { sentenceOf } from '../../base/errors.ts'
import { keepFirstError } from '../../base/failures.ts'
import type { Random } from '../../base/random.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { makeFolders } from '../../content/files/system/make-folders.ts'
import { failedCheck, passedCheck } from '../ground/check-results.ts'
import type { Operations } from '../ground/in-flight.ts'
import { NodeError } from '../home/errors.ts'
import type { Home } from '../home/home.ts'
import { isTaken } from '../home/lock.ts'
import { isSystemWide, ServiceFinder, type ServiceWithOwner } from './find-installed.ts'
import { type HostSystem, hostSystem } from './host-system.ts'
import { asOwner, type Owner } from './owners.ts'
import { choosePriority, prepareHome } from './prepare-home.ts'
import type { Service } from './system-services.ts'

interface AutostartDeps {
  home: Home
  random: Random
  system?: HostSystem
}

const lingerAdvice = `'${systemCommands.enableLinger}'`
/** Shown if systemd's lingering (running after logout) could not be enabled, as on Debian without polkit. */
export const lingerWarning = `the service stops when you log out; to keep it running, run ${lingerAdvice}`

export class Autostart {
  readonly #home: Home
  readonly #finder: ServiceFinder
  readonly #system: HostSystem

  constructor({ home, random, system = hostSystem }: AutostartDeps) {
    this.#home = home
    this.#finder = new ServiceFinder({ home, random, system })
    this.#system = system
  }

  /** This home directory's service, whether installed or not. Throws SERVICE_FAILED without a service manager. */
  async need(): Promise<ServiceWithOwner> {
    const service = await this.#finder.installedOrDefault()
    if (service) return service

    const why = advise`neither systemd nor launchd runs here: add '${commands.start()}' to the startup programs of this machine yourself`
    throw new NodeError('SERVICE_FAILED', why)
  }

  async status(): Promise<ServiceStatus> {
    const service = await this.#finder.installedOrDefault()
    if (!service) return { available: false, installed: false, enabled: false, running: false }

    const { name, file, log, status: statusCommand } = service
    const installed = existsSync(file) && (await this.#finder.conflictingHome(service)) === undefined
    let running = false
    if (installed) running = statusCommand ? await this.#succeeds(statusCommand) : await isTaken(this.#home)
    const enabled = installed && (await this.#isEnabled(service))
    const startsField = installed && { starts: await this.#startsWhen(service) }

    return { available: true, installed, enabled, running, name, file, log, ...startsField }
  }

  /** The service whose file names this home directory, whether this user or root installed it. Spawns no process. */
  installed(): Promise<Service | undefined> {
    return this.#finder.installed()
  }

  /** The default system service's home directory, unless it is this peer's. This user may be unable to read it. */
  otherSystemHome(): Promise<string | undefined> {
    return this.#finder.otherSystemHome()
  }

  /** The service, if it is installed and this user may control it. Throws REQUEST_INVALID and SERVICE_FAILED. */
  async needInstalled(): Promise<Service> {
    const service = await this.#needControllable()
    if (existsSync(service.file)) return service

    throw new NodeError(
      'REQUEST_INVALID',
      advise`there is no service ${service.name} (${service.file}); '${this.#installCommand}' installs it`,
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
  otherOwner(): Promise<Owner | undefined> {
    return this.#finder.otherOwner()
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
    const ports = await prepareHome(this.#home, this.#system, owner)
    await this.#writeAndEnable(service)

    let isRefused = false
    if (enableLingering) isRefused = !(await this.#succeeds(enableLingering))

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
      const priority = await asOwner(owner, () => choosePriority(this.#home, { isNewServer }))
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

  get #installCommand(): Sentence {
    return commands.inHome(this.#home.path, commands.serviceInstall())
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
        advise`${service.name} is a system service: control it with 'sudo ${commands.inHome(this.#home.path, commands.service())} …'`,
      )

    const other = await this.#finder.conflictingHome(service)
    if (other === undefined) return service

    const advice = advise`give this home directory another name, or run '${commands.inHome(other, commands.serviceRemove())}'`
    throw new NodeError(
      'SERVICE_FAILED',
      advise`the service ${service.name} belongs to another home directory, ${other}; ${advice}`,
    )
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
