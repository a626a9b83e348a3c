// The home directory of a simulated machine. Its settings and secrets are rows of a simulated table.
import type { DiskSpace } from '../../../core/reserves.ts'
import { Home } from '../../../peer/home/home.ts'
import type { MachinePorts } from '../cluster.ts'

const diskBytes = 1e12

export class SimulatedHome extends Home {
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
