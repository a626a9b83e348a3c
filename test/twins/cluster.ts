// The harness for tests of clusters: real peers in this process, on loopback. `settle` is built on `wait`; polling is for what
// `wait` does not promise.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { seededRandom } from '../../src/base/random.ts'
import { createPeer } from '../../src/index.ts'
import { partsOf } from '../../src/interfaces/library/open.ts'
import { decodeSecrets } from '../../src/network/p2p/secrets/secrets.ts'
import { Home } from '../../src/peer/home/home.ts'
import { openPeer } from '../../src/peer/operations/open.ts'
import { deadlineMs, until } from './until.ts'

const roundsMax = 10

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

function filesIn(directory) {
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true })
  return entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name))
}

/** Calls go through the library, as an application's do. Tests also reach the parts that it hides. */
function withWiring(shown, local) {
  return new Proxy(shown, {
    get(_, key) {
      if (['keys', 'links', 'mounts', 'overview'].includes(key)) return withWiring(shown[key], local[key])
      if (key in shown) return shown[key]
      return typeof local[key] === 'function' ? local[key].bind(local) : local[key]
    },
  })
}

export class Machine {
  peer
  id

  constructor(directory, settings) {
    this.directory = directory
    this.settings = settings
  }

  async start() {
    const local = { listen: ['/ip4/127.0.0.1/tcp/0'], routing: '127.0.0.1:0', mdns: false, upnp: false }
    const peer = await createPeer({ home: this.at('home'), ...local, ...this.settings })
    this.peer = withWiring(peer, partsOf(peer).local)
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

  /** Undefined if there is no such file. */
  read(path) {
    try {
      return readFileSync(this.at(path))
    } catch (error) {
      if (error.code !== 'ENOENT') throw error
    }
  }

  /** `null` deletes. */
  writeAll(directory, files) {
    for (const [name, content] of Object.entries(files))
      if (content === null) rmSync(this.at(directory, name), { recursive: true })
      else this.write(join(directory, name), content)
  }

  /** The text of every file below a directory, by its path. */
  readAll(directory) {
    return Object.fromEntries(
      filesIn(this.at(directory)).map((path) => [relative(this.at(directory), path), readFileSync(path, 'utf8')]),
    )
  }

  history(name) {
    return Array.fromAsync(this.peer.folders.versions(name))
  }

  /** Waits until a change has reached the history by itself. */
  hears(name, change, path) {
    return eventually(`${path} is ${change} in ${name}`, async () =>
      (await this.history(name)).some((one) => one.path === path && one.change === change),
    )
  }

  async cat(ref) {
    return Buffer.concat(await Array.fromAsync(this.peer.cat(ref), (piece) => Buffer.from(piece)))
  }

  async folder(name) {
    return (await Array.fromAsync(this.peer.folders.status(name)))[0]
  }

  blockFiles() {
    return filesIn(this.at('home/blocks'))
  }

  blockBytes() {
    return this.blockFiles().reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0)
  }
}

/** The machines of one test, which end with it. */
export class Cluster extends Array {
  static [Symbol.species] = Array
  directory = mkdtempSync(join(tmpdir(), 'potluck-cluster-'))

  /** Not started yet. */
  create(name, settings = {}) {
    this.push(new Machine(join(this.directory, name), { name, ...settings }))
    return this.at(-1)
  }

  async start(name, settings = {}) {
    const machine = this.create(name, settings)
    await machine.start()
    return machine
  }

  /** Starts a machine that joins by the admin's invite, and waits until each answers the other. */
  async invite(admin, name, options = {}, settings = {}) {
    const machine = await this.start(name, settings)
    await machine.peer.join((await admin.peer.invite(options)).line)
    await meet(admin, machine)
    return machine
  }

  async [Symbol.asyncDispose]() {
    await Promise.all(this.map((machine) => machine.stop()))
    rmSync(this.directory, { recursive: true, force: true })
  }
}

/** One machine for each of the settings, all members of one cluster. */
export async function clusterOf(settings) {
  const cluster = new Cluster()
  for (const [at, one] of settings.entries()) cluster.create(one.name ?? `m${at}`, one)
  try {
    await Promise.all(cluster.map((machine) => machine.start()))
    const { line } = await cluster[0].peer.invite()
    for (const machine of cluster.slice(1)) await machine.peer.join(line)
    await settle(cluster)
  } catch (error) {
    await cluster[Symbol.asyncDispose]()
    throw error
  }
  return cluster
}

/**
 * Resolves when the running machines have finished their work, and each knows that of the others. Takes machines or peers.
 * `despite`: kinds of reasons that the test expects, such as `away`. A test that a change travels by itself must not use this.
 */
export async function settle(machines, { folder, despite = [] } = {}) {
  const peers = machines.map((one) => ('wait' in one ? one : one.peer)).filter(Boolean)
  const wait = (peer) =>
    peer.wait({ folder, timeoutMs: deadlineMs }).catch((error) => {
      const { reasons } = error.shown ?? error
      if (!reasons?.every(({ kind }) => despite.includes(kind))) throw error
      return reasons.map(({ kind }) => kind)
    })
  // One machine's round may bring work to another, so only a round that changes nothing is the last.
  for (let round = 0, before = []; round < roundsMax; round++) {
    const results = await Promise.all(peers.map(wait))
    if (isDeepStrictEqual(results, before)) return results
    before = results
  }
  throw new Error(`the machines still change after ${roundsMax} rounds`)
}

/** Settles one folder, and checks that every machine has the same in a directory and says so. */
export async function synced(machines, name) {
  await settle(machines, { folder: name })
  const all = await Promise.all(machines.map((machine) => machine.folder(name)))
  for (const { state, machines: count, cid, behind } of all) {
    assert.match(state, /in step|conflicts/, JSON.stringify(behind))
    assert.deepEqual([count, cid], [machines.length, all[0].cid])
  }
}

export async function memberAt(machine, id) {
  return (await Array.fromAsync(machine.peer.members())).find(({ peerId }) => peerId === id)
}

export async function meet(a, b) {
  const sees = async (one, other) => typeof (await memberAt(one, other.id))?.used === 'number'
  await eventually('two machines have met', async () => (await sees(a, b)) && (await sees(b, a)))
}

/** Waits until `count` members answer, and all others have left or are declared dead. */
export function sees(machine, count) {
  return eventually(`${count} members are here`, async () => {
    const members = await Array.fromAsync(machine.peer.members())
    const present = members.filter(({ state, liveness }) => state !== 'left' && liveness !== 'dead')
    return present.length === count && present.every(({ used }) => used !== null)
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

/** Waits for a folder on one machine, and checks its proven copies and its files. Returns its status. */
export async function proven(machine, name, copies, files) {
  const { folders } = await machine.peer.wait({ folder: name, timeoutMs: deadlineMs })
  assert.ok(folders[0].copies >= copies, `${name} has ${folders[0].copies} of ${copies} copies`)
  if (files !== undefined) assert.equal(folders[0].files, files)
  return await machine.folder(name)
}

export async function secretsAt(machine) {
  return decodeSecrets(await new Home(machine.at('home')).readSecret('cluster.key'))
}

/** The home of a stopped machine, as a command without a running peer opens it. */
export function offline(machine) {
  return openPeer({ home: new Home(machine.at('home')), online: false, doing: 'test' })
}
