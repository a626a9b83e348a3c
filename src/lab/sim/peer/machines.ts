// How each machine uses one folder (its `Role`, see program.ts), and the disk with its user's files. Both survive
// crashes. When the store's disk is lost, the user's disk is also lost half of the time.

import type { Random } from '../../../base/random.ts'
import type { BlockDisk } from '../block-disk.ts'
import type { MachinePorts } from '../cluster.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import { UserDisk, type Writings } from '../folders/user-disk.ts'
import { pick } from '../random.ts'
import { type FolderSpec, type Peer, type PeerProgram, programOf, type Role } from './program.ts'

export interface Machine {
  role: Role
  disk: UserDisk
  /** True if the machine has ever been lean or partial, so an edit may have destroyed content that no store had yet. */
  wasLean: boolean
  /** The `keyOfBlock` of each block that the machine's user has added. */
  readonly added: Set<string>
}

export interface MachinesOptions {
  folder: FolderSpec
  roles: readonly Role[]
  /** The disks have the quirks of several file systems. */
  hasQuirks?: boolean
}

export const hasDirectory = (role: Role): boolean => role !== 'bare' && role !== 'holder'
export const isLean = (role: Role): boolean => role === 'lean' || role === 'partial'

export class FolderMachines {
  readonly folder: FolderSpec
  readonly #machinesByName = new Map<string, Machine & { blocks: BlockDisk }>()
  readonly #writings: Writings = new Map()
  readonly #opening = new Set<PeerProgram>()
  readonly #random: Random
  readonly #options: MachinesOptions

  constructor(random: Random, options: MachinesOptions) {
    this.folder = options.folder
    this.#random = random
    this.#options = options
  }

  get(name: string): Machine {
    return this.#machinesByName.get(name)!
  }

  /**
   * Returns a starting machine's role and user disk, and creates both at its first start. `blocks` is the disk of its
   * store. If that disk has been replaced, the user disk is replaced too in half of the cases.
   */
  start(ports: MachinePorts, blocks: BlockDisk, { isStorage }: { isStorage: boolean }): Machine {
    const { folder, roles, hasQuirks } = this.#options
    const newDisk = (): UserDisk => new UserDisk(ports, this.#writings, { isPlain: !hasQuirks, root: folder.root })

    let machine = this.#machinesByName.get(ports.name)
    if (!machine) {
      // The first machine shares the folder, so it cannot be a mere holder.
      const mayBeHolder = this.#machinesByName.size > 0 || roles.length === 1
      const possibleRoles = roles.filter((role) => mayBeHolder || role !== 'holder')
      const role = isStorage ? 'holder' : pick(this.#random, possibleRoles)
      machine = { role, disk: newDisk(), wasLean: isLean(role), added: new Set(), blocks }
      this.#machinesByName.set(ports.name, machine)
    }

    if (machine.blocks !== blocks && this.#random.unit() < 0.5) machine.disk = newDisk()
    machine.blocks = blocks
    machine.disk.attach(ports)
    return machine
  }

  /** Starts opening the folder on each of these peers that uses it and has not opened it yet. */
  open(peers: readonly Peer[]): void {
    for (const peer of peers) {
      const program = programOf(peer)
      const { role } = this.get(peer.name)
      if (role === 'holder' || program.folderOf(this.folder) || this.#opening.has(program)) continue

      this.#opening.add(program)
      void program
        .open(this.folder, role)
        .catch(mayFailUnderFaults)
        .finally(() => this.#opening.delete(program))
    }
  }
}
