// What the simulation knows about each machine besides its store: its role for the folder, and its user's files.
// Both outlive crashes. The user's files are lost together with the store's disk, half of the time.
import type { Random } from '../../base/random.ts'
import type { BlockDisk } from '../block-disk.ts'
import type { MachinePorts, SimulatedPeer } from '../cluster.ts'
import { UserDisk, type Writings } from '../folders/user-disk.ts'
import { pick } from '../random.ts'
import type { PoolProgram, Role } from './peer.ts'

export type Peer = SimulatedPeer<PoolProgram>

export interface Machine {
  role: Role
  disk: UserDisk
  /** It has been lean or partial, so an edit may have destroyed content that no store had yet. */
  wasLean: boolean
  /** CIDs of the files and blocks that its user has added. */
  readonly added: Set<string>
}

export const hasDirectory = (role: Role): boolean => role !== 'bare' && role !== 'holder'
export const isLean = (role: Role): boolean => role === 'lean' || role === 'partial'

export class Machines {
  readonly #all = new Map<string, Machine & { blocks: BlockDisk }>()
  readonly #writings: Writings = new Map()
  readonly #random: Random
  readonly #roles: readonly Role[]

  constructor(random: Random, roles: readonly Role[]) {
    this.#random = random
    this.#roles = roles
  }

  get(name: string): Machine {
    return this.#all.get(name)!
  }

  /** Called at each start of a machine; `blocks` is the disk of its store. */
  start(ports: MachinePorts, blocks: BlockDisk): Machine {
    const newDisk = (): UserDisk => new UserDisk(ports, this.#writings, { isPlain: true })
    let machine = this.#all.get(ports.name)
    if (!machine) {
      // The first machine shares the folder.
      const role = pick(
        this.#random,
        this.#roles.filter((role) => this.#all.size > 0 || role !== 'holder'),
      )
      machine = { role, disk: newDisk(), wasLean: isLean(role), added: new Set(), blocks }
      this.#all.set(ports.name, machine)
    }
    if (machine.blocks !== blocks && this.#random.unit() < 0.5) machine.disk = newDisk()
    machine.blocks = blocks
    machine.disk.attach(ports)
    return machine
  }
}
