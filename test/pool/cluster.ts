// Real peers in one process that form a cluster on loopback, for tests of groups from end to end.
import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { seededRandom } from '../../src/base/random.ts'
import { createPeer } from '../../src/index.ts'
import { until } from '../twins/until.ts'

export const MiB = 1024 * 1024
export const eventually = (what, holds) => until(what, holds, { everyMs: 100 })

/** The same bytes for the same seed, with no two blocks alike. */
export function bytesOf(size, seed) {
  const bytes = Buffer.alloc(size, seed)
  const random = seededRandom(seed)
  for (let at = 0; at < size; at += 4096) bytes.set(random.bytes(Math.min(16, size - at)), at)
  return bytes
}

export const digest = (bytes) => createHash('sha256').update(bytes).digest('hex')

export class Machine {
  peer
  id

  constructor(directory, settings) {
    this.directory = directory
    this.settings = settings
  }

  async start() {
    const local = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
    this.peer = await createPeer({ home: this.at('home'), ...local, ...this.settings })
    this.id = (await this.peer.status()).peerId
  }

  async stop() {
    await this.peer?.[Symbol.asyncDispose]()
    this.peer = undefined
  }

  at(...path) {
    return join(this.directory, ...path)
  }

  write(path, content) {
    mkdirSync(dirname(this.at(path)), { recursive: true })
    writeFileSync(this.at(path), content)
    return this.at(path)
  }

  /** Undefined while it is absent, as it is for a moment when a folder replaces it. */
  read(path) {
    try {
      return readFileSync(this.at(path))
    } catch (error) {
      if (error.code !== 'ENOENT') throw error
    }
  }

  async cat(ref) {
    return Buffer.concat(await Array.fromAsync(this.peer.cat(ref), (piece) => Buffer.from(piece)))
  }

  async folder(name) {
    return (await Array.fromAsync(this.peer.folders.status(name)))[0]
  }

  blockFiles() {
    const entries = readdirSync(this.at('home/blocks'), { recursive: true, withFileTypes: true })
    return entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name))
  }

  blockBytes() {
    return this.blockFiles().reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0)
  }
}

export async function clusterOf(settings) {
  const directory = mkdtempSync(join(tmpdir(), 'potluck-pool-'))
  const machines = settings.map((one, at) => new Machine(join(directory, `m${at}`), { name: `m${at}`, ...one }))
  const close = async () => {
    await Promise.all(machines.map((machine) => machine.stop()))
    rmSync(directory, { recursive: true, force: true })
  }
  try {
    await Promise.all(machines.map((machine) => machine.start()))
    const { line } = await machines[0].peer.invite()
    for (const machine of machines.slice(1)) await machine.peer.join(line)
    for (const machine of machines) await sees(machine, machines.length)
    for (const machine of machines) await knowsNames(machine, machines)
  } catch (error) {
    await close()
    throw error
  }
  return Object.assign(machines, { [Symbol.asyncDispose]: close })
}

/** A name arrives after its machine has become a member. */
export function knowsNames(machine, others) {
  return eventually('the names have arrived', async () => {
    const names = await machine.peer.machines()
    return others.every(({ id, settings }) => names[id] === settings.name)
  })
}

export function sees(machine, count) {
  return eventually(`${count} members are here`, async () => {
    const members = await Array.fromAsync(machine.peer.members())
    return (
      members.filter(({ liveness, used }) => liveness === 'alive' && used !== null).length === count &&
      members.every(({ liveness }) => liveness !== 'suspect')
    )
  })
}

/** Waits for a safety verdict. */
export async function says(machine, pattern) {
  let last = ''
  await eventually(`the status says ${pattern}`, async () => {
    last = (await machine.peer.status()).safety.message
    return pattern.test(last)
  }).catch((error) => {
    throw new Error(`${error.message}: ${last}`)
  })
}

/** Waits until a machine's status shows the folder in step with so many proven copies. */
export async function proven(machine, name, copies, files) {
  let last = {}
  await eventually(`${name} has ${copies} copies`, async () => {
    last = await machine.folder(name)
    return (
      last.replication.copies >= copies && last.state !== 'syncing' && (files === undefined || last.files === files)
    )
  }).catch((error) => {
    throw new Error(`${error.message}: ${JSON.stringify(last)}`)
  })
  return last
}
