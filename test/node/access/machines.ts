// Real peers on loopback that join by tickets, for the tests of roles.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Home } from '../../../src/home/home.ts'
import { decodeSecrets } from '../../../src/net/secrets/secrets.ts'
import { openPeer } from '../../../src/operations/open.ts'
import { eventually, knowsNames, Machine } from '../../pool/cluster.ts'

export class Machines {
  readonly #directory = mkdtempSync(join(tmpdir(), 'potluck-roles-'))
  readonly #all: Machine[] = []

  /** Not started yet. */
  create(name: string, settings = {}): Machine {
    const machine = new Machine(join(this.#directory, name), { name, ...settings })
    this.#all.push(machine)
    return machine
  }

  async start(name: string, settings = {}): Promise<Machine> {
    const machine = this.create(name, settings)
    await machine.start()
    return machine
  }

  /** Starts a machine, and waits until the admin and it list each other by name. */
  async invite(admin: Machine, name: string, options = {}, settings = {}): Promise<Machine> {
    const machine = await this.start(name, settings)
    await machine.peer.join((await admin.peer.invite(options)).line)
    await meet(admin, machine)
    await knowsNames(admin, [machine])
    if (options.role !== 'storage') await knowsNames(machine, [admin])
    return machine
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#all.map((machine) => machine.stop()))
    rmSync(this.#directory, { recursive: true, force: true })
  }
}

export async function memberAt(machine: Machine, id: string) {
  return (await Array.fromAsync(machine.peer.members())).find(({ peerId }) => peerId === id)
}

export async function meet(a: Machine, b: Machine): Promise<void> {
  const sees = async (one: Machine, other: Machine) => typeof (await memberAt(one, other.id))?.used === 'number'
  await eventually('two machines have met', async () => (await sees(a, b)) && (await sees(b, a)))
}

export async function secretsAt(machine: Machine) {
  return decodeSecrets((await new Home(machine.at('home')).readSecret('cluster.key'))!)
}

/** The home of a stopped machine, as a command without a running peer opens it. */
export function offline(machine: Machine) {
  return openPeer({ home: new Home(machine.at('home')), online: false, doing: 'test' })
}
