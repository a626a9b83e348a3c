// Registers the peer of a home with the system's service manager, and removes it again. It needs no running peer, and starts or
// stops none: `potluck service` does that in addition.
import { existsSync } from 'node:fs'
import { readFile, realpath, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { InstalledService, ServiceStatus } from '../../api/autostart.ts'
import type { Peer } from '../../api/operations.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Random } from '../../base/random.ts'
import { shellWord } from '../../base/shell-word.ts'
import { makeFolders } from '../../files/system/make-folders.ts'
import { writeSettings } from '../../home/config.ts'
import { NodeError } from '../../home/errors.ts'
import { type Home, homePath } from '../../home/home.ts'
import { isTaken } from '../../home/lock.ts'
import type { Operations } from '../operations.ts'
import { type HostSystem, hostSystem } from './host-system.ts'
import { type Service, serviceFor } from './system-services.ts'

interface AutostartDeps {
  home: Home
  random: Random
  system?: HostSystem
}

export class Autostart {
  readonly #home: Home
  readonly #random: Random
  readonly #system: HostSystem

  constructor({ home, random, system = hostSystem }: AutostartDeps) {
    this.#home = home
    this.#random = random
    this.#system = system
  }

  /** Throws SERVICE_FAILED where there is no service manager. */
  async need(): Promise<Service> {
    const service = await this.#find()
    if (service) return service
    const why =
      "neither systemd nor launchd runs here: have 'potluck start' run by what starts programs on this machine"
    throw new NodeError('SERVICE_FAILED', why)
  }

  async status(): Promise<ServiceStatus> {
    const service = await this.#find()
    if (!service) return { available: false, installed: false, enabled: false, running: false }
    const { name, file, log, status } = service
    const installed = existsSync(file) && (await this.#otherHome(service)) === undefined
    const running = installed && (await (status ? this.#succeeds(status) : isTaken(this.#home)))
    const enabled = installed && (await this.#isEnabled(service))
    return { available: true, installed, enabled, running, name, file, log }
  }

  /** Throws SERVICE_FAILED. */
  async install(): Promise<InstalledService> {
    const { name, file, text, enable, linger, needsLogin, log } = await this.#needOwn()
    // The service waits for this file, since the disk of the home may come later.
    if ((await this.#home.readFile('config.json')) === undefined) await writeSettings(this.#home, {})
    const isNew = !existsSync(file)
    try {
      await makeFolders(dirname(file))
      await writeFile(file, text)
      await this.run(enable)
    } catch (error) {
      // The file alone would be reported as an installed service.
      if (isNew) await rm(file, { force: true }).catch(() => {})
      throw new NodeError('SERVICE_FAILED', `the service was not installed: ${sentenceOf(error)}`, { cause: error })
    }
    const starts = needsLogin ? 'login' : !linger || (await this.#succeeds(linger)) ? 'boot' : 'session'
    const { versionedPath } = this.#system.command()
    return { name, file, log, starts, ...(versionedPath !== undefined && { versionedPath }) }
  }

  /** `stops`: the service manager also ends a peer that it has started. Throws REQUEST_INVALID and SERVICE_FAILED. */
  async remove({ stops = false } = {}): Promise<{ name: string; file: string }> {
    const { name, file, remove, disable } = await this.#needOwn()
    if (!existsSync(file)) throw new NodeError('REQUEST_INVALID', `there is no service ${name} (${file})`)
    await this.run(stops ? remove : disable)
    await rm(file, { force: true })
    return { name, file }
  }

  async run(commands: readonly string[][]): Promise<void> {
    for (const command of commands) await this.#system.run(command)
  }

  async #needOwn(): Promise<Service> {
    const service = await this.need()
    const other = await this.#otherHome(service)
    if (other === undefined) return service
    const advice = `give this home's directory another name, or run 'potluck --home ${shellWord(other)} service remove'`
    throw new NodeError('SERVICE_FAILED', `the service ${service.name} starts another home, ${other}; ${advice}`)
  }

  /** The name of a service has only the last part of the path, which homes can share. A home that has moved away has no claim. */
  async #otherHome({ file, homeIn }: Service): Promise<string | undefined> {
    const other = homeIn(await readFile(file, 'utf8').catch(() => ''))
    if (other === undefined || !existsSync(join(other, 'config.json'))) return undefined
    const [theirs, ours] = await Promise.all([other, this.#home.path].map((path) => realpath(path).catch(() => path)))
    return theirs === ours ? undefined : other
  }

  async #isEnabled({ isEnabled, switchedOff }: Service): Promise<boolean> {
    if (isEnabled && !(await this.#succeeds(isEnabled))) return false
    return !switchedOff?.output.test(await this.#system.run(switchedOff.command).catch(() => ''))
  }

  #succeeds(command: string[]): Promise<boolean> {
    return this.#system.run(command).then(
      () => true,
      () => false,
    )
  }

  async #find(): Promise<Service | undefined> {
    const { path } = this.#home
    return serviceFor(await this.#system.machine(), {
      home: path,
      isDefaultHome: path === homePath(undefined, {}),
      command: this.#system.command().command,
      installId: Buffer.from(this.#random.bytes(8)).toString('hex'),
    })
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
